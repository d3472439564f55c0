from cluster.commits.leader cimport Entry
from libc.stdint cimport uint8_t, uint32_t, uint64_t


cdef bytes body_of(list entries)
cdef int fill_slot(list entries, bytes body, Py_ssize_t versions) except -1
cdef bytes with_patches(bytes body, list entries)
cdef uint64_t end_of_whole_ms(Entry entry, int position) except? 0
cdef bytes frame_for(Entry first, bytes body, uint8_t flags)
cdef int ask_to_apply(Entry entry, uint32_t positions, bytes body, uint8_t flags) except -1
