"""The state of a command on a cluster, divided by how long it lasts.

A command runs again whenever it has lacked a key. Nothing that one run has written may reach the next, so
each run gets an empty Overlay, and a field that is added there needs no reset. What it has read must reach
the next run, or that would lack the same key, so the command has one ReadSet for all its runs.
"""

cimport cython
from cluster.commits.leader cimport VERSION_BYTES
from cluster.errors import NeedsDisk
from cluster.placement.keys cimport DATABASE_AT, RECEIPTS, owner_of
from cluster.storage.flush_records cimport flushed_database
from cluster.storage.store cimport ABSENT, FOUND
from cluster.versions.head cimport packed_bytes
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport record_of, state_of
from libc.stdint cimport uint8_t

cdef object FOR_STAMP = object()                       # in `wanted`: the key is only to be overwritten
GUESSED = object()                                     # in `wanted`: the key's State is only a guess
COMPARED = object()                                    # in `dropped`: a quorum had this replica's record


@cython.freelist(256)
cdef class Overlay:
    """What one run has written, and what it has learnt that holds only for that run."""

    def __cinit__(self):
        self.written, self.valued = {}, {}

    cpdef State written_state(self, key):
        """Return what the run has written to a stored key, or None."""
        cdef Row row
        written = self.written.get(key)
        if type(written) is Version:
            (<Version>written).lend(&row)
            written = self.written[key] = state_of(&row)
        return <State>written

    cdef bint has_flushed(self, const char* key) noexcept:
        """Return whether the run has flushed the database of a stored key."""
        return self.flush_record is not None and (
            owner_of(<uint8_t>key[DATABASE_AT]) == flushed_database(self.flush_record.key))

    cdef int flush(self, int database, Version record) except -1:
        """Drop the writes to a database, and put the record of its flush in their place."""
        self.written = {stored: written for stored, written in self.written.items()
                        if stored[DATABASE_AT] != database}
        self.flush_record = record
        return 0

    cdef Py_ssize_t size(self) except -1:
        """Return at most the size that the written keys take in an entry."""
        cdef Py_ssize_t size = 0
        cdef bytes key
        for key, written in self.written.items():
            size += len(key) + VERSION_BYTES
            if type(written) is Version:
                size += len((<Version>written).value)
            elif (<State>written).head is not None:
                size += packed_bytes((<State>written).head)
            else:
                size += sum([len((<Sibling>sibling).value) for sibling in (<State>written).siblings])
        return size


@cython.freelist(256)
cdef class ReadSet:
    """What a command has read, and what it still has to read."""

    def __cinit__(self):
        self.states, self.wanted = {}, {}

    @property
    def unread(self):
        """Keys that were asked for and are not read yet."""
        return [key for key in self.wanted if key not in self.states]

    cdef bint lacks(self) except -1:
        """Whether there are any."""
        for key in self.wanted:
            if key not in self.states:
                return True
        return False

    def lacks_only_stamps(self):
        """Return whether keys are to be read, but only receipts, and keys that a write is stamped above."""
        cdef bytes key
        return self.lacks() and all([self.wanted[key] is FOR_STAMP or <uint8_t>key[DATABASE_AT] == RECEIPTS
                                     for key in self.unread])

    cdef int want_stamp(self, bytes key) except -1:
        """Ask for a stored key only so that a write can be stamped above it."""
        self.wanted.setdefault(key, FOR_STAMP)
        return 0

    def copies_of(self, key):
        """[Copy, ...] of a stored key, in the order of its replicas. Raises NeedsDisk."""
        if self.copies is None:
            self.copies, self.wanted_copies = {}, {}
        copies = self.copies.get(key)
        if copies is None:
            self.wanted_copies[key] = True
            raise NeedsDisk
        return copies

    def take_compared(self, list keys):
        """A quorum has this replica's records of these locked keys. Whatever replaces one of them here is a
        later write, so the next runs read them on the spot, and nothing is kept."""
        self.dropped, self.waits_for_disk = self.dropped or {}, True
        for key in keys:
            self.dropped[key] = COMPARED
            self.wanted.pop(key, None)

    cdef int lend(self, bytes key, State state, Row* row) except -1:
        """Return FOUND and the record of a State, or ABSENT. It is encoded once."""
        if not state.siblings:
            return ABSENT
        if self.encoded is None:
            self.encoded = {}
        cdef tuple pair = self.encoded.get(key)
        if pair is None or pair[0] is not state:
            pair = self.encoded[key] = state, version_of(key, state)
        (<Version>pair[1]).lend(row)
        return FOUND

    cdef bint is_guess(self, bytes key) except -1:
        """Return whether what a run was shown of a stored key has yet to be read."""
        return key in self.wanted and (key not in self.states or self.wanted[key] is GUESSED)

    def drop_guesses(self):
        """A run has ended. Want the keys whose States were guesses, and return whether there were any."""
        self.encoded = None
        cdef list guessed = [key for key, mark in self.wanted.items() if mark is GUESSED]
        for key in guessed:
            self.wanted[key] = True
            del self.states[key]
        return len(guessed) != 0

    def forget(self, key):
        """A stored key is to be read anew, if the next run asks for it."""
        self.states.pop(key, None)
        self.wanted.pop(key, None)
        if self.dropped is not None and self.dropped.get(key) is COMPARED:
            del self.dropped[key]
        if self.read_staged:
            self.read_staged.discard(key)

    def forget_all(self):
        """All is to be read anew."""
        self.wanted = dict.fromkeys((*self.wanted, *self.states, *(self.dropped or ())), True)
        self.states.clear()
        self.held_bytes, self.dropped = 0, None
        self.read_staged, self.has_read_foreign, self.has_broken_filter = None, False, False


cpdef Version version_of(bytes key, State state):
    """A State as a Version for replicas."""
    cdef Version version = Version.__new__(Version)
    cdef Row row
    version.key, version.value = key, record_of(state, &row)
    version.hlc, version.actor, version.tombstone = row.hlc, row.actor, row.tombstone
    version.expiry, version.annotation = row.expiry, row.annotation
    return version
