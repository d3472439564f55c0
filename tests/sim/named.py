"""Named scenarios: one failure each, told on purpose instead of drawn, with the rest drawn as ever.

    away      a node is away for longer than hints are kept: killed, without power, frozen or cut off.
              Meanwhile keys are deleted, overwritten, given deadlines and expire. When it is back nothing
              of that returns
    wiped     a disk is lost; its node comes back empty and is refilled from all others
    keeper    who keeps hints for a node that is down goes down itself, and comes back when the others have
              long proved and purged without it; in a third of the runs it never does
    heir      two replicas of three are down, quorums are sloppy, and the third loses its disk before they
              are back: what it took is with the keepers of hints alone, which are killed once meanwhile
    lonely    two replicas of three are down, quorums are sloppy: of five nodes two others stand in, so writes
              at QUORUM are taken and reads at QUORUM find them; of three nodes the last one refuses both
    bare      two replicas of three are down, and the third has lost its disk and answers no reads: what is
              written now is read from those who stand in, whatever weights members are given meanwhile
    astray    the same while partitions are to go to other nodes, again and again: they wait
    mates     as lonely, but with four nodes, two of which share a server: these count once
    frozen    two of five nodes freeze: their connections stand, and only gossip tells that they are down
    minority  the same with strict quorums: no write is accepted, no read answers
    untold    no hint is ever kept, frames are lost, doubled and late, nodes are cut off and killed: only
              anti-entropy can make replicas equal, and it must
    elements  lists, sets, sorted sets and streams in any weather: see elements/
    growth    the same, and hashes, large and with tiny pages
    transactions   banks and locks, which must be strictly serializable: see transactions/
    across    transactions across slots, beside plain commands of their keys: see across/
    across-three  the same on three nodes, which share their read leases
    recorded  the same on five nodes, with scripts and commands across slots: see recorded/
    register  plain SETs beside logged commands of one key: see failover/register.py
    centres   the same in several data centres: see failover/centres.py
    bystanders   blocked clients get each element once while another node fails (waiting/bystanders.py)
    local-pushes   clients wait at QUORUM for what others push at LOCAL_QUORUM (waiting/local_pushes.py)
    cache     all nodes evict from one database, beside banks in the other: see cache/
    markers   expired strings shrink while a node is absent, or clocks are wrong: see markers/
    clocks    system clocks are stepped together or alone, and machines are suspended: see clocks/
    masters   Sentinels, the slots of a returned node and write pressure, under faults: see masters/
    revoked   users and passwords are revoked under faults, and stay so: see revoked/
    messages  scripts and transactions publish while their leaders fail: see messages/
    watches   missing keys are watched until tombstones are purged: see watches/
    tracking, expiry   clients keep copies of keys, or listen for their expiry: see listeners/
    subscriptions   a confirmed subscription misses nothing: see listeners/subscriptions.py
    whole-disk, bank-disk   one disk fails or hangs, or all are slow: see disks/
    twins     two coordinators of a key do not hear each other, their clocks show the same in steps of 50 ms,
              and clients give the same versions deadlines at both: at times in the same moment
    skewed    the same with clocks as far apart as is permitted: what the slow one stamps comes late
    hedged    few keys that all clients write and read, while links are slow or cut and nodes freeze: many
              SETs are hedged after they were read and replaced
    outages   the whole site loses power again and again, and a bare majority returns first
    contended clients in all data centres write and read one key, without any fault
    dawn      all nodes are killed. One comes back first, with a clock that is wrong by minutes or days, and
              has clients before it has company. Later all are started again, with clocks that are right:
              nothing is left of that, and whatever has its quorum is accepted
    grow      three of five nodes hold everything; then all share it, in storms
    shrink    the other way round
    swap      partitions move again and again, in storms. New replicas are cut off with one that stays before
              they are read
    return    partitions leave nodes and come back, while keys are deleted and purged
    leaver    who is to hand over a partition dies, for long or for good
    receiver  who receives a partition is killed, frozen, or loses its disk
    sleeper   two nodes freeze, and wake up when partitions have long gone on
    swept     FLUSHALL again and again, while partitions go to other nodes and two of these are killed or
              freeze
    serial    few keys, written and read at level SERIAL alone, by clients who hardly think, in any weather
    linear    the same at QUORUM, with DEL and FLUSHDB, and in some runs beside SERIAL
    truant    a replica misses writes that no hint tells it of, and gets new leases before any repair
    sharer    all three replicas share a lease. Then the coordinator and the last one do not hear each other:
              only the acknowledgements of the second say that the last one still answers reads alone
    churn     nodes join, leave, are removed or replaced, weights and the number of copies change
              (changes.py): in a storm, under strings, counters, hashes and a key at level SERIAL
    scans     keys are listed while replicas return far behind, lose frames or stall (scans/scenario.py)
    shipped   disks are lost, nodes are far behind and partitions move, in storms, and all is copied as tables
              (shipping.py): strings, counters, hashes and large collections
    rot       bits flip in tables, and so they do in whole-rot (rot.py)
    tempest   every third seed is that of churn; in the others partitions move among fixed members
    mixed     the default scenario, while the cluster version is raised (upgrade.py). mixed-tempest,
              -register, -failover, -whole, -transactions and -waiting do the same with those scenarios
    distant   one of the others, in data centres that are up to 300 ms apart (distance.py)

`python -m tests.sim --scenario away --seed 3`
"""

