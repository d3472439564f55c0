from libc.stdint cimport uint64_t
from resp_kv.commands.call cimport Call
from resp_kv.commands.hot_keys.sketch cimport Cost
from resp_kv.commands.row cimport Command
from resp_kv.node.traffic cimport Traffic
from resp_kv.resp.parser cimport Arg


cdef class KeyCounter:
    cdef Traffic traffic
    cdef readonly list tallies
    cdef readonly dict transactions        # client -> (its open Transaction, the database of its MULTI)
    cdef Py_ssize_t databases
    cdef uint64_t inner_ns                 # counted since traffic.turn_ns became `inner_turn_ns`
    cdef uint64_t inner_turn_ns
    cdef int note_answered(self, Call client, Command row, list args, Py_ssize_t request_bytes,
                           const char* reply, Py_ssize_t reply_bytes) except -1
    cdef KeyUse note_started(self, Call client, Command row, list args, Py_ssize_t request_bytes)
    cdef int note_in_job(self, int db, Command row, list args, const Arg* argv, Py_ssize_t argc,
                         uint64_t began_ns) except -1


cdef class KeyUse:
    cdef KeyCounter counter
    cdef int db
    cdef list keys                         # of a command
    cdef list queued                       # of a transaction: (database, keys, request bytes) of each command
    cdef Cost cost                         # without the reply
    cdef int end(self, const char* reply, Py_ssize_t reply_bytes) except -1


cdef inline Py_ssize_t line_bytes(size_t number) noexcept:
    """Return the length of a line such as *3 or $12."""
    cdef Py_ssize_t size = 4
    while number >= 10:
        number //= 10
        size += 1
    return size


cdef inline Py_ssize_t bulk_bytes(size_t size) noexcept:
    return line_bytes(size) + size + 2


cdef inline Py_ssize_t command_bytes(list args) except -1:
    cdef Py_ssize_t size = line_bytes(len(args))
    for word in args:
        size += bulk_bytes(len(word))
    return size
