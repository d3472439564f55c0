"""Sends one frame to several replicas."""


cdef int64_t ask_replicas(Roster roster, Plan plan, uint32_t positions, bytes frame, bint may_wait) except -1:
    """`Roster.ask` for the other replicas among these positions. Return those for which the frame has left."""
    cdef uint32_t sent = 0
    cdef int i
    for i in range(plan.count):
        if i != plan.mine and positions >> i & 1 and roster.ask(plan.members[i], frame, may_wait):
            sent |= 1 << i
    return sent