from functools import partial

from tests.sim.across.scenario import across, across_three
from tests.sim.cache.world import cache
from tests.sim.changes import draw_changes
from tests.sim.clock import stream
from tests.sim.clocks.scenario import clocks
from tests.sim.disks.scenario import bank_disk, whole_disk
from tests.sim.distance import distant
from tests.sim.elements.growth import growth
from tests.sim.elements.scenario import elements
from tests.sim.failover.centres import centres
from tests.sim.failover.register import register
from tests.sim.failover.scenario import failover
from tests.sim.faults import Fault, draw_schedule
from tests.sim.listeners.scenario import listeners
from tests.sim.markers.scenario import markers
from tests.sim.masters.world import masters
from tests.sim.messages.world import messages
from tests.sim.recorded.scenario import recorded
from tests.sim.revoked.world import revoked
from tests.sim.rot import rot, whole_rot
from tests.sim.scans.scenario import scans
from tests.sim.scenario import KINDS_OF, PARTITIONS, draw_options
from tests.sim.transactions.scenario import transactions
from tests.sim.upgrade import mixed
from tests.sim.waiting.bystanders import bystanders
from tests.sim.waiting.local_pushes import local_pushes
from tests.sim.waiting.scenario import waiting
from tests.sim.watches.world import watches
from tests.sim.whole.scenario import whole, whole_full

SUSPECTED_MS = 4000             # by then gossip has told everybody
DETECTED_MS = 2500              # by then everybody has noticed, and what was under way has timed out


def begin(name, seed, **changes):
    """Calm but for what the scenario does."""
    options = draw_options(
        seed, **{
            "weather": "calm", "gossip": False, "loss": 0.0, "doubles": 0.0, "stragglers": 0.0,
            "schedule": [], "replicas": 3, "extreme_clocks": False, "sticky": False,
            "break_ms": (50, 300), "roaming": 0.3, "expiring": 0.3, "deleting": 0.5,
            "modes": ("plain", "plain", "mixed", "single"), "key_count": 30, "slow_syncs": 0,
            "seal_chance": 0.03, "clients": 5, **changes})
    random = stream(seed, name)
    options.scenario = name
    # Every key is written soon; later some are quiet, so that their last word is proved and purged.
    options.hurry_ms, options.think_ms, options.operations = 1500, random.choice((200, 500, 800)), 300
    return options, random


def away(seed):
    options, random = begin("away", seed, nodes=3 + seed % 2, heal_ms=17_000, last_ms=10_000,
                            hints=True, hint_window_ms=2000, repair_interval_ms=800, annotating=0.3)
    kind = random.choice(("kill", "power", "pause", "isolate"))
    options.schedule = [Fault(3000, kind, (random.randrange(options.nodes),), 9000)]
    options.final = random.choice(("reads", "repair"))
    return options


