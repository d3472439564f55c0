from engine.engine cimport Engine
from libc.stdint cimport uint64_t
from resp_kv.dispatch.connection cimport Connection
from resp_kv.shell.storage.store cimport EngineStore


cdef class Brake:
    cdef EngineStore store
    cdef Engine engine
    cdef object loop, release
    cdef uint64_t seen_position        # of the log, after the last batch
    cdef double owed_usec, large_owed_usec
    cdef uint64_t large_bytes          # received of large commands, and not seen in the log yet
    cdef bint holds_large
    cdef public object on_pressure     # tells other nodes what the engine asks for, or None
    cdef public double others_usec_per_kib     # the most that another node asks for
    cdef readonly uint64_t delay_usec, delayed_writes, stalled_writes
    cpdef int note_batch(self) except -1
    cdef int apply(self) except -1
    cdef bint holds_back(self, Connection connection, Py_ssize_t count) except -1
    cpdef int note_waiter(self) except -1
