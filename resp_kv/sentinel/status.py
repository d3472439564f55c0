"""What members tell each other about their Sentinels. On the bus it is JSON, as the body of a frame `s`.

Such a frame may instead tell the sender's read port: "r" and its digits. Or it may ask the receiver to
become a master: "f" and, as JSON, the database and the epoch of the claim that it shall replace.
"""

import json
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, NamedTuple

from cluster.placement.databases import COUNT as DATABASE_COUNT
from cluster.placement.member import MEMBERS_MAX

PORT_END, EPOCH_END = 1 << 16, 1 << 62
READ_PORT_MARK = b"r"
FAILOVER_MARK = b"f"


class Claim(NamedTuple):
    """A member is the master of a database. Of two claims the greater one holds."""

    epoch: int
    master: int
    is_appointed: bool = False         # by SENTINEL FAILOVER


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
        """An ordinary claim has only two fields, which is all that release 0.6.0 reads."""
        reports = [(database, (claim and claim[:3 if claim.is_appointed else 2], eligible))
                   for database, (claim, eligible) in self.reports.items()]
        return json.dumps([self.sentinel_port, self.tls_port, self.monitored, reports]).encode()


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


def failover_request(database: int, epoch: int) -> bytes:
    return FAILOVER_MARK + json.dumps([database, epoch]).encode()


def failover_in(body: bytes) -> tuple[int, int]:
    """Return the database and the epoch in a body that begins with FAILOVER_MARK. Raises ValueError."""
    try:
        database, epoch = json.loads(body.removeprefix(FAILOVER_MARK))
        return _below(DATABASE_COUNT, database), _below(EPOCH_END, epoch)
    except (ValueError, TypeError, RecursionError):
        raise ValueError("a damaged request for a failover") from None


def _report(claim: Any, eligible: Any) -> Report:
    if claim is not None:
        epoch, master, *rest = claim
        if rest not in ([], [True]):
            raise ValueError(rest)
        claim = Claim(_below(EPOCH_END, epoch), _below(MEMBERS_MAX, master), bool(rest))
    return Report(claim, tuple([_below(MEMBERS_MAX, member) for member in eligible]))


def _below(end: int, number: object) -> int:
    if type(number) is not int or not 0 <= number < end:
        raise ValueError(number)
    return number
