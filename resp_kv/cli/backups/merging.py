"""`resp-kv restore --to`: keys of a backup into a node or cluster that runs, of any size.

They arrive as new writes. So they replace keys of the same name, and win over the delete that lost them.
"""

import os
from typing import NamedTuple

from resp_kv.cli.backups.manifest import facts_about, warning_about
from resp_kv.cli.backups.scratch import running
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import progress, tell
from resp_kv.cli.transfer.batches import for_each_batch, scan
from resp_kv.cli.transfer.libraries import load_libraries, read_libraries
from resp_kv.cli.transfer.own_values import read_own_values
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.servers import Server
from resp_kv.cli.transfer.totals import Outcome, Result, Totals, reporting_aborts
from resp_kv.cli.transfer.urls import destinations
from resp_kv.cli.transfer.writing import write


class Selection(NamedTuple):
    """Which keys. Without `database`, `keys` are those of database 0 and `match` looks into all."""

    database: int | None = None
    keys: tuple[str, ...] = ()
    match: str | None = None


def restore_into(target, point, url, selection, *, folder, port, as_json):
    """Raises Failure, also when a key was refused or nothing was found of what was asked for."""
    merge = Merge(url, selection)
    totals = merge.totals

    def report(complete=False):
        facts = totals.facts()
        summary = {"name": point.name, "keys": facts.pop("copied"),
                   "not_restored": facts["refused"] + facts["unconfirmed"]}
        tell(as_json, summary | facts | {"complete": complete} | facts_about(point.absent),
             f"{summary['keys']} keys of {point.name} are in {merge.server.name}{totals.details()}"
             f"{warning_about(point.absent)}")

    with reporting_aborts(totals, report, as_json), running(target, point, folder, port) as backup_url:
        merge.copy_from(Server(backup_url))
    report(complete=True)
    totals.check("restored")
    if not totals.counts()[Outcome.COPIED] and selection != Selection():
        raise Failure("the backup has no such keys, or they have expired since. Try an earlier one (--name)")


class Merge:
    """Counts what it has restored and missed. Making one checks the request, before anything is fetched."""

    def __init__(self, url, selection):
        if selection.keys and selection.match is not None:
            raise Failure("give --key or --match, not both")
        self.selection = selection._replace(database=selection.database or 0) if selection.keys else selection
        self.server, self.totals = Server(url), Totals()
        if self.server.database is not None and self.selection.database is None:
            raise Failure(f"{self.server.name} names a database: say with --db which one of the backup goes "
                          "there")

    def copy_from(self, source):
        databases, chosen = source.databases(), self.selection.database
        if chosen is not None and chosen not in databases:
            raise Failure(f"--db {chosen}: the backup has the databases 0 to {databases[-1]}")
        numbers = list(filter(source.count_keys, databases)) if chosen is None else [chosen]
        plan = destinations(numbers, self.server.database)
        self.server.check_databases(plan.values())
        if self.selection == Selection():
            load_libraries(self.server, read_libraries(source), self.totals)
        for number, destination in plan.items():
            self.copy_database(source, number, Pipeline(self.server, destination))

    def copy_database(self, source, number, into):
        _, named, match = self.selection
        parts = [(None, map(os.fsencode, named))] if named else [
            (address, scan(client, match)) for address, client in source.shards(number)]
        total = None if named or match else source.count_keys(number)
        with progress(f"restoring database {number}", total) as advance:
            def copy(batch):
                self.copy_batch(batch, into)
                advance(len(batch))

            for address, keys in parts:
                for_each_batch(Pipeline(source, number, address), keys, read_own_values, copy)

    def copy_batch(self, batch, into):
        outcome, reason = Outcome.EXPIRED, ""
        if self.selection.keys:
            outcome = Outcome.REFUSED
            reason = f"not in database {self.selection.database} of the backup, or expired since"
        absent = [value.key for value in batch if not (value.exists or value.error)]
        self.totals.record(into.database, [Result(key, outcome, reason) for key in absent])
        # Deadlines stay as they are: the backed-up cluster's clock has set them, not this machine's.
        write(into, [value for value in batch if value.exists or value.error], self.totals)
