"""The record at the target: who follows into it, until when, and from where a restart goes on.

Only the holder of the lease writes. Each of its scripts is fenced by the end of the lease, so another process
that has waited for that end meets no late write.
"""

import json
import os
import secrets
import socket
import time
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from typing import Any

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.follow.errors import Resync
from resp_kv.cli.transfer.follow.target.keys import RECORD
from resp_kv.cli.transfer.follow.target.nodes import Nodes
from resp_kv.cli.transfer.follow.target.scripts import LEASE, SET_FIELD

LEASE_MS, LEASE_MS_MAX = 2500, 80_000
RENEW_AFTER_S = 0.25
DRIFT_MS = 500                   # between the clocks of two leaders: the default of max-clock-drift


class Phase(StrEnum):
    LOADING = "loading"          # the target's contents are worth nothing without a new snapshot
    FOLLOWING = "following"
    SWITCHING = "switching"      # deadlines are being released, so following cannot be resumed
    SWITCHED = "switched"


@dataclass
class State:
    """`databases` pairs each followed database of the source with that of the target. `positions` has for
    each shard its replication id, an offset before which all is applied, and the database selected there.
    `reached` has for each an offset behind which nothing is applied.

    `is_untouched` says that the target has not been emptied yet. `kept_libraries` are the target's own.
    `detached` is the note of a --detach that has begun, and `journal` the header of an open one."""

    source: str
    layout: str
    shard_count: int
    databases: list[list[int]]
    phase: str = Phase.LOADING
    positions: list[list[Any]] = field(default_factory=list)
    reached: list[int] = field(default_factory=list)
    is_untouched: bool = False
    kept_libraries: list[str] = field(default_factory=list)
    detached: str = ""
    journal: list[int] = field(default_factory=list)


@dataclass
class Record:
    """`switch` is "wanted", or why the owner has refused. `late` tells of a write to the source after the
    switch. `has_failed` says that it has stopped at a command or a key."""

    owner: bytes
    until_ms: int
    state: State
    switch: bytes
    late: bytes
    has_failed: bool


class Lease:
    """`state` is stored with each renewal. `until_ms` is by the target's clock. `is_switch_wanted` says that
    another process has asked for the switch. Methods raise Failure if the lease has been taken away."""

    def __init__(self, nodes: Nodes, database: int) -> None:
        self.nodes, self.database = nodes, database
        self.owner = f"process {os.getpid()} on {socket.gethostname()} ({secrets.token_hex(4)})"
        self.state = State("", "", 0, [])
        self.length_ms = LEASE_MS
        self.calls = self.acknowledged = self.until_ms = self.renewed_ms = 0
        self.renewed_s = float("-inf")
        self.is_switch_wanted = self.is_held = False

    def read(self) -> Record | None:
        owner, until, state, switch, late, failed = self.nodes.call(
            self.database, "HMGET", RECORD, "owner", "until", "state", "switch", "late", "failed")
        try:
            return owner and Record(owner, int(until), State(**json.loads(state)), switch or b"", late or b"",
                                    failed == owner)
        except (TypeError, ValueError):
            raise Failure(f"the key {RECORD.decode()} of {self.nodes.server.name} is damaged, or was written "
                          "by another release") from None

    def create(self, state: State) -> bool:
        """Return whether the lease is ours, which needs that there was no record."""
        self.state = state
        return bool(self.request("nobody", encoded(state))[0])

    def take_over(self) -> bool:
        """Return whether the lease is ours, which needs that its time was over. Adopts the record's state."""
        is_ours, _, state, *_ = self.request("anybody", "")
        if is_ours:
            self.state = State(**json.loads(state))
        return bool(is_ours)

    def keep(self) -> None:
        if time.monotonic() - self.renewed_s > RENEW_AFTER_S:
            self.renew()

    def renew(self, *, may_be_gone: bool = False) -> None:
        """Raises Resync if the target has lost an earlier renewal, and so perhaps other writes."""
        acknowledged = self.acknowledged
        is_ours, _, owner, *rest = self.request("nobody" if may_be_gone else "me", encoded(self.state))
        if is_ours and rest[-1] < acknowledged and not may_be_gone:
            raise Resync("the target has lost writes that it had acknowledged")
        if not is_ours and owner:
            raise Failure(f"another import has taken over {self.nodes.server.name}: {escape(owner)}")
        if not is_ours:
            raise Failure(f"this import's record is gone from {self.nodes.server.name}: the target was "
                          "flushed, or another import has switched to it")

    def request(self, holder: str, state: str) -> list[Any]:
        self.calls += 1
        reply: list[Any] = self.nodes.evaluate(
            self.database, LEASE, self.owner, self.length_ms, self.calls, state, holder)
        self.is_held = bool(reply[0])
        if reply[0]:
            self.acknowledged = self.calls
            self.renewed_ms, self.renewed_s = reply[1], time.monotonic()
            self.until_ms, self.is_switch_wanted = reply[1] + self.length_ms, reply[3] == b"wanted"
        return reply

    def lengthen(self) -> None:
        """For a target so slow that calls arrive only after their fence."""
        self.length_ms = min(2 * self.length_ms, LEASE_MS_MAX)
        self.renew()

    def set_field(self, name: str, value: str) -> None:
        self.nodes.evaluate(self.database, SET_FIELD, name, value)

    def now_ms(self) -> int:
        """Return the time by the target's clock."""
        return self.renewed_ms + int(1000 * (time.monotonic() - self.renewed_s))

    def fence_ms(self) -> int:
        return self.until_ms - DRIFT_MS


def encoded(state: State) -> str:
    return json.dumps(asdict(state))
