"""`python -m tests.sim --scenario register --seeds 1000`: one busy key of a spread database.

Clients at all nodes send nothing but plain SETs, logged appends and reads of one register (client.py),
so that several of them are always under way. A run is short. Seeds take the layouts in turn:

    clean      the key's coordinator is killed, frozen or cut off. No command through another node may fail
    plain      the same, where nearly all commands are SETs, so that the log is mostly idle
    link       the leader and one follower do not hear each other, or only one way
    busy       a command takes seconds. No command may fail, and the leader stays
    three, five     overlapping faults among so many replicas
    moves      the same while the key goes to other nodes, and on again
"""

from dataclasses import replace

from tests.sim.clock import stream
from tests.sim.failover.scenario import LONG, failover, may_be_sloppy
from tests.sim.transactions.leaders import Ambush
from tests.sim.transactions.scenario import FIRST_MS

LAYOUTS = ("clean", "three", "plain", "five", "link", "three", "busy", "clean", "moves", "moves")
HEAL_MS = 1600


def register(seed, layout=None):
    random, layout = stream(seed, "register"), layout or LAYOUTS[seed % len(LAYOUTS)]
    options = failover(seed, "clean" if layout in ("plain", "link") else layout)
    at_ms = random.randint(FIRST_MS + 20, 1000)
    options = replace(options, scenario="register", banks=(("t0", 0, "QUORUM"),), bursts=(0,), clients=6,
                      heal_ms=HEAL_MS, think_ms=random.choice((15, 30, 100)), recovers_late=False,
                      set_share=0.9 if layout == "plain" else random.choice((0.3, 0.6)))
    options.sloppy = may_be_sloppy(options)
    if layout == "busy":
        return replace(options, ambushes=(Ambush(at_ms, LONG, 0, random.choice((600, 2200)), b"a"),))
    if layout == "link":
        kind = random.choice(("link", "successors"))
        return replace(options, ambushes=(Ambush(at_ms, kind, 0, 600, b"a"),))
    if layout in ("clean", "plain"):       # it waits for an entry, a write, or the answer to one
        ambush = options.ambushes[0]._replace(at_ms=at_ms, frames=random.choice((b"a", b"a", b"O", b"W")))
        return replace(options, ambushes=(ambush,))
    faults = [fault._replace(at_ms=random.randint(FIRST_MS, HEAL_MS - 400)) for fault in options.schedule[:2]]
    ambushes = [ambush._replace(at_ms=at_ms + 200 * number, frames=random.choice((b"a", b"adT", b"O", b"W")))
                for number, ambush in enumerate(options.ambushes[:2])]
    moves = tuple((FIRST_MS + 400 * number + random.randint(0, 200), aim)
                  for number, (_, aim) in enumerate(options.moves))
    return replace(options, schedule=sorted(faults), moves=moves, ambushes=tuple(ambushes))
