"""The entries of the slow log for commands whose replies have come late from replicas.

Most such commands never had objects for their words, and few are slow. So the words are put together only
now: from the text of the command's batch, or from the key and the value of a plain read or write. The other
words of such a one are short, and lie in its PendingReply:

    short words := (length u8 | bytes, or THE_KEY, or THE_VALUE)* THE_END
"""

from cluster.bus.deadline cimport Waits
from cluster.bus.waits cimport FOR_LOG_WRITE, THIS_NODE, add_wait, inherit, subject_of
from cluster.placement.keys cimport PREFIX_BYTES
from libc.stdint cimport uint64_t
from libc.string cimport memcpy
from resp_kv.node.slow_calls cimport SlowCalls, is_slow, name_of, waited_usec
from resp_kv.resp.parser cimport Arg
from resp_kv.routing.pipeline.pipeline cimport SHORT_WORDS_BYTES, PendingReply, first_of

cdef enum:
    THE_KEY = 125
    THE_VALUE = 126
    THE_END = 127


cdef inline uint64_t felt_usec(PendingReply pending) noexcept:
    """The clock of the turn stands still while this node runs a job, so the job's time counts at least."""
    return pending.start_usec + max(
        1000 * (pending.pipeline.coordinator.env.monotonic_ms - pending.waits.noted_ms),
        (<SlowCalls>pending.pipeline.slow_calls).ran_usec)


cdef inline bint was_slow(PendingReply pending) noexcept:
    """A reply has no level if it has come before its connection was done with the command."""
    return pending.level != 0 and is_slow(pending.pipeline.traffic, felt_usec(pending))


cdef inline bint keep_plain_words(PendingReply pending, const Arg* argv, Py_ssize_t argc) except -1:
    """Return False if they do not fit. The value follows the key, except in SETEX and PSETEX."""
    cdef Py_ssize_t at = 0, i, value_at = -1
    if pending.written is not None:
        value_at = 3 if argv[0].text[argv[0].size - 1] in b"xX" else 2
    for i in range(argc):
        if i == 1 or i == value_at:
            pending.short_words[at] = THE_KEY if i == 1 else THE_VALUE
        elif at + argv[i].size + argc - i < SHORT_WORDS_BYTES:
            pending.short_words[at] = <char>argv[i].size
            memcpy(&pending.short_words[at + 1], argv[i].text, argv[i].size)
            at += argv[i].size
        else:
            return False
        at += 1
    pending.short_words[at] = THE_END
    return True


cdef inline bint time_single(PendingReply pending, const Waits* later) except -1:
    """Note a command outside a batch if it was slow. Return whether its words may still be needed."""
    cdef SlowCalls calls = <SlowCalls>pending.pipeline.slow_calls
    if not was_slow(pending):
        if not may_be_held_up(pending):
            return False
        keep_quick(pending, pending, later)
        return True
    cdef uint64_t usec = felt_usec(pending)
    cdef Waits waits = all_waits(pending, later)
    if calls.admits(name_of(pending.row), &waits, usec, pending.pipeline.coordinator.env.monotonic_ms):
        calls.note_routed(pending.pipeline.owner or pending.pipeline.former_owner, pending.row,
                          pending.args or plain_words(pending), usec, own_usec(pending), waits, pending.level)
    return False


cdef inline bint may_be_held_up(PendingReply pending) noexcept:
    """Return whether a reply leaves after the next write of the log. A client's first stands for the rest."""
    return (pending.earlier == NULL and pending.level != 0 and not pending.pipeline.closed
            and (<SlowCalls>pending.pipeline.slow_calls).unsent is not None)


cdef inline int keep_quick(PendingReply pending, keeper, const Waits* later) except -1:
    """Have `keeper.hold_up(ms)` called if that write is slow."""
    if later != NULL and later.longest[0]:
        pending.waits = all_waits(pending, later)
    (<SlowCalls>pending.pipeline.slow_calls).unsent_quick.append(keeper)
    return 0


cdef inline void charge_log_write(PendingReply pending, uint64_t ms) noexcept:
    add_wait(&pending.waits, subject_of(FOR_LOG_WRITE, THIS_NODE), ms)


cdef inline uint64_t own_usec(PendingReply pending) noexcept:
    """Return for how long a command has run at this node: to start, or to scan."""
    return pending.start_usec - min(pending.start_usec, waited_usec(&pending.waits))


cdef inline Waits all_waits(PendingReply pending, const Waits* later) noexcept:
    cdef Waits waits = pending.waits
    if later != NULL:
        inherit(&waits, later, (felt_usec(pending) - pending.start_usec) // 1000)
    return waits


cdef inline list plain_words(PendingReply pending):
    cdef list words = []
    cdef const char* at = pending.short_words
    while at[0] != THE_END:
        if at[0] == THE_KEY:
            words.append(first_of(pending.keys)[PREFIX_BYTES:])
        elif at[0] == THE_VALUE:
            words.append(pending.written)
        else:
            words.append(at[1:1 + at[0]])
            at += at[0]
        at += 1
    return words
