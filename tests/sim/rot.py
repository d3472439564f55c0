"""Bits that flip in the tables of running nodes (cluster/mending).

A flipped bit waits until the node's own reads, walks or compactions meet it, or until the scrub comes by,
which is the `duration_ms` of its Fault. It outlasts restarts. Sweeps mix it into every third run that has
other faults, and two scenarios are about it:

    rot         one replica misses writes and deletes, and is not told. Then another one loses blocks, while
                the third is cut off, frozen or killed, and later all do. Every fourth seed has no kills, and
                also hits the records of a node itself, which is then refilled as after a lost disk
    whole-rot   one or two replicas of a whole database lose blocks, and nothing else fails. No command may

Damage is survived where a lost disk is, and the checkers make no allowance for it. So such a run writes at
strict quorums, and no two machines lose the same keys at the same time, to damage or to a power cut. Blocks
with different keys are lost on several machines at once.
"""

from dataclasses import replace
from pathlib import Path

from cluster.storage.zones import common
from engine.errors import DamagedFile, DiskFull
from tests.rot import blocks_of
from tests.sim.clock import EPOCH_MS, stream
from tests.sim.faults import Fault
from tests.sim.history import OK, Operation

MIXED_SHARE = 1 / 3
MIXED_INTO = ("", "tempest", "elements", "growth", "transactions", "whole", "untold", "shipped", "grow",
              "shrink", "swap", "serial", "across", "recorded", "cache")
LOSING = {"wipe", "die", "vanish", "follower", "forgetting", "full", "copies"}
RETRY_MS, TRIES = 13, 30
SCRUB_MS = 200                 # from one look of the scrub to the next
ANSWER_US = 4_000_000          # after which no write is acknowledged any more


def draw_rots(random, nodes, count, from_ms, to_ms):
    return tuple(sorted(Fault(random.randint(from_ms, to_ms), "rot", (random.choice(nodes),),
                              random.choice((0, 100, 600, 3000))) for _ in range(count)))


def mix_in(options):
    """Add flipped bits to a share of the runs that have faults already, and lose nothing else."""
    random = stream(options.seed, "rot")
    if options.scenario not in MIXED_INTO:
        return options
    kinds = {one.kind for one in (*options.schedule, *options.ambushes, *options.changes)}
    if kinds and not kinds & LOSING and not options.canary and (
            (not options.sloppy or options.scenario == "whole")      # a whole database stays strict
            and options.replicas >= 3 and not options.dcs
            and (options.weather != "calm" or options.scenario == "untold")
            and random.random() < MIXED_SHARE):
        options.one_forgets = True
        options.rots = draw_rots(random, range(options.nodes), random.randint(1, 6), options.first_ms + 300,
                                 options.heal_ms - 200)
    return options


class Flip:
    def __init__(self, machine, block):
        self.machine, self.block, self.disk_name = machine, block, machine.disk_name

    @property
    def path(self):
        return Path(self.machine.root, self.block.path.name)

    def is_over(self):
        node = self.machine.node
        if self.disk_name != self.machine.disk_name:
            return True
        return node is not None and not self.path.exists() and not node.engine.losses


