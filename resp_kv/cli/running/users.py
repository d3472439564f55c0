"""What `resp-kv doctor` finds about users: differences between nodes, why they are not shared yet, files
that have lost them, and levels for users that do not exist. It names users, and never a hash."""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from cluster.placement.cluster_version import NEWEST
from resp_kv.cli.asking import Connection, LoginRefused
from resp_kv.cli.failure import Failure
from resp_kv.cli.running.status import ASK_S, Sight
from resp_kv.config.choices import UserChoices
from resp_kv.printable import printable
from resp_kv.users.meaning import meaning_of_user

NAMES_SHOWN_MAX = 10
REMEDY = "Give all nodes the same users (docs/security.md)"
SHARED_REMEDY = "They become the same when the nodes reach each other"

UserList = frozenset[tuple[bytes, Hashable]]       # the name of each user, and the meaning of its rules


def of_users(sight: Sight, nodes: Sequence[Mapping[str, Any]], password: str) -> tuple[list[str], list[str]]:
    """Return findings and recommendations. `nodes` are as doctor.about gives them."""
    levels = {node["address"]: node["settings"].get("user-consistency", "") for node in nodes}
    lists, unchecked = {}, []
    for address in sight.told:
        if len(sight.members) > 1 or levels.get(address):
            try:
                lists[address] = users_at(address, password)
            except Failure as failure:
                unchecked.append(f"the users of {address} were not compared: {failure}")
    findings = [*of_differences(sight, lists), *of_empty_files(sight), *of_missing_users(levels, lists)]
    return [*findings, *of_waiting(sight)], unchecked


def of_differences(sight: Sight, lists: Mapping[str, UserList]) -> Iterator[str]:
    if not sight.told:
        return
    is_shared = all("cluster_standalone" in info or info.get("shared_users") == "yes"
                    for info in sight.told.values())
    remedy = SHARED_REMEDY if is_shared else REMEDY
    for address, failure in sight.failures.items():
        if isinstance(failure, LoginRefused):
            yield f"users differ: {address} refuses the login that another node accepts. {remedy}"
    groups: dict[UserList, list[str]] = {}
    for address, users in lists.items():
        groups.setdefault(users, []).append(address)
    if len(groups) > 1:
        differing = frozenset.union(*groups) - frozenset.intersection(*groups)
        names = sorted({printable(name) for name, _ in differing})
        more = f" and {len(names) - NAMES_SHOWN_MAX} more" if len(names) > NAMES_SHOWN_MAX else ""
        places = " and ".join(f"({', '.join(group)})" for group in groups.values())
        yield f"users differ between {places}: {', '.join(names[:NAMES_SHOWN_MAX])}{more}. {remedy}"


def of_waiting(sight: Sight) -> Iterator[str]:
    """One node's reason is enough, since all of them wait for the same. Before the newest cluster version,
    the advice to finish the upgrade covers it."""
    for address, info in sight.told.items():
        if (reason := info.get("shared_users_obstacle")) and int(info.get("cluster_version", 0)) >= NEWEST:
            yield f"{address} does not share its users yet: {reason} (docs/security.md#shared-users)"
            return


def of_empty_files(sight: Sight) -> Iterator[str]:
    for address, info in sight.told.items():
        if files := info.get("shared_users_empty_files"):
            yield (f"on {address}, {files} has lost all its users and passwords. That is no edit, so the "
                   "shared users stay: put the file back, or save the users (docs/security.md#shared-users)")


def of_missing_users(levels: Mapping[str, str], lists: Mapping[str, UserList]) -> Iterator[str]:
    places: dict[str, list[str]] = {}
    for address, users in lists.items():
        existing = {name.decode("utf-8", "surrogateescape") for name, _ in users}
        with suppress(ValueError):                 # a later release may know more words
            for name in UserChoices().parse_text(levels.get(address, ""), None).keys() - existing:
                places.setdefault(name, []).append(address)
    for name, addresses in sorted(places.items()):
        yield (f"user-consistency names the user {printable(name)}, which does not exist on "
               f"{', '.join(addresses)}. Create the user, or set user-consistency to that name alone")


def users_at(address: str, password: str) -> UserList:
    with Connection(address, password, ASK_S) as node:
        lines = [line.split(b" ", 2) for line in node.ask("ACL", "LIST", raw=True)]
    return frozenset((name, meaning_of_user(rules)) for _, name, rules in lines)
