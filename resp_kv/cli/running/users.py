"""What `resp-kv doctor` finds about users that differ between nodes. It names users, and never a hash."""

from collections.abc import Hashable

from resp_kv.cli.asking import Connection, LoginRefused
from resp_kv.cli.failure import Failure
from resp_kv.cli.running.equivalence import meaning_of_user
from resp_kv.cli.running.status import ASK_S, Sight
from resp_kv.printable import printable

NAMES_SHOWN_MAX = 10
REMEDY = "Give all nodes the same users (docs/security.md)"
STANDALONE_REMEDY = "They become the same when the nodes reach each other"


def of_users(sight: Sight, password: str) -> tuple[list[str], list[str]]:
    """Return findings, and a sentence for each node that answers but does not list its users."""
    if len(sight.members) == 1 or not sight.told:
        return [], []
    is_standalone = all("cluster_standalone" in info for info in sight.told.values())
    remedy = STANDALONE_REMEDY if is_standalone else REMEDY
    findings = [f"users differ: {address} refuses the login that another node accepts. {remedy}"
                for address, failure in sight.failures.items() if isinstance(failure, LoginRefused)]
    unchecked = []
    groups: dict[frozenset[tuple[bytes, Hashable]], list[str]] = {}
    for address in sight.told:
        try:
            groups.setdefault(users_at(address, password), []).append(address)
        except Failure as failure:
            unchecked.append(f"the users of {address} were not compared: {failure}")
    if len(groups) > 1:
        differing = frozenset.union(*groups) - frozenset.intersection(*groups)
        names = sorted({printable(name) for name, _ in differing})
        more = f" and {len(names) - NAMES_SHOWN_MAX} more" if len(names) > NAMES_SHOWN_MAX else ""
        places = " and ".join(f"({', '.join(group)})" for group in groups.values())
        shown = ", ".join(names[:NAMES_SHOWN_MAX])
        findings.append(f"users differ between {places}: {shown}{more}. {remedy}")
    return findings, unchecked


def users_at(address: str, password: str) -> frozenset[tuple[bytes, Hashable]]:
    with Connection(address, password, ASK_S) as node:
        lines = [line.split(b" ", 2) for line in node.ask("ACL", "LIST", raw=True)]
    return frozenset((name, meaning_of_user(rules)) for _, name, rules in lines)
