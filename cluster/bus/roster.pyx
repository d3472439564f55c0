"""Who can be asked for a key: where its partition is, who of its replicas lives, who stands in for others.

Nothing is sent from here and nothing waits. The failure detector and the connections say who is alive, the
topology document who holds what; silence.pyx knows who owes an answer.
"""

from cluster.bus.key_filter cimport filter_of
from cluster.bus.wire cimport SLOPPY, STRICT
from cluster.bus.work cimport CONFINED, FILTERED, NO_WORK
from cluster.placement.keys cimport DATABASE_AT, RECEIPTS, SLOTS, WHOLE, stored_key, unit_of
from cluster.quorum.plan cimport EVERYONE, readable
from cpython.bytes cimport PyBytes_AS_STRING
from cpython.list cimport PyList_GET_ITEM
from libc.stdint cimport int32_t

from cluster.bus.work import LOGGED_COMMAND
from cluster.quorum import levels
from cluster.quorum.stand_ins import choose, in_place
from cluster.timing import timers

cdef int ALL = levels.ALL, QUORUM = levels.QUORUM, SERIAL = levels.SERIAL
cdef int LOCAL_ONE = levels.LOCAL_ONE, LOCAL_QUORUM = levels.LOCAL_QUORUM
cdef list KEYS_OF_DATABASES = [stored_key(database, b"") for database in range(256)]
cdef enum:
    NOTE_AGAIN_MS = 1000
    BUSY_MS = 400              # for which one busy signal holds
    EXCUSE_STEP_MS = 200       # two periods of the signals, so an excuse grows as fast as time passes
    EXCUSE_MS_MAX = 2000
    EXCUSE_SHIFT = 19          # `Silence.work` keeps the excuse of a signal above its flags


