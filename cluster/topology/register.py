"""The register that holds the topology document: a chain of single decisions.

Document e + 1 is decided by Paxos among the voters that document e names. Nobody leads, and any member may
want a change:

    wants f     value = f(document e)
                V promise?  ──▶ voters of e       a majority promises, and says what it has accepted
                                                  so far: that goes first, in place of the value
                V accept!   ──▶ voters of e       a majority accepts: this is document e + 1
                D document  ──▶ members           the rest hears of it by gossip

So two operators at once both get their change: who comes second makes f of the document of the first. And
the voters are changed like anything else, all of them at once if need be, since document e + 1 is one and
names those of e + 2.

A ballot takes two round trips, and a greater one that comes meanwhile spoils it. So a proposer that is outbid
leaves its rival that time, and a random pause that doubles with each defeat. A voter leaves the same time to
a ballot that it has just promised. Of ballots that begin together, that of the oldest wish wins.

A voter that has accepted something and hears no more of it for a while ends it itself: the one who wanted
it may be gone, and the only one who knew.

A vote counts for the disk on which it was written down. A node without its old disk may have forgotten what
it promised, and one with an old document does not know who decides now. So before it serves it *confirms*
its document: a majority of the voters has no newer one, and nothing accepted.

Where most of the voters have lost their disks, all members together may decide, on whatever disks: whoever
knows of a newer document is among them. So a ballot that comes to nothing is repeated before everybody.

Not chosen: a replicated log (leader, snapshots, terms: for one small value); CASPaxos, whose acceptors are
changed in several steps; all members as voters (with half of them stopped nobody could be removed).

Sources: Lamport, "Paxos Made Simple", 2001; Lamport, Malkhi, Zhou, "Vertical Paxos", 2009 (configurations
that are decided by the ones before).
"""

from collections import deque

from cluster.members.gossip_format import VOTE, VOTED, BadGossip
from cluster.placement.document import DocumentError, checked
from cluster.placement.steps import check_follows
from cluster.timing import timers
from cluster.topology.changes import Refused
from cluster.topology.format import (
    BEHIND,
    YES,
    Ask,
    Ballot,
    decode_answer,
    decode_ask,
    encode_answer,
    encode_ask,
)
from cluster.topology.voter import Voter

DOUBLINGS_MAX = 2              # of the pause after a defeat
BALLOTS_OF_VOTERS = 3          # in vain, then all members are asked
WISHES_MAX = 1000
TOLD_MAX = 16                  # members that are sent a new document directly, beside the voters


class Wish:
    """A change that somebody wants. `f` None: only to know that the document is the newest one."""

    __slots__ = ("f", "done", "due_ms", "ballots", "has_yielded")

    def __init__(self, f, done, due_ms):
        self.f, self.done, self.due_ms, self.ballots = f, done, due_ms, 0
        self.has_yielded = False           # to another proposer, since its last ballot


class Ballotting:
    """One attempt at the document after `before`. `wanted` None: whatever voters have accepted."""

    def __init__(self, before, ballot, wanted, before_all):
        self.before, self.ballot, self.wanted = before, ballot, wanted
        self.promises, self.value = {}, None           # value: what they are to accept
        self.asked = before.surviving if before_all else [number for number, _ in before.voters]
        self.before_all = before_all

    def is_agreed(self):
        """Whether a majority of the voters has answered, each on the disk that the document names; or all
        members, on whatever disk."""
        count = sum((number, disk) in self.before.voters for number, disk in self.promises)
        return 2 * count > len(self.before.voters) or (
            self.before_all and len({number for number, _ in self.promises}) == len(self.asked))


def next_document(f, document):
    """f(document), if every member can go over to it. Raises Refused: a voter that had accepted one which
    others cannot read would bring it up again for ever."""
    following = f(document)
    if following is not None:
        try:
            check_follows(checked(following), document)
        except DocumentError as error:
            raise Refused(f"this would make a topology that no node can go by: {error}") from None
    return following


