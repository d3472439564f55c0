"""`resp-kv import URL`: copies a running Redis, all types and expiry times, while it goes on working.

    a pass    SCAN the source; read each key on both sides with plain commands; write those that differ
    the end   a pass that found nothing to copy, or PASSES_MAX of them while clients go on writing

So the last pass verifies the earlier ones, and --resume goes on with an aborted import: what has arrived
is compared and not copied. Nothing is ever written to the source, and target_keys.py says what may happen to
the keys that the target has.

Redis may store the floats of a document a little differently (rounding.py). Such a key is written once more,
since the source may really have changed so little. If that has no effect, it is reported as *rounded*.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial

from redis import ResponseError

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, progress, say, tell
from resp_kv.cli.transfer.batches import for_each_batch, read_batches, scan
from resp_kv.cli.transfer.deleting import absent_from, delete_keys, delete_libraries
from resp_kv.cli.transfer.libraries import load_libraries, read_libraries
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.plain import read_plain
from resp_kv.cli.transfer.rounding import is_rounded
from resp_kv.cli.transfer.same_data import check_distinct
from resp_kv.cli.transfer.servers import Server, source_server
from resp_kv.cli.transfer.target_keys import Flags, TargetKeys, check_destination
from resp_kv.cli.transfer.totals import (
    NAME_BYTES_SHOWN,
    REASONS_SHOWN,
    Outcome,
    Result,
    Totals,
    reporting_aborts,
    unsupported,
)
from resp_kv.cli.transfer.urls import database_in, destinations
from resp_kv.cli.transfer.values import TOLERANCE_MS, Value, is_near, is_same
from resp_kv.cli.transfer.writing import write

PASSES_MAX = 5


def import_from(url: str, target_url: str, database: int | None = None, as_json: bool = False, *,
                delete: bool = False, merge: bool = False, all_databases: bool = False,
                resume: bool = False) -> None:
    """The command. Raises Failure unless every key of the source is the same in the target afterwards."""
    flags = Flags(delete, merge, all_databases, resume)
    job = Import(source_server(url, database), Server(target_url), flags)
    if delete and database is None:
        check_destination(database_in(url), job.target)
    with reporting_aborts(job.totals, lambda: job.report(as_json, complete=False), as_json,
                          flags.how_to_go_on):
        job.run()
    job.report(as_json, complete=True)
    job.totals.check("copied")
    if job.written:
        raise Failure(f"{job.written} keys still changed during the last comparison: stop the applications "
                      "that write there, and run this once more"
                      + " with --delete" * (not delete and not merge))
    if job.rounded:
        raise Failure(job.rounding_complaint())
    if not as_json:
        say(job.verdict())


class Import:
    """`seen`, `written` and `rounded` count the keys of the current pass, and `rounded_keys` has the first of
    the last kind. `only_in_target` is None while unknown."""

    def __init__(self, source: Server, target: Server, flags: Flags) -> None:
        self.source, self.target, self.totals, self.deletes = source, target, Totals(), flags.delete
        self.target_keys = TargetKeys(target, source.database, flags)
        self.seen = self.written = self.rounded = 0
        self.rounded_keys: list[bytes] = []
        self.only_in_target: int | None = None
        self.plan: dict[int, int] = {}

    def run(self) -> None:
        check_distinct(self.source, self.target)
        self.source.check_databases(self.source.databases())
        self.update_plan()
        self.target_keys.check(self.plan.values(), self.differing, self.source_libraries() or [])
        for number in range(1, PASSES_MAX + 1):
            self.copy_pass("copying" if number == 1 else f"comparing, pass {number}")
            if not self.written:
                break
        codes = self.source_libraries()
        load_libraries(self.target, codes or [], self.totals)
        if self.deletes:
            self.delete_others(codes)
        with suppress(ResponseError):      # the target's user may lack the right to count
            self.only_in_target = self.count_only_in_target()

    def source_libraries(self) -> list[bytes] | None:
        """Return None if the user may not list them."""
        with suppress(ResponseError):
            return read_libraries(self.source)
        return None

    def update_plan(self) -> int:
        """Add the databases that have got their first key, and return how many keys the source has."""
        sizes = {number: self.source.count_keys(number) for number in self.source.databases()}
        self.plan = destinations({*self.plan, *filter(sizes.get, sizes)}, self.target.database)
        self.target.check_databases(self.plan.values())
        return sum(sizes.values())

    def differing(self, database: int, keys: Sequence[bytes]) -> Iterator[bytes]:
        """Yield those of the target's keys that the source lacks, or has with another value."""
        origins = {there: here for here, there in self.plan.items()}
        if database not in origins:
            yield from keys
            return
        origin = Pipeline(self.source, origins[database])
        for stored in read_batches(Pipeline(self.target, database), keys, read_plain):
            present = {value.key: value for value in stored
                       if value.exists or value.error or value.unsupported}
            for batch in read_batches(origin, present, read_plain):
                yield from [value.key for value in batch if not is_same(
                    value.shifted(self.ahead_ms), present[value.key], self.tolerance_ms, self.target.now_ms)]

    @property
    def ahead_ms(self) -> int:
        return self.target.clock_offset_ms - self.source.clock_offset_ms

    @property
    def tolerance_ms(self) -> int:
        is_exact = self.source.has_expire_time and self.target.has_expire_time and not self.ahead_ms
        return 0 if is_exact else TOLERANCE_MS

    def copy_pass(self, title: str) -> None:
        count = self.update_plan()
        self.seen = self.written = self.rounded = 0
        self.rounded_keys.clear()
        with progress(title, count) as advance:
            for number, destination in sorted(self.plan.items()):
                into = Pipeline(self.target, destination)
                for address, client in self.source.shards(number):
                    for_each_batch(Pipeline(self.source, number, address), scan(client), read_plain,
                                   partial(self.copy_batch, into=into, advance=advance))

    def copy_batch(self, batch: list[Value], into: Pipeline, advance: Callable[[int], None]) -> None:
        """Write those that differ in the target."""
        ahead_ms, tolerance_ms = self.ahead_ms, self.tolerance_ms
        wanted = {value.key: value.shifted(ahead_ms) for value in batch}
        changed, skipped, close = [], [], {}
        for stored in read_batches(into, wanted, read_plain):
            for present in stored:
                value = wanted[present.key]
                if value.unsupported:
                    skipped.append(unsupported(value.key, value.unsupported))
                elif error := value.error or present.error:
                    skipped.append(Result(value.key, Outcome.REFUSED, error))
                elif is_same(value, present, tolerance_ms, self.target.now_ms):
                    skipped.append(Result(value.key, Outcome.UNCHANGED))
                elif not value.exists and not present.exists:
                    skipped.append(Result(value.key, Outcome.EXPIRED))
                else:
                    changed.append(value)
                    is_timely = is_near(value.deadline_ms, present.deadline_ms, tolerance_ms)
                    if is_timely and not self.target.is_resp_kv and is_rounded(value, present):
                        close[value.key] = present
        self.totals.record(into.database, skipped)
        self.written += write(into, changed, self.totals)
        self.note_rounded(into, close)
        self.seen += sum([bool(value.exists or value.error or value.unsupported) for value in batch])
        advance(len(batch))

    def note_rounded(self, into: Pipeline, before: dict[bytes, Value]) -> None:
        """Count the documents that the target has just taken, and still holds as it did `before`."""
        taken = [key for key in before if self.totals.is_copied(into.database, key)]
        keys = [value.key for stored in read_batches(into, taken, read_plain) for value in stored
                if value.payload == before[value.key].payload]
        self.written -= len(keys)
        self.rounded += len(keys)
        self.rounded_keys += keys[:REASONS_SHOWN - len(self.rounded_keys)]

    def rounding_complaint(self) -> str:
        names = ", ".join([escape(key[:NAME_BYTES_SHOWN]) for key in sorted(self.rounded_keys)])
        return (f"all keys are copied, but {self.rounded} documents differ in the last digits of "
                f"floating-point numbers: {names}{' and others' * (self.rounded > REASONS_SHOWN)}. The JSON "
                f"module of {self.target.name} reads some doubles a bit off, or rounds them in arrays. All "
                "else is the same, and running this again changes nothing")

    def delete_others(self, libraries: list[bytes] | None) -> None:
        """`libraries` are those of the source, if they are known."""
        in_use = {*self.plan, *filter(self.source.count_keys, self.source.databases())}
        origins = {there: here for here, there in destinations(in_use, self.target.database).items()}
        with progress("deleting"):
            for number in self.target_keys.deletable(self.plan.values()):
                origin = Pipeline(self.source, origins[number]) if number in origins else None
                delete_keys(self.target, number, absent_from(origin), self.totals)
        is_all = self.source.database is None and self.target.database is None
        if is_all and libraries is not None and not self.totals.library_errors:
            delete_libraries(self.target, libraries)

    def count_only_in_target(self) -> int:
        """Return by how many keys the target's databases are larger than the source's."""
        sizes = {destination: self.source.count_keys(number) for number, destination in self.plan.items()}
        return sum([max(self.target.count_keys(number) - sizes.get(number, 0), 0)
                    for number in self.target_keys.databases()])

    def report(self, as_json: bool, *, complete: bool) -> None:
        facts = self.totals.facts()
        failed = facts["refused"] or facts["unconfirmed"] or facts["libraries_refused"]
        summary = {"copied": facts["copied"], "keys": self.seen,
                   "equal": complete and not (failed or self.written or self.rounded)}
        there = f"; {self.seen} keys there" if complete else ""
        tell(as_json, summary | facts | {"only_in_target": self.only_in_target, "complete": complete}
             | ({"deleted": self.totals.deleted} if self.deletes else {})
             | ({"rounded": self.rounded} if self.rounded else {}),
             f"{facts['copied']} keys copied from {self.source.name}{there}{self.totals.details()}")

    def verdict(self) -> str:
        if self.only_in_target == 0:
            return "both hold the same: compared key by key"
        text = "the target has every key of the source: compared key by key"
        if self.only_in_target:
            text += f". It also has {self.only_in_target} other keys, which were left alone"
        return text
