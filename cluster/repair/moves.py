"""Partitions move, and whoever receives one takes the steps (cluster/placement/assignment.py).

    AT_REST ──▶ FILLING    the newcomer begins, when nothing of the partition is left on its disk; so many at
                           a time
    FILLING ──▶ FILLED     it has copied the partition (round.py), as a replica does that has lost its disk;
                           and its commit log has completed an entry among the old and the new replicas, as
                           has the log of each data centre that gains or loses a replica
    FILLED  ──▶ AT_REST    most of the old replicas have this stage on their disks: so no majority of them
                           answers a reader any more who has not heard of it. And who ran the commands of
                           the partition before runs none now
    FILLING ──▶ AT_REST    given up, by an old replica: the newcomer has been down for long. Not sooner: who
                           is impatient ends no move at all

A cluster that is founded on one node's data begins with moves that have several newcomers. The first of them
takes the steps, and asks the others whether they have copied the partition, too.

Members of which an operator has said that they are dead are waited for nowhere: whoever is left of the old
replicas has all that there is, and is all who could answer a reader.

**No step is taken while most of a partition's replicas are down**, since any request may have
asked others to stand in for them (sloppy quorum, quorum/stand_ins.py). What was acknowledged since may be
with these alone, as hints for whom they stand in for; and who stands in hangs on where the partition is. So
each step would send readers to somebody who knows of nothing, and a newcomer that has copied all replicas
would not have all.

Where nobody comes (a copy goes, replicas change places) the first of the new replicas that lives does all of
it. Before a copy goes, it sees to it that most of the others have everything (shrinking.py).

A step is a change of the topology document, proposed to those who decide; whether it was taken shows in the
document that comes. Every node reads and writes down each of them, all at the same moment, and clients wait
meanwhile. So documents are rare: many partitions go on in one, and a node asks for one less often while it
has clients, and the larger a document is. One voter gathers the steps of all nodes (topology/gathering.py). A
node that proposes its own does so less often the more nodes receive something, and the farther they are.
"""

from functools import partial

from cluster.placement.assignment import AT_REST, FILLED, FILLING
from cluster.placement.moving import begun, given_up, newcomers, next_replicas, stepped, went_on
from cluster.repair.format import COMPLETE, IDLE, KNOWN, KNOWN_MAX, KNOWS, SETTLED, encode_known
from cluster.repair.shrinking import Shrinking, are_most, loses_majority
from cluster.repair.standstill import Standstill
from cluster.timing import timers
from cluster.topology.upkeep import DEAD_AFTER_MS

LOOK_MS = 250
PAUSE_MS, BUSY_PAUSE_MS = 400, 1250        # between two documents: without clients, and beside them
SMALL_PARTITIONS = 1024    # with more of them the pause grows as the document does
PROPOSERS_MAX = 8          # for whom a node leaves time; more of them get into each other's way a little
BEGUN_MAX = 64             # partitions that are filled here, or wait for it
ASKED_MAX = 4 * KNOWN_MAX  # partitions about which one member is asked at a time


