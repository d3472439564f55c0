"""A machine: a clock that is off, a disk that survives, and a node that does not.

    kill        the process is gone; what it gave to the operating system is kept
    power loss  what was not synced is lost: all of it, or any part of it (tests/engine/power_loss.py)
                With Options.one_forgets that happens to one machine at a time, and others are only killed
    wipe        the process and its disk are gone; whoever starts next is empty and knows it
    pause       the process does nothing for a while (SIGSTOP, a frozen virtual machine); its
                sockets go on receiving

A restart is a new generation, hence a new actor. The real engine runs on the simulated disk; the
bytes are kept in memory where the system has a folder for that.
"""

import os
import shutil
from dataclasses import replace

from cluster.errors import DiskFull
from cluster.placement.document import DOCUMENT_FILE, from_json
from engine.engine import Engine
from engine.options import Options
from resp_kv.shell.storage.disk_space import REFUSAL
from tests.cluster.nodes import refuse_space
from tests.engine.power_loss import VARIANTS, PowerLoss
from tests.sim.bad_disk import BadDisk
from tests.sim.clock import EPOCH_MS

# As small as the engine permits, so that a history of some kilobytes meets flushes and compactions.
ENGINE = Options(
    memtable_bytes=64 << 10, block_cache_bytes=64 << 10, log_reserve_bytes=0,
    block_bytes=256, blocks_per_segment=2, compression_level=1, table_bytes_max=4 << 10,
    level0_tables_trigger=2, level_bytes_base=8 << 10, level_multiplier=2, level_count=4)


def disk_name(number, wiped):
    return f"{wiped:08x}{number + 1:08x}"


class Reserve:
    """Stands in for the DiskSpace of a full disk whose reserve lasts."""

    def __init__(self, can_spare):
        self.has_spare_room = self.invites_upkeep = lambda: can_spare

    def admit_upkeep(self, size):
        if not self.has_spare_room():
            self.room()

    def room(self):
        raise DiskFull(REFUSAL)

    admit_addition = room

    def admit_removal(self):
        pass

    note_garbage = admit_removal

    def admit_step(self, weight):
        pass


