"""Sends one frame to several replicas: directly, or once to each other data centre that has several."""


cdef int64_t ask_replicas(Roster roster, Plan plan, uint32_t positions, bytes frame, bint may_wait) except -1:
    """`Roster.ask` for the other replicas among these positions. Return those for which the frame has left.

    Whichever way it takes, a replica gets it in its place among this node's frames, and answers directly."""
    cdef uint32_t sent = 0, far = positions & plan.everywhere & ~plan.near
    cdef int i
    if far & (far - 1):
        sent = <uint32_t>ask_through_relays(roster, plan, far, frame)
        positions &= ~sent
    for i in range(plan.count):
        if i != plan.mine and positions >> i & 1 and roster.ask(plan.members[i], frame, may_wait):
            sent |= 1 << i
    return sent


cdef int64_t ask_through_relays(Roster roster, Plan plan, uint32_t far, bytes frame) except -1:
    cdef uint32_t sent = 0, centre
    cdef int i, member
    sender = roster.centre_relay.sender
    if len(frame) < <Py_ssize_t>sender.frame_bytes_min:
        return 0
    while far:
        centre = first_centre(plan, far)
        far &= ~centre
        if centre & (centre - 1):
            for member in sender.send([plan.members[i] for i in range(plan.count) if centre >> i & 1], frame):
                sent |= 1 << plan.position(member)
    return sent


cdef uint32_t first_centre(Plan plan, uint32_t positions) except 0:
    """Return those of the positions that share a data centre with the first of them."""
    cdef uint32_t centre = 0
    cdef int first = 0, i
    while not positions >> first & 1:
        first += 1
    for i in range(first, plan.count):
        if positions >> i & 1 and plan.places[i] == plan.places[first]:
            centre |= 1 << i
    return centre


def excuse_silence(Roster roster, int member):
    """Count a member's silence from now on, since it has not yet got what it was asked."""
    if roster.silence.since_ms[member]:
        roster.silence.since_ms[member] = roster.env.monotonic_ms
