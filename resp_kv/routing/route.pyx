"""Where a command with keys runs. test_route_table.py checks the table in docs/internals/requests.md.

`choose_route` decides for each attempt of a job, and again at the node that receives it:

    QUORUM_READ   here, on what enough replicas have, without locks
    FORWARD       at another member. With a ticket, the next leader can tell what has become of it
    LOG           here, as an entry of the commit log. This node leads it, calls an election, or is redirected
    NO_LOG        here, with its writes sent straight to the replicas
    NO_REPLICA    nowhere

Its first step, `kind_of`, needs no job. Plain GETs and SETs stop there and become requests at once
(dispatch/replicated.pyx), and so does a read that this node answers alone under a lease (atomic/leased.pyx).

In a whole database at a majority level every command is ORDERED, which makes it one Redis. In a spread
database, at lower or local levels, beside writers at local levels, and with chosen fallbacks, plain reads and
writes need no leader.
"""

cimport cython
from cluster.bus.roster cimport has_local_log, is_logged_level
from cluster.commits.logs cimport CommitLogs
from cluster.placement.keys cimport DATABASE_AT, RECEIPTS, SLOTS, WHOLE
from cluster.quorum.plan cimport Plan
from cluster.settling.settled cimport needs_settling
from resp_kv.routing.access cimport OVERWRITES, READS_KEY, READS_KEYS, UPDATES

from cluster.quorum import levels

cdef int QUORUM = levels.QUORUM, LOCAL_QUORUM = levels.LOCAL_QUORUM, SERIAL = levels.SERIAL
cdef int ALL = levels.ALL, EACH_QUORUM = levels.EACH_QUORUM


@cython.final
@cython.no_gc              # it lives for one call
@cython.freelist(8)
cdef class Route:
    pass


cpdef Route choose_route(node, Coordinator coordinator, Job job, int member=UNCHOSEN):
    """Return the Route of a job's next attempt. `member` is given where that is settled already: by a
    redirection, or because the job has been sent to this node. Precondition: the job is prepared."""
    cdef Roster roster = coordinator.roster
    cdef Route route = Route.__new__(Route)
    cdef Kind kind = kind_of_job(roster, job)
    route.kind = kind
    if member == UNCHOSEN and kind == PLAIN_READ:
        route.path, route.member = QUORUM_READ, roster.me
        return route
    cdef Plan plan = roster.plan_of(<bytes>job.stored[0])
    route.member = choose_member(coordinator, job, plan, kind) if member == UNCHOSEN else member
    if route.member < 0:
        route.path = NO_REPLICA
    elif route.member != roster.me:
        route.path, route.needs_ticket = FORWARD, needs_ticket(coordinator, job, plan, kind, route.member)
    else:
        job.unpack(node, roster)           # only now does a batch know all its keys
        route.leader = choose_log(coordinator, job, plan)
        route.path = NO_LOG if route.leader is None else LOG
    return route


cdef Kind kind_of(Roster roster, int database, Access access, int read_level, int write_level,
                  int flags) except *:
    """Return what a command in a physical database needs, wherever it is."""
    if access == UPDATES or access == READS_KEYS or read_level == SERIAL or write_level == SERIAL:
        return ORDERED
    if access == OVERWRITES:
        if write_level == ALL or write_level == EACH_QUORUM:       # the leader reads all local writes first
            return ORDERED if database >= WHOLE and roster.has_one_leader(
                database, write_level, write_level, flags) else PLAIN_WRITE
        return ORDERED if roster.has_one_order(database, write_level, write_level, flags) else PLAIN_WRITE
    if access == READS_KEY and roster.has_one_order(database, read_level, write_level, flags):
        return ORDERED
    return PLAIN_READ


cdef Kind kind_of_job(Roster roster, Job job) except *:
    cdef int database = (<bytes>job.stored[0])[DATABASE_AT] if job.stored else 0
    if database == RECEIPTS:               # the query for a plain command's receipt goes that command's way
        return PLAIN_WRITE if job.is_all_blind else ORDERED
    return kind_of(roster, database, job.access(), job.levels.read, job.levels.write, job.levels.flags)


# -- the parts of a Route -----------------------------------------------------------------------

cdef int choose_member(Coordinator coordinator, Job job, Plan plan, Kind kind) except -2:
    """Return the member that shall run a job, or -1 if no replica lives. A read at ONE stays in this node's
    data centre while a replica there answers."""
    cdef Roster roster = coordinator.roster
    cdef int member = coordinator.remote.choose(plan, job.level()), answering
    if runs_anywhere(job) and plan.is_read_here and not is_left_to_others(coordinator, job, job.stored):
        return roster.me
    if member >= 0 and job.level() == 1 and not plan.is_near(member) and job.may_read_anywhere():
        answering = coordinator.remote.choose(plan, levels.LOCAL_ONE)
        if answering >= 0 and roster.is_responsive(answering) and not (
                answering == roster.me and is_left_to_others(coordinator, job, job.stored)):
            job.is_read_nearby = True
            return answering
    if member >= 0 and kind == PLAIN_WRITE and roster.silence.is_silent(member, roster.env.monotonic_ms):
        if plan.is_read_here and roster.is_busy(member) and has_one_key(job):
            return roster.me               # it gets no ticket, so it shall not depend on a third node
        answering = roster.next_answering(plan, job.levels.write)
        return answering if answering >= 0 else member
    return member