def wiped(seed):
    options, random = begin("wiped", seed, nodes=3 + seed % 2, heal_ms=13_000, last_ms=8000,
                            repair_interval_ms=800, annotating=0.3)
    options.schedule = [Fault(random.randint(3000, 6000), "wipe", (random.randrange(options.nodes),),
                              random.choice((100, 1000, 3000)))]
    return options


def keeper(seed):
    options, random = begin("keeper", seed, nodes=5, heal_ms=17_000, last_ms=12_000,
                            hints=True, sloppy=True,
                            hint_window_ms=60_000, repair_interval_ms=600, final="reads",
                            modes=("mixed", "mixed", "mixed", "plain"))
    options.places = [random.sample(range(3), 3) for _ in range(PARTITIONS)]
    options.schedule = [
        *[Fault(2000, "kill", (node,), 2500) for node in random.sample(range(3), 2)],
        *[Fault(random.randint(4000, 4600), random.choice(("kill", "power", "die")), (node,), 8000)
          for node in (3, 4)]]
    return options


def heir(seed):
    options, random = begin("heir", seed, nodes=5, heal_ms=12_000, last_ms=4000, write_ms=6000,
                            hints=True, sloppy=True, always=True,
                            hint_window_ms=60_000, final="reads")
    options.places = [random.sample(range(3), 3) for _ in range(PARTITIONS)]
    one, other, third = random.sample(range(3), 3)
    options.schedule = [
        *[Fault(2000, "kill", (node,), 3000) for node in (one, other)],
        *[Fault(random.randint(4000, 4400), "kill", (node,), 300) for node in (3, 4)],
        Fault(4800, "wipe", (third,), 500)]
    return options


def lonely(seed, name="lonely", sloppy=True, **changes):
    options, random = begin(name, seed, **{
        "nodes": 3 if seed % 2 else 5, "heal_ms": 10_000, "last_ms": 9400, "hints": True,
        "sloppy": sloppy, "hint_window_ms": 60_000, **changes})
    down = random.sample(range(options.nodes), 2)
    kind = random.choice(("kill", "power"))
    options.schedule = [Fault(2000, kind, (node,), 7500) for node in down]
    options.steady, options.down = (2000 + DETECTED_MS, 9400), tuple(down)
    return options


def bare(seed):
    options, random = begin("bare", seed, nodes=6, heal_ms=13_000, last_ms=12_000, hints=True,
                            sloppy=True, gossip=True, hint_window_ms=60_000, modes=("plain",),
                            key_count=10, annotating=0.0, documents=10)
    # The first five decide about documents: most of them have their disks, so there are new ones.
    options.places = [random.sample(range(3, 6), 3) for _ in range(PARTITIONS)]
    one, other, third = random.sample(range(3, 6), 3)
    options.schedule = [Fault(1500, "kill", (one,), 11_000), Fault(1500, "kill", (other,), 11_000),
                        Fault(1800, "wipe", (third,), 100)]
    options.steady, options.down = (1900 + SUSPECTED_MS, 12_000), (one, other)
    return options


def astray(seed):
    options, random = bare(seed), stream(seed, "astray")
    options.scenario, options.documents = "astray", 0
    options.moves = tuple([(at_ms, [random.sample(range(options.nodes), 3) for _ in range(PARTITIONS)])
                           for at_ms in (3000, 6500, 7500, 8500, 9500, 10_500)])
    return options


def mates(seed):
    return lonely(seed, "mates", nodes=4, servers=(0, 1, 2, seed % 3))


def minority(seed):
    return lonely(seed, "minority", sloppy=False)


def frozen(seed):
    options, random = begin("frozen", seed, nodes=5, heal_ms=14_000, last_ms=12_900, hints=True,
                            sloppy=True, hint_window_ms=60_000, gossip=True)
    down = random.sample(range(5), 2)
    options.schedule = [Fault(3000, "pause", (node,), 10_000) for node in down]
    options.steady, options.down = (3000 + SUSPECTED_MS, 12_900), tuple(down)
    return options