class Machine:
    """`forgotten`: [(from_us, to_us)] of writes that a power loss took, see history.Key.at_risk;
    `wiped_us`: when its disk was lost."""

    def __init__(self, world, number, folder, clock):
        self.world, self.number, self.folder = world, number, folder
        self.server = world.servers[number]
        self.offset_ms, self.drift = clock
        self.random = world.stream(f"machine {number}")
        self.pace = 1 + world.stream(f"pace {number}").uniform(-0.008, 0.008)     # of its monotonic clock
        self.generation = 0
        self.root = f"{folder}/{number}.0"
        os.makedirs(self.root)
        self.node = self.disk = self.power = None
        self.paused = False
        self.in_service = number < world.options.founders      # neither still to join, nor gone for good
        self.document = world.document if self.in_service else None        # what it goes by
        self.files = {}                    # beside its data
        self.powerless = False             # it went down without a word to its peers
        self.sync_ms = None                # that each sync takes; None: a random time
        self.synced_us = 0                 # all that was stored before is on the disk
        self.stopped_us = -1
        self.resumed_us = 0
        self.asleep_ms = 0                 # virtual time that its monotonic clock has left out
        self.emptied = self.dead = False   # its disk is new; it does not come back before the end
        self.is_suspect = False            # as the shell's file says (resp_kv/shell/cluster/unsynced.py)
        self.is_recovering = False         # it may lack something that it has acknowledged
        self.forgotten, self.wiped_us = [], []

    def __str__(self):
        return f"node {self.number}"

    @property
    def disk_name(self):
        return disk_name(self.number, len(self.wiped_us))

    def wall_ms(self):
        now_ms = self.world.loop.now_us / 1000
        shown_ms = EPOCH_MS + int(now_ms * (1 + self.drift) + self.offset_ms)
        return shown_ms - shown_ms % self.world.options.clock_step_ms

    @property
    def running(self):
        return self.node is not None and not self.paused

    def start(self):
        if self.node is not None or self.dead or not self.in_service:
            return
        if DOCUMENT_FILE in self.files:
            self.document = from_json(self.files[DOCUMENT_FILE])
            if self.number not in self.document.present:
                self.retire()              # a removed node refuses to start
                return
        elif self.number >= self.world.options.founders:
            self.document = None
        self.generation += 1
        self.disk = BadDisk(self)
        self.disk.instant, self.disk.journal = True, []
        self.disk.never_cached = self.world.options.cold_disks
        self.power = PowerLoss(self.disk.journal, self.root)
        for name in sorted(os.listdir(self.root)):
            with open(f"{self.root}/{name}", "rb") as file:
                self.power.begin_with(f"{self.root}/{name}", file.read())
        options = replace(self.world.engine_options, log_bytes_max=self.world.options.log_bytes)
        engine = Engine.open(self.root, options, disk=self.disk)
        engine.syncs_each_commit = self.world.options.always
        self.synced_us = self.world.loop.now_us
        self.powerless = False
        self.node = self.world.node_class(self.world, self, engine)
        self.emptied = False
        self.world.trace.note(str(self), f"start generation {self.generation}")
        self.world.network.started(self.number)
        self.world.epochs.tell(self)

    def crash(self, powerless):
        """Down. The disk keeps what the kind of crash leaves."""
        if self.node is None:
            return
        now_us = self.stopped_us = self.world.loop.now_us
        self.look_at_recovery()
        options = self.world.options
        forgets = powerless and not options.always and (not options.one_forgets or self.may_forget())
        variant = self.random.choice(VARIANTS) if forgets or (powerless and options.always) else "everything"
        self.world.trace.note(str(self), f"{'power loss' if powerless else 'kill'}: {variant}")
        if forgets:
            self.is_suspect = self.is_recovering = True
            self.forgotten.append((self.synced_us, now_us))
        node, self.node = self.node, None
        node.stop()
        self.paused, self.powerless = False, powerless
        self.power.advance(len(self.disk.journal))
        root = f"{self.folder}/{self.number}.{self.generation}"
        os.makedirs(root)
        self.power.leave(root, variant, self.random)
        shutil.rmtree(self.root)
        self.root = root
        self.world.network.stopped(self.number)
        self.world.clients_lose(node)

    def look_at_recovery(self):
        if self.node is not None and self.is_recovering:
            whole = self.node.whole
            self.is_recovering = self.is_suspect or any(
                part.refilling or whole.logs.abstains(part.plan) for part in whole.repairer.parts.values())

    def may_forget(self, despite_rot=False):
        """Return whether all other machines have all that they have acknowledged, and will keep it. That is
        of no use where keys have only one copy."""
        if self.world.epochs.newest.replication == 1:
            return False
        if self.world.changes.is_giving_up:
            return False                   # a write may be left on this machine alone
        others = [machine for machine in self.world.machines if machine is not self]
        for machine in others:
            machine.look_at_recovery()
        options = self.world.options
        kinds = {*[fault.kind for fault in options.schedule],
                 *[getattr(ambush, "kind", ambush[0]) for ambush in options.ambushes]}
        return kinds.isdisjoint(("wipe", "die", "follower")) and not any(
            machine.is_recovering for machine in others) and (
            despite_rot or not self.world.rot.threatens(others))

    def fill_disk(self, is_full):
        if self.node is not None and self.world.options.keeps_reserve:
            self.node.store.space = Reserve(self.world.options.can_spare)
            self.node.store.is_full = is_full
        elif self.node is not None:
            self.disk.fault = refuse_space if is_full else None

    def retire(self, powerless=False):
        """Down for good. What it had not synced is no excuse for a loss: nobody reads its disk again."""
        self.crash(False)
        self.in_service, self.powerless = False, powerless

    def wipe(self):
        """Down, and the disk with it: it will come back as a node that has nothing."""
        if self.node is None:
            return
        self.crash(False)
        shutil.rmtree(self.root)
        os.makedirs(self.root)
        self.emptied = self.is_recovering = True
        self.files, self.document = {}, self.world.epochs.newest      # of which the others tell it
        self.wiped_us.append(self.world.loop.now_us)
        self.world.trace.note(str(self), "the disk is wiped")

    def replace_store(self):
        self.wipe()
        self.world.loop.call_later(100, self.start)

    def pause(self, duration_ms):
        if self.running:
            self.paused = True
            self.world.trace.note(str(self), f"pause {duration_ms}")
            self.world.loop.call_later(duration_ms, self.resume, self.generation)

    def resume(self, generation):
        if self.paused and self.generation == generation:
            self.paused, self.resumed_us = False, self.world.loop.now_us
            self.world.trace.note(str(self), "resume")
            self.node.wake()
