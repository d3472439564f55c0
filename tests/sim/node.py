"""One node: the real ClusterNode and engine, in an environment of virtual things.

A turn is what the shell's driver does in one round of its loop: take what has arrived, append all of it
to the log with one write, and only then let frames and replies leave. With `appendfsync always`
the node itself holds what must wait for a sync, and syncs only when it wants to or a second has passed.

A lost disk is noted before anybody is answered, as in the shell. A walk's scan is done at once, since a
snapshot does not change; its result comes later. With Options.gossip the membership runs, and its detector
says whether a member that has a connection is alive; without, the network tells what one would have noticed.
"""

from contextlib import suppress
from functools import partial
from types import SimpleNamespace

from cluster.centre_relay.receiver import NEVER_HELD
from cluster.environment import Environment
from cluster.leases.limit import FILE as LEASE_LIMIT_FILE
from cluster.members import membership
from cluster.members.clock_jumps import FILE as CLOCK_STEP_FILE
from cluster.members.system_time import FILE as CLOCK_REACHED_FILE
from cluster.node import ClusterNode, Options
from cluster.placement.keys import HINTS_FIRST
from cluster.repair.anti_entropy import Options as RepairOptions
from cluster.repair.watermarks import note_lost_disk
from cluster.standing.standings import Standings
from cluster.storage.part_search import PartSearch
from cluster.topology.voter import FILE as VOTES
from cluster.versions.hlc import Clock
from engine.errors import DamagedFile, DiskFull
from resp_kv.shell.expiry.markers import MarkerFilter
from resp_kv.shell.storage.cluster_items import ClusterItemFilter
from resp_kv.shell.storage.store import EngineStore
from tests.sim.clock import Timer
from tests.sim.promises import PromiseStore
from tests.sim.shipping import use_tables
from tests.sim.stored import record_of

TICK_MS = 10
SYNC_MS = STEPS_MS = 1000
WALK_MS = UNHURRIED_MS = 5
FILE_MS_MAX = 20
PROPOSE_MS, ANSWER_MS = 100, 4000          # as much sooner as everything


class Unranked(Standings):
    """Demotes nobody. Safety must not depend on that, but a demoted replica asks for no lease."""

    __slots__ = ()

    def apply(self, changed=0):
        pass


