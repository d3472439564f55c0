"""The two cases in which docs/guarantees.md promises no order, although a majority of the replicas answers.

**A SET passes a waived fence.** One replica has lost its disk, and the leader does not answer. Its last
entries may then have been chosen with the lost disk, or not, and no other replica can tell. The SET is
acknowledged all the same (cluster/commits/fence.py), and those entries may overwrite it later. Its family of
keys is not judged.

**Most replicas of a key have a full disk.** A read then cannot log a plain write that is under way or has
failed, and shows it all the same. Only that command of that read is not judged.
"""

from dataclasses import replace
from unittest.mock import patch

from cluster.commits.fence import COUNTS, Fence
from tests.sim.across.checker import all_steps, check_steps, possibly_effective
from tests.sim.history import OK
from tests.sim.whole.model import Database
from tests.sim.whole.operation import Form, keys_of


class Waivers:
    """`families` has the first letters of the keys whose SET has passed a waived fence."""

    def __init__(self, world):
        self.world, self.families = world, set()
        self.full_disks = [fault for fault in world.options.schedule if fault.kind == "full"]

    @property
    def keys(self):
        return dict(zip(self.world.workload.names, self.world.keys, strict=True))

    def watching(self):
        def judge(fence, plan, is_local, stored, *rest):
            verdict = usual(fence, plan, is_local, stored, *rest)
            election = fence.logs.leaders[2 * plan.partition + is_local].election
            if verdict == COUNTS and election.abstaining() and fence.is_waived(plan, election):
                self.families.update(name[0] for name, key in self.keys.items() if key.stored == stored)
            return verdict

        usual = Fence.judge
        return patch.object(Fence, "judge", judge)

    def apply(self):
        return bool(self.families or self.full_disks)

    def check_rest(self, requests):
        """Judge all of a history but these cases. Raises Anomaly."""
        requests = possibly_effective(requests)
        steps = without_unlogged_reads(all_steps(requests), requests, self.are_most_full)
        if not self.families:
            check_steps(steps)
            return
        for family in sorted(set(self.world.options.families) - self.families):
            check_steps([part for step in steps if (part := step.part_for(family)) is not None])

    def are_most_full(self, name, step):
        """Return whether most replicas of a key have had a full disk during a Step."""
        full = {node for fault in self.full_disks for node in fault.nodes
                if 1000 * fault.at_ms <= step.end_us
                and step.start_us <= 1000 * (fault.at_ms + fault.duration_ms)}
        replicas = self.keys[name].replicas
        return 2 * sum(machine.number in full for machine in replicas) > len(replicas)


def without_unlogged_reads(steps, requests, are_most_full):
    """Return the Steps without those commands of reads that show a plain write under way on full disks."""
    def is_judged(step, words, reply):
        return not any(
            write.writes & keys_of(words) and write.start_us <= step.end_us and step.start_us <= write.done_us
            and reply_after(write, words) == reply and are_most_full(words[1], step)
            for write in requests if write.is_plain_write)

    def judged_part(step):
        if step.writes or step.is_watch or step.result != OK:
            return step
        if step.form is Form.COMMAND:
            return step if is_judged(step, step.commands[0], step.reply) else None
        if not isinstance(step.reply, list):
            return step
        kept = [at for at, words in enumerate(step.commands) if is_judged(step, words, step.reply[at])]
        part = replace(step, commands=[step.commands[at] for at in kept],
                       reply=[step.reply[at] for at in kept])
        return part if kept or step.watched else None

    return [part for part in map(judged_part, steps) if part is not None]


def reply_after(write, words):
    database = Database()
    database.run(write.commands[0])
    return database.run(words)
