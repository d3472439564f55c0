from cluster.bus.deadline cimport Waits
from cluster.environment cimport Environment
from libc.stdint cimport uint32_t, uint64_t

cpdef enum Awaited:            # the numbers travel between nodes
    FOR_REPLICA = 1
    FOR_ELECTION = 2
    FOR_LOCK = 3
    FOR_FSYNC = 4
    FOR_DISK_READ = 5
    FOR_LOG_WRITE = 6
    FOR_FLUSH = 7              # the memtables are full
    FOR_THROTTLE = 8
    FOR_LOOP = 9               # the node did other work, or stood still
    FOR_PAUSE = 10             # CLIENT PAUSE
    FOR_EVICTION = 11          # a cache is at its bound

cdef enum:
    THIS_NODE = -1
    MS_BITS = 17
    MEMBER_BITS = 11
    MS_MAX = (1 << MS_BITS) - 1
    STALL_NS_MIN = 5_000_000   # an ordinary turn of a busy node is shorter

cdef void add_wait(Waits* waits, uint32_t subject, uint64_t ms) noexcept
cdef uint64_t take_gap(Waits* waits, Environment env) noexcept
cdef uint64_t inherit(Waits* waits, const Waits* source, uint64_t gap_ms) noexcept
cdef void close_gap(Waits* waits, Environment env) noexcept
cdef Waits* swap_ending(Waits* waits) noexcept
cdef Waits* ending_waits() noexcept
cdef int note_stall(Environment env, int awaited, uint64_t began_ms, uint64_t ended_ms) except -1


cdef inline uint32_t subject_of(int awaited, int member) noexcept:
    return (<uint32_t>awaited << MEMBER_BITS | <uint32_t>(member + 1)) << MS_BITS


cdef inline int awaited_in(uint32_t wait) noexcept:
    return wait >> MS_BITS >> MEMBER_BITS


cdef inline int member_of_wait(uint32_t wait) noexcept:
    return <int>(wait >> MS_BITS & (1 << MEMBER_BITS) - 1) - 1


cdef inline uint32_t ms_in(uint32_t wait) noexcept:
    return wait & MS_MAX


cdef inline void charge(Waits* waits, Environment env, int awaited, int member) noexcept:
    """A command has waited for this since its time was last accounted for."""
    if env.monotonic_ms > waits.noted_ms:
        add_wait(waits, subject_of(awaited, member), take_gap(waits, env))
    waits.awaited = 0


cdef inline void end_wait(Waits* waits, Environment env) noexcept:
    """A command goes on: after what `begin_wait` has named, or else after what is ending now."""
    if env.monotonic_ms > waits.noted_ms:
        close_gap(waits, env)
    waits.awaited = 0


cdef inline void begin_wait(Waits* waits, Environment env, int awaited) noexcept:
    end_wait(waits, env)
    waits.awaited = subject_of(awaited, THIS_NODE)


cdef inline int note_busy_turn(Environment env, uint64_t began_ns, uint64_t now_ns) except -1:
    if now_ns >= began_ns + STALL_NS_MIN:
        note_stall(env, FOR_LOOP, began_ns // 1_000_000, now_ns // 1_000_000)
    return 0
