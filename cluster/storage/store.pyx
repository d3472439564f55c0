"""What the cluster code needs of local storage: the door that the environment fills in.

Keys are stored keys (placement/keys.pyx). The shell puts the engine behind this class, a simulation may put
its own; nothing here knows which.
"""

from cluster.versions.version cimport version_from
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE

from cluster.errors import DiskFull


cdef class Store:
    cdef int read(self, const char* key, uint32_t key_bytes, Row* out) except -1:
        """ABSENT, FOUND (a tombstone is found) or PENDING. Raises DamagedStore."""
        raise NotImplementedError

    cdef int read_from(self, const char* key, uint32_t key_bytes, uint64_t floor_hlc,
                       Row* out) except -1:
        """As `read`, but what has an hlc below the floor may be missed: it need not be looked for."""
        raise NotImplementedError

    cdef int write(self, const char* key, uint32_t key_bytes, const Row* row) except -1:
        """Store a version; an older one than what is there changes nothing. Raises WriteRefused."""
        raise NotImplementedError

    def keep_entries(self, bytes key, uint64_t hlc, bytes body, list values):
        """`keep` for a record that is only read after a restart, and whose ascending LongValues
        (commits/patched_entries.pxd) will be written under their own keys. Raises WriteRefused."""
        raise NotImplementedError

    def release_entries(self, bytes key):
        """A restart may find an empty value in place of what `keep_entries` has stored under this key."""
        raise NotImplementedError

    cdef bint read_recent(self, bytes key, Row* out) except -1:
        """Lend a key's version if that was written lately, and return whether it was."""
        raise NotImplementedError

    cdef bytes patch_for(self, Span base, bytes value):
        """Return a patch that makes a value from `base`, or None if that saves too little."""
        raise NotImplementedError

    cdef bint apply_patch(self, Span base, Span patch, char* out, size_t size) except -1:
        """Write the result, of this size. Return False if it has not the checksum that the patch names."""
        raise NotImplementedError

    cdef int room(self) except -1:
        """1: a write may follow; 0: none until a flush is done. Raises WriteRefused, which is a DiskFull
        while the store `is_full`."""
        raise NotImplementedError

    def admit_addition(self):
        """Raise DiskFull if the store `is_full`. `write` and `set_aside` do not, so that what was admitted as
        a whole is stored as a whole: they take its space from a reserve."""
        raise NotImplementedError

    def admit_removal(self):
        """Raise WriteRefused unless there is room for a write that only removes data."""
        raise NotImplementedError

    def admit_upkeep(self, size=0):
        """The same for a write such as EXPIRE, which may store a value again. It gets less of the reserve.
        `size` is that of its records, if they are known."""
        raise NotImplementedError

    def invites_upkeep(self):
        """Return whether a store that `is_full` is far from refusing upkeep."""
        raise NotImplementedError

    def admit_step(self, weight):
        """Raise WriteRefused unless a store that `is_full` has room to hold keys of this weight for a
        transaction, and to release them. A step that holds none is always taken."""
        raise NotImplementedError

    def has_spare_room(self):
        """Return whether a store that `is_full` can spare some reserve for writes that it has missed."""
        raise NotImplementedError

    cdef void prefetch(self, const Span* keys, int count) noexcept:
        """A hint that these keys, at most PREFETCH_MAX, will be read or written in a moment. They may be any
        bytes, and nothing that can be observed comes of it."""

    cpdef set_aside(self, uint64_t records, uint64_t text_bytes):
        """Space for records that belong together, with so many bytes of keys and values: `room` promises it
        for a few small ones only. Raises WriteRefused."""
        raise NotImplementedError

    cpdef int begin_writes(self) except -1:
        """Hold the following writes and flushes back, each key once. Reads see them. They end with
        `prepare_writes` and `apply_writes`, or with `discard_writes`. Only for a node without others."""
        raise NotImplementedError

    def check_writes(self):
        """Raise WriteRefused if one of them was refused, so that none may be stored."""
        raise NotImplementedError

    cpdef int prepare_writes(self) except -1:
        """Raise WriteRefused unless there is room for all of them."""
        raise NotImplementedError

    cpdef int apply_writes(self) except -1:
        """Store them, so that a restart finds all or none. Raises StoreFault if it is open which."""
        raise NotImplementedError

    def discard_writes(self):
        raise NotImplementedError

    def load(self):
        """Bring what PENDING reads asked for into memory, now."""
        raise NotImplementedError

    def is_stuck(self, bytes key, hlc, missing):
        """Note how many keys a bundle of writes lacks in memory, and return whether loading them has stopped
        making that fewer. The key and the stamp are those of its first write."""
        return False

    def page(self, bytes start, bytes end, limit, database, now_ms, snapshot=None):
        """([key, ...], next start or None): live keys with start <= stored key < end, ascending.

        About `limit` of one physical database; a bucket is never split. Raises NeedsDisk.
        """
        raise NotImplementedError

    def snapshot(self):
        """Return a context manager with the keys of this moment, for `page`."""
        raise NotImplementedError

    def versions(self, bytes start, bytes end, limit):
        """([Version, ...], next start or None): what is stored with start <= key < end, tombstones too,
        about `limit`. Raises NeedsDisk."""
        raise NotImplementedError

    def read_range(self, bytes start, bytes end, skip, wait, count=0):
        """Return [key, value, ...] of the few live records with start <= key < end, which share their first
        two bytes. Keys lack their first `skip` bytes. Raises NeedsDisk unless it may `wait`. With a `count`,
        return only the first so many."""
        raise NotImplementedError

    def read_dots(self, bytes start, bytes end, limit, wait):
        """Return [key, value, hlc, actor, ...] as `read_range` does. With a `limit`, return None if there are
        more records than that, tombstones included."""
        raise NotImplementedError

    def records_passed(self):
        """Return how many records the last of these reads has passed, tombstones included."""
        raise NotImplementedError

    def count_records(self, bytes start, bytes end, limit):
        """Return how many records such a read would pass, but at most `limit` + 1. Raises NeedsDisk."""
        raise NotImplementedError

    def scan(self, bytes start, bytes end):
        """Yield (key, value) of any number of live records with start <= key < end. Waits for the disk."""
        raise NotImplementedError

    def before_commit(self, callback):
        """Call `callback()` once at the end of this turn, so that its writes are logged with the turn's."""
        raise NotImplementedError

    def count(self, database, now_ms, ranges, wait=False, asker=None):
        """Number of live records of a physical database in ranges of slots, (first, last) each.

        Unless it may `wait`, it raises NeedsDisk while they are counted. That result is for the next call
        with the same `asker`, since others may have seen later writes."""
        raise NotImplementedError

    def flush(self, database, hlc, actor):
        """Delete all records of a physical database that are older than the dot."""
        raise NotImplementedError

    def drop(self, ranges):
        """Forget what is stored in [(first key, the one behind the last), ...], without a trace, with the
        items of its collections. Until none of it is `dropping` nothing may be written there. Raises
        WriteRefused."""
        raise NotImplementedError

    def dropping(self, bytes start, bytes end):
        raise NotImplementedError

    def is_ingesting(self, bytes prefix):
        """Return whether keys with this prefix may lie in a table that is shown, and not durable yet."""
        return False

    def losses(self):
        """Return the ranges whose records were in damaged blocks, each with `start`, `end`, `least_hlc`,
        `greatest_hlc`, `table` and `offset`. Pages, counts and walks fail there, see cluster/mending."""
        return ()

    def is_lost(self, bytes key, hlc=0):
        """Return whether a version of the key, stamped at `hlc` or later, may have been in such a block."""
        return False

    def has_lost(self, bytes start, bytes end):
        return any([start < loss.end and loss.start < end for loss in self.losses()])

    def is_suspect(self):
        """Return whether a read has just failed, and its table is still being examined."""
        return False

    def watch_losses(self, on_change):
        """Have `on_change()`, unless it is None, called when `losses` have changed, which may be in the
        middle of any read. The caller takes care of them: from now on, reads of single records and of items
        show what is left."""

    def flush_mark(self):
        """Return a mark for `has_flushed` that lies behind all writes so far."""
        raise NotImplementedError

    def has_flushed(self, mark):
        """Return whether the writes up to a mark are in tables, and start a flush. Raises WriteRefused."""
        raise NotImplementedError

    def regain(self, dict stored, list doubtful):
        """Parts of lost ranges, {loss: [(start, end), ...]}, are in tables again. Of the `doubtful` ranges
        other replicas had lost records, too. Raises WriteRefused."""
        raise NotImplementedError

    def greatest_hlc(self):
        """Of all timestamps that were ever stored."""
        raise NotImplementedError

    def has_room(self):
        """`room`, for Python."""
        return self.room() == 1

    def has_room_to_remove(self):
        """The same for what may be written to a full disk. Raises WriteRefused."""
        try:
            return self.room() == 1
        except DiskFull:
            return True

    def fetch(self, bytes key):
        """The value of a record of the node's own, None if there is none; from the disk if it must."""
        return self.fetch_stamped(key)[1]

    def fetch_stamped(self, bytes key):
        """(its hlc, the value), (0, None) if there is none."""
        cdef Row row
        cdef int answer = PENDING
        while answer == PENDING:
            answer = self.read(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row)
            if answer == PENDING:
                self.load()
        return (0, None) if answer == ABSENT or row.tombstone else (row.hlc, row.value[:row.value_bytes])

    def fetch_version(self, bytes key):
        """Return the Version under a key, a tombstone too, or None. Waits for the disk."""
        cdef Row row
        cdef int answer
        while (answer := self.read(key, <uint32_t>len(key), &row)) == PENDING:
            self.load()
        return None if answer == ABSENT else version_from(key, &row)

    def keep(self, bytes key, uint64_t hlc, bytes value):
        """Store a record of the node's own: the one with the greatest hlc stays."""
        cdef Row row
        row.value, row.value_bytes = PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value)
        row.hlc, row.actor, row.expiry.word, row.annotation, row.tombstone = hlc, 0, 0, 0, False
        self.write(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row)

    def walk(self, walk):
        """The work of showing a Walk every record of its ranges as they are now: an object with
        `run()`, for any thread, and `close()`, for afterwards. A failure is the walk's `error`."""
        raise NotImplementedError


cdef class Walk:
    """Who wants to see records, in order: tombstones and expired ones too.

    ranges       [(start, end), ...] of stored keys, ascending
    gentle       nobody waits for it: leave the machine to others most of the time
    sees_items   it is also shown the items of large collections (items/layout.pyx): not those that
                 `line_hlc` lets go (items/liveness.pyx), and only those written at `since_hlc` or later
    since_hlc    a walk that sees no items is shown only the keys written then or later
    aborted      set from anywhere: end early
    stopped_at   where a walk would go on that ended early of its own accord; else None
    """

    def sees_remains(self):
        """Return whether it is shown what is left in lost ranges. Other walks fail there."""
        return False

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        """The next record: 1, or 0 to see no more. Runs in the walk's thread."""
        with gil:
            raise NotImplementedError

    cdef int end(self) except -1 nogil:
        """It has seen all records of its ranges. Runs in the walk's thread."""
        return 0
