"""An operator changes the cluster while clients work and faults happen, through cluster/topology.

    join      a machine starts with an empty disk, and asks its seeds to be let in
    leave     KV.LEAVE: the node hands over what it has, and stops by itself
    die       a machine loses power for good
    vanish    it only seems dead: it is killed, frozen or cut off, and comes back seconds later
    remove    KV.REMOVE of that node
    replace   KV.REPLACE of it, by one that has just joined
    weight    KV.WEIGHT
    copies    KV.REPLICATION

Each is asked for until the document shows it. The next one does not wait for the data to move. Machines join
one after the other, so a machine's number is also its number as a member.

A write is lost if one of its two holders forgets it and the other is given up. So a machine dies or vanishes
only when the others have caught up, and from then until its removal they forget nothing (machine.py).
"""

from functools import partial
from typing import NamedTuple

from cluster.placement.member import GONE, IN
from cluster.topology import changes
from tests.sim.faults import Fault

KINDS = ("join", "leave", "remove", "replace", "weight", "copies")
MEMBERS_MIN = 3                 # with fewer, one death leaves no majority of voters
LOOK_MS, AGAIN_MS = 50, 700
PAUSE_MS_MAX = 700


class Change(NamedTuple):
    kind: str
    node: int = -1
    value: float = 0               # a weight, a number of copies, or the node that takes over


def draw_changes(random, founders, copies):
    """One to three wishes that can all be granted, with the joins and deaths that they need."""
    kinds = random.sample(KINDS, random.randint(1, 3))
    if "remove" in kinds and "replace" in kinds:
        kinds.remove("remove")             # two deaths may take an acknowledged write with them
    copies_min = 3 if "remove" in kinds or "replace" in kinds else 1
    drawn, members = [], list(range(founders))

    def join():
        members.append(founders + sum(change.kind == "join" for change in drawn))
        drawn.append(Change("join", members[-1]))

    for kind in kinds:
        node, value = random.choice(members), 0
        if kind in ("leave", "remove", "replace"):
            members.remove(node)
        if kind in ("remove", "replace"):
            drawn.append(Change(random.choice(("die", "vanish")), node))
        if kind == "weight":
            value = random.choice((0.2, 0.5, 3.0))
        if kind == "copies":
            value = copies = random.choice([count for count in range(copies_min, 6) if count != copies])
        if kind in ("join", "replace"):
            join()
            value = members[-1]
        while len(members) < max(copies, MEMBERS_MIN):
            join()
        if kind != "join":
            drawn.append(Change(kind, node, value))
    return tuple(drawn)


class Changes:
    """Carries Options.changes out."""

    def __init__(self, world):
        self.world, self.loop, self.random = world, world.loop, world.stream("changes")
        self.left, self.ask_ms = list(world.options.changes), 0
        self.is_giving_up = False          # a machine has died or vanished, and is still a member
        self.pause()

    def pause(self):
        if self.left:
            wait_ms = max(0, self.world.options.changes_from_ms - self.loop.now_ms)
            self.loop.call_later(wait_ms + self.random.uniform(100, PAUSE_MS_MAX), self.begin, self.left[0])

    def begin(self, change):
        if change.kind in ("die", "vanish"):
            if self.is_needed(change.node):
                self.loop.call_later(LOOK_MS, self.begin, change)
                return
            self.is_giving_up = True
        self.world.trace.note("faults", str(change))
        machine = self.world.machines[change.node]
        if change.kind == "join":
            machine.in_service = True
            machine.start()
        elif change.kind == "die":
            machine.retire(powerless=True)
        elif change.kind == "vanish":
            kind = self.random.choice(("kill", "pause", "isolate"))
            self.world.faults.begin(
                Fault(self.loop.now_ms, kind, (change.node,), self.random.randint(1000, 3000)))
        self.ask_ms = 0
        self.pursue(change)

    def is_needed(self, number):
        """Return whether another machine may have forgotten a write that it has yet to get from this one."""
        others = [machine for machine in self.world.in_service if machine.number != number]
        for machine in others:
            machine.look_at_recovery()
        return any(machine.is_recovering for machine in others)

    def pursue(self, change):
        if is_made(change, self.world.epochs.newest):
            if change.kind in ("remove", "replace"):
                self.is_giving_up = False
            del self.left[0]
            self.pause()
            return
        if change.kind != "join" and self.loop.now_ms >= self.ask_ms:
            self.ask(change)
        self.loop.call_later(LOOK_MS, self.pursue, change)

    def ask(self, change):
        """At any node that knows those whom the command names. No node takes itself for dead."""
        named = {change.node, change.value} if change.kind == "replace" else {change.node}
        dead = change.node if change.kind in ("remove", "replace") else None
        able = [machine for machine in self.world.in_service
                if machine.running and named.issubset(machine.node.members) and machine.number != dead]
        if able:
            self.ask_ms = self.loop.now_ms + AGAIN_MS
            self.world.epochs.want(self.random.choice(able), function_of(change))

    @property
    def are_over(self):
        """All are made, and whoever was to go is forgotten."""
        return not self.left and all(
            standing.state in (IN, GONE) for standing in self.world.epochs.newest.standings)


def function_of(change):
    kind, node, value = change
    return {"leave": partial(changes.left, number=node),
            "remove": partial(changes.removed, number=node),
            "replace": partial(changes.replaced, number=node, newcomer=value),
            "weight": partial(changes.reweighed, number=node, weight=value),
            "copies": partial(changes.replicated, replication=value)}[kind]


def is_made(change, document):
    kind, node, value = change
    if kind == "join":
        return node < len(document.members)
    if kind == "weight":
        return document.members[node].weight == value
    if kind == "copies":
        return document.replication == value
    return kind in ("die", "vanish") or document.standings[node].state != IN
