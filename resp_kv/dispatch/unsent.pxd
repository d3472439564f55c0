cimport cython
from cluster.bus.deadline cimport Waits
from libc.stdint cimport int64_t, uint64_t
from resp_kv.commands.row cimport Command
from resp_kv.dispatch.session cimport Session
from resp_kv.node.slow_calls cimport SlowCalls

cdef enum:
    BATCH_BYTES_MAX = 24 << 10


@cython.final
cdef class UnsentCommands:
    cdef SlowCalls calls
    cdef bint keeps_all                    # replies wait for the fsync
    cdef uint64_t last_client              # the id in the last record of this batch, or 0
    cdef uint64_t write_usec               # that the log has taken for this batch, if that was long
    cdef Py_ssize_t size
    cdef char[BATCH_BYTES_MAX] records     # of this batch
    cdef object unsynced                   # (position in the log, since when, write's usec, records)
    cdef int keep(self, Session client, Command row, list args, uint64_t run_usec, const Waits* waits,
                  int level, int64_t entry_id) except -1
    cdef int end_batch(self, uint64_t awaited_position) except -1
    cdef int synced(self, uint64_t position) except -1
    cdef int note(self, bytes records, uint64_t write_usec, uint64_t sync_usec) except -1


cdef inline bint wants(UnsentCommands unsent, Session client, bint has_written, bint is_held) noexcept:
    return has_written or is_held if unsent.keeps_all else has_written and client.id != unsent.last_client
