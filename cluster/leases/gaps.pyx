"""Whether this node has missed a write, found out by one question to each other replica.

A new lease says nothing about the writes before it (leases.pyx). But each of those had a coordinator, which
saw who took it. So each replica remembers the last *gap* of a partition, a time when it

    coordinated a write that some replica did not take
    took a write whose coordinator is no replica, and so will not be asked
    refused a write
    started, or saw the replicas change: it knows nothing of the time before

A gap is closed when anti-entropy has proved the replicas equal past it (repair/watermarks.py).

With a new lease a node asks all replicas, itself included, for their last gap. Each answers when the writes
have ended that it had begun by then. If no gap is open, and all know of the same sweeps, the node has every
write that was acknowledged without it. It reads all keys alone from then on.

    GAPS     annotation: the asker's beat; actor: the asker's   body: (partition u32, since u32)*
    GAPS_ARE the same two; hlc: a digest of the sweeps          body: (partition u32, since u32, gap u64)*

docs/decisions/0021-leases.md has the argument.
"""

from functools import partial
from hashlib import blake2b
from struct import Struct

from cluster.bus.wire cimport GAPS, GAPS_ARE
from cluster.versions.hlc cimport LOGICAL_BITS
from libc.stdlib cimport calloc, free
from libc.string cimport memset

from cluster.bus.wire import frame_of
from cluster.timing import timers

ASKED, TOLD = Struct("<II"), Struct("<IIQ")
WAITING_MAX = 256              # more questions are dropped, and asked again
FIRST_EPOCH = 1

cdef enum:
    STEP_MS = 100              # a clock that gains more was set

cdef uint64_t UNDATED = ~<uint64_t>0       # a gap from before this node knew the time


