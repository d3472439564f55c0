"""A round: one partition, compared with all its other replicas until all have the same.

The star: this node compares with one replica after the other, so it collects what any of them has, and
goes back to those that it met before it learnt something old. When it has met each since then, all
replicas have everything that any of them had before `before_hlc` at the start of the round: the partition
is *verified* up to there, if every replica took part.

    before_hlc   the start of the round, less the time for which a write may still be under way (its
                 time-out and the drift of clocks), and not beyond what some replica holds back (hints)

Something old may also come by a read repair, a hint or another session. The round would then find no
difference where it came from, so it meets all replicas again.

What is younger is exchanged as well. If an operator waits, whoever was met before that was learnt is met once
more; otherwise the next round will do, since most of it are writes under way.

The round of a node that lost its data, or gets a partition, ends when it has met its sources (Part.sources):
then it is *refilled*. Whoever starts a round, it is the same; usually it is the first replica that lives
(anti_entropy.py).

A record from the future stays where it is (Replica), so its partition is not verified: nobody can say what
older versions it holds.
"""

from cluster.errors import StoreError
from cluster.repair.exchange import Session
from cluster.repair.format import ENDLESS, MARK, encode_mark

SESSIONS_MAX = 6           # with each replica on average, in one round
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
        self.before_hlc, self.began_ms = before_hlc, repairer.env.monotonic_ms
        self.unmet = list(members)         # not met since something old was learnt from another
        self.again = []                    # not met since something young was
        self.asked = part.asked
        self.sweeps = SWEEPS if part.asked else 0
        self.failed = {}
        self.verified_hlcs = {}
        self.limit = ENDLESS
        self.sessions_left = SESSIONS_MAX * max(1, len(self.members))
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
        if self.sessions_left == 0:
            self.end("the replicas change faster than they can be compared")
            return
        self.sessions_left -= 1
        Session(self.repairer, self.part, self.unmet.pop(0), self.before_hlc, self.met).start()

    def met(self, session):
        member = session.member
        self.repairer.count(session)
        self.disbelieved += session.disbelieved
        if session.error is not None:
            self.failed[member] = session.error
        else:
            self.verified_hlcs[member] = session.their_verified
            self.limit = min(self.limit, session.their_limit)
        others = [other for other in self.members if other != member and other not in self.failed]
        if session.changed:
            self.unmet += [other for other in others if other not in self.unmet]
        elif session.records_in:
            self.again += [other for other in others if other not in self.again]
        self.next_member()

    def conclude(self):
        part, repairer = self.part, self.repairer
        if self.failed or self.missing or not self.is_of_now():
            self.end(self.complaint())
            return
        try:
            if part.refilling:
                repairer.marks.refilled(part.partition, min(self.verified_hlcs.values(), default=0))
        except StoreError as error:
            self.end(str(error))
            return
        if set(self.members) != set(part.others):
            self.end(None)                 # enough to be refilled, not to prove anything
            return
        if self.disbelieved:
            self.end(FROM_THE_FUTURE)
            return
        if len(self.members) > 1 and part.partition in repairer.replica.old_arrivals:
            self.unmet = list(self.members)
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
        self.then(self)
