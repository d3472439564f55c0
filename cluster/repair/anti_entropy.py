"""Anti-entropy: replicas of a partition compare what they hold, and make it the same. Always on.

    when      each partition once an interval; soon after a replica came back; at once when asked (KV.REPAIR)
              or when this node's data of it was lost; soon where a gap makes reads dear (leases/gaps.pyx);
              more often while much garbage waits for the proof
    who       the first replica that lives runs the round (round.py) of a partition, with one session
              (exchange.py) after the other; a node that is being refilled runs its own
    how fast  as rate.py permits; few rounds at a time; scans yield

This file says when and who. A session asks (questions.py), the other side answers and keeps nothing in
between (answers.py), records that come in are stored (absorption.py); part.py is what a node knows of one
partition. Nothing here waits: all goes on when a frame comes, a walk ends or `tick` is called (every 10 ms
or so).

Two nodes that both take themselves for the first replica that lives both run rounds, which costs bytes and
harms nothing: merging is idempotent, watermarks only rise, and each round proves by itself.

Sources: DeCandia et al., "Dynamo", 2007, section 4.7; ScyllaDB's tombstone_gc=repair (a tombstone goes after
a repair in which all replicas took part, not after a grace time).
"""

from typing import NamedTuple

from cluster.bus.wire import frame_of
from cluster.placement.assignment import AT_REST, FILLING
from cluster.placement.moving import is_first_copy
from cluster.repair.absorption import Absorption
from cluster.repair.answers import Answers
from cluster.repair.fetch import has_lost
from cluster.repair.format import (
    ANSWER,
    COMPLETE,
    ENDLESS,
    IDLE,
    KNOWN,
    KNOWS,
    SETTLED,
    BadRepair,
    Message,
    decode_message,
)
from cluster.repair.line_check import LineCheck
from cluster.repair.part import Part
from cluster.repair.questions import Questions
from cluster.repair.rate import Rate
from cluster.repair.round import OTHER_REPLICAS, Round
from cluster.repair.tenures import Tenures
from cluster.repair.transfers import Transfers
from cluster.repair.watermarks import Watermarks
from cluster.storage.zones import OWN_RECORDS

SCHEDULE_MS = 200
ROUNDS_MAX = 2             # at the same time
URGENT_ROUNDS_MAX = 4      # of partitions that somebody waits for
RETRY_MS = 10_000          # after a round that did not verify
ASKED_RETRY_MS = 1000      # the same, while an operator waits ...
ASKED_TRIES = 10           # ... for so many rounds: a replica may be back in a moment
COMING_RETRY_MS = 200      # of a partition on its way here: the other side hears of that in a moment
EARLY_TRIES = 3
SOURCE_TRIES = 8           # with one group of sources, then with the next
RETURN_MS = 2_000          # within which partitions of a member that came back are looked at
FIRST_MS = 10_000          # after the start; scans of everything should not meet the clients' rush
SPREAD_MS = 60_000
HINTS_FIRST_MS = 1_000
DOUBT_MS = 60_000          # until then the first replica has compared it, most often
GAP_PAUSE_MS = 60_000      # between two rounds of a partition for the sake of readers
DRIFT_MS = 1_000
HASTE = 10                 # times as many rounds while garbage waits for them


class Options(NamedTuple):
    rate_bytes: int = 8 << 20       # 0: no limit
    interval_ms: int = 600_000
    drop_delay_ms: int = 60_000     # data of a partition that is elsewhere now
    limits_tables: bool = False     # the rate holds for them too (cluster/shipping)

    def at_rate(self, rate_bytes):
        """Return the options for a value of repair-rate-limit. None is `auto`."""
        return self if rate_bytes is None else self._replace(rate_bytes=rate_bytes, limits_tables=True)


def is_early_refill(part):
    """Whether a partition was lost here, and at most its first tries have failed, as they do in a start."""
    return part.refilling and not part.comes and part.source <= EARLY_TRIES