def untold(seed):
    options, random = begin("untold", seed, nodes=3 + seed % 3, heal_ms=9000, last_ms=8500, hints=False,
                            sloppy=False, final="repair",
                            modes=("plain", "plain", "causal", "mixed"), annotating=0.3, loss=0.03,
                            doubles=0.03, stragglers=0.02, straggler_ms=500)
    options.repair_interval_ms = random.choice((800, 60_000))      # the latter: not before it is asked for
    options.schedule = draw_schedule(random, options.nodes, KINDS_OF["storm"], 8, 1500, 8000, 800)
    return options


def twins(seed):
    options, random = begin("twins", seed, nodes=3, sticky=True, heal_ms=2600, last_ms=2200, offset_ms=0,
                            drift=0.0, clock_step_ms=50, delay_ms=0.3, break_ms=(20, 60), roaming=0.05,
                            modes=("plain", "plain", "mixed"), key_count=2, clients=6, annotating=0.6)
    options.schedule = [Fault(at_ms, "divorce", (), 700) for at_ms in (400, 1200, 1900)]
    options.hurry_ms, options.think_ms = 0, random.choice((5, 15))
    return options


def skewed(seed):
    options, random = begin("skewed", seed, nodes=3, sticky=True, heal_ms=2600, last_ms=2200,
                            extreme_clocks=True, delay_ms=0.3, break_ms=(20, 60), roaming=0.05,
                            modes=("plain",), key_count=1, clients=4, expiring=0.0)
    if seed % 2 == 0:                      # a forwarded DEL opens a term, whose leader then hears of each SET
        options.deleting = 0.0
    options.schedule = [Fault(at_ms, "divorce", (), 700) for at_ms in (400, 1200, 1900)]
    options.hurry_ms, options.think_ms = 0, 60
    # With leases the two wait for each other, and each renewal tells the slow one the time.
    options.lease_reads = seed % 4 == 3
    order = random.sample(range(3), 3)
    options.places, options.write_at = [order] * PARTITIONS, order[:2]
    return options


def hedged(seed):
    options, random = begin("hedged", seed, nodes=3 + seed % 2, heal_ms=2600, last_ms=2400, first_ms=500,
                            modes=("plain",), key_count=1 + seed % 3 // 2, clients=6, sloppy=False,
                            burial=False, annotating=0.0, documents=0, delay_ms=1, roaming=1.0,
                            lease_reads=seed % 5 != 0)
    options.schedule = draw_schedule(random, options.nodes, ("slow", "one way", "one way", "pause", "kill"),
                                     14, 500, 2300, 60)
    options.hurry_ms, options.think_ms = 0, 30
    return options


def contended(seed):
    dcs = ("abc", "abb", "aabb", "aaabbb", "aabbcc", "abbabba", "abcde")[seed % 7]
    options, random = begin("contended", seed, nodes=len(dcs), heal_ms=3200, last_ms=3000, first_ms=1000,
                            modes=("plain",), key_count=1, clients=8, sloppy=False, burial=False,
                            annotating=0.0, deleting=0.0, flushing=0.0, documents=0, roaming=1.0,
                            lease_reads=True, write_ms=2000)
    options.dcs, options.replicas = tuple(dcs), random.choice((3, len(dcs), len(dcs)))
    options.distance_ms, options.jitter = random.choice((5, 15, 35)), 0.3
    options.hurry_ms, options.think_ms = 0, options.distance_ms
    return options


def dawn(seed):
    options, random = begin("dawn", seed, nodes=3 if seed % 3 else 5, heal_ms=11_500, last_ms=11_000,
                            hints=True, hint_window_ms=60_000, expiring=0.0)
    early, *others = random.sample(range(options.nodes), options.nodes)
    options.schedule = [
        Fault(1990, "wrong", (early,), 5200), Fault(2000, "kill", (early,), 200),
        *[Fault(2000, "kill", (node,), random.randint(700, 3500)) for node in others],
        *[Fault(7000, "kill", (node,), random.randint(300, 600)) for node in (early, *others)]]
    options.steady = (7000 + DETECTED_MS, 11_000)
    return options


