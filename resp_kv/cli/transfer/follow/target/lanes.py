"""Applying commands exactly once.

A *lane* is what one script can cover: a whole database, or one slot of a spread database. Its marker holds
the position of the last command that was applied, and changes in the same script as the data. The script
skips what lies before the marker, and a lane has one script in flight. So after any fault it is right to send
the same commands again, or to read the stream again from an earlier checkpoint.

A lane's commands go in as many scripts as the target needs, each with whole transactions (splitting.py).
"""

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

from redis import ResponseError
from redis.exceptions import NoScriptError

from resp_kv.cli.output import escape
from resp_kv.cli.transfer.follow import effects
from resp_kv.cli.transfer.follow.errors import START_ANEW, Refused, Resync
from resp_kv.cli.transfer.follow.target.keys import marker_beside, shard_marker
from resp_kv.cli.transfer.follow.target.lease import DRIFT_MS, Lease
from resp_kv.cli.transfer.follow.target.nodes import RETRY_S, Nodes, may_pass
from resp_kv.cli.transfer.follow.target.scripts import (
    APPLY,
    COST_BYTES_MAX,
    KEEP,
    LATE,
    LOST,
    RISK,
    TRY,
    Script,
)
from resp_kv.cli.transfer.follow.target.sizes import LARGE_BYTES, Sizes
from resp_kv.cli.transfer.follow.target.splitting import Outcome, Refusal, send_all
from resp_kv.cli.transfer.totals import NAME_BYTES_SHOWN
from resp_kv.rdb.content import batched
from resp_kv.rdb.values import STRING

WORDS_MAX = 7000                 # of one command: Lua's stack takes 8,000 values
COMMAND_BYTES_MAX = 4 << 20
BATCH_BYTES, ALL_LANES_BYTES, LANES_AT_ONCE = 1 << 20, 32 << 20, 1000
COMMAND_WEIGHT = 400             # charged for each command, beside its bytes
PACKED_WEIGHT = 8                # the work on a collection goes by its items, and one may take two bytes
REPEATS = 16                     # changing a value again in one script costs so many times less
LATE_TRIES = 3

Call = tuple[Sequence[bytes], Sequence[bytes | int]]       # the keys and arguments of a script


class Queued(NamedTuple):
    """A command that `continues` the transaction of the one before it in its lane, or not."""

    keys: Sequence[bytes]
    words: Sequence[bytes]
    position: int
    continues: bool
    may_fail: bool


