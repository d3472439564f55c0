"""Keeping keys and hash fields from expiring at the target while the stream may still change them.

A replica of Redis expires nothing by itself, but waits for its master's DEL. The target does expire by its
own clock, so a PERSIST that arrives late would find its key gone. Therefore a deadline that is near is
*held*: it is stored far in the future, in a form that tells the real one (scripts.py). It is released once
the stream has passed it, or at the switch. All other deadlines are stored as they are, so the switch has
little to release, however many keys there are.

Each database has an index, which is extended before the write that needs it:

    WAITING   sorted set: every deadline that is not held, with a score that is not later than the deadline
    HELD      sorted set: every deadline that is held
    MOVED     set: keys that got deadlines which the two above may not know, as by RENAME

An entry that is no longer true does no harm, since `review` looks at the key itself. The earliest waiting
deadline fences every write. If it is reached, because the import or the target was down, something may have
expired too early, and only a new snapshot is certain to be right. So more deadlines are held than is needed
at the moment: those of the next AHEAD_MS_MIN always, and later ones up to HELD_COUNT or AHEAD_MS_MAX.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain

from resp_kv.cli.transfer.follow.errors import DeadlinePassed
from resp_kv.cli.transfer.follow.target.keys import HELD, MOVED, RECORD, WAITING
from resp_kv.cli.transfer.follow.target.lanes import BATCH_BYTES, Call, Lanes, refusal
from resp_kv.cli.transfer.follow.target.scripts import (
    COST_BYTES_MAX,
    HELD_AHEAD_MS_MAX,
    HOLD_MS,
    SETTLE,
)
from resp_kv.cli.transfer.follow.target.splitting import Outcome, send_all
from resp_kv.commands.hashes.field_options import DEADLINE_MS_MAX
from resp_kv.rdb.content import batched

AHEAD_MS_MIN, AHEAD_MS_MAX = 10_000, 600_000
HELD_COUNT = 2000
MARGIN_MS = 1000                 # the fence lies so long before the earliest waiting deadline
PORTION = 1000
NEVER = 1 << 62
LENGTH_BYTES = 4


@dataclass
class Index:
    """What is known of one database's index, and the entries that are not yet written to it."""

    earliest_ms: int = NEVER
    waiting: dict[bytes, int] = field(default_factory=dict)
    held: dict[bytes, int] = field(default_factory=dict)
    moved: list[bytes] = field(default_factory=list)


