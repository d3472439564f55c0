"""Applying commands exactly once.

A *lane* is what one script can cover: a whole database, or one slot of a spread database. Its marker holds
the position of the last command that was applied, and changes in the same script as the data. The script
skips what lies before the marker, and a lane has one script in flight. So after any fault it is right to send
the same commands again, or to read the stream again from an earlier checkpoint.
"""

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from redis import ResponseError
from redis.exceptions import NoScriptError

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.contents.content import batched
from resp_kv.cli.transfer.follow.errors import START_ANEW, Refused, Resync
from resp_kv.cli.transfer.follow.target.keys import marker_beside, shard_marker
from resp_kv.cli.transfer.follow.target.lease import DRIFT_MS, Lease
from resp_kv.cli.transfer.follow.target.nodes import RETRY_S, Nodes, may_pass
from resp_kv.cli.transfer.follow.target.scripts import APPLY, LATE, LOST, Script
from resp_kv.cli.transfer.totals import NAME_BYTES_SHOWN
from resp_kv.commands.keys.rdb_values import STRING

WORDS_MAX = 7000                 # of one command: Lua's stack takes 8,000 values
COMMAND_BYTES_MAX = 4 << 20
BATCH_BYTES, ALL_LANES_BYTES, LANES_AT_ONCE = 1 << 20, 32 << 20, 1000
COMMAND_WEIGHT = 400             # charged for each command, beside its bytes
PACKED_WEIGHT = 8                # the work on a collection goes by its items, and one may take two bytes
LATE_TRIES = 3

Call = tuple[Sequence[bytes], Sequence[bytes | int]]       # the keys and arguments of a script


@dataclass(slots=True)
class Lane:
    """The commands of one script. Its keys are declared, so that a cluster reads them in one step."""

    keys: dict[bytes, None] = field(default_factory=dict)
    arguments: list[bytes | int] = field(default_factory=list)
    commands: list[Sequence[bytes]] = field(default_factory=list)
    position: int = 0
    weight: int = 0


@dataclass(slots=True)
class Batch:
    """The queued lanes by database and marker. It is full when one lane is, or when all together are large.
    So the scripts of a spread database get several commands each, where that many are at hand."""

    lanes: dict[int, dict[bytes, Lane]] = field(default_factory=dict)
    weight: int = 0
    is_full: bool = False