class Rot:
    def __init__(self, world):
        self.world, self.loop, self.random = world, world.loop, world.stream("rot")
        self.flips, self.count = [], 0
        for fault in world.options.rots:
            self.loop.call_later(fault.at_ms, self.begin, fault)

    def threatens(self, machines):
        """Return whether one of these may lack something that it has acknowledged."""
        self.flips = [flip for flip in self.flips if not flip.is_over()]
        return any(flip.machine in machines for flip in self.flips)

    def begin(self, fault):
        machine = self.world.machines[fault.nodes[0]]
        if machine.running and not self.world.faults.healed:
            machine.node.deliver(self.flush, machine.node)
            self.loop.call_later(RETRY_MS, self.strike, fault, machine, TRIES)

    def flush(self, node):
        try:
            node.engine.seal()
        except DiskFull:
            return
        node.stepped = None

    def strike(self, fault, machine, tries):
        if self.world.faults.healed or machine.node is None:
            return
        blocks = list(filter(self.may_lose(machine), self.blocks_of(machine))) if machine.may_forget(
            despite_rot=True) else []
        if blocks:
            self.flip(machine, self.random.choice(blocks), self.random.choice(("data",) * 4 + ("index",)))
            self.loop.call_later(fault.duration_ms, self.scrub, self.flips[-1])
        elif tries:
            self.loop.call_later(RETRY_MS, self.strike, fault, machine, tries - 1)

    def blocks_of(self, machine):
        """A table has one flipped bit at a time."""
        flipped = [flip.path for flip in self.flips]
        for table in machine.node.engine.version.tables():
            if Path(table.path) not in flipped:
                written_us = 1000 * ((table.properties.greatest_hlc >> 16) - EPOCH_MS
                                     + self.world.options.offset_ms + self.world.options.clock_step_ms)
                awaited = self.awaited_keys(written_us)
                yield from (block for block in blocks_of(Path(table.path)) if awaited.isdisjoint(block.keys))

    def awaited_keys(self, before_us):
        """The moment in which a write is acknowledged is judged by what the stores show then."""
        return {one.key.stored for one in self.world.operations if isinstance(one, Operation)
                and one.result != OK and one.kind != "GET" and one.start_us is not None
                and self.loop.now_us - ANSWER_US < one.start_us <= before_us}

    def may_lose(self, machine):
        self.threatens(())
        others = [flip.block for flip in self.flips if flip.machine is not machine]
        may_lose_all = self.world.options.loses_own_records and not others and not any(
            other.wiped_us for other in self.world.machines)
        return lambda block: (block.is_replicated or may_lose_all) and all(
            other.is_replicated and not common(block.range, other.range) for other in others)

    def flip(self, machine, block, part):
        self.world.trace.note(str(machine), f"a bit flips in the {part} of {block.path.name} at "
                                            f"{block.offset}, keys {block.keys}")
        block.spoil(part)
        machine.power.advance(len(machine.disk.journal))
        content = machine.power.names[str(block.path)]
        content.bytes[:] = content.durable = block.path.read_bytes()
        machine.node.deliver(self.empty_caches, machine.node.engine)
        self.flips.append(Flip(machine, block))
        self.count += 1

    def empty_caches(self, engine):
        engine.show_version(engine.version)
        engine.cache.shrink_to(0)

    def scrub(self, flip):
        if flip.is_over():
            return
        node = flip.machine.node
        if node is not None:
            node.deliver(self.examine, node, flip)
        self.loop.call_later(SCRUB_MS, self.scrub, flip)

    def examine(self, node, flip):
        node.store.damage.meet(DamagedFile(str(flip.path), flip.block.offset, "the scrub has come by"))
        node.store.damage.suspects.clear()
        node.stepped = None

    def heal(self):
        for flip in self.flips:
            self.scrub(flip)


def rot(seed, begin):
    """`begin` is that of named.py."""
    options, random = begin("rot", seed, nodes=3, heal_ms=7000, last_ms=6500, hints=False, sloppy=False,
                            documents=0, key_count=24, expiring=0.1, annotating=0.1, roaming=1.0,
                            modes=("plain", "plain", "mixed", "single", "counter", "bag"), one_forgets=True)
    options.repair_interval_ms, options.think_ms = random.choice((600, 60_000, 60_000)), 400
    options.loses_own_records, options.burial = seed % 4 == 3, seed % 2 == 1
    behind, damaged, sound = random.sample(range(3), 3)
    kinds = ("isolate", "pause") if options.loses_own_records else ("isolate", "pause", "kill", "power")
    options.schedule = [Fault(500, "isolate", (behind,), 1500),
                        Fault(2000, random.choice(kinds), (sound,), random.choice((300, 2500, 2500))),
                        Fault(random.randint(4600, 5500), random.choice(kinds), (damaged,), 300)]
    options.rots = (*[Fault(at_ms, "rot", (damaged,), 0) for at_ms in (1700, 1800, 1900)],
                    *draw_rots(random, range(3), 8, 2500, 6000))
    return options


def whole_rot(seed, whole):
    """`whole` is that of whole/scenario.py."""
    options = replace(whole(seed, "calm"), scenario="whole-rot", handovers=0, heal_ms=3000)
    victims = (seed % 3,) if seed % 2 else (seed % 3, (seed + 1) % 3)
    options.rots = draw_rots(stream(seed, "rot"), victims, 6, options.first_ms + 300, options.heal_ms - 400)
    return options
