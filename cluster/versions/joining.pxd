from cluster.versions.head cimport Head
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cdef dict join_clocks(dict one, dict other)
cpdef Head join(Head one, Head other)
cpdef Head change(Head head, uint8_t tag, changes, uint64_t now_ms, uint64_t hlc, uint64_t actor,
                  added=*)
cpdef Head delete(Head head, uint64_t now_ms, uint64_t hlc, uint64_t actor)
cpdef Head expire(Head head, uint64_t deadline_ms, uint64_t hlc, uint64_t actor)
cpdef Head begun(Head head, uint8_t tag, uint64_t now_ms, uint64_t hlc, uint64_t actor)
cpdef Head spread(Head head)
cpdef Head without_items(Head head)
cpdef Head with_checksum(Head head, uint32_t witness, uint64_t checksum)
cpdef Head with_items(Head head, uint64_t hlc, uint64_t actor)
cpdef Head without_ripe(Head head, uint64_t line_hlc)
cpdef Head without_late(Head head, Head known, uint64_t line_hlc)
cdef uint64_t next_ripe_hlc(Head head, uint64_t line_hlc)
cpdef dict item_cover(Head head, dict cover)
cdef Head without_replaced(Head head, Head known, uint64_t line_hlc)