class Register:
    """Of one node. `kept`: what it had written down as a voter."""

    def __init__(self, env, membership, kept=b""):
        self.env, self.membership = env, membership
        self.voter = Voter(env, membership, kept)
        self.wishes, self.ballotting, self.round, self.due_ms = deque(), None, 0, 0
        self.defeats = 0                   # ballots in vain for the next document
        membership.receivers |= {VOTE: self.asked, VOTED: self.voted}

    # -- what others call ---------------------------------------------------------------------

    def change(self, f, done):
        """Make f(document) the next one; `done(sentence)` when that is so, or cannot be: then the sentence
        says why, else it is empty.

        f gives the next Document, None where there is nothing to change, or raises Refused. It is called
        again whenever somebody else's change comes first, so it must know its own work when it sees it."""
        self.want(f, done)

    def confirm(self, done):
        """`done("")` when the document was certainly the newest one after this call."""
        self.want(None, done)

    def want(self, f, done):
        if len(self.wishes) >= WISHES_MAX:
            done("too many changes of the topology wait already")
            return
        self.wishes.append(Wish(f, done, self.env.monotonic_ms + self.length_of(timers.TOPOLOGY_CHANGE)))
        if len(self.wishes) == 1:          # a ballot that is under way goes on
            self.due_ms = 0

    def tick(self):
        now_ms = self.env.monotonic_ms
        if now_ms < self.due_ms:
            return
        finish_ms = self.length_of(timers.UNFINISHED_BALLOT)
        self.due_ms = now_ms + finish_ms
        if not self.wishes and self.voter.unfinished and now_ms >= self.voter.accepted_ms + finish_ms:
            self.confirm(lambda sentence: None)
        if self.wishes:
            self.begin(now_ms)

    def on_document(self):
        """There is a newer one: what was under way for the one before is over."""
        ballotting, self.ballotting, self.due_ms = self.ballotting, None, 0
        self.defeats = 0
        if ballotting is not None and ballotting.wanted == self.membership.document:
            self.end("")

    # -- wanting a change ---------------------------------------------------------------------

    def begin(self, now_ms):
        """A new ballot for the first wish, if it still needs one."""
        wish, document, value = self.wishes[0], self.membership.document, None
        if now_ms >= wish.due_ms:
            self.end(self.complaint())
            return
        rival_ms = self.voter.rival_ms + self.length_of(timers.RIVAL_BALLOT)
        if self.voter.has_rival and now_ms < rival_ms and not wish.has_yielded:
            wish.has_yielded = True
            self.due_ms = rival_ms
            return
        if wish.f is not None:
            try:
                value = next_document(wish.f, document)
            except Refused as refusal:
                self.end(str(refusal))
                return
            if value is None:
                self.end("")
                return
        self.defeats += self.ballotting is not None
        self.round = max(self.round, self.voter.vote.promised.round) + 1 + wish.ballots
        ballot = Ballot(self.round, self.membership.index, self.membership.generation)
        wish.ballots += 1
        wish.has_yielded = False
        self.ballotting = Ballotting(document, ballot, value, wish.ballots > BALLOTS_OF_VOTERS)
        self.ask(None)

    def end(self, sentence):
        """The first wish is fulfilled, or never will be."""
        wish = self.wishes.popleft()
        self.ballotting, self.due_ms = None, 0
        wish.done(sentence)

    def ask(self, value):
        """Promises, or that they accept a document."""
        ballotting = self.ballotting
        ask = Ask(ballotting.before.epoch, ballotting.before.digest, ballotting.ballot, value)
        payload, reached = encode_ask(ask), 0
        self.due_ms = self.env.monotonic_ms + self.length_of(timers.BALLOT_PHASE) + self.backoff_ms()
        for number in ballotting.asked:
            if number == self.membership.index:
                reached += 1
                self.voter.answer(ask, lambda answer: self.take(answer, self.membership.index))
            elif self.membership.send(self.membership.address_of(number), payload):
                reached += 1
        if 2 * reached <= len(ballotting.asked):           # connections are just being made
            self.due_ms = min(self.due_ms, self.env.monotonic_ms + self.length_of(timers.BALLOT_BACKOFF))

    def take(self, answer, number):
        """An answer of a voter."""
        ballotting = self.ballotting
        if ballotting is None or (answer.epoch, answer.ballot) != (
                ballotting.before.epoch, ballotting.ballot):
            return
        if answer.verdict != YES:
            self.turned_down(answer, number)
        elif (ballotting.value is not None) == (answer.accepted == ballotting.ballot):
            ballotting.promises[number, answer.disk] = answer
            if ballotting.is_agreed():
                self.go_on(ballotting)

    def turned_down(self, answer, number):
        """Somebody else has a greater ballot, or the voter does not know the document yet."""
        if answer.verdict == BEHIND:
            self.membership.tell(number)
        self.round = max(self.round, answer.promised.round)
        self.due_ms = self.env.monotonic_ms + self.length_of(timers.RIVAL_BALLOT) + self.backoff_ms()

    def backoff_ms(self):
        """Draw a pause, so that two proposers do not disturb each other for ever."""
        longest_ms = self.length_of(timers.BALLOT_BACKOFF) << min(self.defeats, DOUBLINGS_MAX)
        return self.env.random.uniform(1, longest_ms)

    def length_of(self, timer):
        """Any member may be a rival, so the farthest one counts."""
        return self.env.timers.anywhere(timer)

    def go_on(self, ballotting):
        """A majority has promised, or accepted."""
        if ballotting.value is not None:
            self.decided(ballotting.value)
            return
        accepted = max(ballotting.promises.values(), key=lambda answer: answer.accepted)
        value = accepted.document or ballotting.wanted
        if value is None:
            self.end("")                                   # nothing newer, and nothing on its way
            return
        ballotting.value, ballotting.promises = value, {}
        self.ask(value)

    def decided(self, document):
        membership = self.membership
        others = [number for number in membership.document.present
                  if number != membership.index and membership.alive[number]]
        told = self.env.random.sample(others, min(TOLD_MAX, len(others)))
        for number in dict.fromkeys(told + [voter for voter, _ in document.voters if voter in others]):
            membership.tell(number, document)
        membership.change_document(document)

    def complaint(self):
        about = self.membership
        places = [about.place_of(number) for number, _ in about.document.voters]
        voters = ", ".join([f"{place.ip}:{place.port}" for place in places])
        return (f"the topology cannot be changed now: most of {voters} must answer, each with the disk that "
                "it had; the change may still come to be")

    # -- messages -----------------------------------------------------------------------------

    def asked(self, from_id, payload, now):
        """Called as Membership's own receivers are."""
        ask, member = decode_ask(payload), self.member_of(from_id)
        if member is None:
            return None
        if ask.ballot.number != member:
            raise BadGossip(f"{from_id} is member {member} and speaks as member {ask.ballot.number}")
        if (ask.epoch, ask.digest) < self.membership.document.version:
            self.membership.tell(member)
            return None
        address = self.membership.address_of(member)
        self.voter.answer(ask, lambda answer: self.membership.send(address, encode_answer(answer)))
        return None

    def voted(self, from_id, payload, now):
        answer, member = decode_answer(payload), self.member_of(from_id)
        if member is not None:
            self.take(answer, member)

    def member_of(self, from_id):
        document = self.membership.document
        return None if document is None else document.indices.get(from_id)