class Deadlines:
    """Times are by the target's clock. `ahead_ms` is how far ahead all deadlines are held. `indexes` has the
    databases that may have one. `is_guarding` is cleared when the stream no longer matters.

    Methods raise what those of Lanes raise."""

    def __init__(self, lanes: Lanes) -> None:
        self.lanes, self.nodes, self.lease = lanes, lanes.nodes, lanes.lease
        self.indexes: dict[int, Index] = {}
        self.ahead_ms = AHEAD_MS_MIN
        self.is_guarding = True
        lanes.limit_ms = self.limit_ms

    def load(self, databases: Iterable[int]) -> None:
        """Find the indexes that these databases have now."""
        for database in databases:
            self.indexes.pop(database, None)
            if self.nodes.call(database, "EXISTS", WAITING, HELD, MOVED):
                self.indexes[database] = Index(self.first_score(database, WAITING))

    def limit_ms(self) -> int:
        earliest_ms = self.earliest_ms
        if not self.is_guarding:
            return self.lease.fence_ms()
        if earliest_ms - MARGIN_MS <= self.lease.now_ms():
            raise DeadlinePassed("keys have expired at the target while the import could not keep up")
        return min(self.lease.fence_ms(), earliest_ms - MARGIN_MS)

    # -- deadlines that are written -------------------------------------------------------------

    def stored(self, database: int, key: bytes, deadline_ms: int, name: bytes | None = None) -> int:
        """Return what to store for the deadline of a key, or of its field `name`, through `flush`."""
        deadline_ms = max(deadline_ms, 1)
        if deadline_ms >= HOLD_MS:
            return distant(deadline_ms, self.lease.now_ms(), is_field=name is not None)
        index, entry = self.index(database), entry_of(key, name)
        if deadline_ms < self.bound_ms(index):
            index.held[entry] = deadline_ms
            return deadline_ms + HOLD_MS
        index.waiting[entry] = min(deadline_ms, index.waiting.get(entry, NEVER))
        index.earliest_ms = min(index.earliest_ms, deadline_ms)
        return deadline_ms

    def stored_unlisted(self, deadline_ms: int, *, is_field: bool) -> int:
        """The same for a value that is given to `adopt` once it is written. 0 means no deadline."""
        now_ms = self.lease.now_ms()
        if deadline_ms >= HOLD_MS:
            return distant(deadline_ms, now_ms, is_field=is_field)
        return deadline_ms + HOLD_MS if 0 < deadline_ms < now_ms + HELD_AHEAD_MS_MAX // 2 else deadline_ms

    def note_moved(self, database: int, key: bytes) -> None:
        self.index(database).moved.append(key)

    def adopt(self, database: int, key: bytes) -> None:
        """List the deadlines of a key that was just written outside the lanes. Nothing may be queued."""
        self.note_moved(database, key)
        self.flush()
        self.examine_moved(database, self.bound_ms(self.index(database)))

    def bound_ms(self, index: Index) -> int:
        """Return the time before which new deadlines are held."""
        now_ms = self.lease.now_ms()
        return max(min(index.earliest_ms, now_ms + AHEAD_MS_MAX), now_ms + self.ahead_ms)

    def index(self, database: int) -> Index:
        return self.indexes.get(database) or self.indexes.setdefault(database, Index())

    def flush(self) -> None:
        """Write the new entries, and then the commands that are queued."""
        for database, index in self.indexes.items():
            if index.waiting or index.held or index.moved:
                self.lanes.run_now(database, chain(
                    scored(WAITING, index.waiting, b"LT"), scored(HELD, index.held),
                    portions(b"SADD", MOVED, index.moved)))
                self.indexes[database] = Index(index.earliest_ms)
        self.lanes.flush()

    # -- deadlines that come near, or have passed -----------------------------------------------

    def tend(self, passed_ms: int = 0, *, may_expire: bool = False) -> bool:
        """Do a portion of the work that is due. Returns whether more is left. Nothing may be queued.

        The stream has no more commands from before `passed_ms`. With `may_expire`, keys whose deadlines lie
        before that are deleted without waiting for the source, which may take long to notice them."""
        have_more = [self.tend_database(database, passed_ms, may_expire) for database in self.indexes]
        return any(have_more)

    @property
    def earliest_ms(self) -> int:
        return min([index.earliest_ms for index in self.indexes.values()], default=NEVER)

    @property
    def is_urgent(self) -> bool:
        """Whether `tend` must come before the stream."""
        return self.earliest_ms < self.lease.now_ms() + self.ahead_ms * 3 // 4

    def tend_database(self, database: int, passed_ms: int, may_expire: bool) -> bool:
        now_ms, index = self.lease.now_ms(), self.indexes[database]
        near_ms, from_ms = now_ms + self.ahead_ms, passed_ms if may_expire else 0
        has_moved, count, first = self.nodes.call_each(database, {RECORD: [
            ("EXISTS", MOVED), ("ZCARD", HELD), ("ZRANGE", HELD, 0, 0, "WITHSCORES")]})[RECORD]
        if has_moved:
            self.examine_moved(database, self.bound_ms(index))
        room, sizes = HELD_COUNT // len(self.indexes) - count, [0]
        if index.earliest_ms < (now_ms + AHEAD_MS_MAX if room > PORTION // 10 else near_ms):
            soon = self.range(database, WAITING, "-inf", now_ms + AHEAD_MS_MAX if room > 0 else near_ms)
            due = [pair for rank, pair in enumerate(soon) if rank < room or pair[1] < near_ms]
            before_ms = max([near_ms] + [score + 1 for _, score in due[-1:]])
            sizes.append(self.review(database, [entry for entry, _ in due], WAITING, 0, before_ms))
            self.indexes[database].earliest_ms = self.first_score(database, WAITING)
        if first and float(first[1]) < passed_ms:
            old = self.range(database, HELD, "-inf", passed_ms)
            sizes.append(self.review(database, [entry for entry, _ in old], HELD, from_ms, near_ms))
        if room < -(HELD_COUNT // 2) and (far := self.range(database, HELD, "+inf", near_ms, -room)):
            sizes.append(self.review(database, [entry for entry, _ in far], HELD, 0, far[-1][1]))
        return max(sizes) == PORTION

    def review(self, database: int, entries: Sequence[bytes], origin: bytes, from_ms: int,
               before_ms: int) -> int:
        """Hold the deadlines between two times and release the others. Returns how many were looked at."""
        if not entries:
            return 0
        guesses = dict.fromkeys(entries, before_ms)
        self.lanes.run_now(database, chain(scored(WAITING, guesses, b"LT") if origin != WAITING else (),
                                           scored(HELD, guesses, b"NX") if origin != HELD else ()))
        found, now_ms = self.settle(database, entries, from_ms, before_ms), self.lease.now_ms()
        waiting = {entry: time_ms for entry, time_ms in found.items() if time_ms >= before_ms}
        # One that has passed goes to the back, so that it does not hide those behind it.
        held = {entry: max(time_ms, now_ms) for entry, time_ms in found.items() if 0 <= time_ms < before_ms}
        self.lanes.run_now(database, chain(
            scored(WAITING, waiting), scored(HELD, held),
            portions(b"ZREM", WAITING, [entry for entry in found if entry not in waiting]),
            portions(b"ZREM", HELD, [entry for entry in found if entry not in held])))
        index = self.indexes[database]
        index.earliest_ms = min([index.earliest_ms, *waiting.values()])
        return len(entries)

    def settle(self, database: int, entries: Iterable[bytes], from_ms: int,
               before_ms: int) -> dict[bytes, int]:
        """Return the real deadline of each entry, or -1."""
        def send(portions: Mapping[bytes, Sequence[bytes]]) -> dict[bytes, Outcome]:
            replies = self.lanes.fenced(database, SETTLE, {
                marker: settling(marker, some, from_ms, before_ms) for marker, some in portions.items()})
            outcomes = {}
            for marker, reply in replies.items():
                outcomes[marker] = Outcome(0, reply) if isinstance(reply, Exception) else Outcome(len(reply))
                found.update(zip(portions[marker], reply) if outcomes[marker].done else ())
            return outcomes

        found: dict[bytes, int] = {}
        for some in batched(entries, lambda entry: self.lanes.sizes.of(entry[1:]), PORTION, COST_BYTES_MAX):
            lanes: dict[bytes, list[bytes]] = {}
            for entry in some:
                lanes.setdefault(self.lanes.marker(database, parts_of(entry)[0]), []).append(entry)
            for entry, outcome in send_all(lanes, send):
                raise refusal([b"PEXPIREAT", parts_of(entry)[0]], outcome.error)
        return found

    def examine_moved(self, database: int, before_ms: int) -> None:
        while keys := self.nodes.call(database, "SRANDMEMBER", MOVED, PORTION):
            for entries in batched(self.entries_in(database, keys), len, PORTION, BATCH_BYTES):
                self.review(database, entries, MOVED, 0, before_ms)
            self.lanes.run_now(database, portions(b"SREM", MOVED, keys))

    def entries_in(self, database: int, keys: Sequence[bytes]) -> Iterator[bytes]:
        """Yield an entry for each deadline that these keys have."""
        found = self.nodes.call_each(database, {key: [("PTTL", key), ("TYPE", key)] for key in keys})
        for key, (life_ms, type) in found.items():
            if life_ms not in (-1, -2):
                yield entry_of(key, None)
            if type == b"hash":
                yield from (entry_of(key, name) for name in self.expiring_fields(database, key))

    def expiring_fields(self, database: int, key: bytes) -> Iterator[bytes]:
        call, cursor = partial(self.nodes.call, database, key=key), None
        while cursor != b"0":
            self.lease.keep()
            cursor, words = call("HSCAN", key, cursor or 0, "COUNT", PORTION)
            if names := words[::2]:
                times = call("HPEXPIRETIME", key, "FIELDS", len(names), *names)
                yield from (name for name, time_ms in zip(names, times, strict=True) if time_ms > 0)

    # -- the switch -----------------------------------------------------------------------------

    def release_all(self) -> None:
        """Give every key and field its real deadline. It is safe to repeat, also while applications write."""
        for database in self.indexes:
            self.examine_moved(database, 0)
            start = 0
            while entries := self.nodes.call(database, "ZRANGE", HELD, start, start + PORTION - 1):
                self.settle(database, entries, 0, 0)
                start += len(entries)

    def range(self, database: int, key: bytes, start: str, before_ms: int,
              count: int = PORTION) -> list[tuple[bytes, int]]:
        """Return the entries from one end of an index, `start`, until a time."""
        command = "ZRANGEBYSCORE" if start == "-inf" else "ZREVRANGEBYSCORE"
        words = self.nodes.call(database, command, key, start, f"({before_ms}", "WITHSCORES",
                                "LIMIT", 0, min(count, PORTION))
        return [(entry, int(float(score))) for entry, score in zip(words[::2], words[1::2], strict=True)]

    def first_score(self, database: int, key: bytes) -> int:
        return next((score for _, score in self.range(database, key, "-inf", NEVER, 1)), NEVER)


def settling(marker: bytes, entries: Sequence[bytes], from_ms: int, before_ms: int) -> Call:
    parts = list(map(parts_of, entries))
    return ([marker, *[key for key, _ in parts]],
            [from_ms, before_ms, *[b"" if name is None else b"+" + name for _, name in parts]])


def distant(deadline_ms: int, now_ms: int, *, is_field: bool) -> int:
    """Return a deadline of thousands of years as one that the target takes, and that does not look held."""
    if deadline_ms <= HOLD_MS + 2 * now_ms:
        return HOLD_MS - 1
    return min(deadline_ms, DEADLINE_MS_MAX if is_field else (1 << 63) - 1)


def entry_of(key: bytes, name: bytes | None) -> bytes:
    return b"k" + key if name is None else b"f" + len(key).to_bytes(LENGTH_BYTES) + key + name


def parts_of(entry: bytes) -> tuple[bytes, bytes | None]:
    if entry.startswith(b"k"):
        return entry[1:], None
    end = 1 + LENGTH_BYTES + int.from_bytes(entry[1:1 + LENGTH_BYTES])
    return entry[1 + LENGTH_BYTES:end], entry[end:]


def scored(key: bytes, scores: dict[bytes, int], *options: bytes) -> Iterator[list[bytes]]:
    for entries in batched(scores, len, PORTION, BATCH_BYTES):
        pairs = [word for entry in entries for word in (b"%d" % scores[entry], entry)]
        yield [b"ZADD", key, *options, *pairs]


def portions(command: bytes, key: bytes, members: Iterable[bytes]) -> Iterator[list[bytes]]:
    return ([command, key, *some] for some in batched(members, len, PORTION, BATCH_BYTES))
