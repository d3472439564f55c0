"""The followed databases of the target, as a whole: whole values, flushes, and the import's own keys."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from struct import error as StructError
from typing import Any

from redis import ResponseError, TimeoutError
from redis.crc import REDIS_CLUSTER_HASH_SLOTS

from resp_kv.cli.connecting.links import fields
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.follow.errors import START_ANEW, Refused
from resp_kv.cli.transfer.follow.target import keys
from resp_kv.cli.transfer.follow.target.deadlines import Deadlines
from resp_kv.cli.transfer.follow.target.doubts import Doubts
from resp_kv.cli.transfer.follow.target.journal import Journal
from resp_kv.cli.transfer.follow.target.lanes import BATCH_BYTES, COMMAND_BYTES_MAX, Lanes
from resp_kv.cli.transfer.follow.target.lease import Lease
from resp_kv.cli.transfer.follow.target.nodes import Nodes
from resp_kv.cli.transfer.totals import NAME_BYTES_SHOWN, Totals
from resp_kv.cli.transfer.values import Value
from resp_kv.cli.transfer.writing import Restore, prepare, write
from resp_kv.rdb.content import Content, Unreadable, batched
from resp_kv.rdb.reader import Reader
from resp_kv.rdb.versions import FOOTER_BYTES

MARKERS_AT_ONCE = 256
PULSE_ITEMS = 1000


class Databases:
    """`home` is the one that has the record. `knows_markers` says that `lanes.positions` has all markers."""

    def __init__(self, nodes: Nodes, home: int) -> None:
        self.nodes, self.home = nodes, home
        self.lease = Lease(nodes, home)
        self.lanes = Lanes(nodes, self.lease)
        self.deadlines = Deadlines(self.lanes)
        self.doubts = Doubts(self.lanes)
        self.journal = Journal(self.lanes, home)
        self.knows_markers = False

    @property
    def numbers(self) -> list[int]:
        return [number for _, number in self.lease.state.databases]

    def load_indexes(self) -> None:
        """Read what an earlier process knew of deadlines and doubtful keys."""
        self.deadlines.load(self.numbers)
        self.doubts.load(self.numbers)

    def apply_queued(self) -> None:
        """Write the new entries of both indexes, and then the commands that are queued."""
        self.doubts.store_added()
        self.deadlines.flush()

    # -- whole values ---------------------------------------------------------------------------

    def small_form(self, database: int, value: Value) -> list[bytes] | None:
        """Return the command to queue for a value, or None if it needs `write_large`. Deadlines are by the
        target's clock, and a hash with field deadlines has been decoded."""
        def hold(name: bytes, deadline_ms: int) -> int:
            return deadline_ms and self.deadlines.stored(database, value.key, deadline_ms, name)

        if (text := short_string(value)) is not None:      # SET costs the target far less than RESTORE
            stored_ms = value.deadline_ms and self.deadlines.stored(database, value.key, value.deadline_ms)
            return [b"SET", value.key, text, *([b"PXAT", b"%d" % stored_ms] if stored_ms else [])]
        try:
            prepared = prepare(value.with_field_deadlines(hold), self.nodes.server)
        except Unreadable as error:
            raise not_stored(value, error) from None
        payload = prepared.value.payload if isinstance(prepared, Restore) else None
        if payload is None or len(payload) + len(value.key) > COMMAND_BYTES_MAX - FOOTER_BYTES:
            return None
        stored_ms = value.deadline_ms and self.deadlines.stored(database, value.key, value.deadline_ms)
        return [b"RESTORE", value.key, b"%d" % stored_ms, payload, b"REPLACE", b"ABSTTL"]

    def write_large(self, database: int, value: Value, pulse: Callable[[], None]) -> None:
        """Store a value of any size, outside the lanes. Nothing may be queued. Calls `pulse` meanwhile."""
        has_deadlines = bool(value.deadline_ms)

        def hold(name: bytes, deadline_ms: int) -> int:
            nonlocal has_deadlines
            has_deadlines |= bool(deadline_ms)
            return self.deadlines.stored_unlisted(deadline_ms, is_field=True)

        def step() -> None:
            pulse()
            totals = Totals()
            write(self.nodes.pipeline(database, is_patient=True), [held], totals)
            if totals.facts()["unconfirmed"]:
                raise TimeoutError("no reply")
            try:
                totals.check("copied")
            except Failure as failure:
                raise Refused(f"{failure}\n{START_ANEW}") from None

        held = (value if value.is_string else value.decoded()).with_field_deadlines(hold)
        if held.unsupported:
            raise not_stored(value, f"resp-kv does not have the type {held.unsupported}")
        held = held._replace(deadline_ms=self.deadlines.stored_unlisted(value.deadline_ms, is_field=False),
                             content=held.content and pulsing(held.content, pulse))
        self.nodes.repeat(step)
        self.lanes.sizes.note(value.key, value.size() * value.is_string)
        if has_deadlines:
            self.deadlines.adopt(database, value.key)

    # -- whole databases ------------------------------------------------------------------------

    def flush(self, numbers: list[int]) -> None:
        """Empty these databases, and write the record again if it was among them."""
        for number in sorted(numbers, key=lambda number: number == self.home):
            self.lease.keep()
            if self.may_have_keys(number):
                with self.record_at_risk(number):
                    self.nodes.call(number, "FLUSHDB", is_patient=True)
            self.lanes.positions.pop(number, None)
            self.deadlines.indexes.pop(number, None)
            self.doubts.of.pop(number, None)
        if self.home in numbers:
            self.journal.store()

    def may_have_keys(self, number: int) -> bool:
        """A node may show only its share of a spread database."""
        return self.nodes.is_spread(number) or self.nodes.call(number, "RANDOMKEY") is not None

    def count_keys(self, number: int, *, has_markers: bool) -> int:
        """Count all but the import's own, which include the slots' markers if it `has_markers`."""
        if not self.may_have_keys(number):
            return 0
        count = self.nodes.server.count_keys(number)
        count -= self.nodes.call(number, "EXISTS", keys.RECORD, *self.own_keys())
        if has_markers and self.nodes.is_spread(number):
            count -= self.for_markers(number, "EXISTS")
        return int(count)

    def swap(self, first: int, second: int) -> None:
        """Raises RedisError."""
        with self.record_at_risk(first, second):
            self.nodes.pipeline(first, is_patient=True).call(keys.RECORD, ("SWAPDB", first, second))
            if self.home in (first, second) and first != second:
                self.nodes.call(first + second - self.home, "UNLINK", keys.RECORD)
        for table in self.lanes.positions, self.deadlines.indexes, self.doubts.of:
            swap_entries(table, first, second)
        if self.home in (first, second):
            self.journal.store()

    @contextmanager
    def record_at_risk(self, *numbers: int) -> Iterator[None]:
        """If the import dies without its record, the claim tells the next one that the data is its own."""
        if self.home not in numbers:
            yield
            return
        spare = next((number for number in reversed(self.numbers) if number not in numbers), None)
        if spare is not None:
            self.nodes.call(spare, "SET", keys.CLAIM, self.lease.owner)
        try:
            yield
            self.lease.renew(may_be_gone=True)
        except ResponseError:
            self.drop_claim(spare)
            raise
        self.drop_claim(spare)

    def drop_claim(self, number: int | None) -> None:
        if number is not None:
            self.nodes.call(number, "UNLINK", keys.CLAIM)

    def remove_own_keys(self) -> None:
        """The record goes last, so that an import that dies here can be run again."""
        for number in self.numbers:
            if self.nodes.call(number, "EXISTS", *self.own_keys()):
                self.nodes.call(number, "UNLINK", *self.own_keys())
            if self.nodes.is_spread(number):
                self.for_markers(number, "UNLINK")
        self.remove_record()

    def remove_record(self) -> None:
        self.nodes.call(self.home, "UNLINK", keys.RECORD)
        self.lease.is_held = False

    def own_keys(self) -> list[bytes]:
        """Return those that share the record's slot."""
        return [keys.WAITING, keys.HELD, keys.MOVED, keys.CLAIM, keys.DOUBTFUL, keys.JOURNAL,
                *map(keys.shard_marker, range(self.lease.state.shard_count))]

    def for_markers(self, number: int, command: str) -> int:
        """Run a command on each marker of a spread database, and return the sum of the replies."""
        markers = (self.lanes.positions.get(number, ()) if self.knows_markers
                   else map(keys.slot_marker, range(REDIS_CLUSTER_HASH_SLOTS)))
        total = 0
        for some in batched(markers, len, MARKERS_AT_ONCE, BATCH_BYTES):
            self.lease.keep()
            replies = self.nodes.call_each(number, {marker: [(command, marker)] for marker in some})
            total += sum([reply for [reply] in replies.values()])
        return total

    # -- libraries ------------------------------------------------------------------------------

    def library_names(self) -> list[str]:
        libraries = self.nodes.call(self.home, "FUNCTION", "LIST")
        return [fields(library)[b"library_name"].decode() for library in libraries]

    def delete_libraries(self) -> None:
        """Delete all but those that the target had before, unless --delete has given those up."""
        for name in self.library_names():
            if name not in self.lease.state.kept_libraries:
                self.delete_library(name)

    def delete_library(self, name: str | bytes) -> None:
        try:
            self.nodes.call(self.home, "FUNCTION", "DELETE", name)
        except ResponseError as error:
            if "not found" not in str(error):
                raise


def short_string(value: Value) -> bytes | None:
    """Return the text of a string whose size is known, as in a snapshot, and is not large."""
    if value.payload is None or not value.is_string or not 0 < value.estimated_bytes <= BATCH_BYTES:
        return None
    try:
        text: bytes = Reader(value.payload[1:-FOOTER_BYTES]).string()
    except StructError:
        raise not_stored(value, "its value is damaged") from None
    return text


def pulsing(content: Content, pulse: Callable[[], None]) -> Content:
    def items() -> Iterator[Any]:
        for count, item in enumerate(content.items()):
            if count % PULSE_ITEMS == 0:
                pulse()
            yield item
        pulse()

    return content._replace(items=items)


def swap_entries(table: dict[int, Any], first: int, second: int) -> None:
    other = {first: second, second: first}
    table |= {other[number]: table.pop(number) for number in other if number in table}


def not_stored(value: Value, reason: object) -> Refused:
    return Refused(f"the key {escape(value.key[:NAME_BYTES_SHOWN])} cannot be copied: {escape(reason)}. "
                   f"{START_ANEW}")
