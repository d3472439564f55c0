"""`python -m tests.sim --scenario across --seeds 5000`: transactions across slots, on five nodes.

Clients at all nodes send transactions beside plain commands of the same few keys (workload.py), in bursts, so
that they meet although a run is short. One order has to explain all replies (checker.py). Most faults wait
for an entry in flight, or for a step of a transaction (rounds.py). Seeds take the layouts in turn:

    calm       nothing fails, and no command may. The database is flushed, and partitions may move
    dead       one of five near nodes dies. No command through another node may fail or take two seconds
    clean      one node is frozen, cut off or restarted. No command through another node may fail
    three      overlapping faults of nodes, links, clocks and disks, among three replicas
    five       the same with five replicas
    wipe       the same, and a disk is lost
    full       the same, and disks fill up, with or without a reserve
    moves      the same, and partitions go to other nodes
    churn      the same, and members join, leave, die or are replaced
    distant    data centres are up to 300 ms apart. Half of the runs are calm, and the others like `three`

The scenario `across-three` has the layouts that three nodes allow.

In a quarter of the runs, some transactions have hundreds of keys that others keep setting (crowd.py).

Quorums are strict, and one replica forgets at a time, as docs/guarantees.md demands for one slot. For the
same reason, keys expire only where clocks agree, and nothing is flushed while a leader may be cut off.
"""

from dataclasses import dataclass, fields

from tests.sim.across.rounds import StepAmbush
from tests.sim.across.workload import MIXES
from tests.sim.changes import draw_changes
from tests.sim.clock import stream
from tests.sim.distance import JITTERS, PATTERNS, ROUND_TRIPS_MS, WRITE_TIMEOUT_MS
from tests.sim.failover.scenario import LONG
from tests.sim.faults import KINDS, Fault, draw_bad_disks, draw_schedule
from tests.sim.scenario import PARTITIONS, Options, draw_options
from tests.sim.transactions.leaders import Ambush, lost_entry, uninformed_successor
from tests.sim.transactions.scenario import AMBUSHES

LAYOUTS = ("calm", "dead", "three", "moves", "clean", "wipe", "three", "full", "dead", "five", "distant",
           "calm", "churn")
LAYOUTS_OF_THREE = ("calm", "dead", "clean", "three", "three", "wipe", "full")
STEPS = b"HOLD HOLD HOLD_FIRST CHECK DECIDE DECIDE COMMIT COMMIT ABORT VALIDATE".split()
TARGETS = ("sender", "halfway", "leader")
NODES = 5
FIRST_MS, LOAD_MS = 600, 1400
DEAD_MS = 2500                  # longer than anybody may wait
LOADED_ROUND_TRIPS = 20         # for which a distant run goes on beyond the usual length


@dataclass(slots=True)
class AcrossOptions(Options):
    layout: str = ""
    families: str = ""                     # the first letters of the keys
    item_counts: tuple = ()                # of commands that add many items
    mix: str = "even"                      # of dialogues, see workload.py
    slowness: float = 1                    # frames take up to so many times as long, each link in its own way
    has_true_clocks: bool = False
    has_one_slot: bool = False             # for comparison, all keys have the same hash tag
    crowd: int = 0                         # how many further keys some transactions have

    @property
    def is_stormy(self):
        return self.weather == "storm"

    def __str__(self):
        return (f"{Options.__str__(self)}, layout {self.layout}, {self.mix}, {self.families}, "
                f"{self.crowd} further keys, {self.ambushes}")


def across(seed, layout=None, mix=None, crowd=None, nodes=NODES):
    random, layout = stream(seed, "across"), layout or LAYOUTS[seed % len(LAYOUTS)]
    if crowd is None:
        crowd = 0 if mix else stream(seed, "crowded").choice((0,) * 6 + (100, 300))
    mix = mix or stream(seed, "mix").choice(list(MIXES))
    is_calm = layout in ("calm", "dead", "clean") or (layout == "distant" and random.random() < 0.5)
    drawn = draw_options(
        seed, scenario="across", weather="calm" if is_calm else "storm", schedule=[], nodes=nodes,
        replicas=5 if layout == "five" else 3, clients=5, key_count=0, documents=0, sloppy=False,
        gossip=False, first_ms=FIRST_MS, last_ms=FIRST_MS + LOAD_MS, think_ms=300, idle_tick_ms=(50, 200),
        repair_interval_ms=random.choice((1500, 60_000, 60_000)), log_bytes=32 << 10, one_forgets=True,
        seal_chance=random.choice((0, 0, 0.005)), segment_items=random.choice((0, 0, 2, 6)),
        write_ms=WRITE_TIMEOUT_MS, loss=0, doubles=0, stragglers=0,
        final="repair" if random.random() < 0.15 else "reads")
    options = AcrossOptions(*[getattr(drawn, field.name) for field in fields(drawn)], layout=layout)
    options.families = random.choice(("s", "sn", "sn", "nk", "snk", "sh", "sl", "ne", "hl", "nz", "sel"))
    options.crowd = crowd
    options.item_counts = (3, 6) if options.segment_items else (3, 70)
    options.mix, options.slowness = mix, random.choice((1, 8 / options.delay_ms))
    options.expiring, options.annotating = (0.8, 0.35) if mix == "deadlines" else (0.15, 0.15)
    if random.random() < 0.4 or mix == "deadlines":
        options.has_true_clocks, options.offset_ms, options.drift = True, 0, 0
    else:
        options.extreme_clocks = random.random() < 0.5
    draw_layout(options, random)
    options.heal_ms = options.last_ms
    if is_calm:                            # as with TCP, no frame is lost while its link stands
        options.ordered, options.resent, options.slow_syncs = True, 1, 0
        draw_single_fault(options, random)
    else:
        draw_storm(options, random)
    return options


