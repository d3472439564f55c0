"""What `resp-kv doctor` says when several data centres follow none of the layouts of docs/layouts.md."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from math import ceil
from typing import Any

from cluster.quorum.levels import LOCAL, LOCAL_QUORUM, code_of, is_majority
from resp_kv.cli.running.centres import Centre
from resp_kv.cli.running.status import Sight
from resp_kv.config.choices import UserChoices

PAGE = "docs/layouts.md"
ROUND_TRIPS_MAX = 5            # of one attempt: forwarding, an election, a read, logging and applying

Rows = Sequence[Mapping[str, Any]]


def for_layout(sight: Sight, settings: Rows) -> Iterator[str]:
    """Yield recommendations. `settings` are those of each node."""
    yield from for_distance(sight.centres, settings)
    copies = sight.adviser.topology.get("replication")
    if isinstance(copies, dict) and len(copies) > 1 and not sight.moving:
        yield from for_copies(copies, list(sight.members.values()), settings)


def for_copies(copies: Mapping[str, int], members: Rows, settings: Rows) -> Iterator[str]:
    levels = {code_of(each["write-consistency"], writing=True) for each in settings}
    largest, total = max(copies, key=copies.__getitem__), sum(copies.values())
    if levels.intersection(LOCAL):
        yield from for_active_sites(copies, levels, settings)
    elif 2 * copies[largest] > total:
        yield from for_standby(largest, members)
    elif 2 * copies[largest] == total:
        halves = " or ".join(dc for dc, count in copies.items() if 2 * count == total)
        yield (f"give one data centre most of the copies, or spread them over three ({PAGE}). Now each write "
               f"at QUORUM waits for two data centres, and fails without {halves}")


def for_active_sites(copies: Mapping[str, int], levels: set[int], settings: Rows) -> Iterator[str]:
    if LOCAL_QUORUM in levels and (small := [dc for dc, count in copies.items() if count < 3]):
        yield (f"keep three copies in each data centre that has clients, or use QUORUM ({PAGE}). "
               f"LOCAL_QUORUM does not survive the loss of one node in {', '.join(small)}")
    if not all(has_global_user(each, sum(copies.values())) for each in settings):
        yield ("give the clients of locks and queues a user at QUORUM, with user-consistency "
               f"({PAGE}#several-active-sites). At a LOCAL level, each data centre grants the same lock and "
               "runs the same job")


def has_global_user(settings: Mapping[str, str], copies: int) -> bool:
    users = UserChoices().parse_text(settings.get("user-consistency", ""), None)
    return any(choices.write and is_majority(choices.write, copies) for choices in users.values())


def for_standby(active: str, members: Rows) -> Iterator[str]:
    nodes = Counter(member["dc"] for member in members)
    if 2 * nodes[active] <= len(members):
        yield (f"run most nodes in {active}, which has most copies ({PAGE}#one-active-site-with-a-standby). "
               "Now a node that restarts there takes no writes while the other data centres are cut off")


def for_distance(centres: Sequence[Centre], settings: Rows) -> Iterator[str]:
    longest_ms = max((ms for centre in centres for ms in centre.round_trip_ms.values()), default=0)
    needed_ms = ceil(ROUND_TRIPS_MAX * longest_ms / 100) * 100
    for name in ("read-request-timeout", "write-request-timeout") if centres else ():
        if any(int(each[name]) < needed_ms for each in settings):
            yield (f"raise {name} to {needed_ms} or more. Data centres are up to {longest_ms:.0f} ms apart, "
                   f"and a command at QUORUM can take {ROUND_TRIPS_MAX} round trips")
