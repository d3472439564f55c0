"""A node's part in the store, whole: all that the rooms below have, wired up once for the life of a process.

    environment (the outside world: a clock, a store, connections)
         |
    membership ── who is there, who is down ──▶ coordinator ── reads and writes by quorum ──▶ replica
         |                                       |      |                                       ▲
      document ── who holds what ────────────────┘      ├── hints: what others missed ──────────┤
                                                        └── repairer: what hints do not tell ───┘

The shell of a server, the simulator and the rigs of the tests all run this same object; they differ in the
environment that they hand to it.

**A document changes no part, it tells each.** Members and partitions keep their numbers for life, so what is
under way goes on: requests end under the plan with which they began, answers that come late still find their
own question, hints and locks stay where they are, a corrected clock stays corrected. Only what a document
says is exchanged: plans, and who is asked. A partition that comes to this node counts as lost here until it
was copied from its other replicas (cluster/repair/watermarks.py). How partitions move while clients write:
cluster/repair/moves.py.
"""

from functools import partial
from typing import NamedTuple

from cluster.atomic.locks import Locks
from cluster.atomic.shared_reads import SharedReads
from cluster.commits.logs import CommitLogs
from cluster.items.replica import IndexedReplica
from cluster.leases.limit import LeaseLimit
from cluster.members import membership
from cluster.members.certain_time import CertainTime, Reading
from cluster.members.detector import DOWN
from cluster.members.founding import Settings
from cluster.members.system_time import SystemTime
from cluster.members.timekeeper import Timekeeper
from cluster.mending.mender import Mender
from cluster.placement.cluster_version import (
    CLOCK_SETTING,
    HOLDS_IN_VOTES,
    OLDEST,
    OVERLAPPED_SYNCS,
)
from cluster.placement.document import DOCUMENT_FILE
from cluster.placement.member import GONE
from cluster.quorum import levels
from cluster.quorum.plan import Plan
from cluster.repair.anti_entropy import Options as RepairOptions
from cluster.repair.anti_entropy import Repairer
from cluster.repair.fetch import Fetch
from cluster.repair.hint_review import HintReview
from cluster.repair.hints import Hints
from cluster.repair.moves import Moves
from cluster.repair.origin import has_data, was_member
from cluster.repair.suspect import SuspectStart
from cluster.repair.watermarks import note_lost_disk
from cluster.requests.coordinator import Coordinator
from cluster.requests.journal import Journal
from cluster.shipping.shipping import Shipping
from cluster.standing.standings import Standings
from cluster.topology.admission import Admission
from cluster.topology.changes import with_clock
from cluster.topology.gathering import Gathering
from cluster.topology.register import Register
from cluster.topology.upgrade import Upgrade
from cluster.topology.upkeep import Upkeep
from cluster.versions.dating import start_of_run
from cluster.versions.hlc import actor_of, wall_ms

HINTS_MS = 1000                # between two looks for hints that can be handed over


class Options(NamedTuple):
    """What may change while a node runs; the directives of the same names say more."""

    read_level: int = levels.QUORUM
    write_level: int = levels.QUORUM
    read_timeout_ms: int = 5000
    write_timeout_ms: int = 2000
    sloppy: bool = False
    sloppy_spread: bool = False
    sloppy_whole: bool = False
    wait_for_sync: bool = False            # a write counts here when it is synced
    clock_entries_max: int = 10
    lease_reads: bool = True
    leader_affinity_rate: int = 1000
    cores: float = 1.0                     # how much of a processor the node may use, at most 1
    machine_cores: int = 1
    hint_window_ms: int = 3 * 3_600_000
    hint_bytes_max: int = 1 << 30          # for each member
    reviews_hints: bool = False            # for a store whose compactions leave markers
    journal_entries_max: int = 1000
    repair: RepairOptions = RepairOptions()


