"""What the document should say and does not yet, of which nobody has to be told.

    a disk is new        the document names the one that is lost: its member says so, and has its vote back
    a member has moved   the document has its old address or machine: it says so (relocation.py)
    it shares a port     or no longer, or another one than the document has: it says so
    copies are exposed   after one of these two (redundancy.py): a new target, once all members are up
    a member is empty    it was leaving, or is dead, and no partition is there any more: it is forgotten

About each of them one member cares: who it is about. For copies and the dead it is the first voter that
lives, and so for one that was leaving and died when it was empty: nobody is left there who could say so.
Should it only be away for long, what it still keeps for others (hints) is lost, and found by comparing.
"""

from math import inf

from cluster.placement.member import DEAD, LEAVING
from cluster.topology.changes import corrected, forgotten, regrouped, renewed
from cluster.topology.redundancy import is_exposed
from cluster.topology.relocation import relocated

EVERY_MS = 1000
DEAD_AFTER_MS = 900_000        # who is down for so long does not come back
SETTLED_AFTER_MS = 10_000      # members that have been up for so long have said where they are


class Upkeep:
    """`may_go()` tells whether this node has handed over all that it keeps for others."""

    def __init__(self, env, membership, register, may_go):
        self.env, self.membership, self.register, self.may_go = env, membership, register, may_go
        self.dead_after_ms = DEAD_AFTER_MS
        self.due_ms, self.asked = 0, False
        self.down = {}                     # member that was leaving -> since when
        self.correct_ms = inf              # from when on the target is corrected, if it stays exposed

    def tick(self, now_ms):
        if now_ms < self.due_ms:
            return
        self.due_ms = now_ms + EVERY_MS
        self.down = {number: self.down.get(number, now_ms)
                     for number, standing in enumerate(self.membership.document.standings)
                     if standing.state == LEAVING and not self.membership.alive[number]}
        is_due = self.is_exposed_with_all_up()
        self.correct_ms = min(self.correct_ms, now_ms + SETTLED_AFTER_MS) if is_due else inf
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
        shared_port = self.membership.shared_port_of(self.membership.me.node_id)
        if not self.membership.newer_self and regrouped(document, me, shared_port) is not None:
            return lambda document: regrouped(document, me, shared_port)
        if self.relocation(document) is not None:
            return self.relocation
        for number, standing in enumerate(document.standings):
            if standing.state in (LEAVING, DEAD) and self.cares_for(number, standing.state, monotonic_ms):
                now_ms = self.env.clock.now_ms
                if forgotten(document, number, now_ms) is not None:
                    return lambda document, number=number: forgotten(document, number, now_ms)
        return corrected if monotonic_ms >= self.correct_ms else None

    def is_exposed_with_all_up(self):
        """Only the first voter looks. A member that is down may come back on another machine."""
        document, alive = self.membership.document, self.membership.alive
        return (self.is_first_voter() and all(alive[number] for number in document.surviving)
                and is_exposed(document))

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
        return self.is_first_voter()

    def is_first_voter(self):
        voters = [voter for voter, _ in self.membership.document.voters if self.membership.alive[voter]]
        return voters[:1] == [self.membership.index]
