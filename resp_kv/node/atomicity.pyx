"""All or nothing on a node without others: the writes of one command, transaction or script.

    begin     records go to the store's overlay, and messages and changes of files are postponed
    commit    1. the store makes sure that it has room          a failure up to here undoes everything
              2. the files are written                         a crash before 3 takes them back
              3. the records are stored
              4. the messages leave

An error of one command undoes nothing, as in Redis. Only a refusal of the store does: a full disk, or the
limit on all writes together. A leader gets the same from its log entry (cluster/atomic/view.pyx).
"""

from contextlib import suppress

from cluster.errors import WriteRefused
from resp_kv.errors import CommandError
from resp_kv.messages.postponed import Postponed


cdef class Atomicity:
    def __init__(self, Shared shared, Traffic traffic):
        self.shared, self.traffic = shared, traffic
        self.postponed, self.files = Postponed(), []

    cpdef bint is_open(self) noexcept:
        return self.traffic.postponed is not None

    cpdef int begin(self) except -1:
        self.began_hlc = self.shared.clock.last
        self.refusal = None
        self.traffic.postponed = self.postponed
        return self.shared.store.begin_writes()

    def check(self):
        """Raise WriteRefused if `commit` is certain to."""
        if self.is_open():
            self.shared.store.check_writes()

    def change_file(self, save, undo, host):
        """Something in memory has changed, which `save()` writes to its file and `undo()` takes back. Raises
        what `save` does, and then it is taken back."""
        if self.is_open():
            self.files.append((save, undo, host))
            return
        try:
            save()
        except (CommandError, OSError):
            undo()
            raise

    cpdef int commit(self) except -1:
        """Raises WriteRefused, and then nothing has happened; or StoreFault if that is not known."""
        self.traffic.postponed = None
        undo_file = None
        try:
            if self.refusal is not None:
                raise WriteRefused(self.refusal)
            self.shared.store.prepare_writes()
            if self.files:
                undo_file = self.begin_undo_file()
                self.save_files()
        except BaseException:
            self.roll_back()
            if undo_file is not None:
                undo_file.cancel()
            raise
        try:
            self.shared.store.apply_writes()
            if undo_file is not None:
                undo_file.commit()
        finally:
            if self.postponed.calls:
                self.postponed.release()
        return 0

    def begin_undo_file(self):
        """Return the host's UndoFile, or None if one change of one file is all that happens."""
        if len(self.files) == 1 and self.shared.clock.last == self.began_hlc:
            return None
        _, _, host = self.files[0]
        undo_file = host.undo_file()
        if undo_file is not None:
            undo_file.begin()
        return undo_file

    def save_files(self):
        tried = []
        try:
            for save in dict.fromkeys([save for save, _, _ in self.files]):
                tried.append(save)
                save()
        except (CommandError, OSError) as error:
            self.undo_files()
            for save in tried:
                with suppress(CommandError, OSError):
                    save()
            reason = str(getattr(error, "text", error)).removeprefix("ERR ")
            raise WriteRefused(f"MISCONF these writes are refused: {reason}. Nothing was stored") from None
        self.files.clear()

    def undo_files(self):
        while self.files:
            self.files.pop()[1]()

    def roll_back(self):
        """What is cached of collections may show the writes, so it goes as well."""
        self.postponed.forget()
        self.undo_files()
        self.shared.store.discard_writes()
        self.shared.residents.forget_changes(self.began_hlc)
        self.shared.field_schedule.forget_indexes()