def moving(name, seed, nodes, aims, faults, **changes):
    """`aims`: for each, when, and which nodes shall hold everything together."""
    options, random = begin(name, seed, **{
        "nodes": nodes, "weather": "storm", "heal_ms": 12_000, "last_ms": 11_000, "repair_interval_ms": 800,
        "hints": True, "sloppy": False, "hint_window_ms": 60_000, "documents": 0, "annotating": 0.2,
        **changes})
    options.servers = tuple(range(nodes))
    rows = [[random.sample(members, 3) for _ in range(PARTITIONS)] for _, members in aims]
    options.places, options.moves = rows[0], tuple(zip([at_ms for at_ms, _ in aims[1:]], rows[1:]))
    options.schedule = draw_schedule(random, nodes, faults, random.randint(3, 10), 1000, 11_000, 500) \
        if faults else []
    return options, random


STORM = tuple(kind for kind in KINDS_OF["storm"] if kind != "outage")


def grow(seed):
    return moving("grow", seed, 5, [(0, range(3)), (2000, range(5))], STORM if seed % 4 else ())[0]


def shrink(seed):
    return moving("shrink", seed, 5, [(0, range(5)), (2000, range(3))], STORM if seed % 4 else ())[0]


def swap(seed):
    aims = [(at_ms, range(5)) for at_ms in (0, 1500, 4000, 6500, 9000)]
    return moving("swap", seed, 5, aims, STORM, loss=0.02, doubles=0.02, stragglers=0.02, straggler_ms=400,
                  trials=True)[0]


def returning(seed):
    options, random = moving("return", seed, 4, [(0, range(4))], (), deleting=0.7, heal_ms=17_000,
                             last_ms=15_000, repair_interval_ms=600,
                             drop_delay_ms=60_000 if seed % 2 else 500)
    others = [[3 if node == row[0] else node for node in row] if 3 not in row else
              [next(node for node in range(4) if node not in row) if node == row[0] else node for node in row]
              for row in options.places]
    options.moves = ((2500, others), (9000, options.places))
    return options


def leaver(seed):
    options, random = moving("leaver", seed, 5, [(0, range(3)), (2500, range(5))], ())
    options.schedule = [Fault(random.randint(2000, 5000), random.choice(("kill", "power", "pause")),
                              (random.randrange(3),), random.choice((1000, 6000)))]
    return options


def receiver(seed):
    options, random = moving("receiver", seed, 5, [(0, range(3)), (2000, range(5))], ())
    options.schedule = [Fault(random.randint(2200, 5000), random.choice(("kill", "power", "pause", "wipe")),
                              (node,), random.choice((300, 3000))) for node in (3, 4)]
    return options


def sleeper(seed):
    options, random = moving("sleeper", seed, 5, [(0, range(3)), (2500, range(5)), (6000, range(5))], ())
    options.schedule = [Fault(random.randint(2000, 3500), "pause", (node,), random.randint(2000, 7000))
                        for node in random.sample(range(5), 2)]
    return options


def swept(seed):
    aims = [(at_ms, range(5)) for at_ms in (0, 1500, 4000, 6500, 9000)]
    options, random = moving("swept", seed, 5, aims, (), modes=("plain",), annotating=0.0, flushing=0.05,
                             gossip=False)
    options.schedule = [Fault(random.randint(1000, 9000), random.choice(("kill", "pause")), (node,),
                              random.randint(300, 2000)) for node in random.sample(range(5), 2)]
    return options