cdef class Roster:
    """Members are numbers, replicas of a partition are positions in its Plan."""

    def __init__(self, Environment env, Defaults defaults):
        self.env, self.defaults = env, defaults
        self.members, self.plans, self.me, self.favoured = [], [], -1, -1
        self.silence, self.work = Silence(), Work()
        env.timers.observers.append(self.use_timers)

    def use_members(self, list members, int me, uint64_t actor, list plans):
        """Who is there, which of them is this node, and where each partition is (a power of two of them).
        Members keep their numbers for life.

        Partitions at rest with the same set of replicas are a *cohort*, which `Plan.cohort` numbers from 1.
        It is 0 for one that moves."""
        cdef Plan plan
        cdef dict cohorts = {}
        if len(members) > MEMBERS_MAX:
            raise ValueError(f"at most {MEMBERS_MAX} members")
        for plan, before in zip(plans, self.plans):
            if plan.replicas != before.replicas:
                self.demote(plan.partition, ())
        self.members, self.me, self.actor, self.plans = members, me, actor, plans
        self.reads_all = all([0 <= plan.mine < plan.readable for plan in plans])
        self.since = max([plan.since for plan in plans])
        for plan in plans:
            is_at_rest = plan.sets[0] == plan.sets[-1] == plan.everywhere
            plan.cohort = cohorts.setdefault(frozenset(plan.replicas), len(cohorts) + 1) if is_at_rest else 0
        self.servers = [member.holder.server for member in members]
        self.dcs = [member.dc for member in members]
        self.use_timers()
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
        self.retires_ms[member] = self.env.monotonic_ms + self.env.timers.anywhere(timers.RETIRING)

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

    # -- who is how far away ------------------------------------------------------------------

    def use_timers(self):
        """Copy the distances and timers that every request looks at."""
        self.farthest_ms = self.env.timers.farthest_ms
        for member in range(len(self.members)):
            self.silence.distance_ms[member] = self.env.timers.distance_ms(member)
            self.silence.silent_ms[member] = self.env.timers.of(timers.SILENT, member)
            self.silence.unresponsive_ms[member] = self.env.timers.of(timers.UNRESPONSIVE, member)

    cpdef uint32_t distance_of(self, Plan plan, uint32_t positions) noexcept:
        """Return the round trip to the farthest of these replicas that lives, or 0 if all are near."""
        cdef uint32_t distance_ms = 0
        cdef int i
        for i in range(plan.count if self.farthest_ms else 0):
            if positions >> i & 1 and self.alive[plan.members[i]]:
                distance_ms = max(distance_ms, self.silence.distance_ms[plan.members[i]])
        return distance_ms

    cpdef uint32_t quorum_distance(self, Plan plan, Need need) noexcept:
        """Return the round trip within which enough replicas live to meet a need."""
        cdef uint32_t positions = self.living(plan), distance_ms
        cdef int i
        while True:
            distance_ms = self.distance_of(plan, positions)
            for i in range(plan.count):
                if self.silence.distance_ms[plan.members[i]] >= distance_ms:
                    positions &= ~(1 << i)
            if distance_ms == 0 or not need.met(positions):
                return distance_ms

    cpdef uint32_t distance_at(self, Plan plan, int level) noexcept:
        """Return the round trip to the farthest replica that may have a part in a command at a level."""
        cdef bint is_local = level == LOCAL_ONE or level == LOCAL_QUORUM
        return self.distance_of(plan, plan.near if is_local else plan.everywhere)

    # -- who is busy --------------------------------------------------------------------------

    def hear_busy(self, int member, int32_t work, uint64_t keys=0):
        """Take a member's signal that its process runs, although its event loop answers nothing.

        On a loaded machine the signals have gaps, and a leader that is replaced in one loses its command's
        work. So the longer that has run, the longer a gap is excused. Return for how long it is now."""
        cdef uint64_t now_ms = self.env.monotonic_ms, busy_ms = max(now_ms, self.silence.busy_ms[member])
        if work != NO_WORK and work & LOGGED_COMMAND:
            busy_ms = min(busy_ms + EXCUSE_STEP_MS, now_ms + EXCUSE_MS_MAX)
        if work != NO_WORK:
            work = work & (1 << EXCUSE_SHIFT) - 1 | <int32_t>(busy_ms - now_ms) << EXCUSE_SHIFT
        self.silence.busy_ms[member], self.silence.work[member] = busy_ms, work
        self.silence.work_keys[member] = keys
        return busy_ms - now_ms

    def end_excuse(self, int member):
        """A member's signals have stopped for a known reason."""
        self.silence.busy_ms[member] = min(self.silence.busy_ms[member], self.env.monotonic_ms)

    def was_busy(self):
        """Note that this node's own loop is back from a stall of which the others were told."""
        if self.me >= 0:
            self.silence.busy_ms[self.me] = self.env.monotonic_ms
        for member in range(len(self.members)):
            if self.silence.since_ms[member]:      # its answer may have been waiting in the socket
                self.silence.since_ms[member] = self.env.monotonic_ms

    cpdef bint is_busy(self, int member) except -1:
        return self.silence.was_busy_within(member, BUSY_MS, self.env.monotonic_ms)

    cpdef bint is_busy_with(self, int member, int partition) except -1:
        """Return whether a member is running a long command of a partition."""
        cdef int32_t work = self.silence.work[member]
        return (member != self.me and self.is_busy(member) and work != NO_WORK
                and (work & SLOTS - 1) >> self.slot_shift == partition)

    def is_busy_elsewhere(self, int member, bytes key):
        """Return whether a member runs a long command of a stored key's partition, and promises that it does
        not use that key (work.pyx). No excuse prolongs a promise: it has to end before any lease does under
        which a later command may use the key."""
        cdef int32_t work = self.silence.work[member]
        if not self.is_busy_with(member, self.plan_of(key).partition):
            return False
        if not self.silence.was_busy_within(member, BUSY_MS, self.env.monotonic_ms + (work >> EXCUSE_SHIFT)):
            return False
        return bool((work & CONFINED and work & SLOTS - 1 != int.from_bytes(key[:2], "big"))
                    or (work & FILTERED and filter_of(key, len(key)) & ~self.silence.work_keys[member]))

    cpdef bint is_patient(self, Plan plan) except -1:
        """Return whether time-outs are put off, because this node or a replica was busy a moment ago."""
        cdef uint64_t span_ms = max(BUSY_MS, self.defaults.write_timeout_ms // 2)
        cdef int i
        if plan.partition == EVERYONE:
            return any([self.silence.was_busy_within(i, span_ms, self.env.monotonic_ms)
                        for i in range(len(self.members))])
        for i in range(plan.count):
            if self.silence.was_busy_within(plan.members[i], span_ms, self.env.monotonic_ms):
                return True
        return self.silence.was_busy_within(self.me, span_ms, self.env.monotonic_ms)

    cpdef int64_t running_ms(self) except? -1:
        """Return the monotonic time without this node's pauses, in which answers may have waited unread."""
        return <int64_t>self.env.monotonic_ms - <int64_t>self.paused_ms

    def silent_for(self, int member):
        """Return for how many milliseconds a member has owed an answer without being known as busy."""
        cdef uint64_t since_ms = self.silence.since_ms[member]
        if since_ms == 0 or self.is_busy(member):
            return 0
        return self.env.monotonic_ms - max(since_ms, self.silence.busy_ms[member])

    # -- who counts ---------------------------------------------------------------------------

    cdef bint is_sloppy(self, Plan plan, int database, int level, uint8_t flags) except -1:
        """Whether stand-ins count for a request in a physical database. ALL is every replica, and nobody for
        one."""
        return self.defaults.sloppy and not flags & STRICT and level != ALL and level != SERIAL and (
            not self.needs_replicas(plan, database, level, flags))

    cpdef bint needs_replicas(self, Plan plan, int database, int level, uint8_t flags) except -1:
        """Return whether fallbacks are ruled out because nobody has chosen them and the level needs a
        majority, of the old or the new replicas. Both sides of a split could serve it otherwise."""
        if database >= RECEIPTS or flags & SLOPPY or (
                self.defaults.sloppy_whole if database >= WHOLE else self.defaults.sloppy_spread):
            return False
        return level == QUORUM or level == LOCAL_QUORUM or levels.is_majority(level, min(plan.set_sizes()))

    cdef uint8_t flags_to_send(self, Plan plan, int database, int read, int write, uint8_t flags) except? 0:
        """Return the flags for the replica that coordinates a request with these levels. They spell out
        `needs_replicas`, since that node may have other settings. STRICT holds for both levels, so it is left
        out where a lower one may depend on fallbacks."""
        cdef bint for_read = self.needs_replicas(plan, database, read, flags)
        cdef bint for_write = for_read if write == read else self.needs_replicas(plan, database, write, flags)
        if for_read == for_write:
            return flags | STRICT * for_read
        return flags | STRICT * ((write if for_read else read) in (1, LOCAL_ONE, levels.ANY))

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

    def can_meet(self, Plan plan, int level, bint writing, int database=0, uint8_t flags=0):
        """The same for whoever asks before there is a request, by default for a spread database. Of the
        request's `flags` only SLOPPY matters."""
        try:
            need = plan.need(level, writing)
        except levels.BadLevel:
            return False
        return self.reaches(plan, need, level, self.is_sloppy(plan, database, level, flags & SLOPPY))

    def are_all_alive(self):
        return all([self.is_alive(member) for member in range(len(self.members))])

    def partitions_unserved(self, whole_databases=()):
        """Of how many partitions the configured levels cannot be met now, for spread databases or for one of
        these physical ones."""
        wholes = {self.plan_for(stored_key(database, b"")): database for database in whole_databases}
        return sum([not (self.can_meet(plan, self.defaults.read_level, False, wholes.get(plan, 0))
                         and self.can_meet(plan, self.defaults.write_level, True, wholes.get(plan, 0)))
                    for plan in self.plans])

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

    def owes_since(self, int member, uint64_t at_ms):
        """Return whether a member has answered nothing that it was asked from a moment on."""
        return 0 < self.silence.since_ms[member] <= at_ms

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

    cdef bint has_one_log(self, Plan plan, int level) except -1:
        """Return whether a level takes the commit log over all replicas, and that orders whole databases."""
        return is_logged_level(plan, level) and (plan.near == plan.everywhere or level != LOCAL_QUORUM)

    cpdef bint has_one_order(self, int database, int read_level, int write_level, uint8_t flags) except -1:
        """Return whether all commands of a physical database go through its leader at these levels."""
        return database >= WHOLE and self.env.monotonic_ms >= self.local_until_ms[<uint8_t>database] and (
            takes_one_log(self, database, read_level, write_level, flags))

    def has_one_leader(self, int database, int read_level, int write_level, uint8_t flags):
        """The same, whether or not the database `has_local_writers`."""
        return database >= WHOLE and takes_one_log(self, database, read_level, write_level, flags)

    cdef int note_write(self, const char* key, int level) except -1:
        """A client of this node writes a stored key of a whole database. If that has several logs, call
        `on_whole_write(database, is_local)`, at most once a second with the same arguments."""
        cdef Plan plan = self.plan_of(key)
        cdef uint8_t database = key[DATABASE_AT]
        cdef bint is_local = level == LOCAL_QUORUM or level == LOCAL_ONE
        if plan.near == plan.everywhere or self.env.monotonic_ms < self.noted_until_ms[database][is_local]:
            return 0
        if plan.near != 0 if is_local else is_logged_level(plan, level):
            self.noted_until_ms[database][is_local] = self.env.monotonic_ms + NOTE_AGAIN_MS
            self.on_whole_write(database, is_local)
        return 0

    def expect_local_writers(self, uint8_t database, uint64_t duration_ms):
        self.local_until_ms[database] = self.env.monotonic_ms + duration_ms

    cpdef bint has_local_writers(self, uint8_t database) noexcept:
        """Return whether clients of any node have just written a whole database at a level of their own data
        centre. The leader over all replicas may not have heard of what they were told."""
        return self.env.monotonic_ms < self.local_until_ms[database]

    cpdef bint needs_fallbacks(self, Plan plan, int database, uint8_t flags) except -1:
        """Return whether writes at QUORUM go on without a majority of the replicas. If they do not, no read
        may leave the commit log either: it could miss an entry that a leader elsewhere has yet to finish."""
        return not plan.need(QUORUM, True).possible(0, self.expected(plan)) and (
            self.can_meet(plan, QUORUM, True, database, flags))

    def plan_for(self, bytes key):
        return self.plan_of(PyBytes_AS_STRING(key))

    # -- who coordinates ----------------------------------------------------------------------

    def take_counts(self):
        """Return the fields of the Counts in consolidation.py, and count from 0 again."""
        counts = self.commands, self.logged_commands, self.stray_commands, self.ordered_commands
        self.commands = self.logged_commands = self.stray_commands = self.ordered_commands = 0
        return counts

    cdef int count_logged(self, const char* key, bint is_ordered) except -1:
        """Count a client's command that needs the coordinator of a stored key."""
        self.logged_commands += 1
        if self.plan_of(key).members[0] != self.me:
            self.stray_commands += 1
            self.ordered_commands += is_ordered and <uint8_t>key[DATABASE_AT] < WHOLE
        return 0

    cdef void count_steps(self, uint64_t steps) noexcept:
        """Count the steps of a transaction across slots, which no client can send to their leaders."""
        self.commands += steps
        self.logged_commands += steps
        self.stray_commands += steps
        self.ordered_commands += steps

    def demote(self, int partition, members):
        """Rank these replicas of a partition last, in place of those that were demoted before."""
        cdef Plan plan = self.plans[partition]
        cdef uint32_t positions = sum([1 << position for position, member in enumerate(plan.replicas)
                                       if member in members])
        self.demotions += positions != self.demoted[partition]
        self.demoted[partition] = positions

    def is_demoted(self, Plan plan, int member):
        cdef int position = plan.position(member)
        return position >= 0 and bool(self.demoted[plan.partition] >> position & 1)

    def appoint(self, Plan plan, appointed, passed_over):
        """Rank the `appointed` replicas of a partition first, and the `passed_over` ones with the outlying
        ones. This replaces the call before, and lasts as long as the plan."""
        cdef uint32_t positions = sum([self.is_outlying(plan, member) << position
                                       for position, member in enumerate(plan.replicas)])
        for position, member in enumerate(plan.replicas):
            if member in appointed:
                positions &= ~(<uint32_t>1 << <int>position)
            elif member in passed_over:
                positions |= <uint32_t>1 << <int>position
        self.demotions += positions != plan.outlying
        plan.outlying = positions

    cdef int ranked(self, Plan plan, int rank) noexcept:
        """Return the position of the readable replica that has this rank as a coordinator: the favoured node
        comes first, and the others follow as they are placed. Outlying ones rank behind those, since each of
        their quorums crosses to another data centre, and demoted ones are last."""
        cdef int favoured = -1 if self.favoured < 0 else plan.position(self.favoured), i, position
        cdef uint32_t demoted = self.demoted[plan.partition] if plan.partition >= 0 else 0, tier
        cdef uint32_t outlying = plan.outlying
        if favoured >= plan.readable:
            favoured = -1
        if demoted == 0 and outlying == 0:
            return with_favoured_first(rank, favoured)
        if favoured >= 0:
            outlying &= ~(<uint32_t>1 << favoured)
        for tier in range(4):
            for i in range(plan.readable):
                position = with_favoured_first(i, favoured)
                if 2 * (demoted >> position & 1) + (outlying >> position & 1) == tier:
                    if rank == 0:
                        return position
                    rank -= 1
        return 0

    def is_outlying(self, Plan plan, int member):
        """Return whether a replica lies outside a data centre that has a majority, whoever is appointed."""
        return plan.near != plan.everywhere and bool(
            levels.outlying(plan.places[:plan.readable]) >> plan.position(member) & 1)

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
        """Return whether a member is alive, and is either busy or has not owed an answer for long."""
        cdef uint64_t since_ms = self.silence.since_ms[member]
        return self.alive[member] and (since_ms == 0 or self.env.monotonic_ms < (
            max(since_ms, self.silence.busy_ms[member]) + self.patience_ms(member)))

    def is_worth_waiting(self, Plan plan, int level, uint32_t timeout_ms):
        """Return whether a command shall outlast its time-out, since the replicas that it needs are slow and
        have not failed. A client that has chosen a short time-out keeps it."""
        cdef uint32_t responsive = 0
        cdef int i
        if self.defaults.is_short(timeout_ms):
            return False
        if self.is_patient(plan):
            return True
        for i in range(plan.count):
            responsive |= self.is_responsive(plan.members[i]) << i
        try:
            return plan.need(level, True).possible(0, responsive)
        except levels.BadLevel:
            return False

    cdef uint64_t patience_ms(self, int member) noexcept:
        """Return for how long a member may owe an answer before commands go to the next replica."""
        return max(self.silence.unresponsive_ms[member], self.defaults.write_timeout_ms // 5)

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


cdef inline int with_favoured_first(int rank, int favoured) noexcept:
    """Return the position that has a rank when the `favoured` position, unless it is -1, goes first."""
    if rank > favoured:
        return rank
    return favoured if rank == 0 else rank - 1


cdef inline bint takes_one_log(Roster roster, int database, int read, int write, uint8_t flags) except -1:
    """Return whether both levels take the one log of a whole database, and no fallbacks stand in for it."""
    cdef Plan plan = roster.plan_of(key_of_database(database))
    return roster.has_one_log(plan, write) and (read == write or roster.has_one_log(plan, read)) and (
        not roster.needs_fallbacks(plan, database, flags))


cdef bint is_logged_level(Plan plan, int level) except -1:
    """Return whether commands at a level go through a commit log, which takes a majority."""
    return level == QUORUM or level == LOCAL_QUORUM or levels.is_majority(level, max(plan.set_sizes()))


cdef bint has_local_log(Plan plan, int level) noexcept:
    """Return whether a level takes the commit log of this data centre, and not the one over all replicas."""
    return level == LOCAL_QUORUM and plan.near != plan.everywhere


cdef const char* key_of_database(int database) noexcept:
    """Return a stored key of a physical database. All keys of a whole one have its replicas and leader."""
    return PyBytes_AS_STRING(<object>PyList_GET_ITEM(KEYS_OF_DATABASES, database))
