"""A round: one partition, compared with all its other replicas until all have the same.

The star: this node compares with one replica after the other, so it collects what any of them has, and
goes back to those that it met before it learnt something old. When it has met each since then, all
replicas have everything that any of them had before `before_hlc` at the start of the round: the partition
is *verified* up to there, if every replica took part.

    before_hlc   the start of the round, less the time for which a write may still be under way (its
                 time-out and the drift of clocks), and not beyond what some replica holds back (hints)

Something old may also come by a read repair, a hint or another session. The round would then find no
difference where it came from, so it meets all replicas again.

Once this node has met each replica, it has all that they had at the start, and one more session with each
completes the proof. A hot key with an old sibling looks like old news every time, so the round goes back only
a few times.

What is younger is exchanged as well. If an operator waits, whoever was met before that was learnt is met once
more; otherwise the next round will do, since most of it are writes under way.

A node that lost its data, or gets a partition, is *refilled* as soon as it has met each of its sources
(Part.sources) once. Its round goes on only if it can prove something. Whoever starts a round, it is the same;
usually it is the first replica that lives (anti_entropy.py).

Replicas of the own data centre are met first, so that the data crosses no long link. If none of them has
served a refill, as when they have yet to hear of the move, the round ends there and is soon repeated.

A record from the future stays where it is (Replica), so its partition is not verified: nobody can say what
older versions it holds.
"""

from collections import Counter

from cluster.errors import StoreError
from cluster.repair.exchange import Session
from cluster.repair.format import ENDLESS, MARK, encode_mark

MEETINGS_MAX = 3           # with one replica, for the sake of what is old
SWEEPS = 2                 # for what is young
OTHER_REPLICAS = "its replicas are other ones now"
FROM_THE_FUTURE = ("records stay on one replica, as they are stamped in the future: `resp-kv clock` "
                   "tells how to bring them back")


class Round:
    """`then(round)` at the end; `error` names what kept the partition from being verified."""

    def __init__(self, repairer, part, members, missing, before_hlc, then):
        self.repairer, self.part, self.then = repairer, part, then
        self.where = part.where
        self.members, self.missing = list(members), list(missing)
        self.before_hlc = before_hlc
        self.unmet = list(members)         # not met since something old was learnt from another
        self.again = []                    # not met since something young was
        self.asked = part.asked
        self.sweeps = SWEEPS if part.asked and not part.refilling else 0
        self.is_refill, self.can_prove = part.refilling, set(members) == set(part.others)
        self.copied_hlc = repairer.settled_hlc(repairer.clock.drift_ms_max) if self.can_prove else 0
        self.leaves_proof = False          # to the next round, since this one has copied tables
        self.spares_far = False            # it has ended early, since no near source has worked
        self.failed = {}
        self.verified_hlcs = {}
        self.limit = ENDLESS
        self.meetings = Counter()
        self.disbelieved = 0               # records from the future
        self.error = None

    @property
    def may_pass(self):
        """Whether what kept it from verifying the partition may be gone in a moment."""
        return self.error is not None and self.error != FROM_THE_FUTURE

    @property
    def is_overtaken(self):
        """Whether another's round has proved what this one could not."""
        return self.may_pass and not self.part.refilling and self.part.verified_hlc >= self.before_hlc

    def start(self):
        replica = self.repairer.replica
        replica.settled_hlc = self.repairer.settled_hlc()
        replica.old_arrivals.discard(self.part.partition)
        self.next_member()

    def next_member(self):
        if not self.unmet and self.again and self.sweeps:
            self.sweeps -= 1
            self.unmet, self.again = self.again, []
        if not self.unmet:
            self.conclude()
            return
        if self.would_fetch_from_afar() and self.part.waits_for_near:
            self.spares_far = True
            self.part.near_failures += 1
            self.end(self.complaint())
            return
        member = self.unmet.pop(0)
        self.meetings[member] += 1
        self.repairer.shipping.start_session(Session(
            self.repairer, self.part, member, self.before_hlc, self.met,
            only_copies=self.part.comes and self.is_refill and not self.can_prove))

    def would_fetch_from_afar(self):
        """Return whether the next source is far, and all near ones have failed."""
        part = self.part
        return self.is_refill and not self.verified_hlcs and any(map(part.is_near, self.failed)) and (
            not part.is_near(self.unmet[0]))

    def met(self, session):
        member = session.member
        self.repairer.count(session)
        self.disbelieved += session.disbelieved
        self.copied_hlc = 0 if self.disbelieved else min(self.copied_hlc, session.copied_hlc)
        if session.only_copies and self.can_prove:
            self.can_prove, self.leaves_proof = False, True
        if session.error is not None:
            self.failed[member] = session.error
        else:
            self.verified_hlcs[member] = session.their_verified
            self.limit = min(self.limit, session.their_limit)
        others = [other for other in self.members if other != member and other not in self.failed]
        if session.changed and (self.can_prove or not self.is_refill):
            self.meet_again(others)
        elif session.records_in:
            self.again += [other for other in others if other not in self.again]
        has_met_all = len(self.verified_hlcs) == len(self.members) and not self.failed and not self.missing
        if self.is_refill and self.unmet and has_met_all and self.is_of_now() and not self.note_refilled():
            return
        self.next_member()

    def meet_again(self, members):
        self.unmet += [member for member in members
                       if member not in self.unmet and self.meetings[member] < MEETINGS_MAX]

    def note_refilled(self):
        """Return False if the store refuses that, which ends the round."""
        self.is_refill = False
        try:
            if self.part.refilling:
                self.repairer.marks.refilled(self.part.partition, min(self.verified_hlcs.values(), default=0))
                self.part.copied_hlc = self.copied_hlc
        except StoreError as error:
            self.end(str(error))
            return False
        return True

    def conclude(self):
        part, repairer = self.part, self.repairer
        if self.failed or self.missing or not self.is_of_now():
            self.end(self.complaint())
            return
        if not self.note_refilled():
            return
        if not self.can_prove:
            self.end(None)                 # enough to be refilled, not to prove anything
            return
        if self.disbelieved:
            self.end(FROM_THE_FUTURE)
            return
        if len(self.members) > 1 and part.partition in repairer.replica.old_arrivals:
            self.meet_again(self.members)
        if self.unmet:
            self.start()
            return
        self.before_hlc = min(self.before_hlc, self.limit)
        line = min([repairer.marks.verified(part.partition), *self.verified_hlcs.values()])
        self.mark = (self.before_hlc, line)
        self.unmarked = len(self.members)
        if not self.unmarked:
            self.marked_all()
        for member in self.members:
            repairer.questions.ask(member, part, MARK, encode_mark(*self.mark), self.marked)

    def marked(self, message, error):
        self.error = self.error or error
        self.unmarked -= 1
        if self.unmarked == 0:
            self.marked_all()

    def is_of_now(self):
        """Whether the partition is still where it was."""
        return self.repairer.parts.get(self.part.partition) is self.part and self.part.where == self.where

    def marked_all(self):
        try:
            if self.error is None and not self.is_of_now():
                self.error = OTHER_REPLICAS
            if self.error is None:
                self.repairer.verify(self.part, *self.mark)
        except StoreError as error:
            self.error = str(error)
        self.end(self.error)

    def complaint(self):
        names = [f"{self.repairer.name_of(member)} {error}" for member, error in self.failed.items()]
        names += [f"{self.repairer.name_of(member)} cannot be reached" for member in self.missing]
        return "; ".join(names) or OTHER_REPLICAS

    def end(self, error):
        self.error = error
        if error is None:
            self.part.timeouts = self.part.near_failures = 0
        self.then(self)
