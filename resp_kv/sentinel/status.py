"""What members tell each other about their Sentinels. On the bus it is JSON, as the body of a frame `s`.

Such a frame may instead tell the sender's read port: "r" and its digits.
"""

import json
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, NamedTuple

from cluster.placement.databases import COUNT as DATABASE_COUNT
from cluster.placement.member import MEMBERS_MAX

PORT_END, EPOCH_END = 1 << 16, 1 << 62
READ_PORT_MARK = b"r"


class Claim(NamedTuple):
    """A member is the master of a database. Of two claims the greater one holds."""

    epoch: int
    master: int


class Report(NamedTuple):
    """What a replica knows of one database."""

    claim: Claim | None                # the greatest that it has seen
    eligible: tuple[int, ...]          # replicas that it hears and that can be the master, itself included


class Status(NamedTuple):
    """All that one member has to tell. Each status replaces the one before."""

    sentinel_port: int                 # 0: it has no Sentinel
    tls_port: int                      # 0: it has none beside the port that the topology names
    monitored: tuple[int, ...]         # the databases that its Sentinel is asked about
    reports: Mapping[int, Report]      # by database, for those of which it is a replica

    def encoded(self) -> bytes:
        return json.dumps([self.sentinel_port, self.tls_port, self.monitored,
                           list(self.reports.items())]).encode()


@lru_cache(maxsize=64)                 # most heartbeats repeat the last one
def decoded(body: bytes) -> Status:
    """Return the Status in a frame's body. Raises ValueError."""
    try:
        sentinel_port, tls_port, monitored, reports = json.loads(body)
        return Status(_below(PORT_END, sentinel_port), _below(PORT_END, tls_port),
                      tuple([_below(DATABASE_COUNT, database) for database in monitored]),
                      {_below(DATABASE_COUNT, database): _report(*report) for database, report in reports})
    except (ValueError, TypeError, RecursionError):
        raise ValueError("a damaged status of a Sentinel") from None


def read_port_in(body: bytes) -> int:
    """Return the port in a body that begins with READ_PORT_MARK; 0 is none. Raises ValueError."""
    try:
        return _below(PORT_END, int(body.removeprefix(READ_PORT_MARK)))
    except ValueError:
        raise ValueError("a damaged read port") from None


def _report(claim: Any, eligible: Any) -> Report:
    if claim is not None:
        epoch, master = claim
        claim = Claim(_below(EPOCH_END, epoch), _below(MEMBERS_MAX, master))
    return Report(claim, tuple([_below(MEMBERS_MAX, member) for member in eligible]))


def _below(end: int, number: object) -> int:
    if type(number) is not int or not 0 <= number < end:
        raise ValueError(number)
    return number
