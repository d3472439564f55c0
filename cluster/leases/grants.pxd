"""The numbers that read leases, leader leases and write intents have in common."""

from libc.stdint cimport uint64_t

cdef enum:
    LEASE_MS = 400             # among near nodes
    LEASE_MS_MAX = 1000        # a write that waits for so long at a distance still ends within its time-out
    ANYBODY = 0xFFFF           # who has to hear of a write: every replica, since this one knows no better
    UNDECIDED = 0xFFFE         # instead: the replica counts only after an election (commits/fence.py)
    VETO = 0xFFFD              # the same, and no other replica counts before


cdef inline uint64_t length_in(uint64_t field_ms) noexcept:
    """Return the length that a frame asks for or grants. Its field is 0 for the shortest."""
    return min(max(field_ms, <uint64_t>LEASE_MS), <uint64_t>LEASE_MS_MAX)


cdef inline uint64_t held_ms(uint64_t length_ms) noexcept:
    """Return for how long a holder relies on a lease, since its clock may run slower than the grantor's."""
    return length_ms - length_ms // 50
