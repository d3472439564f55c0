"""What docs/security.md and docs/reference/shared-users.md promise of a revoked login.

No password is given out twice. So once a revocation is acknowledged, a login with that password is wrong
wherever the manual says that the node knows of it:

    confirmed    the node was in touch with the one that acknowledged it
    saved        the same for a later save, or a change that saves itself, and the node still has that disk
    kept         the node has had the revocation before, and has run since
    restarted    the node has started or joined, in touch with one that had it
    caught up    the node has been in touch for GRACE_MS with one that had it
    own files    before sharing began, it was revoked and saved at this node, or its files never had the user
    healed       all faults are over

There a connection must have ended too, if its user was deleted, or if it logged in after the acknowledgement.
Verdicts rest on replies. The checker looks into nodes only to learn which of them have a revocation.
"""

from collections import Counter
from dataclasses import dataclass, field
from itertools import combinations
from math import inf

from resp_kv.users.versions import LOGIN, NO_ENTRY
from tests.sim.transactions.checker import Anomaly

LOOK_MS, GRACE_MS = 20, 1500


@dataclass(eq=False)
class Change:
    """A command that changes a login. `acknowledged_us` is infinite unless it has succeeded."""

    user: str
    node: object
    sent_us: int
    revoked: list                          # passwords
    deletes: bool = False
    keeps_passwords: bool = False          # it writes the login again, with those that its node knows
    acknowledged_us: float = inf
    rank: tuple = ()                       # of the login at its node, when it was acknowledged
    confirmed: list = field(default_factory=list)      # nodes
    holders: dict = field(default_factory=dict)        # node -> since when it has been seen to have it
    disks: dict = field(default_factory=dict)          # name of a disk -> since when it is saved there
    is_forgotten: bool = False


class Checker:
    """`judged` counts the refusals that a promise demanded, by its name, and `excused` the other logins."""

    def __init__(self, world):
        self.world, self.loop = world, world.loop
        self.changes, self.revocations = [], []
        self.own = {}                      # (user, name of a disk) -> since when its files lack the user
        self.disturbed_us = {}             # {two machines} -> when they were last out of touch
        self.judged, self.excused = Counter(), Counter()
        self.healed_us = inf
        self.look_forever()

    # -- what happens --------------------------------------------------------------------------

    def look_forever(self):
        self.look()
        self.loop.call_later(LOOK_MS, self.look_forever)

    def look(self):
        network, now_us = self.world.network, self.loop.now_us
        for one, other in combinations(self.world.machines, 2):
            a, b = one.number, other.number
            if one.paused or other.paused or network.cut[a][b] or network.cut[b][a] or network.slow[a][b] > 1:
                self.disturbed_us[frozenset((a, b))] = now_us + LOOK_MS * 1000
        nodes = self.nodes()
        for change in self.revocations:
            for node in nodes:
                if node not in change.holders and rank_at(node, change.user) >= change.rank:
                    change.holders[node] = now_us

    def nodes(self):
        return [machine.node for machine in self.world.machines if machine.node is not None]

    def acknowledged(self, change):
        change.acknowledged_us = self.loop.now_us
        if change.revoked:
            change.rank = rank_at(change.node, change.user)
            change.confirmed = self.in_touch_with(change.node, change.sent_us)
            if self.world.autosaves:
                change.disks = {node.machine.disk_name: self.loop.now_us for node in change.confirmed}
            self.revocations.append(change)
            self.look()

    def saved(self, node, sent_us):
        disks = [each.machine.disk_name for each in self.in_touch_with(node, sent_us)]
        for change in self.revocations:
            if change.acknowledged_us < sent_us:
                change.disks = dict.fromkeys(disks, self.loop.now_us) | change.disks

    def node_stopped(self):
        """Call it again when a disk has been lost."""
        self.look()
        disks = {machine.disk_name for machine in self.world.in_service}
        for change in self.revocations:
            if all(node.stopped for node in change.holders) and disks.isdisjoint(change.disks):
                change.is_forgotten = True

    def in_touch_with(self, node, at_us):
        since_us = at_us - GRACE_MS * 1000
        return [other for other in self.nodes() if other is node or (
            max(node.joined_us, other.joined_us) <= since_us and self.are_in_touch(node, other, since_us))]

    def are_in_touch(self, node, other, since_us):
        return (not other.stopped and other.number in node.members and node.number in other.members
                and self.disturbed_us.get(frozenset((node.number, other.number)), 0) <= since_us)

    # -- verdicts ------------------------------------------------------------------------------

    def judge(self, session, sent_us, works):
        """Judge a login, or a command of a connection that has logged in before. Raises Anomaly."""
        is_login = sent_us == session.sent_us
        promise, excuse = self.promise_for(session, sent_us)
        if promise and works:
            what = "logs in" if is_login else "is still connected"
            raise Anomaly(f"{session.user} {what} at node {session.at.number} with the revoked password "
                          f"{session.password} at {self.loop.now_ms} ms ({promise})")
        if promise:
            self.judged[promise if is_login else "disconnected"] += 1
        elif works and excuse:
            self.excused[excuse] += 1

    def promise_for(self, session, sent_us):
        """Return the name of a promise that forbids the session's command, or else that of an excuse."""
        if self.own.get((session.user, session.at.machine.disk_name), inf) < sent_us:
            return "own files", ""
        excuse = ""
        for change in self.revocations:
            if session.password not in change.revoked or change.acknowledged_us >= (
                    sent_us if change.deletes else session.sent_us):
                continue
            if change.is_forgotten:
                excuse = "unsaved"
            elif self.has_rival(change):
                excuse = "concurrent"
            elif promise := self.why_known(change, session.at, sent_us):
                return promise, ""
            else:
                excuse = "cut off"
        return "", excuse

    def has_rival(self, change):
        return any(other.keeps_passwords and other.user == change.user and other.node is not change.node
                   and other.sent_us < change.acknowledged_us and change.sent_us < other.acknowledged_us
                   for other in self.changes)

    def why_known(self, change, node, sent_us):
        if self.healed_us < sent_us:
            return "healed"
        if node in change.confirmed:
            return "confirmed"
        if change.disks.get(node.machine.disk_name, inf) < sent_us:
            return "saved"
        if change.holders.get(node, inf) < sent_us:
            return "kept"
        if node.joined_us > sent_us:
            return ""
        for promise, since_us in ("restarted", node.joined_us), ("caught up", sent_us - GRACE_MS * 1000):
            if since_us >= node.joined_us and any(
                    has_us < since_us and self.are_in_touch(node, holder, since_us)
                    for holder, has_us in change.holders.items()):
                return promise
        return ""


def rank_at(node, user):
    shared = node.front.others.shared_users
    return () if shared is None else shared.user_set.live.get(LOGIN + user, NO_ENTRY).rank
