"""Faults at random, from a seed: drawn one after the other, so that some overlap.

    kill     SIGKILL, started again after a while      stop     SIGTERM, the same
    freeze   SIGSTOP                                   cut      one is cut off, from clients too or not
    oneway   packets between two vanish in one direction
    minority a replica of the whole database and a node without a copy are cut off together; only with more
             than three nodes, where it comes first
    wipe     SIGKILL, the disk emptied, started again; only when all is well, and alone
    power    it loses its last second of writes, and starts under another boot id; as a wipe, alone
    flip     a bit flips in one of its tables, and the scrub is asked for a little later; as a wipe, alone
    disk     its reads, writes or syncs fail, hang or are slow; after a failed sync it is started again
    guest    a node joins, gets its share, and leaves again; or dies for good and is removed. The others are
             struck meanwhile

A disk may be lost only when its copies are elsewhere: two disks at once, or one while another node is behind,
lose what was acknowledged, and nobody promises otherwise.
"""

import contextlib
import shutil
import time

import redis

from tests.e2e.cluster import texts
from tests.e2e.power_cut import PowerCut
from tests.e2e.server import eventually
from tests.soak.flip import flip_a_bit, is_mended

KINDS = (("kill", 5), ("freeze", 4), ("cut", 4), ("oneway", 2), ("stop", 1), ("wipe", 2), ("guest", 3),
         ("power", 3), ("flip", 3), ("disk", 4))
SPARE_KINDS = (("minority", 5),)
CUTS = "cut", "oneway", "minority"
COPIES, WHOLE = 3, 1
NOTICED_S = 8.0                        # by then each side takes the other for down
DISK_FAULTS = [(kind, operation) for kind in ("fail", "hang", "delay")
               for operation in ("read", "read", "write", "sync")]
SLOW_DISK_MS = 400
LASTS_S = (0.3, 12.0)
PAUSE_S = (0.5, 6.0)
SETTLE_S = 180
GUEST, GUEST_S = "guest", 5.0          # stays so much longer than other faults last


