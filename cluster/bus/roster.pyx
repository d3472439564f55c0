"""Who can be asked for a key: where its partition is, who of its replicas lives, who stands in for others.

Nothing is sent from here and nothing waits. The failure detector and the connections say who is alive, the
topology document who holds what; silence.pyx knows who owes an answer.
"""

from cluster.bus.wire cimport STRICT
from cluster.placement.keys cimport SLOTS, unit_of
from cluster.quorum.plan cimport readable
from cpython.bytes cimport PyBytes_AS_STRING

from cluster.quorum import levels
from cluster.quorum.stand_ins import choose, in_place

cdef int ALL = levels.ALL, QUORUM = levels.QUORUM, SERIAL = levels.SERIAL
cdef int LOCAL_ONE = levels.LOCAL_ONE, LOCAL_QUORUM = levels.LOCAL_QUORUM
cdef enum:
    RETIRING_MS = 3000
    UNRESPONSIVE_MS = 1000


cdef class Roster:
    """Members are numbers, replicas of a partition are positions in its Plan."""

    def __init__(self, Environment env, Defaults defaults):
        self.env, self.defaults = env, defaults
        self.members, self.plans, self.me, self.favoured = [], [], -1, -1
        self.silence = Silence()

    def use_members(self, list members, int me, uint64_t actor, list plans):
        """Who is there, which of them is this node, and where each partition is (a power of two of them).
        Members keep their numbers for life.

        Partitions at rest with the same set of replicas are a *cohort*, which `Plan.cohort` numbers from 1.
        It is 0 for one that moves."""
        cdef Plan plan
        cdef dict cohorts = {}
        if len(members) > MEMBERS_MAX:
            raise ValueError(f"at most {MEMBERS_MAX} members")
        self.members, self.me, self.actor, self.plans = members, me, actor, plans
        self.since = max([plan.since for plan in plans])
        for plan in plans:
            is_at_rest = plan.sets[0] == plan.sets[-1] == plan.everywhere
            plan.cohort = cohorts.setdefault(frozenset(plan.replicas), len(cohorts) + 1) if is_at_rest else 0
        self.servers = [member.holder.server for member in members]
        self.dcs = [member.dc for member in members]
        for number, dc in enumerate(self.dcs):
            self.silence.far[number] = dc != self.dcs[me]
        self.standing = {}
        self.slot_shift = 14 - (len(plans).bit_length() - 1)
        self.alive[me] = 1

    # -- who is there -------------------------------------------------------------------------

    def set_alive(self, int member, bint alive):
        """What the failure detector, or a broken connection, says of a member. False: that was known."""
        if member == self.me or self.alive[member] == alive:
            return False
        self.alive[member] = alive
        self.standing = {}
        return True

    def set_gone(self, int member, bint gone):
        """Whether a member that cannot be reached is taken for down: only then may others stand in for
        it. A node that has just started has met nobody, and must not answer for all."""
        if self.gone[member] != gone:
            self.gone[member] = gone
            self.standing = {}

    def retires(self, int member):
        """It stops in a moment: what begins now is begun elsewhere, while what it runs may end."""
        self.retires_ms[member] = self.env.monotonic_ms + RETIRING_MS

    def is_gone(self, int member):
        return bool(self.gone[member])

    def is_alive(self, int member):
        return bool(self.alive[member])

    cdef uint32_t living(self, Plan plan) noexcept:
        cdef uint32_t mask = 0
        cdef int i
        for i in range(plan.count):
            if self.alive[plan.members[i]]:
                mask |= 1 << i
        return mask

    cdef uint32_t expected(self, Plan plan) noexcept:
        """Those who live, and those whom this node has not met yet, since one of the two has just come."""
        cdef uint32_t mask = 0
        cdef int i
        for i in range(plan.count):
            if self.alive[plan.members[i]] or not self.gone[plan.members[i]]:
                mask |= 1 << i
        return mask

    # -- who counts ---------------------------------------------------------------------------

    cdef bint is_sloppy(self, int level, uint8_t flags) noexcept:
        """Whether stand-ins count for a request. ALL is every replica, and nobody for one."""
        return self.defaults.sloppy and not flags & STRICT and level != ALL and level != SERIAL

    cdef bint reaches(self, Plan plan, Need need, int level, bint sloppy) except -1:
        """Whether a level can be met by those who are there now. Beside stand-ins one replica at least has
        to live that can be read, except at level ANY."""
        cdef uint32_t living = self.living(plan)
        if need.possible(0, living):
            return True
        if not sloppy or (living & readable(plan) == 0 and not need.hint_counts):
            return False
        for position in self.stand_ins(plan, level):
            living |= 1 << <int>position
        return need.possible(0, living)

    def can_meet(self, Plan plan, int level, bint writing):
        """The same for whoever asks before there is a request."""
        try:
            need = plan.need(level, writing)
        except levels.BadLevel:
            return False
        return self.reaches(plan, need, level, self.is_sloppy(level, 0))

    def partitions_unserved(self):
        """Of how many partitions the configured levels cannot be met now."""
        return sum([not (self.can_meet(plan, self.defaults.read_level, False)
                         and self.can_meet(plan, self.defaults.write_level, True)) for plan in self.plans])

    def stand_ins(self, Plan plan, int level):
        """{position of each replica that is down: the member that stands in for it and counts for a level};
        none while some replica can merely not be reached yet."""
        chosen = self.standing.get(plan.partition)
        if chosen is None:
            down = [member for member in plan.replicas if not self.alive[member]]
            chosen = {} if not all([self.gone[member] for member in down]) else choose(
                plan, self.is_alive, self.servers, self.dcs)
            self.standing[plan.partition] = chosen
        return in_place(chosen, plan, self.dcs) if level in levels.PLACED else chosen

    cdef uint32_t asked_last(self, Plan plan, uint32_t* silent) noexcept:
        """Replicas that are best asked last (silence.pyx): the silent ones, and those that lately refused to
        be read, because they are being refilled."""
        cdef uint32_t refusing = 0
        cdef int i
        silent[0] = 0
        for i in range(plan.count):
            if self.silence.is_silent(plan.members[i], self.env.monotonic_ms):
                silent[0] |= 1 << i
            elif self.silence.is_refusing(plan.members[i], self.env.monotonic_ms):
                refusing |= 1 << i
        return silent[0] | refusing

    def is_silent(self, int member):
        return bool(self.silence.is_silent(member, self.env.monotonic_ms))

    cdef Plan plan_of(self, const char* key):
        """Of a stored key, which begins with its slot."""
        cdef int slot = (<uint8_t>key[0] << 8) | <uint8_t>key[1]
        return <Plan>self.plans[slot >> self.slot_shift]

    cdef int scope_of(self, bytes stored) except -1:
        """Return a number that is equal for the stored keys which one entry of a commit log may change: those
        of a partition, or of a whole database."""
        cdef int unit = unit_of(stored)
        return unit if unit >= SLOTS else unit >> self.slot_shift

    cdef int wide_scope_of(self, bytes stored, int level) except? -1:
        """Return a number that is equal for the stored keys whose commands may share a batch: those of a
        cohort that go to one member. It is negative, or else what `scope_of` gives."""
        cdef Plan plan = self.plan_of(stored)
        cdef int scope = self.scope_of(stored)
        if scope >= SLOTS or not plan.cohort or (level != QUORUM and level != LOCAL_QUORUM):
            return scope
        return -plan.cohort * (MEMBERS_MAX + 1) + self.responsive(plan, level)

    def plan_for(self, bytes key):
        return self.plan_of(PyBytes_AS_STRING(key))

    # -- who coordinates ----------------------------------------------------------------------

    def take_counts(self):
        """Return `commands` and `logged_commands`, and count from 0 again."""
        counts = self.commands, self.logged_commands
        self.commands = self.logged_commands = 0
        return counts

    cdef int ranked(self, Plan plan, int rank) noexcept:
        """Return the position of the readable replica that has this rank as a coordinator: the favoured node
        comes first, and the others follow as they are placed."""
        cdef int favoured = -1 if self.favoured < 0 else plan.position(self.favoured)
        if rank > favoured or favoured >= plan.readable:
            return rank
        return favoured if rank == 0 else rank - 1

    def next_in_rank(self, Plan plan, int member):
        """Return the readable replicas that rank behind a member."""
        cdef list members = [plan.members[self.ranked(plan, rank)] for rank in range(plan.readable)]
        return members[members.index(member) + 1:] if member in members else []

    cpdef int preferred(self, Plan plan, int level, bint as_placed=False):
        """The member that coordinates writes of a partition, -1: no replica lives. One that is about to stop
        is taken if there is no other. `as_placed` ignores the favoured node.

        For a level that counts in one data centre: the first replica there. One elsewhere would count
        those of its own data centre."""
        cdef int rank, i, member, retiring = -1
        cdef bint near = level == LOCAL_ONE or level == LOCAL_QUORUM
        for rank in range(plan.readable):
            i = rank if as_placed else self.ranked(plan, rank)
            member = plan.members[i]
            if self.alive[member] and (not near or plan.near >> i & 1):
                if self.retires_ms[member] <= self.env.monotonic_ms:
                    return member
                retiring = member if retiring < 0 else retiring
        return retiring

    cpdef int responsive(self, Plan plan, int level):
        """Return the member that commands go to: the preferred one, unless it has stopped answering. The
        commit log makes a wrong guess harmless, so this need not wait for the failure detector."""
        cdef int other, member = self.preferred(plan, level)
        cdef bint near = level == LOCAL_ONE or level == LOCAL_QUORUM
        if member < 0 or self.is_responsive(member):
            return member
        for other in self.next_in_rank(plan, member):
            if self.is_responsive(other) and (not near or plan.is_near(other)):
                return other
        return member

    cpdef bint is_responsive(self, int member) except -1:
        """Return whether a member is alive and has not owed an answer for half of the write time-out, a
        second at least. A long script stops its node for that long without costing it the lead."""
        cdef uint64_t since_ms = self.silence.since_ms[member]
        return self.alive[member] and (since_ms == 0 or self.env.monotonic_ms < since_ms + max(
            UNRESPONSIVE_MS * (1 + self.silence.far[member]), self.defaults.write_timeout_ms // 2))

    cpdef bint ask(self, int member, bytes frame, bint may_wait=False) except -1:
        """Send a frame that is answered at once. Return False if the member cannot be reached. A frame that
        `may_wait` leaves with the next one, or in a few milliseconds."""
        if not self.alive[member] or not (
                self.env.send_soon(member, frame) if may_wait else self.env.send(member, frame)):
            return False
        self.silence.asked(member, self.env.monotonic_ms)
        return True

    cpdef int quickest(self, Plan plan, int level):
        """Who coordinates a blind write: the preferred one, unless it owes answers or is in another data
        centre; then the next that does not, this node if there is none. (It may run twice and anywhere,
        unlike a command that reads.)"""
        cdef int member = self.preferred(plan, level)
        if member < 0 or (plan.is_near(member)
                          and not self.silence.is_silent(member, self.env.monotonic_ms)):
            return member
        member = self.next_answering(plan, level)
        return self.me if member < 0 else member

    cpdef int next_answering(self, Plan plan, int level):
        """The first replica that lives and owes no answers, -1: none. One of this data centre if there is
        one; for a level that counts in one data centre no other."""
        cdef int rank, i, member, far = -1
        for rank in range(plan.readable):
            i = self.ranked(plan, rank)
            member = plan.members[i]
            if not self.alive[member] or self.silence.is_silent(member, self.env.monotonic_ms):
                continue
            if plan.near >> i & 1:
                return member
            if far < 0:
                far = member
        return -1 if level in levels.LOCAL else far

    def name_of(self, member):
        return f"{self.members[member].ip}:{self.members[member].port}"
