"""The lease of a partition: who coordinates its writes answers reads alone, from its own memory.

A read at QUORUM asks two of three replicas, since any of them may have missed the last write. The *holder* of
a partition cannot have missed one. Most replicas have promised it for a time that each acknowledgement of
theirs names it; whoever counts them tells its client only when the holder has heard of the write, too
(writes.pyx).

    given    by this replica, to one holder at a time. What is acknowledged after its end, to somebody else,
             ends it for good: the next one has another number
    held     by this node, from each replica of a partition, by its own clock and from before it asked on

That is about what is acknowledged from then on. Of what was before, the holder has all

    of a partition   where no replica knows of a write that another has missed (gaps.pyx), or that was
                     proved to be the same on all replicas since (repair/watermarks.py), or that it has caught
                     up on from the others while a replica is down (standing/completeness.py)
    of a key         that it has read from most of those who had given it a lease, or written to them: `marks`

and reads each other key from a quorum, once.

Other replicas that are read enough *share* that (demand.pyx): they are promised the same, and named as well,
so a client reads at whichever node it is connected to. Then a write counts when all have heard of it.

So nobody waits for the holder unless it is silent: then writes of its partitions wait until its lease is
over, and whoever waits has it not renewed. A replica that has just started has forgotten what it promised,
and names everybody until that is over (limit.py).

A lease lasts LEASE_MS, and longer where a majority is far away (lengths.py). There a read without one costs
a long round trip, so the use of one such partition has the leases of all asked for.

Clocks here are `Environment.steady_ms`: they need not agree, and may run apart by a hundredth. A replica
counts from when it was asked, which is later than when the holder did.

Not promised while a partition moves. Levels that meet no majority know nothing of it
(`is_leased` in quorum/levels.py).

Sources: Gray and Cheriton, "Leases", 1989; Moraru et al., "Paxos Quorum Leases", 2014.
"""

from cluster.bus.headers cimport LeaseHeader, take_header
from cluster.bus.roster cimport has_local_log, is_logged_level
from cluster.bus.wire cimport GAPS, GAPS_ARE, LEASE, SHARED
from cluster.leases.demand cimport is_first, is_wanted_ahead, is_worth_sharing, revise_demand
from cluster.leases.grants cimport ANYBODY, LEASE_MS, LEASE_MS_MAX, UNDECIDED, VETO, held_ms, length_in
from cluster.leases.invariants cimport check_epoch, check_starts, check_vacant, checked_name, is_only_reader
from cluster.leases.marks cimport BEATS_MAX, beat_of
from cluster.leases.renewals cimport Renewals
from cluster.quorum.need cimport bits
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdlib cimport calloc, free
from libc.string cimport memcpy, memset

from cluster.leases.lengths import SPARE_MS, LeaseLengths, delays_local_writes
from cluster.quorum import levels

cdef enum:
    RENEW_MS = 120
    RARE_RENEW_MS = 280        # where frames are many or go far; an idle node's tick may add 50 ms
    ANSWER_MS = 20             # within which a lease that was asked for is expected
    WANTED_MS = 1500           # after the last command a lease is renewed for so long
    DISTANT_WANTED_MS = 60_000
    BARRED_MS = 10_000         # for a holder that somebody had to wait for
    FENCE_LOOK_MS = 10         # after which the coordinator of a write that waits for an election asks again
    PAIR_BYTES = 8
    DOUBTED_MAX = 10_000

SHORTEST_MS, LONGEST_MS = LEASE_MS, LEASE_MS_MAX
FENCE_VERDICTS = 0, UNDECIDED, VETO
cdef int LOCAL_QUORUM = levels.LOCAL_QUORUM
cdef uint64_t ENDLESS = ~<uint64_t>0