@dataclass(slots=True)
class Lane:
    """`transaction` is that of the last command. `large` has the sizes of those keys that are known to be
    large. If a command `rewrites` a value, that may be large too."""

    commands: list[Queued] = field(default_factory=list)
    transaction: int | None = None
    weight: int = 0
    large: dict[bytes, int] = field(default_factory=dict)
    rewrites: bool = False

    @property
    def value_bytes(self) -> int:
        return max(sum(self.large.values()), LARGE_BYTES * self.rewrites)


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
        self.sizes = Sizes()
        self.positions: dict[int, dict[bytes, int]] = {}

    def marker(self, database: int, key: bytes, shard: int = 0) -> bytes:
        return marker_beside(key) if self.nodes.is_spread(database) else shard_marker(shard)

    def add(self, database: int, keys: Sequence[bytes], words: Sequence[bytes], position: int = 0,
            shard: int = 0, transaction: int | None = None, *, may_fail: bool = False) -> None:
        """Queue a command in the lane of its first key. One without a position must be idempotent. Those of
        one `transaction`, which is any number, get into one script. One that `may_fail` runs with TRY."""
        lanes, marker = self.batch.lanes.setdefault(database, {}), self.marker(database, keys[0], shard)
        if (lane := lanes.get(marker)) is None:
            lane = lanes[marker] = Lane()
        continues = transaction is not None and transaction == lane.transaction
        lane.commands.append(Queued(keys, words, position, continues, may_fail))
        lane.transaction = transaction
        name = words[0].lower()
        lane.rewrites |= name in effects.REWRITING or effects.is_json(name)
        size = sum(map(len, words))
        may_be_large = size >= LARGE_BYTES or lane.rewrites or self.sizes.known
        if may_be_large and (large := self.sizes.apply(name, words, keys)):
            lane.large |= large
            self.batch.is_full |= len(lane.large) > 1 and lane.value_bytes >= COST_BYTES_MAX
        is_packed = words[0] == b"RESTORE" and words[3][0] != STRING
        weight = COMMAND_WEIGHT + size * (PACKED_WEIGHT if is_packed else 1)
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
        """Apply the queued commands. Raises Resync, and Refused for the first that fails, after all before
        it are applied."""
        refusals: list[Refusal[Queued]] = []
        for database, lanes in self.discard().lanes.items():
            groups = batched(lanes.items(), lambda pair: pair[1].weight, LANES_AT_ONCE, BATCH_BYTES)
            for group in groups:
                for some in batched(group, lambda pair: pair[1].value_bytes, LANES_AT_ONCE, COST_BYTES_MAX):
                    refusals += send_all({marker: lane.commands for marker, lane in some},
                                         partial(self.apply, database), lambda command: command.continues)
        if refusals:
            raise first_of(refusals)

    def run_now(self, database: int, commands: Iterable[Sequence[bytes]]) -> None:
        """Apply idempotent commands on the import's own keys, ahead of those that are queued."""
        queued = self.discard()
        for words in commands:
            self.add(database, words[1:2], words)
            if self.is_full:
                self.flush()
        self.flush()
        self.batch = queued

    def apply(self, database: int, lanes: Mapping[bytes, Sequence[Queued]]) -> dict[bytes, Outcome]:
        known = self.positions.setdefault(database, {})
        replies = self.fenced(database, APPLY, {
            marker: call_of(marker, commands, [known.get(marker, 0), REPEATS])
            for marker, commands in lanes.items()})
        outcomes = {}
        for marker, reply in replies.items():
            if reply == LOST or (isinstance(reply, ResponseError) and self.is_cut_short(database, marker)):
                raise Resync(f"database {database} of the target has lost writes that it had acknowledged")
            outcomes[marker] = outcome = outcome_of(reply)
            if outcome.done and (position := lanes[marker][outcome.done - 1].position):
                known[marker] = position
        return outcomes

    def is_cut_short(self, database: int, marker: bytes) -> bool:
        return bool(self.nodes.call(database, "GET", marker, key=marker) == b"-1")

    def fenced(self, database: int, script: Script, calls: Mapping[bytes, Call]) -> dict[bytes, Any]:
        """Repeat each call until it has run, and return the replies, which may be ResponseErrors. No try
        can take effect afterwards."""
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
        is_error = isinstance(reply, list) and isinstance(reply[-1], bytes)
        return not (is_error and may_pass(ResponseError(reply[-1].decode(errors="replace"))))

    def wait_until(self, time_ms: int) -> None:
        while (left_ms := time_ms - self.lease.now_ms()) > 0:
            self.nodes.idle()
            time.sleep(min(left_ms / 1000, RETRY_S))


def call_of(marker: bytes, commands: Sequence[Queued], arguments: list[bytes | int]) -> Call:
    """All keys are declared, so that a cluster reads them in one step."""
    keys = {marker: None}
    for command_keys, words, position, continues, may_fail in commands:
        for key in command_keys:
            keys[key] = None
        sent = (TRY, *words) if may_fail else words
        arguments += (b"%d" % position, b"%d" % (-len(sent) if continues else len(sent)), *sent)
    return list(keys), arguments


def outcome_of(reply: Any) -> Outcome:
    if isinstance(reply, ResponseError):
        return Outcome(0, reply)
    if len(reply) == 1:
        return Outcome(reply[0])
    done, culprit, is_torn, error = reply
    return Outcome(done, error, culprit, bool(is_torn))


def first_of(refusals: Sequence[Refusal[Queued]]) -> Refused:
    command, outcome = min(refusals, key=lambda each: each.item.position)
    is_guard = command.words[0] in (RISK, KEEP)
    refused = refusal([b"EXEC", *command.keys[:1]] if is_guard else command.words, outcome.error)
    refused.is_torn = any(each.outcome.is_torn for each in refusals)
    return refused


def fits_script(words: Sequence[bytes]) -> bool:
    return len(words) <= WORDS_MAX and sum(map(len, words)) <= COMMAND_BYTES_MAX


def refusal(words: Sequence[bytes], error: object) -> Refused:
    return Refused(f"the target refuses {described(words)}: {escape(error).rstrip('.')}. {START_ANEW}")


def described(words: Sequence[bytes]) -> str:
    """Return a command's name and first argument, which is mostly its key. Values stay out of messages."""
    return escape(b" ".join([words[0].upper(), *words[1:2]])[:NAME_BYTES_SHOWN])