def shipped(seed):
    random, kind = stream(seed, "shipped"), ("wipe", "move", "behind")[seed % 3]
    contents = {"modes": ("plain", "causal", "causal", "mixed", "counter", "bag"), "key_count": 6}
    if seed // 3 % 2:
        drawn = growth(seed // 6)
        contents = {name: getattr(drawn, name) for name in (
            "modes", "key_count", "elements_max", "packed_items", "segment_items")}
    options = draw_options(
        seed, **contents, scenario="shipped", tables=True, nodes=4, replicas=3, weather="storm", schedule=[],
        documents=0, sloppy=False, gossip=False, always=True, annotating=0.0, heal_ms=4500, last_ms=4500,
        think_ms=60, operations=70, hints=kind != "behind", repair_interval_ms=1500, idle_tick_ms=(50, 200))
    options.servers = tuple(range(4))
    options.places, aim = ([random.sample(range(4), 3) for _ in range(PARTITIONS)] for _ in range(2))
    at_ms, victim = random.randint(1000, 2500), (random.randrange(4),)
    options.schedule = draw_schedule(random, 4, STORM, random.randint(0, 4), at_ms, 4000, 300)
    if kind == "move":
        options.moves = ((at_ms, aim),)
    else:
        options.schedule.append(Fault(at_ms, "wipe", victim, 100) if kind == "wipe"
                                else Fault(at_ms - 700, "isolate", victim, 1500))
    if seed % 12 == 6:         # the two sources of the lost disk disagree, and no client is left to merge
        options.modes, options.key_count, options.hints, options.last_ms = ("causal",), 16, False, at_ms - 100
        options.think_ms, options.resent, options.repair_interval_ms = 15, 0, 4000
        options.schedule.append(Fault(250, "isolate", ((victim[0] + 1) % 4,), at_ms - 200))
        options.writes_at_one = True
    return options


def serial(seed):
    random = stream(seed, "serial")
    options = draw_options(seed, modes=("serial",), key_count=random.choice((1, 2)), annotating=0.0,
                           flushing=0.0, always=True, sloppy=False, operations=random.choice((30, 60)),
                           think_ms=random.choice((10, 30, 80)))
    options.scenario = "serial"
    return options


def linear(seed):
    options, random = serial(seed), stream(seed, "linear")
    options.scenario, options.dropping = "linear", random.choice((0, 0.15, 0.35))
    options.serial_levels = ("QUORUM",) * 3 + ("SERIAL",) * random.choice((0, 0, 1))
    options.flushing = random.choice((0, 0, 0.03))
    return options


def outages(seed):
    random = stream(seed, "outages")
    nodes = random.choice((3, 3, 3, 5))
    options = draw_options(
        seed, scenario="outages", modes=("serial",), serial_levels=("QUORUM",), always=True, sloppy=False,
        nodes=nodes, replicas=nodes, weather="crashes", schedule=[], annotating=0.0, flushing=0.0,
        key_count=random.choice((2, 4)), operations=60, think_ms=random.choice((100, 200)), dropping=0.15,
        heal_ms=7000, last_ms=7000, slow_syncs=random.choice((0, 0.1, 0.5)))
    for at_ms in (random.randint(900, 1300), random.randint(3000, 3400), random.randint(5200, 5600)):
        late = random.sample(range(nodes), nodes // 2)
        options.schedule += [Fault(at_ms, "power", (node,), 1500 if node in late else 50)
                             for node in range(nodes)]
    return options


def truant(seed):
    options, random = begin("truant", seed, nodes=3, sharing=True, sloppy=False, hints=False,
                            documents=0, heal_ms=3000, last_ms=2900, modes=("plain",), expiring=0.0,
                            deleting=0.1, annotating=0.0, burial=False, roaming=1.0, resent=0.0,
                            sticky=True, repair_interval_ms=6000, key_count=60, ranking=False)
    away = random.randrange(3)
    # Nobody may have waited for it, or it would be barred from leases: it goes before the clients come, and
    # after the moment in which nodes that have just started wait for everybody.
    options.schedule, options.first_ms = [Fault(450, "isolate", (away,), 1000)], 500
    options.hurry_ms, options.think_ms, options.write_at = 0, 50, ((away + 1) % 3, (away + 2) % 3)
    return options


def sharer(seed):
    options, random = begin("sharer", seed, nodes=3, sharing=True, sloppy=False, sticky=True, documents=0,
                            heal_ms=3500, last_ms=3400, modes=("plain",), key_count=4, clients=6,
                            expiring=0.0, deleting=0.1, annotating=0.0, burial=False, roaming=1.0)
    first, second, last = order = random.sample(range(3), 3)
    # A write at the last one would wait for the first in vain, and that may end the sharing.
    options.places, options.write_at = [order] * PARTITIONS, (first, first, first, second)
    at_ms = random.randint(1000, 1300)
    options.schedule = [Fault(at_ms, "one way", pair, 2000) for pair in ((first, last), (last, first))]
    options.hurry_ms, options.think_ms = 0, 80
    return options


def tempest(seed):
    if seed % 3 == 0:
        return churn(seed, "tempest")
    random = stream(seed, "tempest")
    nodes = random.choice((4, 4, 4, 5))
    options = stormy("tempest", seed, random, nodes, 3)
    options.places, *aims = [[random.sample(range(nodes), 3) for _ in range(PARTITIONS)] for _ in range(3)]
    options.moves = tuple(zip((random.randint(200, 1000), random.randint(1500, 3000)), aims))
    options.schedule = draw_storm(options, random)
    return options


def churn(seed, name="churn"):
    random = stream(seed, "churn")
    founders, copies = random.choice(((3, 3), (3, 3), (4, 3), (4, 3), (4, 3), (5, 5)))
    changes = draw_changes(random, founders, copies)
    kinds = [change.kind for change in changes]
    options = stormy(name, seed, random, founders + kinds.count("join"), copies)
    options.changes, options.think_ms = changes, 160
    options.gossip, options.gossip_ms = True, random.choice((400, 1000, 1000))
    if options.sloppy and ("die" in kinds or "vanish" in kinds):
        # A write may be on the dead node and in one hint. No store survives the loss of both.
        options.final, options.hint_window_ms = "reads", 3_600_000
    options.schedule = draw_storm(options, random)
    return options


def stormy(name, seed, random, nodes, replicas):
    return draw_options(
        seed, scenario=name, nodes=nodes, replicas=replicas, weather="storm", schedule=[], documents=0,
        heal_ms=4500, last_ms=4500,
        modes=("serial", "single", "plain", "causal", "mixed", "counter", "bag"), first_mode="serial",
        key_count=random.choice((1, 2, 4)), operations=40, think_ms=100, idle_tick_ms=(50, 200),
        repair_interval_ms=random.choice((1500, 60_000)), trials=random.random() < 0.3,
        gossip=random.random() < 0.1, burial=random.random() < 0.25)


def draw_storm(options, random):
    """Without a sync of each write, SERIAL outlasts the loss of power of one replica at a time."""
    options.one_forgets = True
    return draw_schedule(random, options.nodes, KINDS_OF["storm"], random.randint(1, 8), 300, 4000, 400)


SCENARIOS = {"whole-disk": whole_disk, "bank-disk": bank_disk, "watches": watches, "messages": messages,
             "away": away, "wiped": wiped, "keeper": keeper, "heir": heir, "lonely": lonely, "bare": bare,
            "astray": astray, "mates": mates, "minority": minority, "frozen": frozen, "untold": untold,
            "elements": elements, "waiting": waiting, "growth": growth, "transactions": transactions,
            "hedged": hedged, "failover": failover, "register": register, "centres": centres,
            "scans": scans, "masters": masters, "revoked": revoked, "whole": whole,
            "twins": twins, "skewed": skewed, "dawn": dawn, "grow": grow, "shrink": shrink, "swap": swap,
            "return": returning, "leaver": leaver, "receiver": receiver, "sleeper": sleeper,
            "swept": swept, "serial": serial, "sharer": sharer, "truant": truant, "churn": churn,
             "rot": partial(rot, begin=begin), "whole-rot": partial(whole_rot, whole=whole),
             "shipped": shipped, "tempest": tempest, "whole-full": whole_full, "bystanders": bystanders}
SCENARIOS |= {name: partial(listeners, name) for name in ("tracking", "expiry", "subscriptions")}
SCENARIOS["contended"] = contended
SCENARIOS["linear"] = linear
SCENARIOS["outages"] = outages
SCENARIOS["local-pushes"] = local_pushes
SCENARIOS["across"] = across
SCENARIOS["across-three"] = across_three
SCENARIOS["recorded"] = recorded
SCENARIOS["cache"] = cache
SCENARIOS["markers"] = markers
SCENARIOS["clocks"] = clocks
SCENARIOS["mixed"] = partial(mixed, draw_options)
SCENARIOS |= {f"mixed-{name}": partial(mixed, SCENARIOS[name])
              for name in ("tempest", "register", "failover", "whole", "transactions", "waiting")}
SCENARIOS["distant"] = partial(distant, SCENARIOS | {"": draw_options})
