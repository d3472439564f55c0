from engine.files.disk cimport File
from engine.files.disk_wait cimport BriefWait
from libc.stdint cimport uint64_t

cpdef enum:
    READ = 0
    WRITE = 1
    SYNC = 2

cdef enum:
    CALLS_MAX = 128


cdef struct Call:
    uint64_t thread                    # that makes it; 0: the slot is free
    uint64_t counts_from_ms            # 0: no call is under way
    uint64_t offset, count
    int operation


cdef class DiskGauge:
    cdef Call[CALLS_MAX] calls         # the first slot is the owner's
    cdef uint64_t[3] owner_waited_ms   # by operation: its longest call since the last look
    cdef readonly dict errors
    cdef readonly BriefWait brief_wait
    cdef public bint refuses_reads, is_usually_slow
    cdef public uint64_t patience_ms
    cdef Call* begin(self, int operation, uint64_t grace_ms) noexcept nogil
    cdef void end(self, Call* call) noexcept nogil
    cdef uint64_t owner_wait_ms(self) noexcept nogil


cdef class GaugedFile(File):
    cdef DiskGauge gauge
    cdef uint64_t grace_ms             # of its writes and syncs
    cdef int watch(self, DiskGauge gauge) except -1
