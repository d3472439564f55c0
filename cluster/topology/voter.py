"""A voter: what it promises, accepts, and writes down.

It answers for one document only, the one after its own; whoever has an older one is given the newer, and
whoever has a newer one is asked for it. Before it votes on epoch e + 1 it has epoch e on its disk: the
environment writes in order. So that it forgets what it voted on e does no harm.

    asked with                 a promise is wanted              a document is to be accepted
    a ballot below promised    no, and which one was promised   the same
    another one                promised; what it has accepted   accepted

An answer leaves when it is on the disk, whatever `appendfsync` says, and names that disk.
"""

from cluster.members.gossip_format import BadGossip
from cluster.placement.document import DocumentError
from cluster.placement.steps import check_follows
from cluster.topology.format import BEHIND, NEVER, NO, YES, Answer, decode_answer, encode_answer

FILE = "votes"
UNWRITTEN_MAX = 10             # votes that wait for the disk; who gets no answer asks again
NO_VOTE = Answer(0, NEVER, YES, "", NEVER, NEVER, None)


class Voter:
    """`kept`: the bytes of its file, if there are any. Raises BadGossip where they are damaged."""

    def __init__(self, env, membership, kept=b""):
        self.env, self.membership = env, membership
        self.vote = decode_answer(kept) if kept else NO_VOTE
        self.accepted_ms = self.unwritten = 0
        self.rival_ms = 0                  # when it last voted for another member's ballot

    @property
    def has_rival(self):
        """Whether its last vote on the next document was for another member's ballot."""
        about = self.membership
        return self.vote.epoch == about.document.epoch and self.vote.promised.number != about.index

    @property
    def unfinished(self):
        """Whether it has accepted a document of which it does not know whether it came to be."""
        return self.vote.document is not None and self.vote.epoch == self.membership.document.epoch

    def answer(self, ask, then):
        """`then(Answer)`, now, when it is on the disk, or never. Raises BadGossip for what cannot follow."""
        mine = self.membership.document
        if (ask.epoch, ask.digest) != mine.version:
            then(self.says(ask, BEHIND))
            return
        if ask.document is not None:
            try:
                check_follows(ask.document, mine)
            except DocumentError as error:
                raise BadGossip(str(error)) from None
        vote = self.vote if self.vote.epoch == ask.epoch else NO_VOTE._replace(epoch=ask.epoch)
        if self.vote.epoch > ask.epoch or ask.ballot < vote.promised:
            then(self.says(ask, NO))
            return
        if self.unwritten >= UNWRITTEN_MAX:
            return
        vote = vote._replace(promised=ask.ballot)
        if ask.document is not None:
            vote = vote._replace(accepted=ask.ballot, document=ask.document)
            self.accepted_ms = self.env.monotonic_ms
        self.vote = vote
        if self.has_rival:
            self.rival_ms = self.env.monotonic_ms
        answer = self.says(ask, YES)
        self.unwritten += 1
        self.env.keep(FILE, encode_answer(vote), lambda: self.written(then, answer))

    def written(self, then, answer):
        self.unwritten -= 1
        then(answer)

    def says(self, ask, verdict):
        vote = self.vote if verdict == YES else self.vote._replace(accepted=NEVER, document=None)
        return vote._replace(
            epoch=ask.epoch, ballot=ask.ballot, verdict=verdict, disk=self.membership.me.disk)
