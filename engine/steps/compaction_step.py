"""The step around a compaction: opens its tables, and puts them in force by one manifest edit."""

from engine.errors import DamagedFile, EngineError
from engine.files.file_names import table_name
from engine.garbage.filter import GarbageFilter
from engine.garbage.probe import Probe
from engine.steps.compaction import Compaction
from engine.steps.invariants import check_stored_keys
from engine.steps.step import Step
from engine.tables.table import Table

PORTION_BYTES = 4 << 20        # between two of them the GIL is needed, which may take 5 ms


class CompactionStep(Step):
    """Made on the loop; see engine/steps/step.py for who may call what. `choice` is the picker's.

    pause   None, or what run() calls after each portion with its bytes of keys and values; it may
            sleep, so that a compaction leaves the disk to others
    provisional   the numbers of ingested tables that are not durable yet, which no filter may go by
    """

    kind = "compaction"
    pause = None
    provisional = frozenset()

    def __init__(self, workplace, choice, version, range_deletes, sequence, now_ms, drop_below_hlc,
                 retired, make_filter=None):
        super().__init__(workplace, retired)
        self.options = workplace.options
        self.cache = workplace.cache
        self.take_number = workplace.take_number
        self.choice = choice
        self.version = version
        self.range_deletes = range_deletes
        self.sequence = sequence
        self.now_ms = now_ms
        self.drop_below_hlc = drop_below_hlc
        self.make_filter = make_filter
        self.compaction = None
        self.aborted = False
        self.table_bytes = 0

    def work(self):
        choice = self.choice
        if choice.is_move:
            self.added, self.removed = [(choice.target, choice.tables[0])], choice.tables
        else:
            self.merge_filtered()
        self.commit({"next": max((t.number for _, t in self.added), default=0) + 1})
        self.version = None

    def check_inputs(self):
        """The outputs go first, since after damage each new attempt would leave others behind."""
        for _, table in self.added:
            if table.number not in self.choice.numbers:
                self.forget(table_name(table.number))
        for table in self.choice.tables:
            check_stored_keys(table, self.options)

    def merge_filtered(self):
        """A filter reads other tables. Damage there must not stop the compactions that writers wait for."""
        entry_filter = self.choose_filter()
        try:
            self.merge(entry_filter)
        except DamagedFile:
            if entry_filter is None:
                raise
            self.merge(None)

    def choose_filter(self):
        owners = None
        if self.make_filter is not None:
            owners = self.make_filter(
                Probe(self.version, (), self.range_deletes, without=self.provisional), self.now_ms)
        if self.choice.reason != "wasteful":
            return owners
        others = Probe(self.version, without=self.choice.numbers)
        return GarbageFilter(others, owners, self.now_ms, self.drop_below_hlc)

    def merge(self, entry_filter):
        self.compaction = compaction = Compaction(
            self.choice, self.version, disk=self.disk, directory=self.directory,
            options=self.options, take_number=self.take_number, range_deletes=self.range_deletes,
            now_ms=self.now_ms, drop_below_hlc=self.drop_below_hlc, sequence=self.sequence,
            filter=entry_filter,
        )
        compaction.aborted = self.aborted
        try:
            while compaction.step(PORTION_BYTES):
                if compaction.aborted:
                    raise EngineError("the compaction was aborted")
                if self.pause is not None:
                    self.pause(PORTION_BYTES)
            self.added = [
                (self.choice.target, Table.open(self.disk, self.directory, p.number, self.cache))
                for p in compaction.outputs
            ]
        except BaseException:
            compaction.abandon()
            raise
        self.removed, self.table_bytes = tuple(compaction.merged), compaction.bytes_written
        self.compaction = None

    def abort(self):
        """Makes run() end soon, with an error and without effect. From any thread."""
        self.aborted = True
        if self.compaction is not None:
            self.compaction.aborted = True
