"""`resp-kv import FILE`: loads a dump.rdb that Redis, Valkey or `resp-kv export` has written.

The file is read twice. The first reading verifies it and finds its databases, so that a damaged file or an
ambiguous request is refused before the first write. If the target has keys that must equal the file's
(target_keys.py), a reading in between compares them.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property, partial
from itertools import groupby
from operator import itemgetter
from typing import Any

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, progress, tell, warn
from resp_kv.cli.transfer import rdb_file
from resp_kv.cli.transfer.batches import BATCH_BYTES, BATCH_KEYS, read_batches
from resp_kv.cli.transfer.deleting import delete_keys, delete_libraries
from resp_kv.cli.transfer.libraries import load_libraries
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.plain import read_plain
from resp_kv.cli.transfer.servers import Server
from resp_kv.cli.transfer.target_keys import Flags, TargetKeys
from resp_kv.cli.transfer.totals import Outcome, Result, Totals, reporting_aborts, unsupported
from resp_kv.cli.transfer.urls import destinations
from resp_kv.cli.transfer.values import TOLERANCE_MS, Value, is_same
from resp_kv.cli.transfer.writing import write
from resp_kv.rdb.content import batched


def import_file(path: str, target_url: str, database: int | None = None, as_json: bool = False, *,
                delete: bool = False, merge: bool = False, all_databases: bool = False,
                resume: bool = False) -> None:
    """The command; the path `-` is standard input, and `database` selects one of the file.

    Raises Failure unless every live key has arrived."""
    target, totals = Server(target_url), Totals()
    flags = Flags(delete, merge, all_databases, resume)
    warnings: list[str] = []

    def report(complete: bool = False) -> None:
        facts = totals.facts()
        deleted = {"deleted": totals.deleted} if delete else {}
        tell(as_json, facts | {"complete": complete, "warnings": warnings} | deleted,
             f"{facts['copied']} keys copied from {escape(path)} to {target.name}{totals.details()}")

    with reporting_aborts(totals, report, as_json, flags.how_to_go_on), rdb_file.opened(path) as file:
        now_ms = target.now_ms()
        with progress("checking", file.size) as advance:
            live, codes = file.survey(now_ms, advance)
        warnings += file.warnings()
        for warning in [] if as_json else warnings:
            warn(warning)
        if database is not None and database not in live:
            raise Failure(f"{escape(path)} has no keys in database {database}")
        plan = destinations(live if database is None else [database], target.database)
        target.check_databases(plan.values())
        target_keys = TargetKeys(target, database, flags)
        target_keys.check(plan.values(), Comparison(file, target, plan).differing, codes)
        load_libraries(target, codes, totals)
        with progress("copying", file.size) as advance:
            for number, entries in groupby(file.keys(advance), itemgetter(0)):
                if database in (None, number):
                    into = Pipeline(target, plan.get(number, number))
                    write(into, importable((value for _, value in entries), into, now_ms, totals), totals)
        if delete:
            is_all = database is None and target.database is None
            for number in target_keys.deletable(plan.values()):
                delete_keys(target, number, partial(totals.not_met, number), totals)
            if is_all and not totals.library_errors:
                delete_libraries(target, codes)
    report(complete=True)
    totals.check("copied")


class Comparison:
    """Of an RdbFile with the target. `plan` maps the databases of the one to those of the other."""

    def __init__(self, file: Any, target: Server, plan: Mapping[int, int]) -> None:
        self.file, self.target, self.plan = file, target, plan

    def differing(self, database: int, keys: Sequence[bytes]) -> Sequence[bytes]:
        """Return those of the target's keys that the file lacks, or has with another value."""
        return self.equal_keys.not_met(database, keys) if database in self.plan.values() else keys

    @cached_property
    def equal_keys(self) -> Totals:
        found = Totals()
        for number, entries in groupby(self.file.keys(lambda _: None), itemgetter(0)):
            if number in self.plan:
                into = Pipeline(self.target, self.plan[number])
                for batch in batched((value for _, value in entries), Value.size, BATCH_KEYS, BATCH_BYTES):
                    found.record(into.database, self.equal_in(batch, into))
        return found

    def equal_in(self, batch: list[Value], into: Pipeline) -> Iterator[Result]:
        wanted = {value.key: value for value in batch}
        tolerance_ms = 0 if self.target.has_expire_time else TOLERANCE_MS
        for stored in read_batches(into, wanted, read_plain):
            for present in stored:
                if present.exists and is_same(wanted[present.key].decoded(), present, tolerance_ms,
                                              self.target.now_ms):
                    yield Result(present.key, Outcome.UNCHANGED)


def importable(values: Iterable[Value], into: Pipeline, now_ms: int, totals: Totals) -> Iterator[Value]:
    """Count and skip the keys of types that we do not have, and those that have expired. For the latter,
    RESTORE would delete the target's key of the same name."""
    for value in values:
        now_ms = max(now_ms, into.server.now_ms())
        if 0 < value.deadline_ms <= now_ms:
            totals.record(into.database, [Result(value.key, Outcome.EXPIRED)])
        elif value.unsupported:
            totals.record(into.database, [unsupported(value.key, value.unsupported)])
        else:
            yield value
