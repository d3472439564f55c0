"""One version of a key, as it travels: from a command to the replicas, to whoever keeps hints, and back.

    key                stored key (placement/keys.pyx); of a hint: that of the hint
    hlc, actor         its dot. Bit 0 of the actor: the value is a causal state (state.pyx)
    expiry             its deadline or mark (expiry.pxd)
    annotation         when the deadline was changed last, 0: never since the write
    tombstone, value   a delete has no value, unless it is causal

A store knows the same as a Row, which borrows the value. Plain SET and GET make no Version: their Request
has the fields.
"""

cimport cython
from cluster.versions.expiry cimport checked_deadline, lane_in
from cluster.versions.row cimport newest_in
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint32_t


@cython.freelist(1024)
cdef class Version:
    def __init__(self, bytes key not None, uint64_t hlc, uint64_t actor, uint64_t deadline_ms=0,
                 uint64_t annotation=0, bint tombstone=False, bytes value not None=b""):
        self.key, self.hlc, self.actor = key, hlc, actor
        self.expiry.word, self.annotation = deadline_ms, annotation
        self.tombstone, self.value = tombstone, value

    cdef int lend(self, Row* row) except -1:
        """The Row of it, which borrows the value."""
        row.hlc, row.actor, row.tombstone = self.hlc, self.actor, self.tombstone
        row.expiry, row.annotation = self.expiry, self.annotation
        row.value, row.value_bytes = PyBytes_AS_STRING(self.value), <uint32_t>PyBytes_GET_SIZE(self.value)
        return 0

    def under(self, bytes key not None):
        """The same version under another stored key."""
        cdef Version other = Version.__new__(Version)
        other.key, other.value, other.tombstone = key, self.value, self.tombstone
        other.hlc, other.actor = self.hlc, self.actor
        other.expiry, other.annotation = self.expiry, self.annotation
        return other

    def stamped(self, uint64_t hlc, uint64_t actor):
        """The same under another dot."""
        return Version(self.key, hlc, actor, self.expiry.word, self.annotation, self.tombstone, self.value)

    @property
    def deadline_ms(self):
        return checked_deadline(self.expiry)

    @property
    def lane(self):
        return lane_in(self.expiry)

    @property
    def expiry_word(self):
        return self.expiry.word

    @property
    def newest_hlc(self):
        """Its latest timestamp."""
        cdef Row row
        self.lend(&row)
        return newest_in(&row)

    @property
    def size(self):
        """Bytes of key and value."""
        return PyBytes_GET_SIZE(self.key) + PyBytes_GET_SIZE(self.value)

    @property
    def fields(self):
        """(hlc, actor, expiry_word, annotation, tombstone, value), as state.from_record takes them."""
        return self.hlc, self.actor, self.expiry.word, self.annotation, self.tombstone, self.value

    def __eq__(self, other):
        return (isinstance(other, Version) and self.key == (<Version>other).key
                and self.fields == other.fields)

    def __repr__(self):
        return f"Version{(self.key, *self.fields)}"


cdef Version version_from(bytes key, const Row* row):
    """With a copy of the value that the row borrows."""
    cdef Version version = Version.__new__(Version)
    version.key, version.value = key, row.value[:row.value_bytes]
    version.hlc, version.actor, version.tombstone = row.hlc, row.actor, row.tombstone
    version.expiry, version.annotation = row.expiry, row.annotation
    return version
