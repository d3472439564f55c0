"""Turning the transactions of a stream into writes at the target.

Nearly every command goes through a lane (target/lanes.py), with its offset as its position. The others are
*steps*, which run alone between two checkpoints (steps.py).
"""

from collections.abc import Callable
from contextlib import suppress
from struct import error as StructError

from resp_kv import commands
from resp_kv.cli.transfer.follow import effects
from resp_kv.cli.transfer.follow.effects import DELETIONS, NOT_FROM_APPLICATIONS, Words, keys_of
from resp_kv.cli.transfer.follow.errors import Refused, Resync, Unfit
from resp_kv.cli.transfer.follow.rewriting import REWRITERS, UNITS
from resp_kv.cli.transfer.follow.scope import MESSAGES, SERVER_WIDE
from resp_kv.cli.transfer.follow.source.link import Link
from resp_kv.cli.transfer.follow.source.stream import Entry, Stream
from resp_kv.cli.transfer.follow.steps import Steps
from resp_kv.cli.transfer.follow.target.databases import not_stored
from resp_kv.cli.transfer.follow.target.keys import PREFIX, RECORD
from resp_kv.cli.transfer.follow.target.lanes import (
    COMMAND_BYTES_MAX,
    WORDS_MAX,
    described,
    fits_script,
)
from resp_kv.cli.transfer.follow.target.scripts import EXPIRE_FIELD_IF
from resp_kv.cli.transfer.follow.transactions import Plan, Planner, keys_in
from resp_kv.cli.transfer.servers import local_ms
from resp_kv.cli.transfer.values import Value
from resp_kv.rdb.hashes import EXPIRING_READERS
from resp_kv.rdb.versions import value_in

SENTINEL_CHANNEL = b"__sentinel__:hello"
# A long one of these is the same as several shorter ones.
WITH_ITEMS = frozenset([b"lpush", b"rpush", b"sadd", b"srem", b"zrem", b"hdel", b"hset", b"hmset"])
WORDS_FOR_EACH_KEY = {b"del": 1, b"unlink": 1, b"mset": 2}
ZADD_OPTIONS = (b"NX", b"XX", b"GT", b"LT", b"CH", b"INCR")


