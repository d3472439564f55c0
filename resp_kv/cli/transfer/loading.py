"""`resp-kv import FILE`: loads a dump.rdb that Redis, Valkey or `resp-kv export` has written.

The file is read twice. The first reading verifies it and finds its databases, so that a damaged file or an
ambiguous request is refused before the first write.
"""

import sys
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import groupby
from operator import itemgetter

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, progress, say, tell
from resp_kv.cli.transfer import rdb_file
from resp_kv.cli.transfer.deleting import delete_keys, delete_libraries
from resp_kv.cli.transfer.libraries import load_libraries
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.servers import Server
from resp_kv.cli.transfer.totals import Outcome, Result, Totals, reporting_aborts, unsupported
from resp_kv.cli.transfer.urls import destinations
from resp_kv.cli.transfer.values import Value
from resp_kv.cli.transfer.writing import write


def import_file(path: str, target_url: str, database: int | None = None, as_json: bool = False, *,
                delete: bool = False) -> None:
    """The command; the path `-` is standard input, and `database` selects one of the file.

    Raises Failure unless every live key has arrived."""
    target, totals = Server(target_url), Totals()
    warnings: list[str] = []

    def report(complete: bool = False) -> None:
        facts = totals.facts()
        deleted = {"deleted": totals.deleted} if delete else {}
        tell(as_json, facts | {"complete": complete, "warnings": warnings} | deleted,
             f"{facts['copied']} keys copied from {escape(path)} to {target.name}{totals.details()}")

    with reporting_aborts(totals, report, as_json), rdb_file.opened(path) as file:
        now_ms = target.now_ms()
        with progress("checking", file.size) as advance:
            live, codes = file.survey(now_ms, advance)
        warnings += file.warnings()
        for warning in [] if as_json else warnings:
            say(f"resp-kv: warning: {warning}", file=sys.stderr)
        if database is not None and database not in live:
            raise Failure(f"{escape(path)} has no keys in database {database}")
        plan = destinations(live if database is None else [database], target.database)
        target.check_databases(plan.values())
        load_libraries(target, codes, totals)
        with progress("copying", file.size) as advance:
            for number, entries in groupby(file.keys(advance), itemgetter(0)):
                if database in (None, number):
                    into = Pipeline(target, plan.get(number, number))
                    write(into, importable((value for _, value in entries), into, now_ms, totals), totals)
        if delete:
            is_all = database is None and target.database is None
            for number in plan.values() if database is not None else target.databases():
                delete_keys(target, number, partial(totals.not_met, number), totals)
            if is_all and not totals.library_errors:
                delete_libraries(target, codes)
    report(complete=True)
    totals.check("copied")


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
