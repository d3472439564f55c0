"""The options of a run, drawn from its seed: how large, how bad, and what goes wrong.

The seed draws a kind of weather first, so that calm runs (where more may be demanded), runs with one
sort of fault and storms all occur.
"""

from dataclasses import dataclass, field

from cluster.centre_relay.sender import FRAME_BYTES_MIN
from cluster.placement.cluster_version import NEWEST
from tests.sim.clock import stream
from tests.sim.faults import KINDS, draw_bad_disks, draw_schedule

PARTITIONS = 4
WEATHER = ("calm", "network", "islands", "islands", "crashes", "crashes", "pauses", "storm", "storm")

KINDS_OF = {
    "calm": (),
    "network": ("split", "divorce", "one way", "isolate", "mute", "slow"),
    "islands": ("divorce", "divorce", "divorce", "isolate"),
    "crashes": ("kill", "power", "power", "outage", "outage"),
    "pauses": ("pause", "clock", "slow"),
    "storm": KINDS,
}


@dataclass(slots=True)
class Options:
    seed: int
    nodes: int = 3
    replicas: int = 3
    clients: int = 4
    operations: int = 25                   # of each client
    key_count: int = 6
    modes: tuple = ("single", "plain", "causal", "causal", "mixed", "counter")     # of keys, see client.py
    serial_levels: tuple = ("SERIAL",)     # of the commands on keys of mode serial
    dropping: float = 0.0                  # share of DELs among them
    first_mode: str = ""                   # of the first key, if it is not to be drawn
    elements_max: int = 0                  # that one command adds, where keys are those of elements/
    segment_items: int = 0                 # see elements/growth.py
    packed_items: int = 0                  # that these have in their head; they are deleted and expire, too
    script: tuple = ()                     # the kinds of their clients' commands, if these are not drawn
    fault_count: tuple = (1, 12)
    weather: str = "calm"
    always: bool = False                   # appendfsync always, else everysec
    one_forgets: bool = False              # under everysec, see machine.py
    extreme_clocks: bool = False           # by just so much, in one direction or the other
    offset_ms: float = 240                 # clocks are off by at most so much: twice it is permitted
    drift: float = 1e-4
    clock_step_ms: int = 1                 # clocks go on in steps of so much
    delay_ms: float = 1.0                  # mean
    dcs: tuple = ()                        # the data centre of each node, if there are several
    distance_ms: float = 0                 # that a frame takes longer between two of them
    jitter: float = 0                      # up to this share of the distance comes on top
    is_distant: bool = False               # these three were drawn by distance.py
    relayed_bytes_min: int = FRAME_BYTES_MIN       # of a frame that crosses to a centre once
    loss: float = 0.0
    doubles: float = 0.0
    stragglers: float = 0.0
    straggler_ms: float = 500
    ordered: bool = True
    resent: float = 0.9                    # share of frames that wait at a cut
    break_ms: tuple = (300, 1500)          # until a dead connection is noticed
    fault_ms: float = 500                  # median duration of a fault
    roaming: float = 0.3                   # how often a client changes its node
    think_ms: float = 120
    load_ms: float = 10                    # a cold read takes up to so long
    cold_disks: bool = False
    keeps_reserve: bool = False            # a full disk still takes votes and removals
    can_spare: bool = True                 # some of that reserve, for the writes that it has missed
    slow_syncs: float = 0.02               # share of syncs that take up to 200 ms
    seal_chance: float = 0.002             # of each turn
    log_bytes: int = 4 << 10               # so much is written between two flushes
    hints: bool = True                     # kept for whoever missed a write
    write_ms: int = 1000                   # for so long a write may be under way: no client waits longer
    hint_window_ms: int = 3 * 3_600_000
    sloppy: bool = False                   # hints count for W, and reads ask those who keep them
    whole_database: bool = False           # for the keys of waiting/
    lease_reads: bool = True
    sharing: bool = False                  # whoever reads a partition shares its lease
    ranking: bool = True                   # replicas that are behind or slow are demoted
    gossip: bool = False                   # says who is alive; otherwise the network knows
    gossip_ms: int = 200                   # a fifth of the product's period, since a run lasts seconds
    documents: int = 0                     # that come while clients work, see epochs.py
    handovers: int = 0                     # claims to be the favoured node, see handovers.py
    moves: tuple = ()                      # (ms, where partitions shall be from then on), see moves.py
    changes: tuple = ()                    # of members, weights and copies, see changes.py
    changes_from_ms: int = 0               # none begins earlier
    first_version: int = NEWEST            # the cluster version, until it is raised: see upgrade.py
    trials: bool = False                   # new replicas are cut off at the worst moment
    drop_delay_ms: int = 1000              # until a node forgets a partition that is elsewhere
    repair_interval_ms: int = 2000
    repair_rate: int = 0                   # bytes a second
    tables: bool = False                   # partitions are copied as tables, see shipping.py
    markers: bool = False                  # expired strings shrink, as they do in a server
    final: str = "reads"                   # what makes replicas equal at the end: reads or repair
    burial: bool = True                    # all is judged once more when what is deleted has been purged
    expiring: float = 0.3                  # share of SETs with a deadline
    deleting: float = 0.2                  # share of DELs among plain writes
    annotating: float = 0.0                # share of EXPIREs and PERSISTs among all
    flushing: float = 0.0                  # share of FLUSHALLs among all commands
    hurry_ms: int = 0                      # until then clients hardly think
    first_ms: int = 200                    # clients begin from then on
    last_ms: int = 1 << 40                 # nothing new is begun after it
    sticky: bool = False                   # clients stay where they are when they are refused
    write_at: tuple = ()                   # nodes that clients send their writes to, if not all
    writes_at_one: bool = False            # all of them, so that both sides of a cut take writes
    heal_ms: int = 6000
    idle_tick_ms: tuple = (50, 50)         # while no request is under way: before the healing, and after
    fast_clock: int = -1                   # a node whose clock is ten seconds ahead
    schedule: list = field(default_factory=list)
    rots: tuple = ()                       # flipped bits, see rot.py
    loses_own_records: bool = False        # to these
    ambushes: tuple = ()                   # faults that wait for a pop, see waiting/ambush.py
    timing: int = 0                        # draws other delays and losses of frames for the same seed
    canary: str = ""
    scenario: str = ""                     # see named.py
    fixed: str = ""                        # see fixed.py
    places: list = ()                      # replicas of each partition; drawn if there are none
    servers: tuple = ()                    # the physical server of each node; its own if there are none
    down: tuple = ()                       # nodes that are down in the steady time

    steady: tuple = (0, 0)                 # ms from, to: all know who is down, quorums of any kind overlap

    @property
    def founders(self):
        """How many of the nodes are members at first."""
        return self.nodes - sum(change.kind == "join" for change in self.changes)

    def is_steady(self, operation):
        from_ms, to_ms = self.steady
        return from_ms * 1000 <= operation.start_us and (operation.end_us or 1 << 62) <= to_ms * 1000

    @property
    def has_spare_nodes(self):
        """Whether some node may be without a copy of a key, and so stand in for a replica."""
        return self.nodes > self.replicas or bool(self.changes)

    @property
    def has_fallbacks(self):
        """Whether quorums may fail to overlap, because other nodes count for replicas."""
        return self.sloppy and self.has_spare_nodes

    @property
    def orders_plain_commands(self):
        """Whether these are linearizable at QUORUM, too."""
        return not self.has_fallbacks

    def __str__(self):
        name = f" of {self.scenario}" if self.scenario else ""
        name += f", from cluster version {self.first_version}" * (self.first_version < NEWEST)
        if self.dcs:
            name += f", centres {' '.join(self.dcs)} at {2 * self.distance_ms:g} ms, jitter {self.jitter}"
        return (f"seed {self.seed}{name}: {self.nodes} nodes, {self.replicas} replicas, {self.weather}, "
                f"{'sloppy' if self.sloppy else 'strict'}, {'hints' if self.hints else 'no hints'}, "
                f"final {self.final}, appendfsync {'always' if self.always else 'everysec'}, "
                f"loss {self.loss:.3f}, doubles {self.doubles:.3f}, stragglers {self.stragglers:.3f}, "
                f"{'ordered' if self.ordered else 'disordered'}, {self.documents} documents, "
                f"{len(self.schedule)} faults" + f", {len(self.rots)} flipped bits" * bool(self.rots))