def across_three(seed):
    """Each node has all keys, so it may answer a transaction that only reads under its leases."""
    random = stream(seed, "across three")
    options = across(seed, random.choice(LAYOUTS_OF_THREE), "lookups", crowd=0, nodes=3)
    options.scenario, options.places, options.moves, options.sharing = "across-three", (), (), True
    options.think_ms = random.choice((30, 100))
    options.has_one_slot = random.random() < 0.25
    return options


def draw_layout(options, random):
    layout = options.layout
    if layout == "calm":
        options.flushing = random.choice((0, 0.02, 0.05))
    if layout == "dead":                   # the two seconds are promised for near nodes
        options.delay_ms, options.slowness = min(options.delay_ms, 1), 1
        if options.crowd:                  # it outgrows the cache, so slow disks take longer without a fault
            options.load_ms = 1
    elif layout == "moves" or (layout == "calm" and random.random() < 0.25):
        options.places, aim = ([random.sample(range(NODES), 3) for _ in range(PARTITIONS)] for _ in range(2))
        options.moves = ((draw_moment(options, random) - 300, aim),)
    elif layout == "churn":
        options.changes, options.changes_from_ms = draw_changes(random, NODES, 3), 300
        options.nodes += sum(change.kind == "join" for change in options.changes)
        options.gossip, options.gossip_ms = True, 400
    elif layout == "distant":
        round_trip_ms = random.choice(ROUND_TRIPS_MS)
        options.dcs = tuple((random.choice(PATTERNS) * NODES)[:NODES])
        options.distance_ms, options.jitter = round_trip_ms / 2, random.choice(JITTERS)
        options.first_ms += 3 * round_trip_ms
        options.last_ms += LOADED_ROUND_TRIPS * round_trip_ms
        options.think_ms += 4 * round_trip_ms
        if options.crowd:                  # each large transaction has the few keys for seconds
            options.clients = 2


def draw_moment(options, random):
    return random.randint(options.first_ms + 100, options.last_ms - 600)


def draw_ambush(options, random, kinds):
    at_ms, kind = draw_moment(options, random), random.choice(kinds)
    delay_ms = random.choice((0, 0, 1, 2, 4)) * options.delay_ms
    duration_ms = random.choice((100, 500, 900, 1400))
    if kind in (LONG, "follower") or random.random() < 0.25:
        return Ambush(at_ms, kind, delay_ms, duration_ms, b"a")
    return StepAmbush(at_ms, kind, delay_ms, duration_ms, random.choice(STEPS), random.choice(TARGETS))


def draw_single_fault(options, random):
    if options.layout == "clean":
        options.ambushes = (draw_ambush(options, random, ("kill", "pause", "isolate", "mute")),)
    elif options.layout == "dead":
        options.heal_ms += DEAD_MS
        ambush = draw_ambush(options, random, ("kill", "power"))
        options.ambushes = (ambush._replace(duration_ms=options.heal_ms),)


def draw_storm(options, random):
    """A lost frame stalls a run for seconds, so they are rare."""
    options.loss, options.stragglers = random.choice(((0, 0), (0, 0), (0, 0.02), (0.005, 0)))
    options.doubles, options.straggler_ms = random.choice((0, 0.05)), random.choice((200, 1500))
    kinds = [kind for kind in (*KINDS, "reset") if kind != "clock" or not options.has_true_clocks]
    span_ms = options.first_ms, options.last_ms - 500
    options.schedule = draw_schedule(random, options.nodes, kinds, random.randint(0, 3), *span_ms, 300)
    draw_bad_disks(options, *span_ms)
    options.ambushes = tuple(draw_ambush(options, random, (*AMBUSHES, "kill", "pause", LONG))
                             for _ in range(random.randint(1, 3)))
    if random.random() < 0.3:
        pair = uninformed_successor if options.layout == "five" else lost_entry
        options.ambushes += pair(draw_moment(options, random))
    if options.layout == "wipe":
        options.ambushes = (*options.ambushes[1:], draw_ambush(options, random, ("wipe", "wipe", "follower")))
    elif options.layout == "full":
        draw_full_disks(options, random)
    elif random.random() < 0.2:
        options.ambushes += (Ambush(options.first_ms + 200, "forgetting", 0, 400, b"a"),)


def draw_full_disks(options, random):
    options.keeps_reserve, at_ms = random.random() < 0.5, draw_moment(options, random)
    options.ambushes = options.ambushes[:random.randrange(2)]
    options.schedule = sorted(options.schedule[:1] + [
        Fault(at_ms + random.choice((0, 5, 50)), "full", (node,), random.choice((300, 700, 1500)))
        for node in random.sample(range(options.nodes), random.randint(1, options.nodes))])
