"""What the document should say and does not yet, of which nobody has to be told.

    a disk is new        the document names the one that is lost: its member says so, and has its vote back
    a member has moved   the document has its old address or machine: it says so (relocation.py)
    a member is empty    it was leaving, or is dead, and no partition is there any more: it is forgotten

About each of them one member cares: who it is about. For the dead it is the first voter that lives, and so
for one that was leaving and died when it was empty: nobody is left there who could say so. Should it only be
away for long, what it still keeps for others (hints) is lost, and found by comparing.
"""

from cluster.placement.member import DEAD, LEAVING
from cluster.topology.changes import forgotten, renewed
from cluster.topology.relocation import relocated

EVERY_MS = 1000
DEAD_AFTER_MS = 900_000        # who is down for so long does not come back


class Upkeep:
    """`may_go()` tells whether this node has handed over all that it keeps for others."""

    def __init__(self, env, membership, register, may_go):
        self.env, self.membership, self.register, self.may_go = env, membership, register, may_go
        self.dead_after_ms = DEAD_AFTER_MS
        self.due_ms, self.asked = 0, False
        self.down = {}                     # member that was leaving -> since when

    def tick(self, now_ms):
        if now_ms < self.due_ms:
            return
        self.due_ms = now_ms + EVERY_MS
        self.down = {number: self.down.get(number, now_ms)
                     for number, standing in enumerate(self.membership.document.standings)
                     if standing.state == LEAVING and not self.membership.alive[number]}
        change = None if self.asked else self.wanted(now_ms)
        if change is not None:
            self.asked = True
            self.register.change(change, self.ended)

    def ended(self, sentence):
        """If it was not to be, it is tried again."""
        self.asked = False

    def wanted(self, monotonic_ms):
        """The next change, or None."""
        document, me, disk = self.membership.document, self.membership.index, self.membership.me.disk
        if document.members[me].disk != disk:
            return lambda document: renewed(document, me, disk)
        if self.relocation(document) is not None:
            return self.relocation
        for number, standing in enumerate(document.standings):
            if standing.state in (LEAVING, DEAD) and self.cares_for(number, standing.state, monotonic_ms):
                now_ms = self.env.clock.now_ms
                if forgotten(document, number, now_ms) is not None:
                    return lambda document, number=number: forgotten(document, number, now_ms)
        return None

    def relocation(self, document):
        """Return the next document if this node has moved. Of two processes with one id only the newer one
        says where the member is, or they would take turns for ever."""
        about = self.membership
        known = document.members[about.index]
        if about.newer_self or about.me._replace(weight=known.weight) == known:
            return None
        places = {number: place for number, place in about.places().items() if about.alive[number]}
        return relocated(document, about.index, places | {about.index: about.me})

    def cares_for(self, number, state, monotonic_ms):
        if number == self.membership.index:
            return state == LEAVING and self.may_go()
        if state == LEAVING and monotonic_ms - self.down.get(number, monotonic_ms) < self.dead_after_ms:
            return False
        voters = [voter for voter, _ in self.membership.document.voters if self.membership.alive[voter]]
        return voters[:1] == [self.membership.index]