class Lanes:
    """`limit_ms` gives the time after which no script may run, or raises Resync if that has come.
    `positions` has what each marker is known to have reached, by database and marker."""

    def __init__(self, nodes: Nodes, lease: Lease) -> None:
        self.nodes, self.lease = nodes, lease
        self.limit_ms: Callable[[], int] = lease.fence_ms
        self.batch = Batch()
        self.positions: dict[int, dict[bytes, int]] = {}

    def marker(self, database: int, key: bytes, shard: int = 0) -> bytes:
        return marker_beside(key) if self.nodes.is_spread(database) else shard_marker(shard)

    def add(self, database: int, keys: Sequence[bytes], words: Sequence[bytes], position: int = 0,
            shard: int = 0) -> None:
        """Queue a command whose keys are of one lane. One without a position must be idempotent."""
        lanes, marker = self.batch.lanes.setdefault(database, {}), self.marker(database, keys[0], shard)
        if (lane := lanes.get(marker)) is None:
            lane = lanes[marker] = Lane()
        for key in keys:
            lane.keys[key] = None
        lane.arguments += (b"%d" % position, b"%d" % len(words), *words)
        lane.commands.append(words)
        lane.position = position or lane.position
        is_packed = words[0] == b"RESTORE" and words[3][0] != STRING
        weight = COMMAND_WEIGHT + sum(map(len, words)) * (PACKED_WEIGHT if is_packed else 1)
        lane.weight += weight
        self.batch.weight += weight
        self.batch.is_full |= lane.weight >= BATCH_BYTES or self.batch.weight >= ALL_LANES_BYTES

    @property
    def is_full(self) -> bool:
        return self.batch.is_full

    def discard(self) -> Batch:
        """Return the queued commands, and forget them."""
        batch, self.batch = self.batch, Batch()
        return batch

    def flush(self) -> None:
        """Apply the queued commands. Raises Refused for one that fails, and Resync."""
        for database, lanes in self.discard().lanes.items():
            for some in batched(lanes.items(), lambda pair: pair[1].weight, LANES_AT_ONCE, BATCH_BYTES):
                self.apply(database, dict(some))

    def run_now(self, database: int, commands: Iterable[Sequence[bytes]]) -> None:
        """Apply idempotent commands on the import's own keys, ahead of those that are queued."""
        queued = self.discard()
        for words in commands:
            self.add(database, words[1:2], words)
            if self.is_full:
                self.flush()
        self.flush()
        self.batch = queued

    def apply(self, database: int, lanes: Mapping[bytes, Lane]) -> None:
        known = self.positions.setdefault(database, {})
        replies = self.fenced(database, APPLY, {
            marker: ([marker, *lane.keys], [known.get(marker, 0), *lane.arguments])
            for marker, lane in lanes.items()})
        for marker, reply in replies.items():
            if reply == LOST:
                raise Resync(f"database {database} of the target has lost writes that it had acknowledged")
            if reply:
                raise refusal(lanes[marker].commands[reply[0] - 1], reply[1])
            if position := lanes[marker].position:
                known[marker] = position

    def fenced(self, database: int, script: Script, calls: Mapping[bytes, Call]) -> dict[bytes, Any]:
        """Repeat each call until it has run, and return the replies. No try can take effect afterwards."""
        results: dict[bytes, Any] = {}
        late_tries = 0
        while len(results) < len(calls):
            self.lease.keep()
            fence_ms, done = self.limit_ms(), len(results)
            commands = {marker: ("EVALSHA", script.sha, len(keys), *keys, fence_ms, *arguments)
                        for marker, (keys, arguments) in calls.items() if marker not in results}
            replies = self.nodes.attempt(database, commands)
            if len(replies) < len(commands):
                self.wait_until(fence_ms + DRIFT_MS)
            if any(isinstance(reply, NoScriptError) for reply in replies.values()):
                self.nodes.call(database, "SCRIPT", "LOAD", script.text)
            results |= {marker: reply for marker, reply in replies.items() if self.is_final(reply)}
            if len(results) == done and LATE in replies.values():
                late_tries += 1
                if late_tries % LATE_TRIES == 0:
                    self.lease.lengthen()
        return results

    def is_final(self, reply: Any) -> bool:
        if isinstance(reply, NoScriptError) or reply == LATE:
            return False
        if isinstance(reply, ResponseError):
            raise Failure(f"{self.nodes.server.name} refuses to write: {escape(reply)}. "
                          "Once the cause is gone, run the same command again")
        is_error = isinstance(reply, list) and isinstance(reply[-1], bytes)
        return not (is_error and may_pass(ResponseError(reply[-1].decode(errors="replace"))))

    def wait_until(self, time_ms: int) -> None:
        while (left_ms := time_ms - self.lease.now_ms()) > 0:
            self.nodes.idle()
            time.sleep(min(left_ms / 1000, RETRY_S))


def fits_script(words: Sequence[bytes]) -> bool:
    return len(words) <= WORDS_MAX and sum(map(len, words)) <= COMMAND_BYTES_MAX


def refusal(words: Sequence[bytes], error: object) -> Refused:
    return Refused(f"the target refuses {described(words)}: {escape(error).rstrip('.')}. {START_ANEW}")


def described(words: Sequence[bytes]) -> str:
    """Return a command's name and first argument, which is mostly its key. Values stay out of messages."""
    return escape(b" ".join([words[0].upper(), *words[1:2]])[:NAME_BYTES_SHOWN])
