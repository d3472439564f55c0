from cluster.collections.deadline_index cimport DeadlineIndex, FieldSchedule
from cluster.collections.hash cimport Hash
from cluster.versions.packed cimport Packed
from libc.stdint cimport uint64_t


cdef class Summary:
    cdef uint64_t first_ms, last_ms
    cdef Py_ssize_t fields, timed
    cdef tuple epoch
    cdef bytes text(self)
    cdef int count(self, uint64_t deadline_ms) except -1


cdef class ExpiringHash(Hash):
    cdef object database, shared, kind
    cdef bytes key
    cdef tuple place
    cdef uint64_t now_ms
    cdef FieldSchedule schedule
    cdef Summary summary                   # None: void, or not counted yet
    cdef bytes head                        # of a small hash that is read in `packed`, or None
    cdef Packed packed
    cdef Hash whole                        # all stored items, if they are at hand
    cdef Hash paged                        # the same, if they may need the disk
    cdef dict stored, pending              # name -> value or None: as it was read, and as it is to be written
    cdef dict before                       # changed field -> (whether it was stored, its deadline)
    cdef set counters                      # changed fields that were only added to
    cdef bytes named_field, named_value, last_name         # of the last call of `name_of`

    cpdef object deadline(self, bytes field)
    cpdef int put(self, bytes field, bytes value, uint64_t deadline_ms) except -1
    cpdef int expire(self, bytes field, uint64_t deadline_ms) except -1
    cpdef int commit(self) except -1

    cdef int put_deadline(self, bytes name, uint64_t deadline_ms) except -1
    cdef int erase(self, bytes field) except -1
    cdef tuple touch(self, bytes field)
    cdef tuple entry(self, bytes field)
    cdef bytes name_of(self, bytes field, bytes value)
    cdef bytes item(self, bytes name)
    cdef int read_fields(self, fields) except -1
    cdef int read(self, names) except -1
    cdef int take_value(self, Hash found) except -1
    cdef Hash read_whole(self)
    cdef Summary recount(self)
    cdef Summary next_summary(self)
    cdef Summary unchanged_deadlines(self, uint64_t sought_ms)
    cdef int write(self, Summary summary) except -1
    cdef int write_items(self) except -1
    cdef int follow_summary(self, Summary summary) except -1
    cdef bint claim(self, Summary summary) except -1
    cdef tuple purge_by_index(self, bint must_write)
    cdef list verified(self, list entries)
    cdef bint is_current(self, uint64_t deadline_ms, bytes name) except -1
    cdef DeadlineIndex index(self)


cdef ExpiringHash expiring_hash(database, bytes key, bytes summary, names, bytes plain_head)
cdef ExpiringHash open_expiring(database, bytes key, list fields)
