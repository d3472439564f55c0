"""From the account of a slow command (cluster/bus/waits.pyx) to its entry in the slow log.

An entry costs more than a command, and under overload or at a distance every command is slow. So commands
that have waited are sampled, but only after so many of their *kind* as would fill the log: the same command,
with the same main cause, and a time between the same powers of two. One that is clearly the slowest of its
kind and second always gets its entry, and so does a long command that the others of its kind have waited for.
A threshold below a millisecond leaves nothing out.
"""

cimport cython
from cluster.bus.waits cimport (
    FOR_DISK_READ, FOR_ELECTION, FOR_LOG_WRITE, FOR_LOOP, FOR_REPLICA, MS_BITS, THIS_NODE, add_wait,
    awaited_in, member_of_wait, subject_of)
from libc.stdint cimport uint32_t
from resp_kv.node.blocking_reads cimport blocked_within_ns

from resp_kv.node.causes import CAUSES, Wait
from resp_kv.node.slowlog import LONG_USEC, TRACE_USEC

cdef int SAMPLED_USEC_MIN = TRACE_USEC
cdef enum:
    SAMPLE_MS = 100                        # between two entries of a kind, once its burst is used up
    KINDS_MAX = 4096


@cython.final
cdef class Allowance:
    cdef uint64_t spent, spent_ms          # entries of the burst that are used up, as of this time
    cdef uint64_t worst_usec, worst_second

    cdef bint take(self, uint64_t burst, uint64_t usec, uint64_t now_ms) noexcept:
        if now_ms >= self.spent_ms + SAMPLE_MS:
            self.spent -= min(self.spent, (now_ms - self.spent_ms) // SAMPLE_MS)
            self.spent_ms = now_ms
        if now_ms // 1000 != self.worst_second:
            self.worst_second, self.worst_usec = now_ms // 1000, 0
        if self.spent < burst:
            self.spent += 1
        elif usec <= self.worst_usec + self.worst_usec // 8:
            return False
        self.worst_usec = max(self.worst_usec, usec)
        return True


cdef class SlowCalls:
    """The words of an EXEC are given with the first key of its transaction behind them. Its slow commands
    have entries of their own, as in Redis, so it gets one only if it was slow without those."""

    def __init__(self, node):
        self.node, self.traffic = node, node.traffic
        self.allowances, self.unsent_ids, self.unsent_quick = {}, [], []

    def reset(self):
        self.left_out = 0
        self.allowances.clear()

    cdef bint admits(self, uint64_t name, const Waits* waits, uint64_t usec, uint64_t now_ms) except -1:
        """Return whether a slow command gets an entry. `name` is any number that stands for its name."""
        cdef uint64_t bits = 0
        if self.traffic.slow_usec < SAMPLED_USEC_MIN:
            return True
        while bits < 63 and usec >> bits:
            bits += 1
        cdef object kind = (name << (32 - MS_BITS) | waits.longest[0] >> MS_BITS) << 6 | bits
        cdef Allowance allowance = self.allowances.get(kind)
        if allowance is None:
            if len(self.allowances) == KINDS_MAX:
                self.allowances.clear()
            allowance = self.allowances[kind] = Allowance()
        if allowance.take(self.burst, usec, now_ms) or (self.runs and has_long_run(self.runs)):
            return True
        self.left_out += 1
        return False

    # -- commands that have run at this node --------------------------------------------------

    cdef int note_local(self, client, row, list args, uint64_t run_usec, Waits waits, int level) except -1:
        """Note a command that has just run, after these waits."""
        cdef uint64_t usec = run_usec + waited_usec(&waits)
        cdef uint64_t read_ms = blocked_within_ns(1000 * run_usec) // 1_000_000
        if row.name == "exec":
            nested_usec, self.nested_usec = self.nested_usec, 0
            if not is_slow(self.traffic, usec - min(usec, nested_usec)):
                return 0
        if self.runs is not None and row.blocks and waits.longest[0]:      # its job at a leader is ending
            run_usec += discount_runs(&waits, self.ran_usec,
                                      sum([run[2] for run in self.runs.pop(client, ())]))
            usec = max(usec, run_usec)
        add_wait(&waits, subject_of(FOR_DISK_READ, THIS_NODE), read_ms)
        self.node.note_slow(row, usec, args, client, run_usec - 1000 * read_ms, self.described(&waits), level)
        return 0

    def note_nested(self, client, row, list args, uint64_t usec):
        """Note a command that has just run inside a transaction."""
        self.nested_usec += usec
        self.note_local(client, row, args, usec, Waits(0, [0, 0, 0], 0), 0)

    # -- commands that replicas have answered -------------------------------------------------

    def end_job(self, list runs, then):
        """Call `then()`, which answers the commands of a job. `runs` has (client, row, args, usec) for those
        whose time the leader has reported. Return the runs that have got no entry on the way."""
        cdef dict by_client = {}
        before = self.runs, self.ran_usec
        self.runs, self.ran_usec = by_client, 0
        for client, row, args, usec in runs:
            by_client.setdefault(client, []).append((row, args, usec))
            self.ran_usec += usec
        try:
            then()
        finally:
            self.runs, self.ran_usec = before
        return [(client, *run) for client, own in by_client.items() for run in own]

    cdef int note_routed(self, client, row, list args, uint64_t usec, uint64_t run_usec, Waits waits,
                         int level) except -1:
        """`run_usec` is for how long it has run at this node, outside of any job."""
        entry_id = self.node.slowlog.next_id
        if self.runs is not None:
            if row.name == "exec" and not is_slow(self.traffic, usec - sum(
                    [run[2] for run in self.runs.get(client, ()) if is_slow(self.traffic, run[2])])):
                return 0
            run_usec = max(run_usec, discount_runs(&waits, self.ran_usec, self.take_run(client, row, args)))
        self.node.note_slow(row, usec, args, client, run_usec, self.described(&waits), level)
        if self.unsent is not None and self.node.slowlog.next_id != entry_id:
            self.unsent_ids.append(entry_id)
        return 0

    cdef int hold_up(self, uint64_t ms) except -1:
        """A write of the log has taken so long, and the replies of this batch have not left yet."""
        cdef Waits waits = Waits(0, [0, 0, 0], 0)
        add_wait(&waits, subject_of(FOR_LOG_WRITE, THIS_NODE), ms)
        for entry_id in self.unsent_ids:
            self.node.prolong_slow(entry_id, 1000 * ms, self.described(&waits))
        quick, self.unsent_quick = self.unsent_quick, []
        for reply in quick:
            reply.hold_up(ms)
        return 0

    cdef uint64_t take_run(self, client, row, list args) except? 0:
        """Return for how long a command of the job that ends has run."""
        cdef list own = self.runs.get(client, [])
        if row.name == "exec":
            return sum([run[2] for run in own])
        for at, run in enumerate(own):
            if run[1] == args:
                return own.pop(at)[2]
        return 0

    cdef tuple described(self, const Waits* waits):
        """Return the Wait objects of an account. A later release may tell of causes that this one lacks."""
        cdef list found = []
        cdef uint32_t wait
        cdef int at
        for at in range(WAITS_KEPT):
            wait = waits.longest[at]
            if awaited_in(wait) in CAUSES:
                found.append(Wait(CAUSES[awaited_in(wait)], address_in(self.node, wait), 1000 * ms_in(wait)))
        return tuple(found)


cdef bint has_long_run(dict runs) except -1:
    """Return whether a long command of the job that ends has no entry yet. It may be the next one."""
    for own in runs.values():
        for run in own:
            if run[2] >= LONG_USEC:
                return True
    return False


cdef str address_in(node, uint32_t wait):
    """Return the address of the member that a wait names, or "". An election is that of no one node."""
    cdef int member = member_of_wait(wait)
    if node.cluster is None or awaited_in(wait) == FOR_ELECTION:
        return ""
    roster = node.cluster.coordinator.roster
    if member == THIS_NODE and awaited_in(wait) != FOR_REPLICA:
        member = roster.me
    return roster.name_of(member) if 0 <= member < len(roster.members) else ""


cdef uint64_t discount_runs(Waits* waits, uint64_t all_usec, uint64_t own_usec) noexcept:
    """The time for which a job has run looks like a wait for its leader. Take it out of the account, and
    charge that of the job's other commands as such. Return the command's own time, without its reads."""
    cdef Waits before = waits[0]
    cdef uint64_t left_ms = all_usec // 1000, others_ms = (all_usec - own_usec) // 1000, ms
    cdef int at, leader = THIS_NODE
    cdef uint32_t wait
    waits.longest = [0, 0, 0]
    for at in range(WAITS_KEPT):
        wait = before.longest[at]
        ms = min(left_ms, ms_in(wait))
        if awaited_in(wait) == FOR_DISK_READ:
            own_usec -= min(own_usec, 1000 * ms)
            others_ms -= min(others_ms, ms)
            left_ms -= ms
        elif ms and awaited_in(wait) in (FOR_REPLICA, FOR_LOOP):
            if 2000 * ms > all_usec:
                leader = member_of_wait(wait)
            wait -= ms
            left_ms -= ms
        add_wait(waits, wait, ms_in(wait))
    add_wait(waits, subject_of(FOR_LOOP, leader), others_ms)
    return own_usec