cdef class Gaps:
    """`writes` has `next_id`, the number of the last request, and `oldest_write()` (requests/pending.pyx)."""

    def __init__(self, Roster roster, Replica replica, writes):
        self.env, self.roster, self.replica, self.writes = roster.env, roster, replica, writes
        self.waiting, self.hindering = [], {}

    def __dealloc__(self):
        free(self.accounts)

    def use_plans(self, list plans):
        cdef Plan plan
        if self.accounts == NULL:
            self.accounts = <Account*>calloc(len(plans), sizeof(Account))
            if self.accounts == NULL:
                raise MemoryError
        self.date_anew()
        for plan in plans:
            if self.accounts[plan.partition].since != plan.since:
                self.accounts[plan.partition].since = plan.since
                self.forget_answers(plan.partition)
                if not self.is_new or plan.since != FIRST_EPOCH:
                    self.note(plan.partition)

    def forget_answers(self, int partition):
        cdef Account* account = &self.accounts[partition]
        memset(account.beats, 0, sizeof(account.beats))
        account.whole_beat = 0

    cdef int note(self, int partition) noexcept:
        """A replica may lack a write, with any timestamp that is believed now."""
        cdef Account* account = &self.accounts[partition]
        if self.env.clock.agreed:
            account.gap_hlc = max(account.gap_hlc, self.env.clock.last,
                                  (self.env.clock.now_ms + self.env.clock.drift_ms_max) << LOGICAL_BITS)
        else:
            account.gap_hlc, self.is_dated = UNDATED, False
        return 0

    cdef bint is_open(self, int partition) noexcept:
        return 0 != self.accounts[partition].gap_hlc >= self.replica.verified[partition]

    def is_any_open(self):
        """Return whether this node may lack a write of a partition that it has a copy of."""
        cdef Plan plan
        return any([plan.mine >= 0 and self.is_open(plan.partition) for plan in self.roster.plans])

    def date_anew(self):
        """Gaps that a slow clock has dated would look closed. So they move with each step that it makes."""
        cdef int64_t offset_ms = <int64_t>(self.env.clock.now_ms - self.env.monotonic_ms)
        cdef int partition
        self.offset_ms = min(self.offset_ms, offset_ms)
        if not self.env.clock.agreed or (self.is_dated and offset_ms <= self.offset_ms + STEP_MS):
            return
        self.is_dated, self.offset_ms = True, offset_ms
        for partition in range(len(self.roster.plans)):
            if self.accounts[partition].gap_hlc == UNDATED:
                self.accounts[partition].gap_hlc = 1
            if self.accounts[partition].gap_hlc:
                self.note(partition)

    def take_hindering(self):
        """{partition: hlc}: where readers wait for a proof past that, since the last call."""
        hindering, self.hindering = self.hindering, {}
        return hindering

    # -- asking -------------------------------------------------------------------------------

    cdef int begin(self, int partition) noexcept:
        """There is a new lease, of which earlier answers say nothing."""
        self.accounts[partition].began_hlc, self.accounts[partition].again_ms = self.env.clock.last, 0
        return 0

    cdef bint is_due(self, int partition, bint is_read) except -1:
        """Whether to `ask` about a partition now. Where that is in vain, readers need anti-entropy."""
        cdef Account* account = &self.accounts[partition]
        if self.is_open(partition):
            if is_read:
                self.hindering[partition] = min(account.gap_hlc, account.began_hlc)
            return False
        if self.env.monotonic_ms < account.again_ms:
            return False
        if is_read and account.again_ms:
            self.hindering[partition] = account.began_hlc
        account.again_ms = self.env.monotonic_ms + self.env.timers.anywhere(timers.GAPS_AGAIN)
        return True

    def ask(self, list plans, uint32_t beat):
        """About the partitions of these Plans, whose leases began at `beat` or before."""
        cdef Plan plan
        cdef dict asked = {}
        for plan in plans:
            if self.roster.living(plan) != plan.everywhere:
                continue
            pair = ASKED.pack(plan.partition, plan.since)
            for member in plan.replicas:
                asked.setdefault(member, []).append(pair)
        for member, pairs in asked.items():
            if member == self.roster.me:
                self.await_writes(b"".join(pairs), partial(self.take_answer, member, beat))
            else:
                self.env.send(member, self.frame(GAPS, b"".join(pairs), beat, self.roster.actor))

    cdef int receive(self, int member, object link, const Frame* frame, uint32_t beat) except -1:
        """`beat`: that of this node now."""
        cdef bytes body = frame.body[:min(frame.body_bytes, len(self.roster.plans) * TOLD.size)]
        if frame.kind == GAPS:
            self.await_writes(body, partial(self.answer, link, frame.header.annotation, frame.header.actor))
        elif frame.header.actor == self.roster.actor and frame.header.annotation <= beat and (
                frame.header.hlc == self.digest_of_sweeps()):
            self.take_answer(member, frame.header.annotation, body)
        return 0

    def take_answer(self, int member, uint32_t beat, bytes body):
        cdef Plan plan
        cdef uint32_t partition
        cdef uint64_t gap_hlc
        for partition, since, gap_hlc in TOLD.iter_unpack(body):
            if not self.goes_by(partition, since):
                continue
            plan = self.roster.plans[partition]
            if gap_hlc != 0 and gap_hlc >= self.replica.verified[partition]:
                if self.env.clock.believes(gap_hlc):
                    self.accounts[partition].gap_hlc = max(self.accounts[partition].gap_hlc, gap_hlc)
            elif plan.may_lease and plan.position(member) >= 0:
                self.confirm(plan, plan.position(member), beat)

    cdef int confirm(self, Plan plan, int position, uint32_t beat) noexcept:
        cdef Account* account = &self.accounts[plan.partition]
        cdef int i
        account.whole_beat = account.beats[position] = max(account.beats[position], beat)
        for i in range(plan.count):
            account.whole_beat = min(account.whole_beat, account.beats[i])
        return 0

    # -- answering ----------------------------------------------------------------------------

    def await_writes(self, bytes question, then):
        """`then(answer)` once the writes have ended that are under way now."""
        if len(self.waiting) < WAITING_MAX:
            self.waiting.append((self.writes.next_id, question, then))
        if len(self.waiting) == 1:
            self.tick()

    def tick(self):
        cdef uint32_t partition
        self.date_anew()
        oldest = self.writes.oldest_write() if self.waiting else 0
        while self.waiting and self.waiting[0][0] < oldest:
            _, question, then = self.waiting.pop(0)
            then(b"".join([TOLD.pack(partition, since, self.accounts[partition].gap_hlc)
                           for partition, since in ASKED.iter_unpack(question)
                           if self.goes_by(partition, since)]))

    def answer(self, link, beat, actor, bytes body):
        if body:
            self.env.answer(link, self.frame(GAPS_ARE, body, beat, actor, self.digest_of_sweeps()))

    # -- both ---------------------------------------------------------------------------------

    def goes_by(self, uint32_t partition, uint32_t since):
        return partition < len(self.roster.plans) and self.accounts[partition].since == since

    def digest_of_sweeps(self):
        return int.from_bytes(blake2b(repr(self.replica.sweeps()).encode(), digest_size=8).digest())

    def frame(self, kind, body, beat, actor, digest=0):
        return frame_of(chr(kind), body=body, annotation=beat, actor=actor, hlc=digest,
                        sent_hlc=self.env.clock.last)