def draw_options(seed, **changes):
    """The options of a seed; `changes` replace what was drawn, the rest stays as it was."""
    random = stream(seed, "options")
    options = Options(seed)
    options.nodes = random.choice((3, 3, 3, 4, 5, 5, 6, 7))
    options.replicas = 5 if options.nodes >= 5 and random.random() < 0.15 else 3
    options.clients = random.randint(3, 6)
    options.operations = random.randint(25, 60)
    options.key_count = random.choice((1, 2, 4, 7))
    options.weather = random.choice(WEATHER)
    options.always = random.random() < 0.5
    options.drift = random.choice((0, 1e-4, 1e-3))
    options.delay_ms = random.choice((0.3, 1, 1, 5))
    options.ordered = random.random() < 0.4
    options.cold_disks = random.random() < 0.3
    options.roaming = random.choice((0.05, 0.3, 1.0))
    options.think_ms = random.choice((20, 100, 150))
    options.break_ms = random.choice(((50, 150), (200, 600), (300, 1500)))
    options.slow_syncs = random.choice((0, 0.02, 0.3))
    options.seal_chance = random.choice((0, 0.002, 0.02))
    if options.weather in ("network", "storm"):
        options.loss = random.choice((0, 0.01, 0.05))
        options.doubles = random.choice((0, 0.02, 0.1))
        options.stragglers = random.choice((0, 0.01, 0.05))
        options.straggler_ms = random.choice((100, 500, 3000))
        options.resent = random.choice((0, 0.5, 1))
    draw_repair(options, random)
    options.documents = stream(seed, "documents").choice((0, 0, 1, 3, 10))
    options.handovers = stream(seed, "handovers").choice((0, 0, 0, 1, 3, 8))
    options.log_bytes = stream(seed, "log").choice((4 << 10, 16 << 10, 32 << 10, 32 << 10))
    options.relayed_bytes_min = stream(seed, "relay").choice((0, 0, 130, 200))
    options.sharing = stream(seed, "sharing").random() < 0.7
    options.annotating = stream(seed, "annotations").choice((0, 0.1, 0.2, 0.5))
    if options.weather == "islands":
        draw_islands(options, random)
    kinds = KINDS_OF[options.weather]
    for name, value in changes.items():
        if value is not None:
            setattr(options, name, value)
    options.replicas = min(options.replicas, options.nodes)
    if not options.servers and changes.get("nodes") is None and options.nodes > options.replicas:
        options.servers = draw_servers(seed, options.nodes)
    if kinds and "schedule" not in changes:
        options.schedule = draw_schedule(
            random, options.nodes, kinds, random.randint(*options.fault_count), 300,
            options.heal_ms - 500, options.fault_ms)
        draw_bad_disks(options, 300, options.heal_ms - 500)
    return options


