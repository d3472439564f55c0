"""Deciding, before any of it is applied, how a transaction of the source stays whole at the target.

    it cannot be applied      the import stops before it: a command that we lack, or a pair that is too large
    one script can take it    that is atomic. If the target might refuse one of its later commands, *guards*
                              make the script keep the old values, and put them back
    it needs several          it is first stored in the journal (target/journal.py), from which the next
                              process completes it
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from redis.crc import key_slot

from resp_kv.cli.transfer.follow import effects
from resp_kv.cli.transfer.follow.effects import Words
from resp_kv.cli.transfer.follow.errors import START_ANEW, Unfit
from resp_kv.cli.transfer.follow.scope import MESSAGES, SERVER_WIDE, Scope
from resp_kv.cli.transfer.follow.source.stream import Entry
from resp_kv.cli.transfer.follow.target.lanes import (
    COMMAND_BYTES_MAX,
    WORDS_MAX,
    described,
    refusal,
)
from resp_kv.cli.transfer.follow.target.nodes import Nodes
from resp_kv.cli.transfer.follow.target.scripts import KEEP, RISK

WITHOUT_KEYS = SERVER_WIDE | {b"flushdb", b"eval", b"evalsha"}
# Later releases of Redis have given these options or formats that the target may lack.
EVOLVING = frozenset([b"bitop", b"zunionstore", b"zinterstore", b"geosearchstore", b"sort", b"restore"])
XADD_OPTIONS_LACKED = frozenset([b"IDMP", b"IDMPAUTO"])
LONG_KEY_BYTES = 32 << 10
ITEM_BYTES = 64                  # that a collection may add to what the words of a command show
SMALL_PAYLOAD_BYTES = 1 << 10
HEAVY_BYTES = 16 << 20
ALWAYS = b"-1"


class Write(NamedTuple):
    """An entry that is followed, with its database at the target."""

    entry: Entry
    database: int
    keys: list[bytes]


class Plan(NamedTuple):
    """`is_atomic` says that one script or one command applies it. If it `is_huge`, no script can."""

    entries: list[Entry]
    writes: list[Write]
    is_atomic: bool
    is_huge: bool


class Planner:
    """Plans one batch of transactions. The target's limit is asked at most once for it."""

    def __init__(self, scope: Scope, nodes: Nodes) -> None:
        self.scope, self.nodes = scope, nodes
        self.known_limit = 0

    @property
    def pair_bytes_max(self) -> int:
        self.known_limit = self.known_limit or self.nodes.pair_bytes_max()
        return self.known_limit

    def plan(self, entries: list[Entry]) -> Plan:
        """Raises Unfit."""
        writes = list(self.writes_of(entries))
        is_huge = entries[-1].end - entries[0].start > COMMAND_BYTES_MAX
        if not writes or (len(writes) == 1 and len(writes[0].keys) <= 1 and writes[0].entry.name != b"move"):
            return Plan(entries, writes, True, is_huge)
        lanes = {(write.database, key_slot(key) if self.nodes.is_spread(write.database) else 0)
                 for write in writes for key in write.keys}
        for write in writes:
            self.check_size(write.entry)
        has_step = any(self.may_be_step(write.entry, write.database) for write in writes)
        return Plan(entries, writes, len(lanes) == 1 and not has_step and not is_huge, is_huge)

    def writes_of(self, entries: list[Entry]) -> Iterator[Write]:
        for entry in entries:
            database = self.scope.target_of(entry)
            if entry.name in SERVER_WIDE:
                yield Write(entry, 0, [])
            elif database is None or entry.name in MESSAGES:
                continue
            elif entry.name in WITHOUT_KEYS:
                yield Write(entry, database, [])
            elif keys := keys_in(entry):
                yield Write(entry, database, keys)
            else:
                raise Unfit(f"the source has run {described(entry.words)}, a command that resp-kv does not "
                            f"have. {START_ANEW}")

    def check_size(self, entry: Entry) -> None:
        size = effects.pair_bytes(entry.name, entry.words)
        if size > ITEM_BYTES and size > self.pair_bytes_max:
            raise refusal(entry.words, f"key plus value are {size} bytes, and its max-pair-bytes is "
                                       f"{self.pair_bytes_max}")

    def may_be_step(self, entry: Entry, database: int) -> bool:
        name, words = entry.name, entry.words
        if name in (b"restore", b"restore-asking"):
            return len(words[3]) > SMALL_PAYLOAD_BYTES
        if effects.reads_by_pattern(name, words) and self.nodes.is_spread(database):
            return True
        is_local = effects.other_database(name, words, entry.database) == entry.database
        return name in WITHOUT_KEYS or len(words) > WORDS_MAX or not is_local

    # -- commands that the target might refuse ----------------------------------------------------

    def guards(self, plan: Plan) -> Iterator[tuple[int, Words]]:
        """Yield the commands, with their databases, that must precede those of an atomic transaction."""
        if not plan.writes or not plan.is_atomic:
            return
        if risks := list(self.risks(plan, plan.writes[1:])):
            database = plan.writes[0].database
            yield from ((database, words) for words in risks)
            keys = [key for entry, _, keys in plan.writes for key in effects.written_keys(entry.name, keys)]
            yield from ((database, [KEEP, key]) for key in dict.fromkeys(keys))

    def risks(self, plan: Plan, writes: Sequence[Write]) -> Iterator[Words]:
        """Yield a RISK for each reason why one of these writes, or a message, might be refused."""
        if not self.nodes.may_publish and any(entry.name in MESSAGES for entry in plan.entries):
            yield from ([RISK, key, ALWAYS] for write in plan.writes[:1] for key in write.keys[:1])
        appended = {keys[0] for entry, _, keys in writes if entry.name == b"append"}
        if appended:
            created = max([effects.created_bytes(entry.name, entry.words) for entry in plan.entries])
            room = self.pair_bytes_max - created - (plan.entries[-1].end - plan.entries[0].start)
            yield from ([RISK, key, b"%d" % max(room, -1)] for key in appended)
        yield from ([RISK, write.keys[0], ALWAYS] for write in writes if write.keys and self.is_risky(write))

    def is_risky(self, write: Write) -> bool:
        entry, _, keys = write
        if entry.name in EVOLVING or effects.is_json(entry.name) or max(map(len, keys)) > LONG_KEY_BYTES:
            return True
        if entry.name == b"xadd" and not XADD_OPTIONS_LACKED.isdisjoint(map(bytes.upper, entry.words[2:5])):
            return True
        return entry.end - entry.start + ITEM_BYTES > self.pair_bytes_max

    def segments(self, plans: list[Plan]) -> Iterator[list[Plan]]:
        """Split a batch into runs that are applied one after the other.

        Lanes run side by side, and one stops at a refused command. A transaction of several lanes could then
        not be completed, so it shares no run with anything that might be refused."""
        if all(plan.is_atomic for plan in plans):
            yield plans
            return
        for may_fail, run in groupby(plans, self.may_fail):
            if may_fail:
                yield from ([plan] for plan in run)
            else:
                yield list(run)

    def may_fail(self, plan: Plan) -> bool:
        sizes = [effects.pair_bytes(write.entry.name, write.entry.words) for write in plan.writes]
        return sum(sizes) > min(HEAVY_BYTES, self.pair_bytes_max) or any(self.risks(plan, plan.writes))


def keys_in(entry: Entry) -> list[bytes]:
    if entry.name == b"msetex":
        return entry.words[2:2 + 2 * int(entry.words[1]):2]
    return entry.words[1:2] if entry.name == b"restore-asking" else effects.keys_of(entry.words)