class ClusterNode(membership.Events):
    """`me` is the Member that this node is, `generation` that of this process; `document` what it was a
    member by before. Without one it founds a cluster with the others at `seeds`, or is let in (Membership).

    `votes` is what it had written down as a voter (cluster/topology/voter.py), and `promised` the
    cluster version (upgrade.py there). `is_suspect`: its store may have lost acknowledged writes.
    `lease_limit` is the content of the file of cluster/leases/limit.py, and `clock_step` and `clock_reached`
    of those of cluster/members/clock_jumps.py and system_time.py.

    `events` (membership.Events) hears of all that the membership tells, after the parts here have."""

    def __init__(self, env, me, generation, options=None, *, document=None, votes=b"", seeds=(),
                 founding=None, gossip=None, events=None, promised=OLDEST, is_suspect=False,
                 lease_limit=None, clock_step=None, clock_reached=None):
        self.env, self.events = env, events or membership.Events()
        self.is_sure, self.is_asking = document is not None, False
        self.timekeeper = Timekeeper(0, -1, env.clock.drift_ms_max)
        self.clock_jumps = SystemTime(env, self.timekeeper, clock_step, clock_reached, self.on_clock_changed,
                                      lambda: self.membership.meet_all(), self.propose_clock)
        self.certain_time = CertainTime(env.clock, wall_ms(env.store.greatest_hlc()))
        self.replica = IndexedReplica(env)
        self.coordinator = Coordinator(env, self.replica)
        self.coordinator.leases.grantor.limit = LeaseLimit(env, self.coordinator.leases.grantor, lease_limit)
        self.logs = self.coordinator.logs = CommitLogs(self.coordinator)
        self.replica.is_logged = self.logs.full_disks.is_logged
        self.locks = Locks(self.env, SharedReads(self.env))
        self.hints = Hints(self.coordinator, window_ms=0, bytes_max=0)
        self.hint_review = HintReview(self.hints)
        self.repairer = Repairer(self.coordinator, self.oldest_undelivered)
        self.shipping = self.repairer.shipping = Shipping(self.repairer)
        self.moves = Moves(self.repairer, self.change_topology, self.offer_steps, self.logs.settle,
                           meet_ms=2 * (gossip or membership.Options()).period_ms)
        self.suspect_start = SuspectStart(self.repairer, self.logs, is_suspect)
        self.repairer.suspect_start = self.suspect_start
        self.mender = Mender(self.repairer, self.events.on_store_unfit)
        self.journal = Journal(0)
        self.replica.fetch_items = partial(Fetch, self.repairer)
        self.repairer.runs_commands = self.locks.runs_commands
        self.repairer.settles_centre = self.moves.settles_centre
        self.repairer.saved_epoch = 0 if document is None else document.epoch
        self.coordinator.use_parts(self.hints, self.repairer, self.journal)
        self.standings = self.coordinator.standings = Standings(self.coordinator, self.locks)
        self.coordinator.behind.topology, self.coordinator.sweeps.is_down = self, self.is_down
        self.coordinator.remote.timekeeper = self.timekeeper
        self.connected = []                # by member: requests get there, and answers back
        self.told, self.plans = None, []   # the document that the parts go by, and what came of it
        self.hints_ms = 0
        self.membership = membership.Membership(
            env, me, generation, seeds, founding or Settings(1, 1, True), document=document,
            options=gossip, events=self)
        self.membership.founding.has_data = has_data(env.store)
        self.membership.founding.was_member = document is not None or was_member(env.store)
        self.register = Register(env, self.membership, votes)
        self.gathering = Gathering(env, self.membership, self.register, self.moves.is_alive)
        self.admission = Admission(env, self.membership, self.register)
        self.upgrade = Upgrade(env, self.membership, self.register, promised, self.events.on_promise)
        self.upkeep = Upkeep(env, self.membership, self.register, self.has_handed_over)
        env.when_halted = self.halt
        self.use_options(options or Options())
        if document is not None:
            self.tell_parts(document)

    @property
    def document(self):
        """The topology that this node goes by; None before there is one, and before it is sure of it."""
        return self.membership.document if self.is_sure else None

    def status(self):
        """Why it goes by none, in a sentence."""
        return self.membership.status() or (
            "this node comes without data, and asks the others for the newest topology")

    def use_options(self, options):
        defaults, hints = self.coordinator.defaults, self.hints
        defaults.read_level, defaults.write_level = options.read_level, options.write_level
        defaults.read_timeout_ms = options.read_timeout_ms
        defaults.write_timeout_ms = options.write_timeout_ms
        defaults.sloppy, defaults.wait_for_sync = options.sloppy, options.wait_for_sync
        defaults.sloppy_spread, defaults.sloppy_whole = options.sloppy_spread, options.sloppy_whole
        self.replica.clock_entries_max = options.clock_entries_max
        self.standings.handover.use_leases(options.lease_reads)
        self.coordinator.affinity.rate_min = options.leader_affinity_rate
        self.coordinator.affinity.consolidation.cores = options.cores
        self.coordinator.affinity.consolidation.machine_cores = options.machine_cores
        hints.window_ms, hints.bytes_max = options.hint_window_ms, options.hint_bytes_max
        self.reviews_hints = options.reviews_hints
        self.journal.entries_max = options.journal_entries_max
        self.repairer.options = options.repair
        self.admission.hint_window_ms = options.hint_window_ms

    def use_document(self, document):
        """Go by this one from now on, which `follows` the one before."""
        self.membership.change_document(document)

    def tell_parts(self, document):
        me, count = self.membership.index, len(document.members)
        actor = actor_of(self.membership.me.node_id, self.membership.generation)
        plans = self.plans = plans_of(
            document, me, self.told if me == self.coordinator.roster.me else None, self.plans)
        self.told = document
        self.connected += [False] * (count - len(self.connected))
        self.timekeeper.use_members(count, me, {*document.surviving, me})
        if document.cluster_version >= CLOCK_SETTING:
            self.clock_jumps.use_setting(document.clock, me, {*document.surviving, me})
        self.know_time()
        self.coordinator.leases.gaps.is_new = (
            self.membership.generation == 1 and not self.membership.founding.has_data)
        self.coordinator.defaults.overlaps_syncs = document.cluster_version >= OVERLAPPED_SYNCS
        self.coordinator.sweeps.holds.go_with_votes = document.cluster_version >= HOLDS_IN_VOTES
        self.coordinator.leases.use_document(document)
        self.coordinator.leases.bypasses.note_unknown_levels()
        self.coordinator.use_members(list(document.counted_members), me, actor, plans)
        self.coordinator.affinity.use_members(list(document.present))
        gone = [member for member, standing in enumerate(document.standings) if standing.state == GONE]
        self.hints.use_members(count, gone)
        self.repairer.use_plans(plans, document.assignments, document.dead)
        self.mender.on_loss()
        self.repairer.transfers.use_document(document, me)
        self.logs.use_plans(plans, self.repairer.marks.lost)
        self.logs.seen_window.use_document(document)
        self.suspect_start.begin()
        self.moves.use_document(document, me)
        self.standings.use_members(list(document.present))
        for member in gone:
            self.update_alive(member)
        self.coordinator.go_on()

    def oldest_undelivered(self, partition):
        """Return the oldest timestamp that a hint, an entry of a partition's commit logs or a long copy may
        still bring to a replica, or 0."""
        logged_hlc = 0 if partition is None else self.logs.oldest_hlc(partition)
        hinted_hlc = self.hints.oldest_hlc()
        return min(filter(None, (hinted_hlc and start_of_run(hinted_hlc, self.env.clock), logged_hlc,
                                 *self.replica.copying)), default=0)

    def change_topology(self, change, done):
        """See Register.change."""
        self.register.change(change, done)

    def offer_steps(self, steps, pause_ms):
        """See Gathering.offer."""
        return self.gathering.offer(steps, pause_ms)

    def exchange(self, member):
        """Whoever of the two has the older document is given the newer one."""
        self.membership.meet([member])

    # -- time ---------------------------------------------------------------------------------

    def tick(self):
        """In a turn: every 10 ms or so, and less often while nothing is under way or the node `is_calm`."""
        now_ms = self.env.monotonic_ms
        self.coordinator.tick(now_ms)
        self.replica.indexes.tick()
        if self.membership.document is None or self.env.broken_invariant:
            return
        self.register.tick()
        if not self.is_sure:
            return
        self.upkeep.tick(now_ms)
        self.repairer.tick()
        self.mender.tick()
        self.moves.tick(now_ms)
        self.gathering.tick(now_ms)
        self.standings.tick()
        if now_ms >= self.hints_ms:
            self.hints_ms = now_ms + HINTS_MS
            self.hints.retry()
            self.clock_jumps.follow_step()
            self.certain_time.observe(now_ms)
            if self.reviews_hints and self.marker_time().now_ms:
                self.hint_review.tick(now_ms)

    def is_calm(self):
        """Return whether five ticks a second are enough, beside those of `Coordinator.tick_requests`: no
        member is missing or far away, and no part waits for a tick to take its next step."""
        document, standings, coordinator = self.document, self.standings, self.coordinator
        return (document is not None and document.is_at_rest and not document.unsettled
                and len(standings.living) == len(standings.others) and standings.disk_judge.is_at_rest
                and self.env.steady_ms() >= coordinator.leases.holder.distant_ms
                and not (standings.demoted or standings.reviews.welcomes or self.register.wishes
                         or self.gathering.offers or self.repairer.rate.later or self.mender.work
                         or self.repairer.has_backlog or coordinator.behind.requests
                         or coordinator.behind.frames))

    def on_clock_changed(self):
        self.know_time()
        self.events.on_clock_changed()

    def propose_clock(self, done):
        self.register.change(lambda document: with_clock(document, self.clock_jumps.wanted_setting()), done)

    def trust_clock(self):
        """An operator says that the time is right, while most members are down."""
        self.clock_jumps.trust()
        self.know_time()
        self.certain_time.trust(self.env.monotonic_ms)

    def know_time(self):
        """Make timestamps and believe others' as soon as the time is agreed on."""
        clock = self.env.clock
        if self.timekeeper.agreed and not clock.agreed:
            stored = self.env.store.greatest_hlc()
            clock.agree(clock.now_ms, stored)
            if self.is_alone:
                clock.recover(stored)
            self.coordinator.leases.bypasses.note_unknown_levels()

    @property
    def is_alone(self):
        """Nobody else has any of the data, or will soon."""
        return len(self.document.present) == 1

    def garbage(self):
        """(ms, hlc): what a compaction may leave out: what expired before the time, and tombstones, both
        only below the hlc. A tombstone hides what other replicas have, too, until it is proved that all have
        the tombstone."""
        if self.document is None:
            return 0, 0
        if self.is_alone and not self.replica.has_items:       # a head has to outlast them up to the line
            return self.env.clock.now_ms, self.env.clock.last + 1
        return self.repairer.garbage()

    def marker_time(self) -> Reading:
        """Return the time by which expired strings shrink to markers. Any thread may ask."""
        return Reading() if self.told is None else self.certain_time.reading

    # -- a broken invariant (Environment.halt) ------------------------------------------------

    def halt(self):
        """Its caller is in the middle of a change, so all that can wait is left to a turn of its own."""
        self.coordinator.leases.holder.give_back()
        self.membership.stop()
        self.env.call_later(0, self.withdraw)

    def withdraw(self):
        """End what is under way, as if all other nodes had been lost."""
        self.events.on_halt(self.env.broken_invariant)
        for member in range(len(self.connected)):
            self.coordinator.set_alive(member, False)
        for leader in list(self.logs.leaders.values()):
            leader.drain()

    # -- who can be asked ---------------------------------------------------------------------

    def connection_is(self, member, stands):
        """Whether requests get to a member and its answers back, as far as connections tell."""
        self.connected[member] = stands
        self.update_alive(member)

    def is_down(self, member):
        """Return whether no other member hears of this one either, as far as gossip tells."""
        detector = self.membership.detector
        return detector.states[member] == DOWN or detector.is_gone(member)

    def update_alive(self, member):
        """That a member cannot be reached is no evidence that it is down, while it was never met."""
        about = self.membership
        met = about.table.rows[member].heartbeat > 0
        self.coordinator.roster.set_gone(member, met or about.detector.states[member] == DOWN)
        self.coordinator.set_alive(member, self.connected[member] and bool(about.alive[member]))
        self.standings.look_at_members()

    # -- what the membership tells ------------------------------------------------------------

    def on_document(self, document):
        if not self.is_sure and not self.membership.founded:
            self.register.on_document()
            self.make_sure()
            return
        self.is_sure = True
        self.tell_parts(document)
        self.env.keep(DOCUMENT_FILE, document.json, lambda: self.is_saved(document))
        self.register.on_document()
        self.events.on_document(document)

    def make_sure(self):
        """A node that comes with an empty disk may have been given an old document, by somebody who slept, in
        which it is among those who decide about a key. It serves nothing before it knows better."""
        if not self.is_asking:
            self.is_asking = True
            self.register.confirm(self.has_asked)

    def has_asked(self, sentence):
        self.is_asking = False
        if sentence:
            self.make_sure()               # too few answer: it goes on asking
        else:
            self.is_sure = True
            self.on_document(self.membership.document)

    def is_saved(self, document):
        self.repairer.saved_epoch = document.epoch

    def on_removed(self, document):
        self.env.keep(DOCUMENT_FILE, document.json, lambda: self.events.on_removed(document))

    def has_handed_over(self):
        """Whether no hints for others are left here."""
        return self.hints.is_empty()

    def on_change(self, member, before, now):
        if self.document is None:
            return
        self.update_alive(member)
        self.events.on_change(member, before, now)

    def on_address(self, member, place):
        self.events.on_address(member, place)

    def on_adopt(self, node_id, generation):
        """Who writes the new id down syncs the log before: else a crash makes an empty disk a full one."""
        self.env.store.has_room()
        note_lost_disk(self.env.store, self.env.clock)
        self.events.on_adopt(node_id, generation)

    def on_unprepared(self):
        self.events.on_unprepared()

    def on_outdone(self, generation):
        self.events.on_outdone(generation)

    def on_refusal(self, sentence):
        self.events.on_refusal(sentence)


def plans_of(document, me, older=None, plans=()):
    """A Plan of each partition, as one member sees it. Those of an `older` document hold where nothing that
    they say has changed: most documents move a few partitions."""
    members, dcs = document.members, [member.dc for member in document.members]
    same = older is not None and (older.members, older.standings, older.target) == (
        members, document.standings, document.target)
    return [plans[partition] if same and where == older.assignments[partition] else
            Plan(partition, written := where.written, partial(document.fallbacks, partition),
                 map(dcs.__getitem__, written), me, dcs[me], where, len(document.target[partition]))
            for partition, where in enumerate(document.assignments)]
