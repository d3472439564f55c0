from cluster.storage.store cimport Store
from libc.stdint cimport int64_t, uint64_t
from posix.time cimport CLOCK_MONOTONIC, clock_gettime, clockid_t, timespec
from resp_kv.node.write_quota cimport WriteQuota

cdef extern from "time.h" nogil:
    clockid_t CLOCK_BOOTTIME

cpdef enum:
    RUNNING = 0
    WRITES_PAUSED = 1
    ALL_PAUSED = 2
    BUSY = 3                               # a script runs for long

cdef enum Observed:                        # messages/observers.py
    WRITES_OBSERVED = 1
    ALL_OBSERVED = 2


cdef inline uint64_t monotonic_ns() noexcept nogil:
    cdef timespec now
    clock_gettime(CLOCK_MONOTONIC, &now)
    return <uint64_t>now.tv_sec * 1000000000 + <uint64_t>now.tv_nsec


cdef inline uint64_t boot_ms() noexcept nogil:
    """As that, and it goes on while the machine sleeps."""
    cdef timespec now
    clock_gettime(CLOCK_BOOTTIME, &now)
    return <uint64_t>now.tv_sec * 1000 + <uint64_t>now.tv_nsec // 1000000


cdef class Traffic:
    cdef public uint64_t commands, bytes_in, bytes_out, errors, slow_calls
    cdef public uint64_t reads, writes     # of clients' sockets
    cdef public uint64_t turns, turns_usec
    cdef public uint64_t turn_ns           # monotonic time when the last command of this turn ended
    cdef public uint64_t share_ns          # how long one client's input is run before others go first
    cdef uint64_t share_end_ns             # of the client that is being served
    cdef public int64_t slow_usec          # slowlog-log-slower-than; negative: never
    cdef public int paused
    cdef public long long query_bytes_max    # of one command or transaction
    cdef public long long backlog_bytes_max  # of all commands of a client that wait
    cdef public object postponed           # while a transaction of a single node runs: messages/postponed.py
    cdef public object large_commands      # on a cluster: routing/pipeline/large_commands.py
    cdef public object key_counter         # while somebody looks for hot keys: commands/hot_keys/counter.pyx
    cdef public long long unsent_bytes_max   # replies of a client that wait; then its commands do
    cdef public bint tracking
    cdef uint64_t steady_ms                # boot_ms(), since the commands have come that run now
    cdef public bint replicated            # commands with keys go to replicas
    cdef public int slow_links             # other nodes that take less than is written: writes wait
    cdef readonly list woken               # connections with replies from replicas
    cdef public list departing             # batches of commands that go to their replicas after this round
    cdef readonly list told                # connections with messages that nobody has sent yet
    cdef public bint awaited               # clients wait for keys: waiting.py
    cdef public int observed               # of which commands somebody wants to know what they do
    cdef public object recent_uses         # while a cache evicts by the use of keys: recent_uses.pyx
    cdef public WriteQuota quota           # None unless a node with evicting databases has granted one
    cdef bint has_room(self, Store store, int database, size_t command_bytes) except -1