class Applier:
    """Applies one shard's stream. `writes` counts the commands that applications have caused, and
    `deletions` those that may be theirs or expiries.

    There is no `link` while a journal is replayed. `ahead_ms` is how far the target's clock is ahead of the
    source's. Methods raise Unfit for a command that the target cannot apply, and Resync."""

    def __init__(self, link: Link | None, stream: Stream, steps: Steps, ahead_ms: int) -> None:
        commands.load()
        self.link, self.stream, self.steps, self.ahead_ms = link, stream, steps, ahead_ms
        self.scope, self.target = steps.scope, steps.target
        self.lanes, self.deadlines = self.target.lanes, self.target.deadlines
        self.transaction: int | None = None        # None lets a huge one be split
        self.entry = Entry(0, 0, 0, b"", [])       # the one that is being applied
        self.database = self.position = self.writes = self.deletions = 0
        self.special: dict[bytes, Callable[[Entry], None]] = {
            b"restore": self.restore, b"restore-asking": self.restore, b"move": self.move, b"copy": self.copy,
            b"flushdb": lambda entry: steps.flush(stream, entry, [self.database]),
            b"eval": self.script, b"evalsha": self.script}

    def apply(self, transactions: list[list[Entry]]) -> None:
        """Before a transaction that stops it, all earlier ones are applied."""
        planner, plans, unfit = Planner(self.scope, self.target.nodes), [], None
        try:
            for entries in transactions:
                plans.append(planner.plan(entries))
        except Unfit as error:
            unfit = error
        for segment in planner.segments(plans):
            self.apply_segment(segment, planner)
        if unfit is not None:
            raise unfit

    def apply_segment(self, plans: list[Plan], planner: Planner) -> None:
        def open_journal() -> None:
            journal.open([plan.entries for plan in plans], self.stream.shard, self.ahead_ms,
                         planner.pair_bytes_max)

        journal = self.target.journal
        needs_journal = journal.header is None and not all(plan.is_atomic for plan in plans)
        if needs_journal:
            open_journal()
        try:
            for plan in plans:
                self.add_transaction(plan, planner)
            self.target.apply_queued()
        except Refused as refusal:
            if refusal.is_torn and journal.header is None:
                with suppress(Refused):
                    open_journal()
            raise
        if needs_journal:
            journal.close()
            self.steps.checkpoint(self.stream, plans[-1].entries[-1].end, plans[-1].entries[-1].database)

    def add_transaction(self, plan: Plan, planner: Planner) -> None:
        start = plan.entries[0].start
        self.transaction = None if plan.is_huge else start
        if len(plan.entries) > 1:
            for database, words in planner.guards(plan):
                self.lanes.add(database, words[1:2], words, start + 1, self.stream.shard, start)
        for entry in plan.entries:
            self.add(entry)
        self.make_room()

    def make_room(self) -> None:
        if self.lanes.is_full:
            self.target.apply_queued()
            self.steps.pulse()

    def add(self, entry: Entry) -> None:
        self.entry, self.position = entry, entry.start
        database = self.scope.target_of(entry)
        if entry.name in MESSAGES:
            self.publish(entry, self.target.home if database is None else database)
        elif entry.name in SERVER_WIDE:
            self.writes += entry.name != b"script"
            self.steps.server_wide(self.stream, entry)
        elif database is not None:
            self.database = database
            self.writes += entry.name not in NOT_FROM_APPLICATIONS
            self.deletions += entry.name in DELETIONS
            if self.target.doubts.of or not effects.is_always_exact(entry.name):
                into = self.scope.numbers.get(other_database(entry))
                self.target.doubts.note(database, entry.name, entry.words, keys_in(entry), into)
            self.special.get(entry.name, self.plain)(entry)
        elif entry.name in (b"move", b"copy") and self.scope.has(other_database(entry)):
            raise Resync(f"{described(entry.words)} has brought a key from a database that is not followed")
        elif entry.name == b"eval":
            self.steps.learn(entry.words[1])

    def plain(self, entry: Entry) -> None:
        words, name = entry.words, entry.name
        if name in (b"rename", b"renamenx"):
            self.deadlines.note_moved(self.database, words[2])
        if name in REWRITERS:
            self.queue(list(REWRITERS[name](words, self)))
        elif (step := WORDS_FOR_EACH_KEY.get(name)) and len(words) > step + 1:
            self.queue([[words[0], *words[at:at + step]] for at in range(1, len(words), step)])
        elif name == b"json.mset":
            self.queue(triplets_by_key(words))
        elif is_divisible(entry):
            step = WORDS_MAX // 4 * 2
            self.queue([[*words[:2], *words[at:at + step]] for at in range(2, len(words), step)])
        else:
            self.queue([words])

    def queue(self, parts: list[Words]) -> None:
        """The parts of one entry get the positions within it, of which there are as many as it has bytes."""
        may_read_any_lane = effects.reads_by_pattern(self.entry.name, self.entry.words) and (
            self.target.nodes.is_spread(self.database))
        if may_read_any_lane or not all(map(fits_script, parts)):
            self.steps.without_script(self.stream, self.entry, self.database, parts)
            return
        for words in parts:
            self.position += 1
            keys = words[1:2] if words[0] in (b"SET", EXPIRE_FIELD_IF) else keys_of(words)
            if not keys[0].startswith(PREFIX):
                self.queue_part(keys, words)
            if self.transaction is None:
                self.make_room()

    def queue_part(self, keys: Words, words: Words) -> None:
        """A command with keys of several lanes runs alone, in the lane of its first key. So each of them has
        applied all before it and nothing behind it, and that one marker tells whether it has run."""
        is_alone = len(keys) > 1 and len({self.lanes.marker(self.database, key) for key in keys}) > 1
        if is_alone:
            self.target.apply_queued()
        self.lanes.add(self.database, keys, words, self.position, self.stream.shard, self.transaction,
                       may_fail=self.target.doubts.has_any(self.database, keys))
        if is_alone:
            self.target.apply_queued()
            self.steps.pulse()

    def publish(self, entry: Entry, database: int) -> None:
        """Subscribers of the target get the messages, as those of a replica do."""
        is_live = self.link is not None and not self.link.source.is_cluster
        if is_live and entry.words[1] != SENTINEL_CHANNEL and fits_script(entry.words):
            self.lanes.add(database, [RECORD], entry.words, entry.start + 1, transaction=self.transaction)

    def restore(self, entry: Entry) -> None:
        if entry.name == b"restore-asking" and self.link is not None and self.link.source.shard_count > 1:
            self.steps.forget_position()
            raise self.link.source.is_resharded()
        _, key, life, payload, *options = entry.words
        unit = b"PXAT" if b"ABSTTL" in map(bytes.upper, options) else b"PX"
        value = with_target_clock(Value(key, payload), self.ahead_ms)
        value = value._replace(deadline_ms=max(self.absolute(key, unit, life), 1) if int(life) else 0)
        if (words := self.target.small_form(self.database, value)) is not None:
            self.queue([words])
        else:
            self.steps.write_large(self.stream, entry, self.database, value)

    def move(self, entry: Entry) -> None:
        if (other := self.scope.target_of(entry._replace(database=other_database(entry)))) is None:
            self.queue([[b"DEL", entry.words[1]]])
        else:
            self.steps.copy(self.stream, entry, self.database, other, entry.words[1], is_move=True)

    def copy(self, entry: Entry) -> None:
        other = self.scope.target_of(entry._replace(database=other_database(entry)))
        if other == self.database:
            self.deadlines.note_moved(self.database, entry.words[2])
            self.queue([[*entry.words[:3], b"REPLACE"]])
        elif other is not None:
            self.steps.copy(self.stream, entry, self.database, other, entry.words[2], is_move=False)

    def script(self, entry: Entry) -> None:
        self.steps.script(self.stream, entry, self.database)

    # -- rewriting.Timing -----------------------------------------------------------------------

    def absolute(self, key: bytes, unit: bytes, number: bytes) -> int:
        """A relative time counts from when the source wrote it. If that is not known well, as after a broken
        link, the key's present time to live at the source is the better bound."""
        factor, is_relative = UNITS[unit]
        time_ms = int(number) * factor
        if not is_relative:
            return time_ms + self.ahead_ms
        written_ms, is_precise = self.stream.feed.timeline.written_by_ms(self.entry.start, local_ms())
        deadline_ms = written_ms + time_ms
        if not is_precise and self.link and (life_ms := self.link.life_of(self.entry.database, key)) > 0:
            deadline_ms = min(deadline_ms, local_ms() + life_ms)
        return deadline_ms + self.target.nodes.clock_offset_ms

    def stored(self, key: bytes, deadline_ms: int, name: bytes | None = None) -> int:
        return self.deadlines.stored(self.database, key, deadline_ms, name)


def other_database(entry: Entry) -> int:
    return effects.other_database(entry.name, entry.words, entry.database)


def triplets_by_key(words: Words) -> list[Words]:
    """Return a JSON.MSET for each key. Its triplets stay together, since their paths are looked up first."""
    commands: dict[bytes, Words] = {}
    for at in range(1, len(words), 3):
        commands.setdefault(words[at], words[:1]).extend(words[at:at + 3])
    return list(commands.values())


def is_divisible(entry: Entry) -> bool:
    """Return whether a command has too many words for Lua, and its parts fit into one script."""
    words = entry.words
    if len(words) <= WORDS_MAX or entry.end - entry.start > COMMAND_BYTES_MAX:
        return False
    return words[2].upper() not in ZADD_OPTIONS if entry.name == b"zadd" else entry.name in WITH_ITEMS


def with_target_clock(value: Value, ahead_ms: int) -> Value:
    """Decode a payload if it has field deadlines, and shift those."""
    assert value.payload is not None
    try:
        kind, _ = value_in(value.payload)
    except StructError:
        raise not_stored(value, "RESTORE has a format that is newer than this program") from None
    return value.decoded().shifted(ahead_ms) if kind in EXPIRING_READERS else value