class Repairer:
    """`coordinator` tells who is alive.

    `hold_back(partition) -> hlc or 0`: nothing from this timestamp on may be verified, since this node
    keeps a hint of it; None: of any partition, also of those that are not here."""

    def __init__(self, coordinator, hold_back, options=None):
        self.coordinator, self.hold_back = coordinator, hold_back
        self.options = options or Options()
        self.env, self.replica, self.clock = coordinator.env, coordinator.replica, coordinator.clock
        self.store = self.replica.store
        self.marks, self.parts, self.assignments, self.dead = None, {}, (), frozenset()
        self.rate = Rate(coordinator, self.options.rate_bytes)
        self.lacks_room = False                 # the folder is at its bound for a moment: nothing is taken in
        self.questions, self.answers = Questions(self), Answers(self)
        self.tenures, self.transfers = Tenures(self), Transfers(self)
        self.excused = set()                    # members that are down, and that an operator has given up
        self.shipping = None                    # the node sets it (cluster/shipping)
        self.suspect_start = None               # and this (suspect.py)
        self.saved_epoch = 0                    # of the topology document that is on the disk
        self.runs_commands = lambda partition: False
        self.settles_centre = lambda partition, since: False
        self.next_schedule_ms = 0
        self.has_backlog = False           # rounds wait for others to end, and then for a tick
        self.line_check = None                  # from the first tick on
        self.living, self.plans = [], []
        self.sent_bytes = self.received_bytes = self.records_in = self.records_out = 0
        self.rounds = self.verified_rounds = self.sessions = 0

    def use_plans(self, plans, assignments, dead=()):
        """Where each partition is, of which there are always as many. What is known of those that stay here
        lives on; one whose replicas are other ones now is to be compared. `dead`: members that never come
        back."""
        is_first, self.assignments = self.marks is None, assignments
        before, self.plans = self.plans or [None] * len(plans), list(plans)
        self.use_dead(frozenset(dead))
        if is_first:
            self.marks = Watermarks(self.store, self.clock, self.replica, len(plans))
        self.living += [self.coordinator.roster.is_alive(member)
                        for member in range(len(self.living), len(self.coordinator.roster.members))]
        for plan, where in zip(plans, assignments):
            if plan is before[plan.partition]:
                continue
            part = self.parts.get(plan.partition)
            if plan.mine < 0:
                if part is not None:
                    part.use_plan(plan, where)
                    self.tenures.leave(self.parts.pop(plan.partition))
                else:
                    self.tenures.stay_away(plan, where, len(plans), is_first)
                continue
            if part is None:
                part = self.add_part(plan, where, len(plans))
            elif part.use_plan(plan, where):
                part.error, part.due_ms = OTHER_REPLICAS, self.env.monotonic_ms
            self.tenures.look_at(part, is_first)

    def use_dead(self, dead):
        """Who waited for one of them waits no more."""
        if dead != self.dead:
            self.dead = dead
            for part in self.parts.values():
                if part.refilling:
                    part.due_ms = self.env.monotonic_ms

    def add_part(self, plan, where, partitions):
        part = self.parts[plan.partition] = Part(
            self.env, self.replica, plan, where, self.coordinator.roster.me, partitions, self.marks)
        self.replica.note_compared(plan.partition, self.settled_hlc())     # before a restart, or by others
        spread_ms = self.env.random.random() * min(SPREAD_MS, self.options.interval_ms)
        part.due_ms = self.env.monotonic_ms + (0 if part.asked else FIRST_MS + spread_ms)
        return part

    # -- for operators and for the shell ------------------------------------------------------

    def repair(self, partition=None):
        """Start rounds of one partition or of all that are here; how many. KeyError: not here.

        A partition that waits already keeps its place, or repeated requests would starve the last ones."""
        parts = list(self.parts.values()) if partition is None else [self.parts[partition]]
        for part in parts:
            part.asked, part.tries = True, 0
            part.due_ms = min(part.due_ms, self.env.monotonic_ms)
        return len(parts)

    def hasten(self):
        """Shorten the interval of the next rounds: purging waits for them, and would free much space."""
        for part in self.parts.values():
            if part.error is None and part.round is None:
                rest_ms = self.options.interval_ms / HASTE - (self.clock.now_ms - part.proved_ms)
                part.due_ms = min(part.due_ms, self.env.monotonic_ms + max(0, rest_ms))

    def garbage(self):
        """(ms, hlc): a compaction may leave out what expired before the time and tombstones, both only
        below the hlc. The line's own time judges expiry, so that all replicas agree about it. Hints are
        records, too, and the hint of a delete is a tombstone."""
        line_hlc = self.marks.least_line(self.parts)
        held = self.hold_back(None)
        if line_hlc is None:
            return self.clock.now_ms, held or self.clock.last + 1
        return line_hlc >> 16, min(line_hlc, held or ENDLESS)

    def has_filled(self, partition):
        """Whether a partition that comes to this node is whole here."""
        return self.has_copied(partition) and not has_lost(self.store, *self.parts[partition].bounds)

    def has_copied(self, partition):
        """The same, whatever damaged blocks have taken since."""
        part = self.parts.get(partition)
        return part is not None and not part.closed and not part.refilling

    def has_lost_own_records(self):
        return any(self.store.has_lost(*zone) for zone in OWN_RECORDS)

    def knows(self, partition, since):
        """KNOWS, IDLE, COMPLETE and SETTLED bits (format.py). A lease of an earlier epoch must be over, also
        one that this node has forgotten in a restart."""
        grantor = self.coordinator.leases.grantor
        is_known = partition < len(self.assignments) and self.saved_epoch >= since and (
            self.assignments[partition].since >= since
            and not grantor.is_given(partition, since) and self.env.steady_ms() >= grantor.free_ms)
        return (KNOWS * is_known | IDLE * (not self.runs_commands(partition))
                | COMPLETE * (is_known and self.has_filled(partition))
                | SETTLED * self.settles_centre(partition, since))

    def compare_epochs(self, member, message):
        """Whether the other knows the partition where this node knows it. If not, one of them will soon."""
        if message.step == KNOWN or message.partition >= len(self.assignments):
            return True
        since = self.assignments[message.partition].since
        if message.since > since:
            self.coordinator.behind.ask(member)
        return message.since == since

    def name_of(self, member):
        return self.coordinator.roster.name_of(member)

    def progress(self):
        """Numbers by name, for KV.REPAIR and INFO."""
        parts = self.parts.values()
        return {
            "partitions": len(parts),
            "partitions_waiting": sum(part.asked and part.round is None for part in parts),
            "partitions_comparing": sum(part.round is not None for part in parts),
            "partitions_refilling": sum(part.refilling for part in parts),
            "partitions_unverified": sum(part.state == "unverified" for part in parts),
            "rounds": self.rounds, "rounds_verified": self.verified_rounds, "sessions": self.sessions,
            "sent_bytes": self.sent_bytes, "received_bytes": self.received_bytes,
            "records_sent": self.records_out, "records_received": self.records_in,
            "records_scanned": sum(part.scanned for part in parts), "late_writes_refused": self.replica.late,
            "records_from_the_future": self.replica.disbelieved,
            "partitions_held_up": len(self.suspect_start.held_up()),
        }

    # -- time ---------------------------------------------------------------------------------

    def tick(self):
        """Every 10 ms or so, in a turn of its own or in one that ends by sending what was sent."""
        now_ms = self.env.monotonic_ms
        if not self.clock.agreed:
            return
        if self.line_check is None:
            self.begin_to_repair()
        self.line_check.tick(now_ms)
        self.rate.bytes_a_second = self.options.rate_bytes
        self.rate.tick(now_ms)
        if now_ms >= self.next_schedule_ms:
            self.next_schedule_ms = now_ms + SCHEDULE_MS
            self.questions.give_up(now_ms)
            self.look_for_returned(now_ms)
            self.look_at_gaps(now_ms)
            self.tenures.tick(now_ms)
            self.shipping.tick()
            self.transfers.tick(now_ms)
            self.schedule(now_ms)

    def begin_to_repair(self):
        """The time is known: does what was proved before the start lie in the past?"""
        self.line_check = LineCheck(self)
        for part in self.parts.values():
            if self.marks.doubt(part.partition):
                part.tree.use_line(part.line_hlc)
                part.error = "its proof lay in the future"

    def safe_hlc(self, partition):
        """Writes stamped before this are stored by now wherever they ever will be, or refused."""
        return min(self.settled_hlc(self.clock.drift_ms_max), self.limit(partition))

    def settled_hlc(self, behind_ms=0):
        """What a clock that is so far behind this one stamped before this is no longer under way."""
        margin_ms = self.coordinator.defaults.write_timeout_ms + DRIFT_MS + behind_ms
        return max(0, self.clock.now_ms - margin_ms) << 16

    def limit(self, partition):
        """Nothing from here on may be verified, whoever runs the round: this node keeps hints of it, still
        writes it, or by its own clock it may be under way. So a clock that is ahead proves nothing of the
        future."""
        held = self.hold_back(partition)
        return min(held or ENDLESS, self.settled_hlc(), self.coordinator.settled.own.until_hlc)

    def promise_limit(self, partition):
        """Return the `limit`, below which this replica takes no new plain write from now on."""
        limit_hlc = self.limit(partition)
        self.replica.note_compared(partition, limit_hlc)
        return limit_hlc

    # -- rounds -------------------------------------------------------------------------------

    def look_for_returned(self, now_ms):
        for member, was in enumerate(self.living):
            alive = self.living[member] = self.coordinator.roster.is_alive(member)
            if alive:
                self.excused.discard(member)
            if alive and not was:
                for part in self.parts.values():
                    if member in part.others:
                        soon_ms = now_ms + self.env.random.random() * RETURN_MS * (not part.refilling)
                        part.due_ms = min(part.due_ms, soon_ms)

    def look_at_gaps(self, now_ms):
        """A round is worth its cost once it can prove a partition past the gap. Moves come first."""
        hindering = self.coordinator.leases.gaps.take_hindering()
        if hindering and any(where.stage != AT_REST for where in self.assignments):
            return
        for partition, gap_hlc in hindering.items():
            part = self.parts.get(partition)
            if part is not None and part.round is None and now_ms >= part.next_gap_ms and (
                    gap_hlc < self.safe_hlc(partition)):
                part.insists, part.next_gap_ms = True, now_ms + GAP_PAUSE_MS
                part.due_ms = min(part.due_ms, now_ms + self.env.random.random() * RETRY_MS)

    def has_work_due(self):
        """Return whether a round or a delayed action waits for the next ticks."""
        now_ms = self.env.monotonic_ms
        return bool(self.rate.later or self.shipping.copies or self.store.losses() or [
            part for part in self.parts.values()
            if part.due_ms <= now_ms and part.round is None and not part.closed])

    def schedule(self, now_ms):
        # All newcomers copy a founder's partitions in the same order, since each move waits for the last one.
        # A lost disk begins with the partition of database 0, often the largest, even after a failed try.
        due = [(not part.asked, 0 if is_first_copy(part.where) or is_early_refill(part) else part.due_ms,
                part.partition)
               for part in self.parts.values()
               if part.due_ms <= now_ms and part.round is None and not part.closed]
        self.has_backlog = bool(due)
        if not due:
            return
        running = sum(part.round is not None for part in self.parts.values())
        if running >= URGENT_ROUNDS_MAX:
            return
        for rest, _, partition in sorted(due):
            part = self.parts[partition]
            if running >= (ROUNDS_MAX if rest else URGENT_ROUNDS_MAX):
                return
            if rest and not part.insists and self.leader(part) != self.coordinator.roster.me:
                part.due_ms = now_ms + self.options.interval_ms
                continue
            if rest and self.hands_over(part):
                part.due_ms = now_ms + HINTS_FIRST_MS
                continue
            if rest and part.where.stage == FILLING:
                part.due_ms = now_ms + RETRY_MS     # nothing is proved before the newcomer is whole
                continue
            running += 1
            self.begin(part)
        self.has_backlog = False

    def hands_over(self, part):
        """Whether this node has hints under way to one of the replicas: what they will tell need not be
        looked for, and nothing as young as the oldest of them can be proved."""
        hints = self.coordinator.hints
        return hints is not None and any(member in hints.replays for member in part.others)

    def leader(self, part):
        return self.coordinator.roster.preferred(part.plan, 0, as_placed=True)

    def begin(self, part):
        members = part.others
        if part.refilling:
            members = self.with_near_source(part, self.sources_of(part))
        members = part.near_first(members)
        alive = [member for member in members if self.coordinator.roster.is_alive(member)]
        missing = [member for member in members if member not in alive]
        self.rounds += 1
        part.round = Round(self, part, alive, missing, self.safe_hlc(part.partition), self.round_ended)
        part.round.start()

    def sources_of(self, part):
        """Those to copy it from: one group after the other, and none with a member that is down if there is
        one. Where each group has lost somebody for good, all that is left is what the others have."""
        given_up = self.dead if part.comes else self.given_up()
        groups = [group for group in part.sources() if not given_up.intersection(group)] or [
            [member for member in part.where.readable if member != part.me and member not in given_up]]
        first = part.source // SOURCE_TRIES
        groups = [groups[(first + at) % len(groups)] for at in range(len(groups))]
        is_alive = self.coordinator.roster.is_alive
        return next((group for group in groups if all(map(is_alive, group))), groups[-1])

    def with_near_source(self, part, sources):
        """Add a replica of this data centre to sources that are all elsewhere. They are met all the same."""
        if any(map(part.is_near, sources)) or not part.waits_for_near:
            return sources
        near = [member for member in part.where.readable if member != part.me and part.is_near(member)
                and member not in self.dead and self.coordinator.roster.is_alive(member)]
        return near[:1] + sources

    def given_up(self):
        """Return the members that a replica which has lost data does not wait for."""
        return self.dead | self.excused

    def round_ended(self, ended):
        part, now_ms = ended.part, self.env.monotonic_ms
        part.round = None
        if not ended.is_overtaken:
            part.error = ended.error
        part.insists = part.error is not None
        asked_since = part.asked and not ended.asked
        interval_ms = self.options.interval_ms * (0.9 + 0.2 * self.env.random.random())
        if ended.error is None:
            self.verified_rounds += 1
            part.due_ms = now_ms + interval_ms
        else:
            part.source += 1
            # When somebody is missing it is its return that starts the next one, if that is still to come.
            absent = any(not self.coordinator.roster.is_alive(member) for member in ended.missing)
            part.due_ms = now_ms + (interval_ms if absent else min(interval_ms, RETRY_MS))
        part.asked = asked_since or part.refilling
        if asked_since:
            part.due_ms = now_ms
        elif ended.error is None and ended.leaves_proof:
            part.insists, part.due_ms = True, now_ms + RETRY_MS
        elif ended.spares_far:
            part.due_ms = now_ms + COMING_RETRY_MS * part.near_failures
        elif ended.error is not None and (part.comes or is_early_refill(part)):
            part.due_ms = now_ms + COMING_RETRY_MS
        elif ended.asked and ended.may_pass and part.tries < ASKED_TRIES:
            part.asked, part.due_ms = True, now_ms + ASKED_RETRY_MS
            part.tries += 1
        tries_again = ended.failed and part.due_ms <= now_ms + RETRY_MS
        part.awaited = ended.missing if part.refilling and not tries_again else []
        self.next_schedule_ms = 0

    def count(self, session):
        self.sessions += 1
        self.records_in += session.records_in
        self.records_out += session.records_out

    # -- watermarks ---------------------------------------------------------------------------

    def verify(self, part, verified_hlc, line_hlc):
        self.marks.verify(part.partition, verified_hlc, line_hlc)
        part.tree.use_line(part.line_hlc)
        part.proved_ms = self.clock.now_ms
        part.error, part.insists = None, False

    def meet_line(self, part, line_hlc):
        """Another replica may purge up to here."""
        if self.marks.meet(part.partition, line_hlc) and not part.parting:
            self.lost(part)
        part.tree.use_line(part.line_hlc)

    def meet_sweeps(self, sweeps):
        """Follow the sweeps that another replica knows. True: this node knows later ones."""
        known = {database: dot for database, *dot in self.replica.sweeps()}
        self.check_past(0, *[hlc for _, hlc, _ in sweeps])
        for database, hlc, actor in sweeps:
            if [hlc, actor] > known.get(database, [0, 0]):
                self.replica.sweep(database, hlc, actor)
        told = {database: dot for database, *dot in sweeps}
        return any(dot > told.get(database, [0, 0]) for database, dot in known.items())

    def not_told(self, partition, member):
        """A hint for another replica was dropped: only a comparison finds what it has missed."""
        self.doubt(partition, f"hints for {self.name_of(member)} were dropped")

    def refused(self, partition):
        """This node's own store took no write of a partition that it coordinated: nobody keeps a hint."""
        self.coordinator.hints.note_dropped(self.coordinator.roster.me, partition)
        self.doubt(partition, "this node's store refused a write")

    def doubt(self, partition, why):
        part = self.parts.get(partition)
        if part is not None and not part.insists:
            part.error, part.insists = why, True
            part.due_ms = min(part.due_ms, self.env.monotonic_ms + DOUBT_MS)

    def lost(self, part):
        part.asked, part.due_ms = True, self.env.monotonic_ms
        part.error = "its data was lost here"

    # -- what sessions and answers need -------------------------------------------------------

    def absorb(self, part, parcel, before_hlc, trusted, then):
        """Store a parcel's records as the rate permits; `then` as Absorption has it."""
        def absorbed(error, taken):
            if taken.records:
                self.shipping.note_absorbed(part, len(parcel))
            then(error or self.shipping.objection_to_records(part), taken)

        self.rate.spend(len(parcel), Absorption(self, part, parcel, before_hlc, trusted, absorbed).go_on,
                        part.share)

    def check_past(self, *timestamps):
        """Raise BadRepair for a watermark that is yet to come: who followed it would refuse all writes."""
        if not self.clock.agreed:
            raise BadRepair(self.clock.doubt(0))
        if self.is_ahead(max(timestamps)):
            raise BadRepair(f"a watermark is {(max(timestamps) >> 16) - self.clock.now_ms} ms ahead of "
                            "the clock here")

    def is_ahead(self, hlc: int) -> bool:
        return bool(hlc >> 16 > self.clock.now_ms + self.clock.drift_ms_max)

    def check_time(self, message):
        self.check_past(message.line_hlc, message.verified_hlc)

    # -- frames -------------------------------------------------------------------------------

    def receive(self, member, link, kind, token, body):
        """A frame of another node. Raises BadRepair: close the connection."""
        self.received_bytes += len(body)
        message = decode_message(body)
        if kind == ANSWER:
            self.questions.answered(member, token, message)
        else:
            self.answers.receive(member, link, token, message)

    def send(self, member, frame):
        """False: the member cannot be reached."""
        self.sent_bytes += len(frame)
        return self.coordinator.roster.is_alive(member) and self.env.send_to(member, frame)

    def reply(self, link, frame):
        self.sent_bytes += len(frame)
        self.env.answer_to(link, frame)

    def frame(self, kind, partition, token, step, status, content, is_partial=False):
        """The partition need not be one that is here."""
        part = self.parts.get(partition) or self.tenures.leaving.get(partition)
        marks = (0, 0, 0) if part is None else (
            part.line_hlc, part.verified_hlc, self.promise_limit(partition))
        if is_partial:
            marks = 0, 0, marks[2]
        since = self.assignments[partition].since if partition < len(self.assignments) else 0
        message = Message._make((step, status, partition, since, *marks, content))
        return frame_of(kind, body=message.encode(), request=token, sent_hlc=self.clock.last)
