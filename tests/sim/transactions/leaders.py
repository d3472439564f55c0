"""Watches the leaders of the commit logs after every turn, to strike them and to check their leases.

A fault at a random time seldom meets an entry in flight. An ambush waits for one, and then hits its leader:

    kill, power, wipe, pause, isolate, mute      as in faults.py
    link         the leader and one follower do not hear each other
    successors   the first half of the followers does not hear the leader
    deaf         the leader is heard, and hears nobody
    minority     the leader and one follower are cut off from the rest
    forgetting   one follower is killed, later the leader loses power, and both start together
    fallback     one replica, which may be the leader, and a node without a copy are cut off from the rest
    follower     only one follower hears the leader, and then loses its disk while the leader is cut off
"""

from typing import NamedTuple

from cluster.bus.wire import split_frame
from tests.sim.faults import Fault
from tests.sim.transactions.checker import Anomaly

RESTART_MS = 100


class Ambush(NamedTuple):
    at_ms: float                           # it waits from then on
    kind: str
    delay_ms: float                        # after the entry has left
    duration_ms: int
    frames: bytes = b"adT"                 # the kinds that it waits for: those that log and apply an entry


def lost_entry(at_ms):
    """One entry reaches nobody, the next one does, and then the leader is cut off."""
    return Ambush(at_ms, "mute", 0, 0, b"a"), Ambush(at_ms + 0.1, "isolate", 0.01, 800, b"a")


def uninformed_successor(at_ms):
    """The leader is cut off when it alone has applied an entry that the next in line has never got."""
    return Ambush(at_ms, "successors", 0, 800, b"a"), Ambush(at_ms + 0.1, "isolate", 0, 800, b"dT")


class Leaders:
    def __init__(self, world):
        self.world, self.random = world, world.stream("ambushes")
        self.ambushes = sorted(world.options.ambushes)

    def watch(self, node):
        """Raises Anomaly."""
        for leader in node.leaders:
            if leader.term:
                self.check_lease(node, leader)
        if self.ambushes and self.ambushes[0].at_ms <= self.world.loop.now_ms:
            frame = next((frame for _, frame in node.frames if frame[8:9] in self.ambushes[0].frames), None)
            if frame is not None:          # an outcome has no key
                self.spring(node, node.coordinator.roster.plan_for(
                    split_frame(frame)[3] or self.world.keys[0].stored))

    def spring(self, node, plan):
        """Without a delay, a cut stops the frames of this very turn."""
        ambush = self.ambushes.pop(0)
        followers = [member for member in plan.replicas if member != node.number]
        if not followers:                  # the partition has one copy for now
            return
        if ambush.delay_ms or ambush.kind in ("kill", "power", "wipe", "pause"):
            self.world.loop.call_later(ambush.delay_ms, self.strike, ambush, node.number, followers)
        else:
            self.strike(ambush, node.number, followers)

    def check_lease(self, node, leader):
        """A leader with a lease answers reads alone, so no later term may have completed an entry."""
        for machine in self.world.machines if leader.complete else ():
            other = machine.node and machine.node.whole.logs.leaders.get(leader.log.group)
            if leader.log.group & 1 and self.dc_of(machine) != self.dc_of(node):
                continue                   # each data centre has a log of this number
            if other and 0 < other.term < leader.term and other.holds_lease() and other.is_ready():
                raise Anomaly(f"node {node.number} commits while {machine} holds the leader lease")

    def dc_of(self, node):
        return self.world.members[node.number].dc

    def strike(self, ambush, leader, followers):
        follower = self.random.choice(followers)
        faults, others = self.world.faults, set(range(self.world.options.nodes)) - {leader}

        def begin(kind, *nodes, duration_ms=ambush.duration_ms):
            faults.begin(Fault(self.world.loop.now_ms, kind, nodes, duration_ms))

        if ambush.kind == "link":
            begin("one way", leader, follower)
            begin("one way", follower, leader)
        elif ambush.kind == "successors":
            for other in followers[:len(followers) // 2]:
                begin("one way", leader, other)
        elif ambush.kind == "deaf":
            for other in sorted(others):
                begin("one way", other, leader)
        elif ambush.kind == "minority":
            begin("split", leader, follower)
        elif ambush.kind == "forgetting":
            begin("kill", follower, duration_ms=ambush.duration_ms + RESTART_MS)
            self.world.loop.call_later(
                ambush.duration_ms, lambda: begin("power", leader, duration_ms=RESTART_MS))
        elif ambush.kind == "fallback":
            begin("split", self.random.choice((leader, follower)), *sorted(others - set(followers))[-1:])
        elif ambush.kind == "follower":
            for other in sorted(others - {follower}):
                begin("one way", leader, other)
            self.world.loop.call_later(60, lambda: (begin("isolate", leader),
                                                    begin("wipe", follower, duration_ms=10)))
        else:
            begin(ambush.kind, leader)