cdef bint needs_ticket(Coordinator coordinator, Job job, Plan plan, Kind kind, int member) except -1:
    """One plain write that avoids a silent coordinator shall not wait for an election, so it gets none."""
    cdef Roster roster = coordinator.roster
    cdef int level = job.level(), first
    if runs_anywhere(job) or not can_recover(coordinator, plan, level):
        return False
    if kind != PLAIN_WRITE or not has_one_key(job):
        return True
    first = roster.preferred(plan, level)
    return not (0 <= first != member and roster.silence.is_silent(first, roster.env.monotonic_ms))


cdef Leader choose_log(Coordinator coordinator, Job job, Plan plan):
    """Return the Leader of the commit log that a job goes through at this node, or None.

    A SET of one key needs no log, but it joins one that this node leads anyway, to stay in order with what is
    staged. A DEL needs one for its count, and cannot do without while this replica is refilled."""
    cdef Roster roster = coordinator.roster
    cdef CommitLogs logs = <CommitLogs>coordinator.logs
    cdef Leader leader = logs.leader_for(plan, job.level())
    if leader is None or runs_anywhere(job):
        return None
    if not logs.has_majority(plan, leader.level):
        return None if job.may_merge() and roster.is_sloppy(
            plan, (<bytes>job.stored[0])[DATABASE_AT], job.level(), job.levels.flags) else leader
    if job.needs_log or coordinator.replica.refilling[plan.partition] or coordinator.replica.refilling[SLOTS]:
        return leader
    if len(job.stored) == 1 and not leader.holds_lease() and kind_of_job(roster, job) == PLAIN_WRITE:
        return leader if is_counted_in_log(job, plan) else None
    return leader


cdef bint is_counted_in_log(Job job, Plan plan) except -1:
    """Return whether a plain write tells its client what it has found, as DEL does, and so needs the log."""
    return (needs_settling(<bytes>job.stored[0]) and not has_local_log(plan, job.level())
            and not job.only_overwrites())


cdef bint can_recover(Coordinator coordinator, Plan plan, int level) except -1:
    """Return whether a receipt can settle an attempt: that takes a log, and a level of just a majority."""
    return level in (QUORUM, LOCAL_QUORUM, SERIAL, plan.count // 2 + 1) and (
        (<CommitLogs>coordinator.logs).has_majority(plan, level))


cdef bint is_left_to_others(Coordinator coordinator, Job job, list stored) except -1:
    """Return whether this node leaves a job with these keys to another one, because its disk has failed."""
    cdef Plan plan = coordinator.roster.plan_of(<bytes>stored[0])
    return coordinator.roster.demoted[plan.partition] != 0 and (
        coordinator.standings.handover.successor(plan, job.level()) >= 0)


cdef inline bint runs_anywhere(Job job) except -1:
    return job.anywhere and not job.is_serial()


cdef inline bint has_one_key(Job job) except -1:
    return job.is_single() and len(job.stored) == 1


# -- what becomes a job only if there is a log for it -------------------------------------------

def is_flush_logged(Roster roster, bytes key, int level):
    """Return whether the flush of a stored key's database is an entry. Otherwise all nodes are swept."""
    return key[DATABASE_AT] >= WHOLE and roster.has_one_log(roster.plan_of(key), level)


def is_scan_ordered(Roster roster, bytes key, job_levels):
    """Return whether the scan of a stored key's database runs at its leader. Otherwise a replica walks it."""
    return roster.plan_of(key).count > 1 and roster.has_one_order(
        key[DATABASE_AT], job_levels.read, job_levels.write, job_levels.flags)


def may_leave_receipt(Coordinator coordinator, Job job):
    """Return whether a prepared pop is bound for the log that all replicas share, and so any can undo it."""
    cdef Roster roster = coordinator.roster
    cdef Plan plan = roster.plan_of(<bytes>job.stored[0])
    cdef int level = job.level()
    if not (roster.has_one_log(plan, level) if level == LOCAL_QUORUM else is_logged_level(plan, level)):
        return False
    return (<CommitLogs>coordinator.logs).has_majority(plan, QUORUM) or not roster.is_sloppy(
        plan, (<bytes>job.stored[0])[DATABASE_AT], level, job.levels.flags)


def may_go_on_in_log(Coordinator coordinator, bytes key, int level):
    """Return whether a leader can take a plain write that was overtaken. Otherwise it is stamped again."""
    cdef Plan plan = coordinator.roster.plan_of(key)
    return is_logged_level(plan, level) and can_recover(coordinator, plan, level)
