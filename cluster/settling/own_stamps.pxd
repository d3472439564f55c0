cimport cython
from cluster.bus.silence cimport MEMBERS_MAX
from cluster.environment cimport Environment
from cluster.quorum.plan cimport Plan
from cluster.settling.account cimport Account, Stamps
from libc.stdint cimport uint8_t, uint64_t

cdef enum Ending:
    STILL_OPEN
    SUCCEEDED                  # at a majority of all replicas; or else no replica has stored the stamp
    WEAKLY                     # it has succeeded below such a majority, or through fallbacks
    DOUBTFUL


cdef struct Opened:
    Stamps stamps
    Ending ending


cdef class Listener:
    cdef int hear(self, bint is_settled) except -1


@cython.final
cdef class OwnStamps(Account):
    cdef Environment env
    cdef Opened* ring
    cdef uint64_t capacity                 # a power of two
    cdef uint64_t head, tail               # the place of the oldest open stamp, and the next free one
    cdef dict listeners                    # place -> [Listener]
    cdef list ended                        # [(Listener, is settled)], which are told in the next turn
    cdef uint8_t[MEMBERS_MAX] has_news     # by member: a write that it stores has ended since its last report
    cdef uint64_t news_count, news_hlc     # how many have ended since the last report, and the latest stamp
    cdef uint64_t open(self, Stamps stamps) except 0
    cdef int close(self, uint64_t place, Ending ending) except -1
    cdef void note_news(self, Plan plan, uint64_t hlc) noexcept
    cdef uint64_t place_of(self, uint64_t hlc) noexcept
    cdef Ending ending_of(self, uint64_t hlc, const char* key) noexcept
    cdef int listen(self, uint64_t hlc, Listener listener) except -1
