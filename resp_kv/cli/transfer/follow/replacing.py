"""When an import may empty the target's databases.

    before the first snapshot    if they have keys, it needs --delete. That is not enough with --switch, or if
                                 an import from this source has ended there: applications may use them now
    before a later one           it needs the same source or --delete. A source that has lost most of its keys
                                 together with its history, as in a restart, is not copied: the target may be
                                 all that is left

--start-over allows all of that. With either flag, any database but 0 that has keys must also be named.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from resp_kv.cli.failure import Failure
from resp_kv.cli.transfer.follow.source.shards import Source
from resp_kv.cli.transfer.follow.target import marks
from resp_kv.cli.transfer.follow.target.databases import Databases
from resp_kv.cli.transfer.follow.target.lease import State
from resp_kv.cli.transfer.target_keys import NAME_A_DATABASE

START_OVER = "To delete them and copy the source again, add --start-over"


@dataclass(frozen=True)
class Options:
    """The flags of the command. `start_over` includes `delete`, and `names_databases` says that it has
    --db or --all-databases."""

    delete: bool
    switch: bool
    start_over: bool
    names_databases: bool


class Replacement:
    """`earlier` is the state of the import that is resumed. Methods raise Failure and RedisError."""

    def __init__(self, source: Source, target: Databases, options: Options, earlier: State | None) -> None:
        self.source, self.target, self.options = source, target, options
        self.earlier_source = source.server.name if earlier is None else earlier.source
        is_other = self.earlier_source != source.server.name
        self.is_allowed = options.delete or not is_other
        self.is_meant = options.delete and is_other        # holds for the first snapshot of this process

    def check_source(self) -> None:
        if not self.is_allowed:
            raise Failure(f"the target has followed {self.earlier_source}, and {self.source.server.name} "
                          "cannot go on from there. Add --delete to replace what the target has")

    def check_snapshot(self, replids: Sequence[str]) -> None:
        """Call this just before the target is emptied for snapshots with these replication ids."""
        state, is_meant, self.is_meant = self.target.lease.state, self.is_meant, False
        if state.is_untouched:
            self.check_first(self.target.numbers)
        elif not is_meant and {replid for replid, _, _ in state.positions} - set(replids):
            self.check_loss(state)

    def check_first(self, numbers: Sequence[int]) -> None:
        if not self.options.start_over:
            self.check_unused(numbers)
        if self.options.delete:
            self.check_named(numbers, has_markers=False)

    def check_unused(self, numbers: Sequence[int]) -> None:
        options, name = self.options, self.target.nodes.server.name
        marked = marks.marked_databases(self.target.nodes, self.source.server.name, self.source.replids())
        for number in numbers:
            if options.delete and not options.switch and number not in marked:
                continue
            if not (count := self.target.count_keys(number, has_markers=False)):
                continue
            keys = f"database {number} of {name} has {count} keys"
            if number in marked:
                raise Failure(f"an import from this source has already ended, and {keys} that applications "
                              f"may use. Nothing was changed. {START_OVER}")
            if options.switch:
                raise Failure(f"there is no import to switch, and {keys} that applications may use. Nothing "
                              f"was changed. {START_OVER}")
            raise Failure(f"{keys}, and --follow makes it a copy of the source's. Add --delete to replace "
                          "them, or follow only another database with --db")

    def check_named(self, numbers: Sequence[int], *, has_markers: bool) -> None:
        counts = {number: self.target.count_keys(number, has_markers=has_markers)
                  for number in numbers if not self.is_named(number)}
        if found := [f"{count} keys in database {number}" for number, count in counts.items() if count]:
            flag = "--start-over" if self.options.start_over else "--delete"
            raise Failure(f"{self.target.nodes.server.name} has {', '.join(found)}, and {flag} changes only "
                          f"the databases that you name. Nothing was changed. {NAME_A_DATABASE}")

    def is_named(self, number: int) -> bool:
        if self.options.names_databases or self.target.nodes.server.database is not None:
            return True
        source = self.source.server
        return number == 0 and source.database is None and (source.databases() or [0])[0] == 0

    def check_loss(self, state: State) -> None:
        there = self.source.count_keys([number for number, _ in state.databases])
        here = sum([self.target.count_keys(number, has_markers=True) for number in self.target.numbers])
        if 2 * there < here:
            raise Failure(f"{self.source.server.name} has been restarted or replaced, and has only {there} "
                          f"keys, while the target has {here}. To keep those, use --detach. {START_OVER}")
