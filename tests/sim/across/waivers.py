"""The keys for which docs/guarantees.md promises no order: those of a SET that has passed a waived fence.

That takes two faults at once. One replica has lost its disk, and the leader does not answer. Its last entries
may then have been chosen with the lost disk, or not, and no other replica can tell. The SET is acknowledged
all the same (cluster/commits/fence.py), and those entries may overwrite it later.
"""

from unittest.mock import patch

from cluster.commits.fence import COUNTS, Fence


class Waivers:
    """`families` has the first letters of those keys."""

    def __init__(self, world):
        self.world, self.families = world, set()

    def watching(self):
        def judge(fence, plan, is_local, key, *rest):
            verdict = usual(fence, plan, is_local, key, *rest)
            election = fence.logs.leaders[2 * plan.partition + is_local].election
            if verdict == COUNTS and election.abstaining() and fence.is_waived(plan, election):
                self.note(key)
            return verdict

        usual = Fence.judge
        return patch.object(Fence, "judge", judge)

    def note(self, stored):
        for key, known in zip(self.world.workload.names, self.world.keys, strict=True):
            if known.stored == stored:
                self.families.add(key[0])