class Faults:
    """`say(text)` prints a line with the time."""

    def __init__(self, cluster, random, say):
        self.cluster, self.random, self.say = cluster, random, say
        self.under_way = []                # (when it ends, what ends it, name, victim)
        self.guests = []
        self.done = {}

    def __enter__(self):
        return self

    def __exit__(self, _kind, error, _traceback):
        """Stop the guests. After an error print the ends of all logs, since their folder is deleted."""
        if error is not None:
            for node in (*self.cluster.nodes, *self.guests):
                self.say(f"the log of {node.folder.name} ends with:\n{node.log[-3000:]}")
        with contextlib.ExitStack() as ending:
            for node in self.guests:
                ending.push(node)

    def run_until(self, end):
        """Strike and undo until then, and be whole again."""
        due = time.monotonic() + self.random.uniform(*PAUSE_S)
        while (now := time.monotonic()) < end:
            for fault in [fault for fault in self.under_way if fault[0] <= now]:
                self.undo(fault)
            if now >= due:
                self.strike()
                due = time.monotonic() + self.random.uniform(*PAUSE_S)
            time.sleep(0.05)
        self.undo_all()

    def strike(self):
        kinds = {name: weight for name, weight in KINDS + SPARE_KINDS * (len(self.cluster) > COPIES)
                 if self.cluster.network or name not in CUTS}
        name = self.random.choices(list(kinds), list(kinds.values()))[0]
        if "minority" in kinds and not self.done:
            name = "minority"
        victim, lasts_s = self.random.randrange(len(self.cluster)), self.random.uniform(*LASTS_S)
        other = (victim + self.random.randrange(1, len(self.cluster))) % len(self.cluster)
        clients = self.random.random() < 0.5
        busy = {which for _, _, _, which in self.under_way}
        if name == "guest":
            victim, lasts_s = GUEST, lasts_s + GUEST_S
        if name == "minority":
            self.undo_all()
            (victim, other), busy, lasts_s = self.draw_minority(), set(), lasts_s + NOTICED_S
        if victim in busy or len(self.under_way) >= 2:
            return
        self.done[name] = self.done.get(name, 0) + 1
        if name in ("wipe", "power", "flip"):
            self.undo_all()
            getattr(self, name)(victim)
            return
        self.say(f"{name}{'' if victim == GUEST else f' {victim}'}, {lasts_s:.1f} s" + (
            f", packets to {other}" if name == "oneway" else f", with {other}" if name == "minority" else
            f", clients {'too' if clients else 'stay'}" if name == "cut" else ""))
        undo = getattr(self, name)(victim, other, clients)
        self.under_way.append((time.monotonic() + lasts_s, undo, name, victim))

    def draw_minority(self):
        with self.cluster[0].client(protocol=3, decode_responses=True) as client:
            replicas = client.execute_command("KV.LEADERS")[WHOLE]["replicas"]
        has_copy = [f"{node.host}:{node.port}" in replicas for node in self.cluster.nodes]
        return [self.random.choice([number for number, has in enumerate(has_copy) if has == wanted])
                for wanted in (True, False)]

    def undo(self, fault):
        """End a fault, unless the end of a guest or of another cut has done so."""
        if fault not in self.under_way:
            return
        _, undo, name, victim = fault
        self.under_way.remove(fault)
        self.say(f"  end of {name}" + ("" if victim == GUEST else f" {victim}"))
        undo()

    def undo_all(self):
        for fault in sorted(self.under_way, key=lambda fault: fault[3] == GUEST):
            self.undo(fault)
        self.settle()

    # -- each gives what undoes it ------------------------------------------------------------

    def kill(self, victim, other, clients):
        self.cluster.kill(victim)
        return lambda: self.cluster[victim].start(wait=False)

    def stop(self, victim, other, clients):
        self.cluster[victim].wait_until_up()       # a process that has just begun has no handler yet
        status = self.cluster[victim].stop()
        assert status == 0, f"node {victim} ended with status {status} at SIGTERM"
        return lambda: self.cluster[victim].start(wait=False)

    def freeze(self, victim, other, clients):
        self.cluster.freeze(victim)
        return lambda: self.cluster.thaw(victim)

    def disk(self, victim, other, clients):
        """Its keys go to tables first, so that it has to read."""
        node, (kind, operation) = self.cluster[victim], self.random.choice(DISK_FAULTS)
        self.say(f"  {kind} {operation}")
        with contextlib.suppress(redis.RedisError), node.client() as client:
            client.save()
        getattr(node.disk, kind)(operation, **({"ms": SLOW_DISK_MS} if kind == "delay" else {}))

        def mend():
            node.disk.mend()
            if (kind, operation) == ("fail", "sync"):
                node.kill()
                node.start(wait=False)

        return mend

    def cut(self, victim, other, clients):
        self.cluster.network.isolate(victim, clients)
        return self.heal

    def oneway(self, victim, other, clients):
        self.cluster.network.cut([victim], [other], both_ways=False)
        return self.heal

    def minority(self, victim, other, clients):
        self.cluster.network.cut([victim, other], set(range(self.cluster.network.count)) - {victim, other})
        return self.heal

    def heal(self):
        self.cluster.network.heal()
        for fault in [fault for fault in self.under_way if fault[2] in CUTS]:
            self.under_way.remove(fault)           # all cuts end together
            self.say(f"  end of {fault[2]} {fault[3]}")

    def guest(self, victim, other, clients):
        node = self.start_guest()
        return lambda: self.see_off(node)

    def start_guest(self):
        node = self.cluster.newcomer(f"guest{len(self.guests) + 1}")
        self.guests.append(node)
        node.start()
        return node

    def see_off(self, node):
        """With all others there: a member that cannot hand over its data does not leave."""
        for fault in list(self.under_way):
            self.undo(fault)
        self.settle()
        end = self.random.choice((self.leave, self.leave, self.die, self.be_replaced))
        with self.cluster[0].client() as client, node.client() as own:
            end(client, node, own.cluster("MYID").decode())
        node.__exit__()

    def leave(self, client, node, name):
        self.say("  it leaves")
        await_admission(client, name)
        take_out(client, "KV.LEAVE", name)
        assert node.process.wait(SETTLE_S) == 0, node.log[-3000:]

    def die(self, client, node, name):
        self.say("  it dies, and is removed")
        await_admission(client, name)
        node.kill()
        take_out(client, "KV.REMOVE", name)

    def be_replaced(self, client, node, name):
        self.say("  it dies, and another one takes its places")
        await_admission(client, name)
        node.kill()
        heir = self.start_guest()
        with heir.client() as own:
            take_out(client, "KV.REPLACE", name, own.cluster("MYID").decode())
        self.see_off(heir)

    def wipe(self, victim):
        self.say(f"wipe {victim}")
        self.cluster.kill(victim)
        shutil.rmtree(self.cluster[victim].data)
        time.sleep(self.random.uniform(0, 5))
        self.cluster[victim].start(wait=False)
        self.settle()
        self.say(f"  {victim} has all again")

    def power(self, victim):
        """Another node is stopped meanwhile, so only the third replica has the writes that are lost."""
        other = (victim + self.random.randrange(1, len(self.cluster))) % len(self.cluster)
        self.say(f"power {victim}, while {other} is stopped")
        self.stop(other, None, False)
        cut = PowerCut(self.cluster[victim])
        time.sleep(self.random.uniform(0.5, 1.5))
        cut.strike()
        self.settle()
        self.say(f"  {victim} has all again")

    def flip(self, victim):
        node = self.cluster[victim]
        block, inode = flip_a_bit(node, self.random)
        self.say(f"flip {victim}, in {block.path.name} at byte {block.offset}")
        time.sleep(self.random.uniform(0, 3))
        eventually(lambda: is_mended(node, block, inode), SETTLE_S)
        self.settle()
        self.say(f"  {victim} has all again")

    def settle(self):
        """All run, reach each other, and owe each other nothing."""
        self.cluster.mend()
        eventually(lambda: all(is_settled(node) for node in self.cluster.nodes), SETTLE_S)


def await_admission(client, name):
    """A node answers clients before it is a member. If it dies then, there is nobody to take out."""
    insist(lambda: is_member(client, name), f"the admission of {name}")


def take_out(client, command, name, *words):
    """It is refused until the others have noticed a death, and may take effect in spite of an error."""
    insist(lambda: not is_member(client, name) or client.execute_command(command, name, *words), command)


def is_member(client, name):
    return any(texts(row)["id"] == name
               for row in texts(client.execute_command("KV.TOPOLOGY", "STATUS"))["members"])


def insist(condition, what):
    """Wait for a condition through error replies, and name the last one if it never holds."""
    def holds():
        nonlocal refusal
        try:
            return condition()
        except redis.RedisError as error:
            refusal = error
            return False

    refusal = None
    try:
        eventually(holds, SETTLE_S)
    except AssertionError:
        raise AssertionError(f"{what} has not succeeded; the last refusal: {refusal}") from None


def is_settled(node):
    """No hints are kept, nothing is copied, and every partition was compared since."""
    with contextlib.suppress(redis.RedisError), node.client() as client:
        rows = client.execute_command("KV.HINTS")
        if any(row.get("count", row.get(b"count")) for row in rows):
            return False
        counts = client.info("cluster")
        return not counts.get("repair_partitions_refilling") and not counts.get("commit_logs_without_vote")
    return False