def draw_repair(options, random):
    """Half of the runs go on for so long that tombstones of their beginning are purged before their end."""
    options.repair_interval_ms = random.choice((600, 1500, 4000))
    options.repair_rate = random.choice((0, 0, 200_000))
    options.final = random.choice(("reads", "repair"))
    options.hints = random.random() < 0.8
    options.hint_window_ms = random.choice((3 * 3_600_000, 3 * 3_600_000, 1500))
    options.gossip = random.random() < 0.25
    options.sloppy = options.hints and random.random() < 0.3
    if random.random() < 0.5:
        options.heal_ms, options.think_ms = 14_000, random.choice((150, 300))


def draw_servers(seed, nodes):
    """In half of the runs two nodes share a machine."""
    mate = nodes - 1 if seed % 2 else stream(seed, "servers").randrange(nodes - 1)
    return (*range(nodes - 1), mate)


def draw_islands(options, random):
    """Nodes that do not hear each other, clocks as far apart as is permitted, and clients that stay where
    they are and want the same keys: two coordinators of a key that go on for long."""
    options.nodes, options.key_count = random.choice((3, 3, 4)), random.choice((1, 2))
    options.extreme_clocks, options.sticky = True, True
    options.modes = ("plain", "plain", "single", "causal")
    options.break_ms, options.fault_ms, options.fault_count = (20, 60), 500, (4, 10)
    options.roaming, options.think_ms, options.operations = 0.05, 15, 120
    options.heal_ms = 2500


def fast_clock(seed):
    """One clock is ten seconds ahead: its writes are refused by the others, nothing is poisoned."""
    return draw_options(seed, fast_clock=stream(seed, "fast clock").randrange(3), loss=0.0,
                        stragglers=0.0, schedule=[], annotating=0.3)
