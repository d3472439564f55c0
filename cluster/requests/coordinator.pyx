"""The coordinator: this node's part in the requests of all nodes.

    its own requests    blind.pyx ─▶ writes.pyx, sweeps.pyx     reads.pyx     remote.pyx: run elsewhere
                        pending.pyx: when each of them goes on, roster.pyx: who can be asked
                        leases/: when this node answers reads alone
                        consulting.pyx: reads that another node answers alone
    those of others     answers.pyx: as a replica               blind.pyx, remote.pyx: as their coordinator

Here each is begun, and each frame and event of the node goes to whom it concerns. Frames are answered over
the connection on which they came.
"""

from contextlib import suppress

from cluster.bus.results cimport OPEN
from cluster.bus.silence cimport MEMBERS_MAX
from cluster.bus.wire cimport (
    ACKNOWLEDGE, APPEND, APPENDED, APPLY, BUNDLE, COMPARE, COMPARED, COMPLETED, CONSULT, CONSULTED,
    DISK_FULL, EXECUTE, FORWARD, GAPS, GAPS_ARE, GRANTED, LEASE, LOAD, NOT_BEGUN, OUTCOME, READ, REPLY,
    SETTLED, SETTLED_YET, STANDING, VERSION, VOTE, VOTED, WRITE, RELAYED, RELAY_REPORT, check_frame,
    take_frame, SYNC_NOTE,
)
from cluster.bus.work cimport NO_WORK
from cluster.leases.gaps cimport Gaps
from cluster.leases.holder cimport UNASKED_READS_MAX
from cluster.placement.keys cimport PREFIX_BYTES, SLOTS
from cluster.requests.asking_again cimport ask_again_when_due
from cluster.requests.remote cimport Ticket
from cluster.requests.settling_reads cimport SettlingReads
from cluster.requests.writes cimport place_of
from cluster.settling.reports cimport NEWS_A_MEMBER
from cluster.storage.store cimport PREFETCH_MAX, Span, prefetch_line
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from cpython.list cimport PyList_GET_ITEM

from cluster.bus.affinity import Affinity
from cluster.bus.behind import Behind
from cluster.bus.pace import Pace
from cluster.centre_relay.centre_relay import CentreRelay
from cluster.quorum import levels
from cluster.requests.overtaking import Overtaking
from cluster.requests.takeover import HedgedWrites

cdef Ticket NO_TICKET = Ticket(0, 0)


cdef class FrameHandler:
    """A protocol above the coordinator that has frames and ticks of its own."""

    cdef int receive(self, int member, object link, const Frame* frame) except -1:
        raise NotImplementedError

    cdef int tick(self) except -1:
        raise NotImplementedError


cdef class WriteCounter:
    """Counts the frames with writes that come from each member. It is the base of `Coordinator.standings`."""

    cdef uint64_t[MEMBERS_MAX] frames

    def counts(self, int members):
        """Return {member: frames} of those among the first `members` that have sent any."""
        return {member: self.frames[member] for member in range(members) if self.frames[member]}


