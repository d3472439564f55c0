"""What a command has waited for, so that the slow log can say why it was slow (docs/decisions/0087).

Each Deadline has an account, `Waits`. When a wait ends, the *gap* since the account's last entry is charged
to what was awaited. That goes by the clock of the turn, so a quick command only compares two numbers.

    wait := awaited (4 bits) | member + 1 (11 bits) | milliseconds (17 bits)

The first two are its *subject*. The member is the awaited replica, or else the node at which the command has
waited. A reply to another node carries the longest wait in this form.

Commands also wait for the work of others: an entry of the log, a shared read, the parts of an MSET. While
such work tells of its end, its account is the *ending* one, and whoever goes on then inherits from it.

An answer that lies unread while this node is busy is no fault of its sender. So the shell reports when the
event loop has stalled, and that part of a gap is charged to the stall.
"""

from cluster.bus.deadline cimport WAITS_KEPT


cdef struct Stall:
    int awaited
    uint64_t began_ms, ended_ms


cdef Waits* ending = NULL
cdef Environment stalled = None            # a process has one event loop, but a simulation has many nodes
cdef Stall stall                           # the last one


cdef void add_wait(Waits* waits, uint32_t subject, uint64_t ms) noexcept:
    """Add to the time of a subject. Of too many subjects, that with the shortest time is forgotten."""
    cdef int at = 0
    subject -= ms_in(subject)
    while at < WAITS_KEPT - 1 and waits.longest[at] >> MS_BITS != subject >> MS_BITS:
        at += 1
    if waits.longest[at] >> MS_BITS == subject >> MS_BITS:
        ms += ms_in(waits.longest[at])
    if ms <= ms_in(waits.longest[at]):
        return
    while at and ms_in(waits.longest[at - 1]) < ms:
        waits.longest[at] = waits.longest[at - 1]
        at -= 1
    waits.longest[at] = subject | <uint32_t>min(ms, <uint64_t>MS_MAX)


cdef uint64_t take_gap(Waits* waits, Environment env) noexcept:
    """Return the milliseconds that the caller has to charge. Those of a stall are charged here."""
    cdef uint64_t began_ms = waits.noted_ms, now_ms = env.monotonic_ms, stalled_ms = 0
    if now_ms <= began_ms:
        return 0
    waits.noted_ms = now_ms
    if env is stalled and stall.ended_ms > began_ms and stall.began_ms < now_ms:
        stalled_ms = min(stall.ended_ms, now_ms) - max(stall.began_ms, began_ms)
        add_wait(waits, subject_of(stall.awaited, THIS_NODE), stalled_ms)
    return now_ms - began_ms - stalled_ms


cdef uint64_t inherit(Waits* waits, const Waits* source, uint64_t gap_ms) noexcept:
    """Charge a gap to the waits of another account, as far as they reach. Return what is left of it."""
    cdef uint64_t ms
    cdef int at
    for at in range(WAITS_KEPT):
        ms = min(gap_ms, ms_in(source.longest[at]))
        add_wait(waits, source.longest[at], ms)
        gap_ms -= ms
    return gap_ms


cdef void close_gap(Waits* waits, Environment env) noexcept:
    """See `end_wait`. Time whose cause is not known is charged to nothing."""
    cdef uint64_t gap_ms
    if not waits.awaited and ending != NULL and ending != waits and ending.longest[0]:
        inherit(waits, ending, env.monotonic_ms - waits.noted_ms)      # that has the stalls, too
        waits.noted_ms = env.monotonic_ms
        return
    gap_ms = take_gap(waits, env)
    if waits.awaited:
        add_wait(waits, waits.awaited, gap_ms)


cdef Waits* swap_ending(Waits* waits) noexcept:
    """Make an account the ending one. Return the one before, which the caller must put back in any case."""
    global ending
    cdef Waits* before = ending
    ending = waits
    return before


cdef Waits* ending_waits() noexcept:
    """Return NULL if nothing is ending."""
    return ending


cdef int note_stall(Environment env, int awaited, uint64_t began_ms, uint64_t ended_ms) except -1:
    """The event loop has served nobody for this time. A long turn does not hide the disk that made it so."""
    global stalled, stall
    if env is stalled and began_ms <= stall.ended_ms + 1:
        if awaited == stall.awaited:
            began_ms = min(began_ms, stall.began_ms)
        elif awaited == FOR_LOOP and 2 * stall.ended_ms >= began_ms + ended_ms:
            return 0
    stalled = env
    stall = Stall(awaited, began_ms, ended_ms)
    return 0