cdef class Leases:
    """Members are numbers, replicas positions in their Plan, partitions those of the plans that the roster
    has."""

    def __dealloc__(self):
        free(self.given)
        free(self.held)

    def __init__(self, Environment env, Roster roster, Replica replica, Gaps gaps):
        self.env, self.roster, self.replica, self.wanted = env, roster, replica, True
        self.marks, self.last_number = Marks(env.random.getrandbits(64)), env.random.getrandbits(32)
        self.bypasses = Bypasses(roster)
        self.lengths = LeaseLengths(roster, LEASE_MS, LEASE_MS_MAX)
        self.renewals, self.period_ms = Renewals(env), RENEW_MS
        self.gaps, self.intents, self.beat, self.doubted = gaps, WriteIntents(env), 1, set()
        self.reads_a_write, self.reads_min = 1.5, 8

    def use_document(self, document):
        self.limit.use_document(document, self.gaps.is_new)
        self.renewals.use_document(document)

    def use_plans(self, list plans):
        """What was given stays given, whoever holds the partition now."""
        cdef Plan plan
        self.gaps.use_plans(plans)
        if self.partitions == 0:
            self.given = <Given*>calloc(len(plans), sizeof(Given))
            self.held = <Held*>calloc(len(plans), sizeof(Held))
            if self.given == NULL or self.held == NULL:
                raise MemoryError
            self.partitions = len(plans)
            for plan in plans:
                self.given[plan.partition].holder = self.given[plan.partition].barred = -1
        for plan in plans:
            if self.held[plan.partition].since != plan.since:
                memset(&self.held[plan.partition], 0, sizeof(Held))
                self.held[plan.partition].since = plan.since

    # -- a replica ----------------------------------------------------------------------------

    cdef int named(self, int partition, int member, uint32_t silent, uint32_t* left_ms) except -1:
        """Who has to hear of a write that this replica has just stored for `member`, before it counts: 0 for
        nobody else, ANYBODY, or a member's number + 1; and for how many ms. `silent`: positions of those who
        were waited for in vain."""
        cdef Given* given = &self.given[partition]
        cdef Plan plan = self.roster.plans[partition]
        cdef uint64_t now_ms
        cdef int named = 0
        self.held[partition].writes += member != self.roster.me
        if plan.position(member) < 0:
            self.gaps.note(partition)
        if silent:
            self.bar(plan, silent)
        if self.free_ms == 0 and given.shared_ms == 0 and (given.holder < 0 or given.holder == member):
            return 0 if is_only_reader(given, member) else checked_name(self, partition, member, 0)
        now_ms = self.env.steady_ms()
        if self.free_ms:
            if now_ms < self.free_ms:
                left_ms[0] = <uint32_t>(self.free_ms - now_ms)
                return ANYBODY
            self.free_ms = 0
        if given.holder >= 0 and given.holder != member:
            given.ends = given.ends or is_among(given.holder, silent, plan)
            if now_ms >= given.until_ms:
                self.end(given, now_ms)
            elif given.holder != self.roster.me:           # a second name would make it ANYBODY
                left_ms[0] = <uint32_t>(given.until_ms - now_ms)
                named = given.holder + 1
        if given.shared_ms:
            named = self.named_beside(given, member, named, now_ms, left_ms)
        return checked_name(self, partition, member, named)

    cdef int named_for(self, const char* key, Py_ssize_t key_bytes, Round write, uint32_t* left_ms) except -1:
        """`named` for a write of a stored key. A plain one may also meet an intent, unless it comes again:
        then it was stored before all intents that are left. And the leader of its level's commit log has to
        hear of it. If that is the log of a data centre, it need not wait for a holder elsewhere."""
        cdef Plan plan = self.roster.plan_of(key)
        cdef int named = self.named(plan.partition, write.member, write.silent, left_ms), leader
        if not write.plain_hlc:
            return named
        if has_local_log(plan, write.level):
            if self.roster.dcs[write.member] != plan.here:
                return named               # this replica is no part of that log
            if not waits_for_holder(plan, write.level):
                named = left_ms[0] = 0
        if not write.silent:
            named = self.intents.named(key, key_bytes, write.member, named, left_ms)
        if (leader := self.open_leader(plan, write.level)) == 0:
            return named
        return self.named_with_leader(plan, key, key_bytes, write, leader - 1, named, left_ms)

    cdef int open_leader(self, Plan plan, int level) except -1:
        """Return which leader has to hear of a plain write at a level, in the form of `Given.leaders`."""
        cdef Given* given = &self.given[plan.partition]
        cdef bint is_local = has_local_log(plan, level)
        if not (given.leaders[0] or given.leaders[1]) or (
                plan.near != plan.everywhere and not is_logged_level(plan, level)):
            return 0
        if given.leaders[is_local] or level != LOCAL_QUORUM:
            return given.leaders[is_local]
        return UNDECIDED if self.fence.awaited_election(plan, is_local) is not None else 0

    cdef int named_with_leader(self, Plan plan, const char* key, Py_ssize_t key_bytes, Round write,
                               int leader, int named, uint32_t* left_ms) except -1:
        """Add the leader of an open term to whoever is `named`. The fence judges all but the usual case."""
        if leader == write.member or leader == self.roster.me:
            return named
        if leader + 1 != UNDECIDED and plan.position(leader) >= 0 and self.roster.alive[leader]:
            if self.roster.is_busy(leader) and self.roster.is_busy_elsewhere(leader, key[:key_bytes]):
                return named
            if not write.silent:
                return leader + 1 if named == 0 or named == leader + 1 else ANYBODY
            if not is_among(leader, write.silent | write.unheard, plan):
                return named
        cdef int verdict = self.fence.judge(plan, has_local_log(plan, write.level), key[:key_bytes],
                                            write.plain_hlc, write.silent != 0)
        if verdict:
            left_ms[0] = FENCE_LOOK_MS
        return verdict or named

    cdef int named_beside(self, Given* given, int member, int named, uint64_t now_ms,
                          uint32_t* left_ms) noexcept:
        """Those who share the lease, beside whoever is `named` already."""
        cdef Share* share
        cdef uint64_t latest_ms = 0
        cdef int i
        for i in range(SHARES_MAX):
            share = &given.shares[i]
            if share.until_ms and share.member != member:
                if now_ms >= share.until_ms:
                    share.until_ms = 0
                else:
                    left_ms[0] = max(left_ms[0], <uint32_t>(share.until_ms - now_ms))
                    named = share.member + 1 if named == 0 or named == share.member + 1 else ANYBODY
            latest_ms = max(latest_ms, share.until_ms)
        given.shared_ms = latest_ms
        return named

    cdef int bar(self, Plan plan, uint32_t silent) noexcept:
        """Who was waited for in vain gets none for a while, also if what it had is over by now. For reads
        that holds of all partitions, or writes would wait for each of them in turn."""
        cdef Given* given = &self.given[plan.partition]
        cdef uint64_t until_ms = self.env.steady_ms() + BARRED_MS
        cdef int i
        if given.holder < 0 and is_among(given.barred, silent, plan):
            given.barred_ms = until_ms
        for i in range(plan.count):
            if silent >> i & 1:
                self.barred_ms[plan.members[i]] = until_ms
        return 0

    cdef uint32_t next_number(self) noexcept:
        """Never 0."""
        self.last_number = self.last_number + 1 or 1
        return self.last_number

    cdef int end(self, Given* given, uint64_t now_ms) noexcept:
        given.barred, given.barred_ms = given.holder, now_ms + BARRED_MS if given.ends else 0
        given.ends = False
        given.holder = -1
        if now_ms >= given.until_ms:       # a lease that was ended too soon is left for the checks to find
            given.until_ms = 0
        return 0

    cdef uint32_t granted_ms(self, uint32_t wanted_ms) except 0:
        """Return the length of a lease or an intent that this replica grants now."""
        if wanted_ms <= LEASE_MS:
            return LEASE_MS
        return self.limit.grant(length_in(wanted_ms))

    cdef bint may_give(self, Plan plan, uint32_t since, int member, uint64_t now_ms) noexcept:
        return (now_ms >= self.free_ms and self.env.clock.agreed and plan.since == since and plan.mine >= 0
                and plan.count <= HOLDERS_MAX and plan.position(member) >= 0)

    cdef uint32_t grant(self, int partition, uint32_t since, int member, uint64_t now_ms,
                        uint32_t length_ms) except? 0:
        """The number of a lease that `member` has from now on, 0: it gets none."""
        cdef Given* given = &self.given[partition]
        if not self.may_give(self.roster.plans[partition], since, member, now_ms) or (
                now_ms < self.barred_ms[member]):
            return 0
        if given.holder >= 0 and (given.holder != member or given.ends):
            if now_ms < given.until_ms:
                given.ends |= now_ms >= self.roster.handover_ms    # until then the holder stops by itself
                return 0
            self.end(given, now_ms)
        if given.holder < 0 and given.barred == member and now_ms < given.barred_ms:
            return 0
        if given.holder != member:
            check_vacant(self, partition, member)
            given.holder, given.number = member, self.next_number()
        given.until_ms, given.since = max(given.until_ms, now_ms + length_ms), since
        check_starts(self, partition, length_ms)
        self.env.clock.tick()
        return given.number

    cdef uint32_t share(self, int partition, uint32_t since, int member, uint64_t now_ms,
                        uint32_t length_ms) except? 0:
        """The same for reading only, beside the holder."""
        cdef Given* given = &self.given[partition]
        cdef Plan plan = self.roster.plans[partition]
        cdef Share* share = NULL
        cdef int i
        if not self.may_give(plan, since, member, now_ms) or not self.is_shareable(plan) or (
                now_ms < self.barred_ms[member]):
            return 0
        for i in range(SHARES_MAX):
            if given.shares[i].until_ms and given.shares[i].member == member:
                share = &given.shares[i]
                break
            if given.shares[i].until_ms <= now_ms:
                share = &given.shares[i]
        if share == NULL:
            return 0
        if share.until_ms == 0 or share.member != member:
            share.member, share.number = member, self.next_number()
        share.until_ms = max(share.until_ms, now_ms + length_ms)
        given.shared_ms = max(given.shared_ms, share.until_ms)
        share.since = since
        check_starts(self, partition, length_ms)
        return share.number

    def is_given(self, int partition, before=ENDLESS):
        """Whether somebody may still read by what this replica has promised, in an epoch before that."""
        cdef Given* given
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef int i
        if self.partitions == 0:
            return False
        given = &self.given[partition]
        for i in range(SHARES_MAX):
            if given.shares[i].since < before and now_ms < given.shares[i].until_ms:
                return True
        return given.holder >= 0 and given.since < before and now_ms < given.until_ms

    def give_anew(self):
        """Something was deleted of which a holder has not heard: what it knows of keys is worth nothing from
        its next request on."""
        cdef int partition, i
        for partition in range(self.partitions):
            if self.given[partition].holder >= 0:
                self.given[partition].number = self.next_number()
            for i in range(SHARES_MAX):
                if self.given[partition].shares[i].number:
                    self.given[partition].shares[i].number = self.next_number()

    def left_ms(self):
        """Return how long the longest read lease still runs that this replica has given, or has forgotten."""
        cdef uint64_t now_ms = self.env.steady_ms(), end_ms = max(now_ms, self.free_ms)
        cdef int partition
        for partition in range(self.partitions):
            end_ms = max(end_ms, self.given[partition].until_ms, self.given[partition].shared_ms)
        return end_ms - now_ms

    def returned(self, int member):
        """It stops in a moment, and goes by no lease any more."""
        cdef int partition, i
        for partition in range(self.partitions):
            for i in range(SHARES_MAX):
                if self.given[partition].shares[i].member == member:
                    self.given[partition].shares[i].until_ms = 0
            if self.given[partition].holder == member:
                self.given[partition].until_ms = 0
                self.end(&self.given[partition], 0)

    # -- the holder ---------------------------------------------------------------------------

    cdef bint covers(self, Plan plan, const char* key, Py_ssize_t key_bytes, uint64_t now_ms) except -1:
        """Whether this node has all of a stored key that was acknowledged until now."""
        cdef Held* held = &self.held[plan.partition]
        if not self.wanted or self.given_back or not plan.may_lease or plan.mine < 0:
            return False
        held.used = True
        held.reads += 1
        if not (self.suffice(&held.alone, plan, key, key_bytes, now_ms)
                or self.suffice(&held.beside, plan, key, key_bytes, now_ms)):
            self.unasked_reads += held.asked_ms + self.period_ms < now_ms and (
                is_first(self, plan) or is_worth_sharing(self, plan))
            return False
        check_epoch(self, plan)
        self.reads += 1
        return True

    def ask_at_once(self, Plan plan):
        """Ask for a lease that has run out, because the partition was idle or a command took long. Return
        whether an answer is about to come."""
        cdef Held* held = &self.held[plan.partition]
        cdef uint64_t now_ms = self.env.steady_ms()
        if not plan.may_lease or not self.wanted or (
                held.wanted_ms > now_ms and (held.shares or self.holds(plan))):
            return False
        if held.wanted_ms <= now_ms or held.asked_ms + self.period_ms < now_ms:
            held.used, self.unasked_reads = True, UNASKED_READS_MAX
            self.tick()
        return held.asked_ms + ANSWER_MS >= now_ms and not held.shares

    def covers_clocks(self, Plan plan, uint64_t now_ms):
        """Return whether this node's clock has passed all acknowledged writes of a partition. Each promise
        has brought its replica's clock along, and this node hears of all that is acknowledged later."""
        cdef Held* held = &self.held[plan.partition]
        cdef int i, given = 1
        if not self.wanted or self.given_back or not plan.may_lease or plan.mine < 0:
            return False
        held.used = True
        for i in range(plan.count):
            given += i != plan.mine and held.alone.until_ms[i] > now_ms
        return 2 * given > plan.count

    def covers_partitions(self, partitions):
        """Return whether this node has all that was acknowledged until now of every key of these."""
        cdef Plan plan
        cdef Held* held
        cdef Promises* promises
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef int i, proved
        cdef bint covers_all = True
        for partition in partitions:
            plan = self.roster.plans[partition]
            if not self.wanted or self.given_back or not plan.may_lease or plan.mine < 0:
                return False
            held, proved = &self.held[plan.partition], 1
            held.used = True
            promises = &held.beside if held.shares else &held.alone
            for i in range(plan.count):
                proved += i != plan.mine and promises.until_ms[i] > now_ms and self.reaches_back(
                    promises, plan.partition, i)
            covers_all &= 2 * proved > plan.count
        return covers_all

    cdef bint suffice(self, Promises* promises, Plan plan, const char* key, Py_ssize_t key_bytes,
                      uint64_t now_ms) noexcept:
        """Whether most replicas have promised it, and cover that key."""
        cdef uint64_t mark
        cdef uint32_t beat
        cdef int i, given = 1, proved = 1
        for i in range(plan.count):
            if i != plan.mine and promises.until_ms[i] > now_ms:
                given += 1
                proved += self.reaches_back(promises, plan.partition, i)
        if 2 * proved <= plan.count:
            if 2 * given <= plan.count:
                return False
            mark, self.uses_marks = self.marks.of(key, key_bytes), 2
            beat, given = beat_of(mark), 1
            for i in range(plan.count):
                given += i != plan.mine and (mark >> i & 1) != 0 and promises.until_ms[i] > now_ms and (
                    promises.beats[i] <= beat)
            if 2 * given <= plan.count:
                return False
        return True

    cdef bint reaches_back(self, Promises* promises, int partition, int position) noexcept:
        """Whether this node has all that a replica had acknowledged before its promise."""
        return promises.beats[position] <= self.gaps.accounts[partition].whole_beat or (
            promises.began_hlc[position] < self.replica.verified[partition])

    def backdate(self, int partition, members, uint32_t beat, uint64_t settled_hlc):
        """This node has all writes that had ended at a beat, and none from before `settled_hlc` was still
        open then. So the promises of these members that began before both count as if they had always held.
        A younger promise may have come after its replica had stored a write that is acknowledged later."""
        cdef Plan plan = self.roster.plans[partition]
        cdef Held* held = &self.held[partition]
        cdef int i
        for i in range(min(plan.count, <int>HOLDERS_MAX)):
            if plan.members[i] in members and beat <= self.beat:
                if held.alone.beats[i] <= beat and held.alone.began_hlc[i] < settled_hlc:
                    held.alone.beats[i] = 0
                if held.beside.beats[i] <= beat and held.beside.began_hlc[i] < settled_hlc:
                    held.beside.beats[i] = 0

    cdef bint is_shareable(self, Plan plan) noexcept:
        """Whether writes may wait for all of its replicas: there are few, and none is far."""
        return plan.count == SHARES_MAX + 1 and plan.near == plan.everywhere

    cdef bint shares_with(self, Plan plan, int member) noexcept:
        """Whether it has promised to let this node read alone: then what the two agree about is covered."""
        cdef int position = plan.position(member)
        return plan.mine >= 0 and position >= 0 and (
            self.held[plan.partition].beside.until_ms[position] > self.env.steady_ms())

    cdef bint holds(self, Plan plan) noexcept:
        """Whether most replicas have promised it."""
        cdef Held* held = &self.held[plan.partition]
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef int i, given = 1
        for i in range(plan.count):
            given += i != plan.mine and (held.alone.until_ms[i] > now_ms or held.beside.until_ms[i] > now_ms)
        return plan.may_lease and plan.mine >= 0 and 2 * given > plan.count

    cdef bint is_proved(self, Plan plan) noexcept:
        """Whether no key needs a mark."""
        cdef Held* held = &self.held[plan.partition]
        cdef Promises* promises = &held.beside if held.shares else &held.alone
        cdef int i
        for i in range(plan.count):
            if i != plan.mine and not self.reaches_back(promises, plan.partition, i):
                return False
        return True

    cdef int mark(self, Plan plan, bytes key, uint32_t replicas, uint32_t beat) except -1:
        """These had nothing that this node has not; they were asked at that `beat`. It counts where most
        replicas are among them, and this one."""
        if plan.mine < 0 or not replicas >> plan.mine & 1 or 2 * bits(replicas) <= plan.count:
            return 0
        if not self.wanted or not plan.may_lease or not 0 < beat <= self.beat:
            return 0
        self.held[plan.partition].used = True
        if self.held[plan.partition].wanted_ms and not self.is_proved(plan):
            self.marks.put(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), beat, replicas)
            self.marked, self.uses_marks = self.marked + 1, 2
        return 0

    cdef int mark_written(self, Plan plan, const Frame* frame) except -1:
        """This node has stored another one's blind write. That replaces all that those replicas had whose
        promises began before it was stamped; of the rest this node hears, and it has dropped none of it."""
        cdef Held* held = &self.held[plan.partition]
        cdef uint32_t replicas = 1 << plan.mine
        cdef int i
        held.used = held.used or self.wanted
        for i in range(plan.count):
            if held.alone.beats[i] > self.dropped_beat and frame.header.hlc > max(
                    held.alone.began_hlc[i], held.beside.began_hlc[i]):
                replicas |= 1 << i
        return self.mark(plan, frame.key[:frame.key_bytes], replicas, self.beat)

    cdef int next_beat(self) noexcept:
        """When they are used up all marks are void, and leases begin anew."""
        cdef int partition
        self.beat += 1
        if self.beat == BEATS_MAX:
            self.marks.clear()
            self.gaps.waiting.clear()
            for partition in range(self.partitions):
                self.gaps.forget_answers(partition)
                memset(&self.held[partition].alone, 0, sizeof(Promises))
                memset(&self.held[partition].beside, 0, sizeof(Promises))
            self.beat, self.dropped_beat = 1, 0
        return 0

    cdef int take(self, Promises* promises, int position, uint32_t number, uint64_t until_ms,
                  uint64_t hlc) noexcept:
        """A replica whose clock shows `hlc` has given a lease."""
        if promises.numbers[position] != number:
            self.next_beat()
            promises.numbers[position], promises.beats[position] = number, self.beat
            promises.began_hlc[position] = hlc
        promises.until_ms[position] = max(promises.until_ms[position], until_ms)
        return 0

    cdef int drop(self, int partition) noexcept:
        """This node has not stored something that others may have: it knows of no key any more."""
        if partition >= 0 and self.partitions:
            self.next_beat()
            self.gaps.note(partition)
            self.begin_anew(&self.held[partition].beside)
            self.begin_anew(&self.held[partition].alone)
        return 0

    cdef int begin_anew(self, Promises* promises) noexcept:
        cdef int i
        self.dropped_beat = self.beat
        for i in range(HOLDERS_MAX):
            promises.beats[i], promises.began_hlc[i] = self.beat, self.env.clock.last
        return 0

    def drop_all(self):
        """It has not deleted a whole database."""
        for partition in range(self.partitions):
            self.drop(partition)

    cdef int doubt(self, list changes) except -1:
        """A replica has versions of these keys that this node had not seen: the next command asks a
        quorum."""
        if len(self.doubted) >= DOUBTED_MAX:
            self.doubted.clear()
        self.doubted.update([change.key for change in changes])
        return 0

    def give_back(self):
        """Read by none from now on. The others are to be told."""
        self.given_back = True

    cdef int tick(self) except -1:
        """Ask for what is wanted: of partitions whose writes this node coordinates, and of those that are
        worth sharing. Between two renewals it asks for more as soon as that would spare many reads."""
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef Plan plan
        cdef Held* held
        cdef uint32_t[2] pair
        cdef int i
        cdef bint is_due = now_ms >= self.renew_ms
        if not (is_due or self.unasked_reads >= UNASKED_READS_MAX) or not self.partitions or self.given_back:
            return 0
        cdef dict asked = {}, lengths = {}
        self.unasked_reads = 0
        if is_due:
            begin_renewal(self, now_ms)
        for plan in self.roster.plans:
            held = &self.held[plan.partition]
            if not is_due and now_ms <= held.asked_ms + self.period_ms:
                continue
            if held.used or is_wanted_ahead(self, plan):
                held.used, held.wanted_ms = False, now_ms + WANTED_MS
                if held.length_ms and is_first(self, plan):
                    self.distant_ms = now_ms + DISTANT_WANTED_MS
            if held.length_ms and now_ms < self.distant_ms and is_first(self, plan) and (
                    not delays_local_writes(plan.places)):
                held.wanted_ms = now_ms + WANTED_MS
            if held.wanted_ms <= now_ms or not self.wanted or not plan.may_lease or plan.mine < 0:
                continue
            held.shares = not is_first(self, plan)
            if not held.shares:
                self.grant_own(plan, now_ms)
            elif not is_worth_sharing(self, plan):
                continue
            pair[0], pair[1], held.asked_ms = plan.partition, plan.since, now_ms
            flags = SHARED if held.shares else 0
            for i in range(plan.count):
                if i != plan.mine and self.roster.alive[plan.members[i]]:
                    request = plan.members[i], flags
                    asked.setdefault(request, []).append((<char*>pair)[:PAIR_BYTES])
                    if held.length_ms and not flags and self.roster.silence.distance_ms[plan.members[i]]:
                        lengths[request] = max(lengths.get(request, 0), held.length_ms)
        self.renewals.ask(asked, lengths, now_ms, is_due)
        return 0

    cdef int grant_own(self, Plan plan, uint64_t now_ms) except -1:
        """This node's replica is one of those that promise."""
        cdef Held* held = &self.held[plan.partition]
        cdef uint32_t number = self.grant(plan.partition, plan.since, self.roster.me, now_ms, LEASE_MS)
        if number:
            self.take(&held.alone, plan.mine, number, now_ms + held_ms(LEASE_MS), 0)
        return 0

    # -- between nodes ------------------------------------------------------------------------

    cdef int receive(self, int member, object link, const Frame* frame) except -1:
        if self.partitions == 0:
            return 0
        if frame.kind == GAPS or frame.kind == GAPS_ARE:
            return self.gaps.receive(member, link, frame, self.beat)
        return (self.receive_request(member, link, frame) if frame.kind == LEASE
                else self.receive_grants(member, frame))

    cdef int receive_request(self, int member, object link, const Frame* frame) except -1:
        """(partition, since) pairs; the answer has a number in place of each `since`."""
        cdef LeaseHeader header
        take_header(&header, frame)
        cdef uint64_t now_ms = self.env.steady_ms()
        cdef uint32_t length_ms = self.granted_ms(header.length_ms)
        cdef bytes request = (<Renewals>self.renewals).request_in(member, &header, frame)
        cdef bytes answer = PyBytes_FromStringAndSize(request, len(request))
        cdef char* at = PyBytes_AS_STRING(answer)
        cdef char* end = at + len(answer)
        cdef uint32_t[2] pair
        while at < end:
            memcpy(pair, at, PAIR_BYTES)
            if pair[0] >= <uint32_t>self.partitions:
                pair[1] = 0
            elif frame.header.flags & SHARED:
                pair[1] = self.share(pair[0], pair[1], member, now_ms, length_ms)
            else:
                pair[1] = self.grant(pair[0], pair[1], member, now_ms, length_ms)
            memcpy(at, pair, PAIR_BYTES)
            at += PAIR_BYTES
        header.length_ms = length_ms if header.length_ms else 0
        return (<Renewals>self.renewals).answer(link, header, answer)

    cdef int receive_grants(self, int member, const Frame* frame) except -1:
        cdef LeaseHeader header
        take_header(&header, frame)
        cdef bytes grants = (<Renewals>self.renewals).grants_in(member, &header, frame)
        cdef const char* at = grants
        cdef const char* end = at + len(grants)
        cdef uint64_t until_ms = min(header.asked_ms, self.env.steady_ms()) + held_ms(
            length_in(header.length_ms))
        cdef uint32_t[2] pair
        cdef Plan plan
        cdef Held* held
        cdef int position
        cdef uint32_t beat
        cdef list unproved = []
        while at < end:
            memcpy(pair, at, PAIR_BYTES)
            at += PAIR_BYTES
            if pair[0] < <uint32_t>self.partitions:
                plan = self.roster.plans[pair[0]]
                position = plan.position(member)
                if 0 <= position < HOLDERS_MAX and pair[1]:
                    held, beat = &self.held[pair[0]], self.beat
                    self.take(&held.beside if frame.header.flags & SHARED else &held.alone, position, pair[1],
                              until_ms, frame.header.sent_hlc)
                    if self.beat != beat:
                        self.gaps.begin(pair[0])
                    if plan.may_lease and not self.is_proved(plan) and self.gaps.is_due(
                            pair[0], held.reads or held.earlier_reads or held.length_ms):
                        unproved.append(plan)
        if unproved:
            self.gaps.ask(unproved, self.beat)
        return 0

    def stats(self):
        """Counters by name."""
        held = [self.holds(plan) for plan in self.roster.plans]
        return {
            "leases_given": sum([self.is_given(partition) for partition in range(self.partitions)]),
            "leases_held": sum(held),
            "leases_shared": sum([held[partition] and self.held[partition].shares
                                  for partition in range(self.partitions)]),
            "lease_reads": self.reads, "lease_marks": self.marked, "lease_waits": self.waits}