class Node(Environment, membership.Events):
    # Attributes in a dict are slow to reach in a subclass of a compiled class.
    __slots__ = ("world", "loop", "machine", "engine", "number", "generation", "chance", "inbox", "frames",
                 "answers", "replies", "waking", "stopped", "syncing", "stepped", "whole",
                 "coordinator", "members", "receiver", "repairer", "unhurried")
    clock_class = Clock

    def __init__(self, world, machine, engine):
        self.world, self.machine, self.engine = world, machine, engine
        self.number, self.generation = machine.number, machine.generation
        self.random = world.stream(f"node {self.number} generation {self.generation}")
        self.loop, self.chance = world.loop, self.random.random
        self.clock = self.clock_class(machine.wall_ms(), agreed=False)
        self.store = (PromiseStore if world.options.always else EngineStore)(engine)
        if machine.emptied:
            self.note_lost_disk()
        self.monotonic_ms = world.loop.now_ms - machine.asleep_ms
        self.inbox, self.frames, self.answers, self.replies = [], [], [], []
        self.unhurried = {}                # member -> the frames that wait for the next one
        self.files = []                    # that are still to be written
        self.reached = {}                  # without gossip: member -> whether it is
        self.waking = self.loading = self.stopped = False
        self.syncing = self.stepped = None
        self.build()
        if machine.is_suspect:
            self.after(0, self.deliver, self.note_suspect_start)
        world.canary.started(self)
        self.after(self.random.uniform(0, TICK_MS), self.tick)
        self.after(self.random.uniform(0, SYNC_MS), self.sync_every_second)

    def build(self):
        options, document = self.world.options, self.machine.document
        me = (self.world.members if document is None else document.members)[self.number]
        self.members = () if document is None else document.present        # with whom it exchanges frames
        self.whole = ClusterNode(
            self, me._replace(disk=self.machine.disk_name), self.generation,
            self.options(), document=document, votes=self.machine.files.get(VOTES, b""),
            seeds=list(self.world.numbers)[:options.founders] if options.changes else (),
            gossip=membership.Options(period_ms=options.gossip_ms), events=self,
            lease_limit=self.machine.files.get(LEASE_LIMIT_FILE),
            clock_step=self.machine.files.get(CLOCK_STEP_FILE),
            clock_reached=self.machine.files.get(CLOCK_REACHED_FILE),
            is_suspect=self.machine.is_suspect and self.world.canary.suspects())
        self.replica, self.coordinator = self.whole.replica, self.whole.coordinator
        self.use_centre_relay(self.coordinator.roster.centre_relay)
        self.whole.standings.disk_judge.disk = self.machine.disk
        self.engine.schedule.make_filter = self.make_filter
        self.hints, self.repairer, self.locks = self.whole.hints, self.whole.repairer, self.whole.locks
        if options.tables:
            use_tables(self)
        if not options.ranking:
            self.whole.standings.__class__ = Unranked
        if options.sharing:
            self.coordinator.leases.holder.reads_a_write = self.coordinator.leases.holder.reads_min = 0
        self.whole.moves.pauses_ms = PROPOSE_MS, PROPOSE_MS
        self.repairer.questions.answer_ms = ANSWER_MS
        for part in self.repairer.parts.values():
            # The product lets clients have the first ten seconds for themselves; a run is that long.
            part.due_ms = self.monotonic_ms + self.random.uniform(0, options.repair_interval_ms)
        if options.gossip:
            self.whole.membership.start()

    def use_centre_relay(self, relay):
        self.receiver, relay.receiver.deliver = relay.receiver, self.frame_arrives
        relay.sender.frame_bytes_min = self.world.options.relayed_bytes_min

    def make_filter(self, probe, now_ms):
        items = ClusterItemFilter(probe, len(self.whole.plans))
        if not self.world.options.markers:
            return items
        self.whole.certain_time.observe(self.monotonic_ms)     # as early as any server may shrink
        return MarkerFilter(items, probe, self.whole.marker_time())

    def note_lost_disk(self):
        self.store.has_room()
        note_lost_disk(self.store, self.clock)
        self.engine.commit()
        self.engine.sync()

    def note_suspect_start(self):
        """As in the shell, the next start is suspect too unless the store has synced what follows."""
        start = self.whole.suspect_start
        if start.is_pending:
            self.call_later(TICK_MS, self.note_suspect_start)
        elif start.is_stored:
            self.store.commit()
            self.engine.sync()
            self.machine.is_suspect = False

    def options(self):
        options = self.world.options
        return Options(
            write_timeout_ms=options.write_ms, sloppy=options.sloppy, sloppy_spread=options.sloppy,
            wait_for_sync=options.always,
            hint_window_ms=options.hint_window_ms, hint_bytes_max=1 << 30 if options.hints else 0,
            lease_reads=options.lease_reads, repair=RepairOptions(
                options.repair_rate, options.repair_interval_ms, options.drop_delay_ms))

    def stop(self):
        self.stopped = True
        self.coordinator.abandon()
        self.world = self.store = self.replica = self.coordinator = self.engine = None
        self.whole = self.hints = self.repairer = self.receiver = None
        self.inbox, self.locks, self.syncing = [], None, None

    # -- the doors of Environment --------------------------------------------------------------

    def send_frame(self, member, frame):
        link = self.world.network.link(self.number, member)
        if link is None:
            return False
        if self.unhurried:
            self.frames += self.unhurried.pop(member, ())
        self.frames.append((link, frame))
        return True

    def send_frame_soon(self, member, frame):
        """As in the shell, it leaves with any other frame for that member, or after UNHURRIED_MS."""
        waiting, count = self.unhurried.pop(member, []), len(self.frames)
        is_sent = self.send_frame(member, frame)
        if len(self.frames) > count and all(link != self.frames[-1][0] for link, _ in self.frames[:count]):
            if not waiting:
                self.call_later(UNHURRIED_MS, partial(self.send_unhurried, member, waiting))
            waiting.append(self.frames.pop())
        if waiting:
            self.unhurried[member] = waiting
        return is_sent

    def send_unhurried(self, member, waiting):
        if self.unhurried.get(member) is waiting:
            self.frames += self.unhurried.pop(member)

    def answer_frame(self, link, frame):
        if self.world.options.always:
            self.store.check_answer(self, frame)
        self.answers.append((link, frame))

    def steady_ms(self):
        return int(self.loop.now_ms * self.machine.pace)

    def hardware_us(self):
        return int(self.loop.now_us * (1 + self.machine.drift)) + self.number * 10**9

    def load_soon(self):
        if not self.loading:
            self.loading = True
            self.after(self.random.uniform(0.1, self.world.options.load_ms), self.machine.disk.read_in_thread,
                       self.loaded)

    def walk(self, walk, done):
        work = self.store.walk(walk)
        if self.machine.disk.kind == "hanging reads" and not self.machine.disk.refuses:
            self.machine.disk.read_in_thread(partial(self.finish_walk, work, walk, done))
        else:
            self.finish_walk(work, walk, done)

    def finish_walk(self, work, walk, done):
        work.run()
        work.close()
        if isinstance(walk, PartSearch) and not walk.found:    # runs without such parts keep their histories
            done(walk)
        else:
            self.after(self.random.uniform(0.1, WALK_MS), self.deliver, done, walk)

    def send_gossip(self, address, payload):
        self.world.network.gossip(self, self.world.numbers[address], payload)
        return True

    def keep(self, name, content, then):
        """One file after the other, as the shell does it; what a crash leaves out was never there."""
        self.files.append((name, content, then))
        if len(self.files) == 1:
            self.after(self.random.uniform(0.2, FILE_MS_MAX), self.write_file)

    def write_file(self):
        name, content, then = self.files.pop(0)
        self.machine.files[name] = content
        self.deliver(then)
        if self.files:
            self.after(self.random.uniform(0.2, FILE_MS_MAX), self.write_file)

    def call_later(self, delay_ms, callback):
        timer = Timer(callback)
        self.loop.call_later(delay_ms, self.fire, timer)
        return timer

    def fire(self, timer):
        if timer.callback is not None and not self.stopped:
            self.deliver(timer.callback)

    def after(self, delay_ms, callback, *args):
        """Not as a turn."""
        self.loop.call_later(delay_ms, self.guarded, callback, args)

    def guarded(self, callback, args):
        if not self.stopped:
            callback(*args)

    # -- turns ---------------------------------------------------------------------------------

    def deliver(self, action, *args):
        """Something has arrived: a frame, a client's command, the end of a read or a sync."""
        self.inbox.append((action, args))
        self.wake()

    def wake(self):
        if not self.waking and not self.machine.paused and self.inbox:
            self.waking = True
            self.loop.call_later(0.01 + 0.19 * self.chance(), self.turn)

    def turn(self):
        self.waking = False
        if self.stopped or self.machine.paused:
            return
        self.world.running = self
        self.read_clock()
        inbox, self.inbox = self.inbox, []
        try:
            self.engine.write_room()
        except DiskFull:
            pass
        for action, args in inbox:
            if args:
                action(*args)
            else:
                action()                   # the cheaper call
        self.end_turn()

    def read_clock(self):
        keeper = self.whole.timekeeper
        correction_ms = keeper.correction_ms
        now_ms = self.monotonic_ms = self.loop.now_ms - self.machine.asleep_ms
        self.clock.now_ms = keeper.now_ms(self.machine.wall_ms(), now_ms)
        if keeper.correction_ms != correction_ms:
            self.whole.clock_jumps.note_jump(correction_ms - keeper.correction_ms)

    def doubts_time(self):
        timekeeper = self.whole.timekeeper
        return not timekeeper.agreed or timekeeper.correction_ms != 0

    def clock_is_heard(self, member, report):
        self.read_clock()
        self.whole.clock_jumps.hear(member, report)

    def end_turn(self):
        engine = self.engine
        self.coordinator.depart()
        self.store.commit()
        commits = self.coordinator.commits
        self.world.canary.ends_turn(self)
        commits.committed(engine.written_position, engine.synced_position)
        if engine.dirty() or (self.world.options.always and commits.has_uncommitted()):    # the next turn's
            self.deliver(self.nothing)
        self.note_turn()
        if self.replies:
            self.world.watch_turn(self)
        if self.frames:
            frames, self.frames = self.frames, []
            for (link, epoch), frame in frames:
                self.world.network.transmit(link, epoch, False, frame)
        if self.answers or self.replies:
            self.let_answers_leave()
        self.run_steps()
        if commits.waits_for_sync:
            self.begin_sync()

    def note_turn(self):
        """The log has the writes of the turn: `replies` may be added to."""

    def nothing(self):
        pass

    def let_answers_leave(self):
        answers, self.answers, replies, self.replies = self.answers, [], self.replies, []
        for (link, epoch), frame in answers:
            self.world.network.transmit(link, epoch, True, frame)
        for operation, outcome in replies:
            self.world.reply(self, operation, outcome)

    def run_steps(self):
        """Most turns write nothing, and leave the engine nothing new to do."""
        state = self.engine.written_position, self.monotonic_ms // STEPS_MS
        if self.chance() < self.world.options.seal_chance:
            with suppress(DiskFull):
                self.engine.seal()
        elif state == self.stepped:
            return
        self.stepped = state
        garbage = self.world.garbage(self)
        if self.machine.disk.is_sound and self.engine.step_wanted(*garbage):
            self.run_all_steps(garbage)

    def run_all_steps(self, garbage):
        try:
            self.engine.run_steps(*garbage)
        except DamagedFile as error:
            self.store.damage.meet(error)
            self.stepped = None

    def tick(self):
        if self.stopped:
            return
        if not self.machine.paused:
            self.inbox.append((self.tick_parts, ()))
            if not self.waking:
                self.turn()
        idle_ms = self.world.options.idle_tick_ms[self.world.faults.healed]
        self.loop.call_later(TICK_MS if self.coordinator.requests.under_way else idle_ms, self.tick)

    def tick_parts(self):
        self.whole.tick()

    # -- what arrives --------------------------------------------------------------------------

    def frame_is_read(self, member, link, frame):
        if self.receiver.queues and link in self.receiver.queues and frame[8] not in NEVER_HELD:
            self.receiver.hold(link, frame)
        else:
            self.frame_arrives(member, link, frame)

    def frame_arrives(self, member, link, frame):
        if member not in self.members or self.world.canary.tampers(self, member, link, frame):
            return
        self.coordinator.receive_bytes(member, link, frame)

    def gossip_arrives(self, member, payload):
        if self.world.upgrade.loses(self.number, payload):
            return
        reply = self.whole.membership.receive(self.world.members[member].node_id, payload)
        if reply is not None:
            self.world.network.gossip(self, member, reply)

    def gossip_is_refused(self, member):
        if member in self.members:
            self.whole.membership.note_refused(member)

    def on_document(self, document):
        self.machine.document, self.members = document, document.present
        self.world.epochs.learnt(document)
        self.world.trace.note(f"node {self.number}", f"epoch {document.epoch}", document.digest)
        self.world.moves.check_arrivals(self, document)
        self.world.canary.has_document(self)

    def on_store_unfit(self):
        self.after(0, self.machine.replace_store)

    def on_removed(self, document):
        self.world.epochs.learnt(document)
        self.after(0, self.machine.retire)

    def on_change(self, member, before, now):
        self.world.trace.note(f"node {self.number}", f"member {member}: {now}, was {before}")
        if member in self.reached:
            self.member_is(member, self.reached[member])       # the network knows better

    def member_is(self, member, stands):
        if self.world.options.gossip:
            if stands:
                self.whole.membership.note_contact(member)
            self.whole.connection_is(member, stands)
            return
        self.reached[member] = stands
        self.coordinator.roster.set_gone(member, True)
        self.coordinator.set_alive(member, stands)
        self.whole.standings.look_at_members()

    def loaded(self):
        self.loading = False
        work = self.store.take_work()
        if work is not None:
            work.run()
            self.store.install(work)
        super().loaded()

    # -- syncing the log -----------------------------------------------------------------------

    def sync_every_second(self):
        self.begin_sync()
        self.after(SYNC_MS, self.sync_every_second)

    def begin_sync(self):
        if self.syncing is not None or self.machine.paused:
            return
        sync = self.engine.take_sync()
        if sync is not None:
            self.syncing, self.sync_began_us = sync, self.loop.now_us
            slow = self.random.random() < self.world.options.slow_syncs
            took_ms = self.machine.sync_ms or (
                self.random.uniform(20, 200) if slow else self.random.uniform(0.2, 4))
            self.sync_usec = int(1000 * took_ms)
            self.world.longest_sync_ms = max(self.world.longest_sync_ms, took_ms)
            self.after(took_ms, self.sync_runs, sync, self.world.loop.now_us)
        elif self.coordinator.commits.waits_for_sync:      # a flush has done it
            self.deliver(self.coordinator.commits.synced, self.engine.synced_position)

    def running_sync_ms(self):
        return 0 if self.syncing is None else (self.loop.now_us - self.sync_began_us) // 1000

    def sync_runs(self, sync, taken_us):
        sync.run()
        self.machine.synced_us = taken_us
        self.deliver(self.sync_ends, sync)

    def sync_ends(self, sync):
        self.syncing = None
        self.engine.finish_sync(sync)
        self.coordinator.commits.synced(self.engine.synced_position)

    # -- for the checkers ----------------------------------------------------------------------

    def line_of(self, stored):
        plan = self.coordinator.roster.plan_for(stored)
        return self.repairer.marks.line(plan.partition) if plan.mine >= 0 else 0

    def record(self, stored):
        """Of what was swept the replica remembers that it was deleted then."""
        record, sweeps = record_of(self.store, stored), self.replica.sweeps()
        if not sweeps or stored[0] >= HINTS_FIRST or (
                record is not None and (record.hlc, record.actor) >= sweeps[0][1:]):
            return record
        _, hlc, actor = sweeps[0]
        return SimpleNamespace(hlc=hlc, actor=actor, deadline_ms=0, annotation=0, deleted=True, value=b"")
