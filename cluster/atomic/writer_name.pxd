from cluster.atomic.view cimport View
from libc.stdint cimport uint64_t


cdef uint64_t collection_actor(View view) noexcept
