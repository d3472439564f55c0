"""Which steps the engine hands out, and what becomes of their results.

One flush at a time, before everything else; beside it up to `compactions_max` compactions that do
not get into each other's way (see Busy in engine/steps/picker.py). They may run in different
threads and end in any order:

    - their inputs differ, so each manifest edit removes and adds what no other one names; the
      manifest's own lock puts the edits one behind the other;
    - where two write into one level they do so for ranges of keys that are apart, so the level
      stays disjoint whoever is first;
    - what one of them drops (a tombstone, an expired record) it has judged by the tables there
      were when it was taken. Another one may replace some of these meanwhile, but only by tables
      with fewer of the same entries; and what is flushed meanwhile is above the watermark.

A crash between them leaves the manifest with some of the edits, which is a tree as good as any.
"""

from functools import partial

from engine.entries.range_deletes import RangeDeletes
from engine.reading.table_search import TableSearch
from engine.reading.view import View
from engine.steps import picker
from engine.steps.backlog import Backlog
from engine.steps.compaction_step import CompactionStep
from engine.steps.flush import FlushStep
from engine.steps.ingestion import Ingestion, IngestionStep, place
from engine.steps.invariants import check_level, level_of
from engine.steps.step import Step

# How often the picker looks for work that only time has made.
CHOICE_MS = 10_000


