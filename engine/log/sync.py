"""fsync of the log, cut so that its owner can use a thread.

    sync = engine.take_sync()       loop: commits, and notes which files and up to which position
    sync.run()                      thread
    engine.finish_sync(sync)        loop: raises synced_position, or poisons the engine

A failed fsync is never repeated: the kernel marks the pages clean and would answer "fine".

The first sync of a new segment also tells the manifest how far the log is on the disk: so a segment that
is empty, missing or short at the next start is noticed (engine/recovery.py). No write depends on that
note, so an owner with threads does not wait for it (`Workplace.run_soon`).
"""


class Sync:
    """Covers the log up to `position`, and so the writes up to `sequence`. run() never raises: finish_sync
    looks at `error`. `folder` is given when a name is not durable yet, and `note(position)` when one of the
    files is new."""

    __slots__ = ("error", "files", "folder", "note", "position", "ran", "sequence")

    def __init__(self, files, position, sequence, folder=None, note=None):
        self.files = files
        self.position = position
        self.sequence = sequence
        self.folder = folder
        self.note = note
        self.error = None
        self.ran = False

    def run(self):
        try:
            for file in self.files:
                file.sync()
            if self.folder is not None:
                self.folder.sync()
        except OSError as error:
            self.error = error
        if self.note is not None and self.error is None:
            self.note(self.position)
        self.ran = True
