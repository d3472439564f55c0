from cluster.items.layout cimport LiveItem
from cluster.items.spans cimport Spans
from cluster.storage.residents cimport Resident
from cluster.versions.head cimport Head
from cluster.versions.opened cimport Opened
from cluster.versions.row cimport Row
from libc.stdint cimport int64_t, uint64_t


cdef class Watcher:
    cdef int item_applied(self, bytes key, const Row* row, LiveItem old, LiveItem new) except -1
    cdef int head_stored(self, uint64_t hlc) except -1
    cdef int index_changed(self) except -1


cdef class ItemIndex(Resident):
    cdef object owner                      # the Indexes
    cdef readonly bytes stored, items      # the key that the items lie under, and their prefix
    cdef bytes stored_items, root_key      # as the store has them
    cdef readonly dict cover
    cdef Spans spans                       # of the items that were counted
    cdef readonly uint64_t checksum, confirmed_hlc
    cdef uint64_t expected_checksum, expected_hlc      # of the last head that vouches for its items
    cdef uint64_t stamp, swept_hlc
    cdef uint64_t renamed_hlc              # of the head that it follows (claims.pyx)
    cdef readonly int64_t size             # all items, the loose ones too
    cdef readonly bytes cursor             # items from this key on are not counted yet; None: all are
    cdef public object scan
    cdef public Watcher watcher
    cdef readonly bint has_missed
    cdef int fetch(self, bytes key, Row* row) except -1
    cdef LiveItem item_at(self, bytes key)
    cdef int begin_change(self) except -1
    cdef int update(self, bytes key, LiveItem old, LiveItem new) except -1
    cdef tuple holder(self)
    cdef int note_head(self, Head head) except -1
    cdef bint note_usual_head(self, const Opened* head) except -1
    cpdef int fit(self, dict cover) except -1
    cpdef int count_again(self) except -1
    cdef int clear(self) except -1


cpdef bint is_within(dict one, dict other) except -1