cdef class Coordinator:
    """Levels are numbers of quorum/levels.py, times milliseconds; sinks are told once how a request ended."""

    def __init__(self, Environment env, Replica replica):
        self.env, self.replica, self.clock = env, replica, env.clock
        self.pace, self.behind, self.defaults = Pace(env.busy_share), Behind(env), Defaults()
        self.roster, self.commits = Roster(env, self.defaults), Commits(env, self.defaults)
        self.roster.centre_relay = CentreRelay(env, self.roster, self.receive_bytes)
        self.requests = Requests(env, self.roster, self.defaults, self.behind)
        self.leases = Leases(self.roster, replica, Gaps(self.roster, replica, self.requests))
        self.affinity = Affinity(env, self.roster, replica, self.leases.gaps)
        self.settled = Settled(self.leases.grantor, replica, self.requests.stamps)
        self.reports = Reports(self.settled)
        self.reads = SettlingReads(self.requests, self.leases.holder, self.reports)
        self.consulting = Consulting(self.reads, self.reports)
        self.writes = Writes(self.requests, replica, self.leases, self.commits)
        self.blind = HedgedWrites(self.writes, self.reads)
        self.writes.arbiter = Overtaking(self.blind)
        self.sweeps = Sweeps(self.requests, self.settled, self.commits)
        self.remote = RemoteCommands(self.requests)
        self.answers = Answers(self.settled, self.leases, self.sweeps.holds, self.commits, self.behind,
                               self.receive_bytes)

    def use_parts(self, hints, repairer, journal):
        """What else a node has: who keeps hints, who repairs replicas, who notes what lost."""
        self.hints, self.repairer, self.journal = hints, repairer, journal
        self.writes.fallbacks.hints = self.answers.hints = hints
        self.writes.journal, self.replica.overruled, self.commits.repairer = journal, journal.losers, repairer

    def use_log(self, log, flush_log):
        """Let plain writes go on in the commit log (logged_writes.pyx), and flushes use it (sweeps.pyx)."""
        self.writes.logged.log, self.sweeps.log = log, flush_log

    # -- its own requests ---------------------------------------------------------------------

    cpdef int read(self, bytes key, int level, uint32_t timeout_ms, Sink sink, uint8_t flags=0) except -1:
        """The merge of what a level's replicas have of a stored key. Raises levels.BadLevel."""
        return self.reads.read(key, level, timeout_ms, sink, flags)

    cpdef State alone(self, bytes key, int level, bint building):
        """The same where this node can answer by itself (holder.pyx) and at once; else None. `building`: for
        a command that writes what follows from it, without a log."""
        return self.reads.alone(key, level, building)

    def consult(self, bytes key, int level, uint32_t timeout_ms, Sink sink):
        """Whether the node that coordinates the writes of a stored key is asked what GET shows of it:
        `sink.consulted` or `not_consulted`, after `depart`. Raises levels.BadLevel."""
        return self.consulting.ask(key, level, timeout_ms, 0, sink)

    cpdef int depart(self) except -1:
        """All clients that were ready are served: what they want to know leaves. So does the request for
        leases that many of them lacked, since the next tick of a node that was idle may be far off."""
        if self.leases.holder.unasked_reads >= UNASKED_READS_MAX:
            self.leases.holder.tick()
        if self.requests.stamps.news_count > <size_t>(NEWS_A_MEMBER * len(self.roster.members)):
            self.reports.send_news()
        self.consulting.depart()
        return 0

    def read_at(self, int member, bytes key, uint32_t timeout_ms, Sink sink):
        """What one replica has of a stored key, whatever the others have."""
        self.reads.read_at(member, key, timeout_ms, sink)

    cpdef int write(self, bytes key, bytes value, uint64_t deadline_ms, bint tombstone, int level,
                    uint32_t timeout_ms, uint8_t flags, Sink sink) except -1:
        """A blind write of a stored key, coordinated by its preferred coordinator. Raises levels.BadLevel."""
        return self.blind.write(key, value, deadline_ms, tombstone, level, timeout_ms, flags, sink)

    cpdef Write write_changes(self, list changes, int level, uint32_t timeout_ms, Sink sink,
                              uint8_t flags=0):
        """Several Versions at once, all of one partition: a replica takes all of them or none. Raises
        levels.BadLevel."""
        return self.writes.write_changes(changes, level, timeout_ms, sink, flags)

    def write_to(self, plan, list versions, uint32_t timeout_ms, Sink sink, int level=levels.ALL):
        """Give replicas versions that they missed, or one of them, which `plan` has alone. OVERTAKEN: of some
        they have something newer, and they took the others."""
        self.writes.write_to(plan, versions, timeout_ms, sink, level)

    def sweep(self, int database, Sink sink, uint32_t timeout_ms, int level=levels.QUORUM):
        """Delete everything of a physical database that is older than now."""
        self.sweeps.sweep(database, sink, timeout_ms, level)

    cpdef bint execute(self, int member, bytes key, bytes body, int level, uint32_t timeout_ms,
                       uint8_t flags, Sink sink, uint64_t number=0) except -1:
        """Have another node run a command; the reply's bytes are `request.reply`. `number` is for its
        executor. False: it has certainly not left."""
        return self.remote.execute(member, key, body, level, timeout_ms, flags, sink, number,
                                   self.roster.me, 0, NO_TICKET)

    def decline(self, link, uint64_t request_id, error):
        """Refuse a command of another node without a look at it, so that another replica may run it."""
        self.remote.reply(link, request_id, NOT_BEGUN, None, error)

    def note_overruled(self, siblings):
        """[(stored key, Sibling), ...] that a command has replaced without building on them."""
        for key, sibling in siblings:
            self.journal.note(key, sibling.hlc, sibling.actor, sibling.tombstone, sibling.value,
                              sibling.is_kept)

    # -- frames of others ---------------------------------------------------------------------

    def receive_bytes(self, member, link, bytes text):
        """One whole frame, for environments written in Python."""
        cdef Frame frame
        if take_frame(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text), &frame) != len(text):
            raise ValueError("not one whole frame")
        self.receive(member, link, &frame)

    cdef int prefetch_frames(self, const Frame* frames, int count) except -1:
        """A hint that these frames, not checked yet, are received next: see Store.prefetch."""
        cdef Span[PREFETCH_MAX] keys
        cdef Request request
        cdef int i, wanted = 0
        for i in range(count):
            if frames[i].kind == OUTCOME or frames[i].kind == ACKNOWLEDGE:
                self.requests.prefetch(frames[i].header.request)
        for i in range(count):
            if frames[i].kind == WRITE or frames[i].kind == FORWARD or frames[i].kind == READ:
                keys[wanted] = Span(frames[i].key, <uint32_t>frames[i].key_bytes)
                wanted += 1
            elif frames[i].kind == OUTCOME or frames[i].kind == ACKNOWLEDGE:
                request = self.requests.find(frames[i].header.request)
                if request is None or request.key is None or request.result != OPEN:
                    continue
                keys[wanted] = Span(PyBytes_AS_STRING(request.key), <uint32_t>len(request.key))
                if frames[i].kind == OUTCOME:              # of a pair: this node stores the write next
                    wanted += 1
                elif self.leases.holder.uses_marks:
                    self.leases.holder.marks.prefetch(keys[wanted].at, keys[wanted].size)
        self.prefetch_keys(keys, wanted)
        return 0

    cdef int prefetch_all(self, list keys) except -1:
        """`prefetch_keys` for a list of any length."""
        cdef Span[PREFETCH_MAX] spans
        cdef Py_ssize_t at = 0, i, count
        while at < len(keys):
            count = min(len(keys) - at, PREFETCH_MAX)
            for i in range(count):
                spans[i] = Span(<bytes>keys[at + i], len(<bytes>keys[at + i]))
            self.prefetch_keys(spans, count)
            at += count
        return 0

    cdef void prefetch_keys(self, const Span* keys, int count) noexcept:
        """The same for stored keys: their records, and what a write notes by key, slot and partition."""
        cdef int i, slot, partition
        for i in range(count if self.roster.plans else 0):
            slot = SLOTS if keys[i].size < PREFIX_BYTES else (
                <uint8_t>keys[i].at[0] << 8 | <uint8_t>keys[i].at[1])
            if slot < SLOTS:
                partition = slot >> self.roster.slot_shift
                prefetch_line(PyList_GET_ITEM(self.roster.plans, partition))
                prefetch_line(&self.leases.grantor.given[partition])
                prefetch_line(&self.leases.holder.held[partition].writes)
                prefetch_line(&self.replica.dirty[slot])
                prefetch_line(&self.writes.under_way[place_of(keys[i].at)])
                if self.leases.holder.uses_marks:
                    self.leases.holder.marks.prefetch(keys[i].at, keys[i].size)
        self.replica.store.prefetch(keys, count)

    cdef int receive(self, int member, object link, const Frame* frame) except -1:
        """A frame of `member`; requests are answered over `link`. Raises BadFrame."""
        cdef char kind = frame.kind
        if self.env.broken_invariant is not None:
            return 0
        check_frame(frame)
        self.clock.follow(frame.header.sent_hlc)
        if kind == ACKNOWLEDGE or kind == VERSION or kind == OUTCOME or kind == REPLY or kind == CONSULTED:
            self.roster.silence.answered(member)
            return self.requests.receive(member, frame)
        if kind in (WRITE, FORWARD, APPEND, APPLY, BUNDLE) and self.standings is not None:
            (<WriteCounter>self.standings).frames[member] += 1
        if kind == APPEND or kind == APPENDED or kind == COMPLETED or kind == VOTE or kind == VOTED:
            if kind == VOTED or kind == APPENDED:
                self.roster.silence.answered(member)
            return self.logs.receive(member, link, frame)
        if kind == DISK_FULL or kind == SYNC_NOTE:
            return self.logs.receive(member, link, frame)
        if kind == CONSULT:
            return self.consulting.receive_questions(link, frame)
        if kind == SETTLED_YET:
            return self.reports.receive_question(link, frame)
        if kind == SETTLED:
            return self.reports.receive_report(member, frame)
        if kind == LEASE or kind == GRANTED or kind == GAPS or kind == GAPS_ARE:
            return self.leases.receive(member, link, frame)
        if kind == RELAYED:
            self.roster.centre_relay.receive(
                member, link, frame.header, frame.key[:frame.key_bytes], frame.body[:frame.body_bytes])
            return 0
        if kind == RELAY_REPORT:
            self.roster.centre_relay.receive_report(
                member, frame.header.request, frame.key[:frame.key_bytes], frame.body[:frame.body_bytes])
            return 0
        if kind == LOAD:
            self.affinity.receive(member, frame.header.annotation, frame.header.flags)
            return 0
        if kind == STANDING:
            if self.standings is not None:
                self.standings.receive(member, link, dict(frame.header), frame.body[:frame.body_bytes])
            return 0
        if self.answers.is_fenced(frame):
            return self.answers.refuse_plan(member, link, frame)
        if kind == FORWARD:
            return self.blind.receive_forward(member, link, frame)
        if kind == APPLY:
            return self.logs.receive(member, link, frame)
        if kind == EXECUTE:
            return self.remote.receive_command(member, link, frame)
        if kind == COMPARE or kind == COMPARED:
            self.repairer.receive(member, link, chr(kind), frame.header.request,
                                  frame.body[:frame.body_bytes])
            return 0
        return self.answers.receive(member, link, frame)

    # -- what happens to the node -------------------------------------------------------------

    def use_members(self, list members, int me, uint64_t actor, list plans):
        """Who is there, which of them is this node, and where each partition is (a power of two of them).

        What is under way ends under the plan with which it began, unless replicas refuse that: `go_on` when
        all parts of the node know the new one."""
        if not self.roster.members:
            self.requests.number_from(actor)
        self.roster.use_members(members, me, actor, plans)
        self.leases.use_plans(plans)
        self.settled.use_actor(actor)
        self.reports.use_members(members)

    def go_on(self):
        """There is another document: go on with what waited for it."""
        requests, frames = self.behind.take()
        self.requests.go_on(requests)
        for member, link, text in frames:
            with suppress(ValueError):     # a damaged one concerns nobody but its sender
                self.receive_bytes(member, link, text)

    def set_alive(self, int member, bint alive):
        """What the failure detector, or a broken connection, says of a member."""
        alive = alive and self.env.broken_invariant is None
        if not self.roster.set_alive(member, alive):
            return
        if alive:
            self.hints.member_back(member)
            self.remote.member_back(member)
            self.reports.member_back(member)
        else:
            self.requests.member_lost(member)
            self.repairer.questions.member_lost(member)

    def tick(self, uint64_t monotonic_ms):
        """Do all regular work."""
        self.env.monotonic_ms = monotonic_ms
        self.pace.refill(monotonic_ms, self.reads.begun + self.writes.begun)
        self.behind.tick()
        self.affinity.tick()
        self.tick_requests()

    def tick_requests(self):
        """Time-outs, hedges, leases and elections: every 10 ms while any are under way."""
        self.roster.work.slot = NO_WORK
        if self.commits.wanted_position > self.commits.synced_position and self.standings is not None:
            self.standings.sync_reports.look()
        self.requests.tick()
        self.leases.tick()
        ask_again_when_due(self.writes)
        self.reports.tick()
        self.logs.tick()

    def abandon(self):
        """Let go of all requests, also of those that have ended since the last tick (Requests.abandon)."""
        self.requests.abandon()
        self.writes.waits.waiting.clear()

    def stats(self):
        """Counters by name, as INFO's section Cluster shows them."""
        requests, roster = self.requests, self.roster
        return {
            "coordinated_reads": self.reads.begun, "coordinated_writes": self.writes.begun,
            "forwarded_writes": self.blind.forwards,
            "restamped_writes": self.writes.arbiter.restamps + self.sweeps.restamps,
            "overruled_versions": self.journal.noted,
            "read_repairs": self.reads.repairs, "hedged_requests": requests.hedges,
            "timeouts": requests.timeouts, "no_quorums": requests.no_quorums,
            "requests_under_way": requests.under_way, "cold_requests": self.env.waiting_count,
            "silent_members": sum([roster.is_silent(member) for member in range(len(roster.members))]),
            "usual_read_ms": f"{requests.usual_ms:.2f}", "usual_far_read_ms": f"{requests.far_usual_ms:.2f}",
            "consulted_reads": self.consulting.asked, "unanswered_reads": self.consulting.unanswered,
            "settling_waits": self.reports.waits,
            **self.leases.stats(), "lease_waits": self.writes.waits.asked_again,
            **roster.centre_relay.stats(),
            "background_rate": round(self.pace.rate), "background_credit": round(self.pace.tokens),
            "replica_writes": self.replica.writes, "replica_merges": self.replica.merges,
            "replica_superseded": self.replica.superseded,
            **self.logs.stats(), **self.affinity.stats(), **self.standings.stats(),
        }
