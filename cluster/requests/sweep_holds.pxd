from cluster.bus.roster cimport Roster
from libc.stdint cimport uint64_t


cdef class SweepHolds:
    cdef Roster roster
    cdef public bint go_with_votes         # the cluster version allows that
    cdef uint64_t rounds                   # of all sweeps that have come here
    # for each database:
    cdef uint64_t[256] last_round
    cdef uint64_t[256] written_hlc         # no logged command has a later stamp
    cdef uint64_t[256] emptied_hlc         # of the last sweep that was later than all of them
    cdef uint64_t[256] held_hlc            # of the last sweep that has held it
    cdef uint64_t[256] held_until_ms
    cdef dict announced                    # (database, actor, announced hlc) -> until when it is held
    cdef dict released                     # the last of these names whose flushes have ended
    cdef uint64_t now_ms(self) except? 0
    cdef void note_write(self, const char* key) noexcept
    cdef bint is_held(self, const char* key) except -1
    cdef bint is_any_swept(self, dict keys, uint64_t rounds) except -1
    cdef int announce(self, int database, uint64_t actor, uint64_t announced_hlc, uint64_t hlc) except -1
    cdef bint admit(self, int database, uint64_t hlc) except -1
    cdef int release(self, int database, uint64_t actor, uint64_t announced_hlc, uint64_t hlc) except -1