class Moves:
    """`propose(change, done)`: have the next topology document made; change(document) gives it, or None where
    there is nothing to change any more. `dead_after_ms`: after so long somebody who is down does not come
    back. `meet_ms`: after so long the others have heard of a new member by gossip, and count it as alive.
    `settle_logs(plan, dead)` is CommitLogs.settle, and `offer(steps, pause_ms)` is Gathering.offer."""

    def __init__(self, repairer, propose, offer, settle_logs, meet_ms):
        self.repairer, self.propose, self.settle_logs, self.meet_ms = repairer, propose, settle_logs, meet_ms
        self.offer = offer
        self.met_ms = 0
        self.dead_after_ms, self.pauses_ms = DEAD_AFTER_MS, (PAUSE_MS, BUSY_PAUSE_MS)
        self.shrinking = Shrinking(repairer)
        self.standstill = Standstill(self)
        self.document, self.me = None, -1
        self.look_ms = self.next_ms = 0
        self.is_proposing = False
        self.seen = {}                     # (partition, since) -> {member: bits of Repairer.knows}
        self.absent = {}                   # member -> since when it is down

    def use_document(self, document, me):
        if self.document is None:
            self.met_ms = self.repairer.env.monotonic_ms + self.meet_ms
        self.document, self.me = document, me
        self.look_ms = 0
        self.standstill.look(self.repairer.env.monotonic_ms)
        self.seen = {key: answers for key, answers in self.seen.items()
                     if document.assignments[key[0]].since == key[1]}

    def tick(self, now_ms):
        document = self.document
        if document is None or now_ms < self.look_ms or (not document.unsettled and document.is_at_rest):
            return
        self.look_ms = now_ms + LOOK_MS
        self.note_absent(now_ms)
        self.standstill.look(now_ms)
        if now_ms >= self.next_ms - 2 * LOOK_MS:
            self.ask_who_knows()
        if not self.is_proposing and now_ms >= self.next_ms:
            self.take(self.steps(now_ms), now_ms)

    def take(self, steps, now_ms):
        self.standstill.due = set(steps)
        if steps and self.offer(steps, self.pause_ms()):
            self.next_ms = now_ms + self.pause_ms()
        elif steps:
            self.next_ms, self.is_proposing = now_ms + self.own_pause_ms(), True
            self.propose(partial(stepped, steps=steps), self.decided)

    def pause_ms(self):
        """Return the time between two documents."""
        return self.pauses_ms[self.repairer.coordinator.pace.has_clients] * max(
            1, self.document.partitions // SMALL_PARTITIONS)

    def own_pause_ms(self):
        """Between two documents of this node. Drawn where others ask, too, or all would do so at once."""
        proposers = len({where.newcomer for where in self.document.assignments if where.stage != AT_REST})
        pause_ms = max(self.pause_ms(), self.repairer.env.timers.anywhere(timers.RIVAL_BALLOT))
        if proposers <= 1:
            return pause_ms
        return pause_ms * min(proposers, PROPOSERS_MAX) * (0.5 + self.repairer.env.random.random())

    def decided(self, sentence):
        """Or not: what is still due is proposed again."""
        env = self.repairer.env
        self.is_proposing = False
        self.next_ms = max(self.next_ms, env.monotonic_ms + env.timers.anywhere(timers.BETWEEN_DOCUMENTS))

    def note_absent(self, now_ms):
        self.absent = {member: self.absent.get(member, now_ms) for member in self.document.present
                       if not self.is_alive(member)}

    def is_alive(self, member):
        return member == self.me or self.repairer.coordinator.roster.is_alive(member)

    # -- which steps are due ------------------------------------------------------------------

    def steps(self, now_ms):
        """{partition: (Assignment now, then)} that this node has to take."""
        steps, coming = {}, 0
        for partition, where in enumerate(self.document.assignments):
            if where.stage == AT_REST:
                continue
            coming += where.stage == FILLING and where.newcomer == self.me
            then = self.next_stage(partition, where, now_ms)
            if then is not None and self.needs_nobody_else(where, then):
                steps[partition] = where, then
        for partition in self.document.unsettled:
            where = self.document.assignments[partition]
            if where.stage == AT_REST and coming < BEGUN_MAX:
                then = self.first_stage(partition, where)
                if then is not None and self.needs_nobody_else(where, then):
                    steps[partition] = where, then
                    coming += 1
        return steps

    def first_stage(self, partition, where):
        if self.me not in self.document.target[partition] and self.me not in where.new:
            return None
        coming = [member for member in newcomers(self.document, partition) if self.is_alive(member)]
        if coming:
            if coming[0] != self.me or not self.repairer.tenures.make_empty(partition):
                return None
            replicas = next_replicas(self.document, partition, self.me)
            if len(replicas) <= 2 and self.repairer.env.monotonic_ms < self.met_ms:
                return None                # each write would need this node, which others cannot ask yet
            return begun(where, replicas)
        if newcomers(self.document, partition):
            return None                    # it is waited for
        replicas = next_replicas(self.document, partition)
        return begun(where, replicas) if self.leads(replicas) else None

    def next_stage(self, partition, where, now_ms):
        if where.stage == FILLED:
            return went_on(where) if self.ends(where) and self.has_settled(partition, where) else None
        newcomer = where.newcomer
        if newcomer is None:
            is_due = self.leads(where.new) and self.has_logs(partition)
            return went_on(where) if is_due and self.keeps_majority(partition, where) else None
        if newcomer == self.me:
            is_filled = self.repairer.has_filled(partition) and not self.still_filling(partition, where)
            return went_on(where) if self.has_logs(partition) and is_filled else None
        is_dead = any(member in self.document.dead
                      or now_ms - self.absent.get(member, now_ms) >= self.dead_after_ms
                      for member in where.newcomers)
        return given_up(where) if is_dead and self.leads(where.old) else None

    def still_filling(self, partition, where):
        """Return the newcomers after the first that have not reported a complete copy."""
        answers = self.seen.get((partition, where.since), {})
        return [member for member in where.newcomers[1:] if not answers.get(member, 0) & COMPLETE]

    def has_logs(self, partition):
        is_settled = self.settle_logs(self.repairer.plans[partition], self.document.dead)
        return is_settled and not self.unsettled_centres(partition, self.document.assignments[partition])

    def unsettled_centres(self, partition, where):
        """Return the replicas of each other data centre that gains or loses one, unless one of them has
        reported that its log for LOCAL_QUORUM is settled. Only they can complete an entry of that log."""
        answers = self.seen.get((partition, where.since), {})
        here = self.document.members[self.me].dc
        return [members for members in self.changing_centres(where)
                if self.document.members[members[0]].dc != here
                and not any(answers.get(member, 0) & SETTLED for member in members)]

    def changing_centres(self, where):
        members, dead = self.document.members, self.document.dead
        changing = sorted({members[member].dc for member in set(where.old) ^ set(where.new)})
        centres = [[member for member in where.written if members[member].dc == dc and member not in dead]
                   for dc in changing]
        return [centre for centre in centres if centre]

    def settles_centre(self, partition, since):
        """Return whether this data centre's log is settled under an epoch of a partition, and work towards
        that. Only the first live replica of a data centre does, so that they do not compete."""
        if self.document is None or partition >= len(self.document.assignments):
            return False
        where = self.document.assignments[partition]
        dcs = {self.document.members[member].dc for member in where.written}
        return (where.since == since and where.stage == FILLING and len(dcs) > 1
                and any(map(self.leads, self.changing_centres(where)))
                and self.settle_logs(self.repairer.plans[partition], self.document.dead, only_local=True))

    def keeps_majority(self, partition, where):
        return not loses_majority(where) or self.shrinking.prepare(
            partition, where, list(filter(self.is_alive, self.knowing(partition, where))))

    def needs_nobody_else(self, where, then):
        """Whether most of those live that are read, before a step and after it; the dead are not counted."""
        return all(self.mostly_live(members) for members in (where.readable, then.readable))

    def mostly_live(self, members):
        expected = [member for member in members if member not in self.document.dead]
        return not expected or 2 * sum(map(self.is_alive, expected)) > len(expected)

    def leads(self, members):
        return next((member for member in members if self.is_alive(member)), None) == self.me

    # -- the end of a move --------------------------------------------------------------------

    def ends(self, where):
        """Whether this node proposes it: the newcomer, whose steps for other partitions go along."""
        newcomer = where.newcomer
        if newcomer is not None and self.is_alive(newcomer):
            return newcomer == self.me
        return self.leads(where.new)

    def has_settled(self, partition, where):
        answers = self.seen.get((partition, where.since), {})
        is_known = are_most(self.knowing(partition, where), where.old, self.document.dead)
        before = where.old[0]
        has_yielded = before == where.new[0] or answers.get(before, 0) & IDLE or not self.is_alive(before)
        return is_known and has_yielded

    def knowing(self, partition, where):
        """The old replicas that have this stage on their disks."""
        answers = self.seen.get((partition, where.since), {})
        return [member for member in where.old if answers.get(member, 0) & KNOWS]

    def ask_who_knows(self):
        """Of all partitions whose next step waits for that, if this node would propose it."""
        asked = {}
        for partition, where in enumerate(self.document.assignments):
            if (where.stage == FILLED or loses_majority(where)) and self.ends(where):
                for member in where.old:
                    asked.setdefault(member, []).append((partition, where.since))
            elif where.stage == FILLING and where.newcomer == self.me and self.repairer.has_filled(partition):
                for member in self.still_filling(partition, where):
                    asked.setdefault(member, []).append((partition, where.since))
            if where.stage == FILLING and self.ends(where):
                for members in self.unsettled_centres(partition, where):
                    for member in [member for member in members if self.is_alive(member)][:1]:
                        asked.setdefault(member, []).append((partition, where.since))
        for member, places in asked.items():
            for at in range(0, min(len(places), ASKED_MAX), KNOWN_MAX):
                self.ask(member, places[at:at + KNOWN_MAX])

    def ask(self, member, places):
        if member == self.me:
            self.heard(member, places, [self.repairer.knows(*place) for place in places])
        elif self.is_alive(member):
            self.repairer.questions.ask(
                member, self.repairer.parts[places[0][0]], KNOWN, encode_known(places),
                partial(self.answered, member, places))

    def answered(self, member, places, message, error):
        if error is None and len(message.content) == len(places):
            self.heard(member, places, message.content)

    def heard(self, member, places, bits):
        for place, answer in zip(places, bits):
            self.seen.setdefault(place, {})[member] = answer