cdef int begin_renewal(Leases leases, uint64_t now_ms) except -1:
    """Revise the lengths, and set the time of the next renewal. A short lease across a distance has no time
    to spare for rare ones."""
    cdef int partition
    cdef bint is_rare = (<Renewals>leases.renewals).is_large
    revise_demand(leases, 3 if leases.period_ms == RENEW_MS else 2)
    leases.uses_marks = max(leases.uses_marks, 1) - 1
    if leases.limit.allows_long:
        leases.limit.tick(now_ms)
        for partition, length_ms in enumerate(leases.lengths.revise(now_ms)):
            leases.held[partition].length_ms = length_ms
        is_rare = is_rare or leases.lengths.wanted_ms != 0
    elif leases.roster.farthest_ms > SPARE_MS:
        is_rare = False
    leases.period_ms = RARE_RENEW_MS if is_rare else RENEW_MS
    leases.renew_ms = now_ms + leases.period_ms
    return 0


cdef bint waits_for_holder(Plan plan, int level) except -1:
    try:
        return plan.need(level, True).leased
    except levels.BadLevel:                # this data centre gets its first replica, or loses its last
        return False


cdef inline bint is_among(int member, uint32_t positions, Plan plan) noexcept:
    return positions != 0 and plan.position(member) >= 0 and positions >> plan.position(member) & 1