class Schedule:
    """All on the engine's thread. A View is what the engine shows when it asks.

    flushed_sequence   the last write that is in tables
    errors             kind of step -> why the last one failed
    counters           what has been done, by name
    excused_tables     of level 0: there is no room to merge them, so writers do not wait for that
    backlog            what level 1 has yet to pass down, for which writers slow down
    damaged            numbers of tables that are to be written anew, before other compactions
    ingestions         that are shown, and not durable yet (engine/steps/ingestion.py)

    The owner may set:

    keep_ingested      (path, name), for each ingested table: who keeps old log segments keeps these as well
    make_filter        (probe, now_ms) -> Filter, for each step: see engine/garbage/filter.pyx
    measure_room       () -> `fits` of the picker, for a disk that may be too full for a compaction
    writes_supersede   True promises that no write is older than a stored version of its key. Then an old
                       dot in memory, as EXPIRE writes it, does not keep younger tombstones on disk.
    """

    def __init__(self, workplace, flushed_sequence):
        self.workplace = workplace
        self.flushed_sequence = flushed_sequence
        self.errors = {}
        self.counters = dict.fromkeys(
            ("flushes", "flush_bytes", "compactions", "compaction_bytes", "ingested_bytes"), 0)
        self.sealed = None             # the arguments of the flush that is due
        self.flushing = None
        self.compacting = []
        self.retiring = None
        self.ingestions, self.ingesting, self.keep_ingested = [], None, None
        self.synced_position = 0       # of the log
        self.ended_drops = []          # that nothing keeps but the manifest
        self.choice = self.chosen_for = None
        self.chosen_ms = 0
        self.make_filter, self.writes_supersede = None, False
        self.measure_room, self.excused_tables = None, 0
        self.backlog = Backlog()
        self.wasteful = frozenset()    # numbers of tables
        self.damaged = frozenset()
        # By the owner's clock: its last call, and times before which all writes are sealed, or in tables.
        self.asked_ms = self.sealed_ms = self.flushed_ms = 0

    def note_wasteful(self, numbers):
        """Have these tables rewritten without their garbage, in place of those noted before."""
        self.wasteful, self.chosen_for = frozenset(numbers), None

    def note_damaged(self, number):
        self.damaged, self.chosen_for = self.damaged | {number}, None

    def reconsider(self):
        """Ask the picker again, because there may be more room on the disk."""
        self.chosen_for = None

    def limits(self, view, now_ms, drop_below_hlc):
        """Return (now_ms, drop_below_hlc) as a compaction may use them, which cannot see the memtables."""
        if view.sealed is None and view.active.count == 0:
            self.flushed_ms = now_ms
        if self.make_filter is not None:
            # A deadline may have been extended in memory, and the filter would take its owner for gone.
            now_ms = min(now_ms, self.flushed_ms)
        return now_ms, drop_below_hlc if self.writes_supersede else watermark(view, drop_below_hlc)

    def seal(self, log, sequence, greatest_hlc):
        """A memtable was sealed after the write `sequence`; `log` is the segment behind it."""
        self.sealed = log.number, log.start_position, sequence, greatest_hlc
        self.sealed_ms = self.asked_ms

    def flushed_share(self):
        """Return which share of the sealed memtable has been written."""
        return 0.0 if self.flushing is None else self.flushing.written_share()

    def ingest(self, view, tables, sequence, position):
        """Return (the View with these tables, their Ingestion). Raises OutOfOrder."""
        version, choices = view.version, []
        for table in tables:
            choices.append(place(table, version, self.workplace.options, self.under_way()))
            version = version.replaced((), [(choices[-1].target, table)])
        for depth in {choice.target for choice in choices}:
            check_level(depth, level_of(version.levels[depth]))
        self.counters["ingested_bytes"] += sum(table.file_bytes for table in tables)
        self.ingestions.append(Ingestion(choices, sequence, position, self.workplace.take_number))
        return View(view.active, view.sealed, TableSearch(version), view.range_deletes), self.ingestions[-1]

    def would_crowd(self, view, tables):
        """Return whether one of these tables would have to go to level 0, and slow writers down there."""
        version, options = view.version, self.workplace.options
        return len(version.levels[0]) + 1 >= options.slowdown_tables + self.excused_tables and any(
            place(table, version, options, self.under_way()).target == 0 for table in tables)

    def due_ingestions(self):
        """Return those that a step may make durable now."""
        return [] if self.ingesting else [
            ingestion for ingestion in self.ingestions if ingestion.position <= self.synced_position]

    def take_ingestions(self):
        """Return the step for those that are due."""
        self.ingesting = IngestionStep(self.workplace, self.due_ingestions(), self.keep_ingested)
        return self.ingesting

    def under_way(self):
        """Return the Choices that another one must keep clear of."""
        return [*[step.choice for step in self.compacting],
                *[choice for ingestion in self.ingestions for choice in ingestion.choices]]

    def wanted(self, view, now_ms, drop_below_hlc):
        """Whether take() would give a step."""
        if (self.sealed is not None and self.flushing is None) or self.due_ingestions():
            return True
        return self.choose(view, *self.limits(view, now_ms, drop_below_hlc)) is not None or self.retirable()

    def drops_within(self, view, start, end):
        """Whether a drop is under way between two keys. An empty `end` is no bound."""
        return any(item.is_drop and (not item.end or item.end > start) and (not end or item.start < end)
                   for item in view.range_deletes)

    def drops_unflushed(self, view):
        """Whether a drop waits for the memtable to be sealed: tables may apply it only after that."""
        return view.sealed is None and any(
            item.is_drop and item.sequence > self.flushed_sequence for item in view.range_deletes)

    def retirable(self):
        return bool(self.ended_drops) and self.retiring is None and not self.compacting

    def take(self, view, now_ms, drop_below_hlc):
        """See Engine.take_step."""
        self.asked_ms = now_ms
        if self.sealed is not None and self.flushing is None:
            number, position, sequence, greatest_hlc = self.sealed
            self.flushing = FlushStep(
                self.workplace, view.sealed, self.workplace.take_number(), number, position, sequence,
                up_to(view.range_deletes, sequence), self.flushed_sequence, greatest_hlc,
                self.make_filter and partial(self.make_filter, now_ms=self.sealed_ms),
            )
            return self.flushing
        if self.due_ingestions():
            return self.take_ingestions()
        now_ms, below = self.limits(view, now_ms, drop_below_hlc)
        choice = self.choose(view, now_ms, below)
        if choice is None:
            if not self.retirable():
                return None
            self.retiring = RetireStep(self.workplace, self.ended_drops)
            return self.retiring
        step = CompactionStep(
            self.workplace, choice, view.version, view.version.range_deletes, self.flushed_sequence,
            now_ms, below, idle_ranges(view, drop_below_hlc), self.make_filter,
        )
        step.provisional = frozenset(
            table.number for ingestion in self.ingestions for _, table in ingestion.placed)
        self.wasteful -= choice.numbers
        self.compacting.append(step)
        self.chosen_for = None
        return step

    def choose(self, view, now_ms, drop_below_hlc):
        """The picker's choice. It is asked again when a step was taken or finished, and now and then
        because records expire and the watermark rises."""
        if len(self.compacting) >= self.workplace.options.compactions_max:
            return None
        if self.chosen_for is not view.version or now_ms >= self.chosen_ms + CHOICE_MS:
            fits = self.measure_room and self.measure_room()
            self.choice = picker.choose_damaged(
                view.version, self.damaged, picker.Busy(self.under_way(), fits),
            ) or picker.choose(
                view.version, self.workplace.options, now_ms, drop_below_hlc,
                self.under_way(), self.wasteful, fits,
            )
            self.excuse_level0(view.version, fits)
            if self.choice is None and not self.compacting:        # as on a disk without room for a merge
                self.backlog = Backlog()
            self.ended_drops = [item for item in view.version.range_deletes
                                if item.is_drop and is_applied(item, view.version)]
            self.chosen_for, self.chosen_ms = view.version, now_ms
        return self.choice

    def excuse_level0(self, version, fits):
        options = self.workplace.options
        surplus = max(0, len(version.levels[0]) - options.level0_tables_trigger)
        is_stuck = surplus and fits is not None and not self.compacting and (
            picker.choose_level0(version, options, picker.Busy((), fits)) is None)
        self.excused_tables = surplus if is_stuck else min(self.excused_tables, surplus)

    def finish(self, step, view):
        """The View with the step's result; the same one after an error, and the work is offered again."""
        self.put_away(step)
        if step.error is not None:
            self.errors[step.kind] = step.error
            return view
        self.errors.pop(step.kind, None)
        if step.kind == "ingestion":
            for ingestion in step.ingestions:
                ingestion.is_durable = True
                self.ingestions.remove(ingestion)
            return view
        sealed = view.sealed
        if step.kind == "flush":
            self.counters["flushes"] += 1
            self.counters["flush_bytes"] += step.table_bytes
            self.flushed_sequence, self.flushed_ms = step.sequence, self.sealed_ms
            self.sealed = sealed = None
        elif step.kind == "compaction":
            self.counters["compactions"] += 1
            self.counters["compaction_bytes"] += step.table_bytes
        ranges = view.range_deletes.without(step.retired) if step.retired else view.range_deletes
        added = step.added
        if self.damaged:
            added = self.follow_damaged(view.version, step)
        version = view.version.replaced([table.number for table in step.removed], added)
        version = version.with_range_deletes(up_to(ranges, self.flushed_sequence))
        if step.kind == "compaction":
            self.backlog.note_compaction(step.choice, view.version, version, self.workplace.options)
        return View(view.active, sealed, TableSearch(version), ranges)

    def follow_damaged(self, version, step):
        """Return the tables that a step adds. One that it has only moved may have been patched meanwhile."""
        current = {table.number: table for table in version.tables()}
        self.damaged -= {table.number for table in step.removed} - {table.number for _, table in step.added}
        return [(level, current.get(table.number, table)) for level, table in step.added]

    def put_away(self, step):
        """It is not under way any more. ValueError unless it was taken here, and has run."""
        if step not in (self.flushing, self.retiring, self.ingesting, *self.compacting):
            raise ValueError("this step was not taken, or was finished already")
        if not step.ran:
            raise ValueError("this step was not run")
        if step is self.flushing:
            self.flushing = None
        elif step is self.retiring:
            self.retiring = None
        elif step is self.ingesting:
            self.ingesting = None
        else:
            self.compacting.remove(step)
        self.chosen_for = None


class RetireStep(Step):
    """Takes range deletes out of the manifest when there is no compaction to do it."""

    kind = "retire"

    def work(self):
        self.commit({})


def watermark(view, drop_below_hlc):
    """What is in memory may be older than a tombstone that a compaction would drop: so it may
    drop only what is below all of that too."""
    return min(drop_below_hlc, view.least_hlc())


def up_to(range_deletes, sequence):
    """The range deletes that tables may apply: a later one is only in the log, and must not show
    in a table before it is durable."""
    return RangeDeletes([item for item in range_deletes if item.sequence <= sequence])


def idle_ranges(view, drop_below_hlc):
    """Range deletes that hide nothing any more: in the manifest, older than the watermark,
    applied to every table that they touch, and older than everything in memory. Nothing comes into the
    range of a drop, so that one need not be older than anything."""
    below = min(drop_below_hlc, view.least_hlc())
    return [
        item for item in view.version.range_deletes
        if (item.hlc < below or item.is_drop) and is_applied(item, view.version)
    ]


def is_applied(item, version):
    return all(table.properties.cleared_sequence >= item.sequence
                or not item.overlaps(table.properties.least_key, table.properties.greatest_key)
                for table in version.tables())
