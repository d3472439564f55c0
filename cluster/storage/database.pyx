# cython: binding=True
"""The interface through which every command reads and writes one database, wherever it runs.

    storage/keyspace.pyx        Keyspace       writes go straight to the store: a node without others
    atomic/keyspace_view.pyx    KeyspaceView   writes go to an overlay, which becomes an entry of the log

A command has one body, which knows this interface and nothing behind it. Compiled bodies use the C methods,
which pass records as Rows and make no objects. A Row borrows its bytes until the next call. Bodies in Python
use the others. tests/cluster/test_database.py holds both implementations to the same answers.

A key that is not at hand makes a C method return PENDING or raise NeedsDisk, and the others raise NeedsDisk.
The command then runs again from its start, so it has to read before it writes.

A Record is what `get` and `record` return: `type` as TYPE says it, the `value` of a string, `deadline_ms`
since 1970 or 0, the dot `hlc` and `actor` of its version, and the `annotation` that changed its deadline.
"""

from contextlib import nullcontext

from cluster.errors import WrongType

from cluster.storage cimport limits
from cluster.storage.store cimport ABSENT, FOUND
from cluster.versions.expiry cimport has_passed
from cluster.versions.head cimport is_head
from cluster.versions.state cimport take_shown


cdef class Database:
    """`database` is the physical number that is part of each stored key. Implementations also have
    `synchronous`, whether the running command may not wait, and `places`, the ascending (first, last) slots
    that `page` and `size` pass."""

    # -- reading records ----------------------------------------------------------------------

    cdef int find_any(self, const char* key, Py_ssize_t key_bytes, Row* row) except -1:
        """Return ABSENT, FOUND or PENDING. Tombstones and expired records are found, too."""
        raise NotImplementedError

    cdef int find_of_any_type(self, const char* key, Py_ssize_t key_bytes, Row* row) except -1:
        """Return FOUND only if the key is live now. `row` is its record as it is stored: a head, or else one
        from which `unwrap` takes the string."""
        cdef Unwrapped string
        cdef int answer = self.find_any(key, key_bytes, row)
        if answer != FOUND:
            return answer
        if is_head(row):
            return FOUND if self.lives(row) else ABSENT
        return FOUND if take_shown(row, self.shared.clock.now_ms, &string) else ABSENT

    cdef int find(self, const char* key, Py_ssize_t key_bytes, Unwrapped* string) except -1:
        """Return FOUND only if the key is a live string. Raises WrongType if it is a live collection."""
        cdef Row row
        return self.find_string(self.find_any(key, key_bytes, &row), &row, string)

    cdef int find_string(self, int answer, const Row* row, Unwrapped* string) except -1:
        """Return what `find` does, given the answer of `find_any`."""
        if answer != FOUND:
            return answer
        if is_head(row):
            if self.lives(row):
                raise WrongType
            return ABSENT
        return FOUND if take_shown(row, self.shared.clock.now_ms, string) else ABSENT

    cdef bint lives(self, const Row* row) noexcept:
        """Return whether the head of a collection, or any sibling of a string, is live now."""
        if has_passed(row.expiry, self.shared.clock.now_ms):
            return False
        return not row.tombstone

    cdef int mark_seen(self, const char* key, Py_ssize_t key_bytes) except -1:
        """Note that the command's effect depends on the string that it has found, or on its absence. On a
        cluster its next write of the key then replaces only that version. `find` does this itself."""
        return 0

    cdef int mark_inspected(self, const char* key, Py_ssize_t key_bytes) except -1:
        """The same for a command that shows only the key's type or deadline."""
        return 0

    # -- writing records. Each may raise PairTooLarge or WriteRefused, and has stored nothing then.

    cdef int check_pair(self, Py_ssize_t key_bytes, Py_ssize_t value_bytes) except -1:
        """Raise PairTooLarge for a pair over max-pair-bytes."""
        return limits.check_pair(key_bytes, value_bytes, self.shared.pair_bytes_max)

    cdef int reserve(self, Py_ssize_t records, Py_ssize_t text_bytes) except -1:
        """Make sure that a full disk refuses all of the next records, or none."""
        raise NotImplementedError

    cdef int blind(self, const char* key, Py_ssize_t key_bytes, const char* value,
                   Py_ssize_t value_bytes, uint64_t deadline_ms) except -1:
        """Write a string in place of whatever is there."""
        raise NotImplementedError

    cdef int rewrite(self, const char* key, Py_ssize_t key_bytes, const char* value,
                     Py_ssize_t value_bytes, uint64_t deadline_ms, bint adds) except -1:
        """Write a string that was made from the one that `find` gave. `adds`: it is that number and
        something more, so both sides of a split add up."""
        raise NotImplementedError

    cdef int bury(self, const char* key, Py_ssize_t key_bytes) except -1:
        """Delete a key of any type, whether it exists or not."""
        raise NotImplementedError

    cdef int set_deadline(self, const char* key, Py_ssize_t key_bytes, uint64_t deadline_ms) except -1:
        """Give a key of any type another deadline, 0 for none. Return what `find_of_any_type` does; only a
        key that is FOUND is changed. A string, or its absence, counts as seen."""
        raise NotImplementedError

    cpdef object collection(self, bytes key, kind, names=None):
        """Return the value of a key as an instance of `kind`, empty if the key is absent. Raises WrongType.
        A command on single fields or members gives their `names`, so that they are read together. The
        methods of a large value may raise NeedsDisk as well, until changes of it have been kept."""
        raise NotImplementedError

    cdef Collection recent_large(self, const char* key, Py_ssize_t key_bytes, uint8_t tag):
        """Return the value of a large collection of this type that is open already, or None."""
        return None

    cpdef int keep(self, bytes key, Collection value) except -1:
        """Write what has changed in a value since `collection` gave it. An empty one is deleted, unless it
        is a stream."""
        raise NotImplementedError

    cdef bint keep_packed(self, bytes key, uint8_t tag, const Row* before, dict changes,
                          added=None) except -1:
        """Write {subkey: value, or None for gone} to a small collection, whose head is `before`, or NULL if
        the key is absent. The subkeys in `added` are numbers that were added to. Return False, and do
        nothing, if the change has to go through `collection` and `keep`."""
        raise NotImplementedError

    cdef bytes new_position(self, bint left):
        """Return the subkey for a new first or last element of a list."""
        raise NotImplementedError

    cpdef object rank(self, bytes key):
        """Return this node's place among the replicas of a key, from 0, for ids of streams; None on a single
        node. A node that goes by an older plan may have the same place. So once a partition has moved, the
        tens tell the plan, unless this is its first replica and has created the key."""
        raise NotImplementedError

    # -- one key ------------------------------------------------------------------------------

    def get(self, key):
        """The live Record of a string, or None when absent, deleted or expired. Raises WrongType."""
        raise NotImplementedError

    def record(self, key):
        """The live Record of a key of any type, or None."""
        raise NotImplementedError

    def type(self, key):
        """The name that TYPE gives; None for an absent key."""
        raise NotImplementedError

    def exists(self, key):
        """Whether `record` would find it; it counts for no statistics."""
        raise NotImplementedError

    def has_value(self, key):
        """Whether there is anything to delete: the key exists, or a live sibling stands behind a newer one
        that is deleted or expired."""
        raise NotImplementedError

    def deadline(self, key):
        """-2 absent, 0 no deadline, else the absolute deadline in ms."""
        raise NotImplementedError

    def dot(self, key):
        """Names the state of a key: changes with each write, delete, annotation, expiry and flush. A string
        that the running job has written keeps it for a new deadline, since only one version is stored."""
        raise NotImplementedError

    def expect_unnamed_keys(self):
        """A script begins that may use other keys than those which it names. Only a leader cares."""

    def need(self, keys):
        """Ask for all keys at once: raises NeedsDisk if any of them is missing."""
        raise NotImplementedError

    def put(self, key, value, deadline_ms=0, *, exempt=False, adds=False):
        """Write it. Raises PairTooLarge, WriteRefused; then nothing was stored. `exempt` from the limit are
        sketches of 12 KB (PFADD), and what is there already. `adds`: the value is the number that `get` gave
        and something more, so both sides of a cut add up."""
        raise NotImplementedError

    def delete(self, key):
        """Write a tombstone, whether the key exists or not."""
        raise NotImplementedError

    def annotate(self, key, record, deadline_ms):
        """Give `record`, as just read, another deadline (0: none). Keeps its dot."""
        raise NotImplementedError

    def put_copy(self, key, record, *, moves=False):
        """Write what `record` holds, of any type, with its deadline, in place of what is there. `moves`: the
        record is of this database, and the caller deletes its key next, so the items need not be copied."""
        raise NotImplementedError

    def check_size(self, key_bytes, value_bytes):
        """Raise PairTooLarge for a pair that could not be stored, before it is built: the length may be
        any number that a client thought of."""
        raise NotImplementedError

    # -- collections: values of cluster/collections -------------------------------------------

    def written_hlc(self, key):
        """The timestamp of the last write of a key, of its deadline or of any item; None if it is absent."""
        raise NotImplementedError

    def stored_bytes(self, key):
        """About how many bytes the value of a key takes, of any type and size; None for an absent key."""
        raise NotImplementedError

    def replace(self, key, value, deadline_ms=0):
        """Write a new value, one that no `collection` gave, in place of whatever is there."""
        raise NotImplementedError

    def put_summary(self, key, summary):
        """Set the summary of field deadlines in the head of a hash whose items were just written, or remove
        it (None). While there is one, `collection` gives an ExpiringHash (collections/expiring_hash.pyx)."""
        raise NotImplementedError

    def keep_with_summary(self, key, changes, summary):
        """Do `keep_packed` and `put_summary` as one write. Return False, and do nothing, unless the hash is
        small, stays so, and can be changed in its bytes."""
        return False

    def summary_if_ended(self, key):
        """Return the summary of a hash that is absent because its last field has expired, and that nobody has
        deleted since. Return None for any other key."""
        raise NotImplementedError

    def stamp(self):
        """(a new timestamp, who gives it): for positions in lists."""
        raise NotImplementedError

    # -- with versions ------------------------------------------------------------------------

    def state(self, key):
        """The State of a key, tombstones and expired siblings included; State() for nothing."""
        raise NotImplementedError

    def put_with_context(self, key, value, context, *, tombstone=False, deadline_ms=0):
        """A causal write; (parsed context, new State). Raises BadContext, TooManySiblings."""
        raise NotImplementedError

    def put_blind(self, key, value, *, tombstone=False, deadline_ms=0):
        """A blind write; the context of whoever made it."""
        raise NotImplementedError

    cdef int check_level(self, const char* key, Py_ssize_t key_bytes, int level, bint writing) except -1:
        """Raise BadLevel unless a read or a write of a key meets a level that the command has named."""
        raise NotImplementedError

    def copies(self, key):
        """[Copy, ...]: what each replica has."""
        raise NotImplementedError

    # -- many keys ----------------------------------------------------------------------------

    def page(self, cursor, count=10):
        """(next cursor, [key, ...]): live keys of this node from a cursor on; 0 starts and ends."""
        raise NotImplementedError

    def frozen(self):
        """Return a context manager whose value has a `page` that shows the keys of this moment. A database
        whose commands never pause is its own."""
        return nullcontext(self)

    def size(self, at_ms=0, asker=None):
        """Exact number of this node's keys that are live at a time, or now."""
        raise NotImplementedError

    def flush(self):
        """Delete every key, in constant time. Raises StoreError where that cannot be part of a command."""
        raise NotImplementedError
