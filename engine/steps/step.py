"""A step: work on files that the engine wants done, cut so that its owner can use threads.

    step = engine.take_step(now_ms, drop_below_hlc)    loop     what to do is decided and reserved
    step.run()                                         thread   reads, writes, fsyncs, manifest
    engine.finish(step)                                loop     the new version is in force
    step.cleanup()                                     thread   unlinks and frees what it replaced

run() never raises what the world does: the failure stays in `error`, finish() gives back what was
reserved and returns it, and the same work is offered again. Wait a little before taking it: a full
disk does not get better by being asked.
"""

from engine.errors import EngineError, OutOfOrder
from engine.files.file_names import number_of, table_name
from engine.files.ownership import has_own_header


class Step:
    """Base of FlushStep and CompactionStep.

    added      pairs (level, Table) of the new version         removed   tables that leave it
    retired    RangeDeleteRecords that hide nothing any more
    range_deletes   those that it applies to its tables
    """

    kind = ""
    range_deletes = ()

    def __init__(self, workplace, retired=()):
        self.disk = workplace.disk
        self.directory = workplace.path
        self.manifest = workplace.manifest
        self.invariants = workplace.invariants
        self.added = []
        self.removed = ()
        self.retired = tuple(retired)
        self.error = None
        self.begun = self.ran = False

    def run(self):
        """Does the work, once; looks at nothing that the loop changes meanwhile."""
        if self.begun:
            raise ValueError("a step is not run twice")
        self.begun = True
        try:
            self.work_or_halt()
        except (OSError, EngineError, MemoryError) as error:
            self.error = error.with_traceback(None)        # its frames would keep the tables open
        self.ran = True

    def work_or_halt(self):
        self.invariants.check_running()
        try:
            self.work()
        except OutOfOrder as error:
            self.check_inputs()
            self.invariants.halt(f"{self.kind}: {error}")

    def check_inputs(self):
        """The result was out of order. Raises DamagedFile if a file that was read explains that."""

    def work(self):
        """Writes tables, then the manifest edit that puts them in force."""
        raise NotImplementedError

    def abort(self):
        """Makes run() end soon, if it is one that takes long. From any thread."""

    def commit(self, edit):
        """The names of new tables and of the log's new segment become durable, then the edit."""
        if self.added or "log" in edit:
            self.disk.sync_directory(self.directory)
        edit["tables"] = [[level, t.number, t.properties.file_bytes] for level, t in self.added]
        edit["gone"] = [table.number for table in self.removed]
        edit["retired"] = [item.as_edit() for item in self.retired]
        self.invariants.commit(self, {name: value for name, value in edit.items() if value})

    def cleanup(self):
        """Unlinks what is superseded. A failure here leaves rubbish, which the next open sweeps up."""
        if self.error is not None:
            return
        kept = {table.number for _, table in self.added}  # a moved table is removed and added
        for table in self.removed:
            if table.number not in kept:
                self.forget(table_name(table.number))
        self.removed = ()

    def forget(self, name):
        try:
            self.disk.unlink(f"{self.directory}/{name}")
        except OSError:
            pass

    def forget_segments(self, below):
        for name in self.disk.list(self.directory):
            if name.endswith(".log") and 0 < number_of(name) < below:
                if has_own_header(self.disk, f"{self.directory}/{name}"):
                    self.forget(name)
