"""Before a partition goes on with one copy fewer, most of the remaining replicas get all that was written.

Three of five replicas have acknowledged a write. When one of them goes, two of four have it, and a quorum
still meets one. When another goes, one of three has it, and a quorum may miss it. So whenever an odd number
of copies shrinks, the node that leads the move compares the partition twice:

    collect   with most of the old replicas: now it has every acknowledged write itself
    spread    with most of the new ones: now they have it, too

It asks only those that have the move on their disks. They refuse writes by the older plan, and a write by
the newer plan needs most of the new replicas anyway. An even number needs none of this: most of four, less
one, are most of three.
"""

from functools import partial

from cluster.placement.assignment import FILLING
from cluster.repair.exchange import Session

RUNNING_MAX = 4                # partitions at the same time


def loses_majority(where):
    """Whether most of the old replicas of an Assignment may be only half of the new ones."""
    return where.stage == FILLING and len(where.new) < len(where.old) and len(where.old) % 2 == 1


def are_most(some, members, dead):
    """Whether `some` include most of the members, or all of them that are not dead."""
    missing = [member for member in members if member not in some]
    return 2 * len(missing) < len(members) or all(member in dead for member in missing)


class Shrinking:
    def __init__(self, repairer):
        self.repairer = repairer
        self.waiting = {}              # partition -> (Assignment, the members to compare it with)
        self.running = set()
        self.asked = {}                # partition -> the Assignment that waits for nothing else
        self.done = {}                 # partition -> Assignment

    def prepare(self, partition, where, knowing):
        """Whether the copy may go. If not, work towards that with the members that know of the move."""
        if self.done.get(partition) == where:
            return True
        self.asked[partition] = where
        if partition not in self.running and are_most(knowing, where.old, self.repairer.dead):
            self.waiting[partition] = where, knowing
            self.go_on()
        return False

    def go_on(self):
        while self.waiting and len(self.running) < RUNNING_MAX:
            partition = next(iter(self.waiting))
            where, members = self.waiting.pop(partition)
            part = self.repairer.parts.get(partition)
            if part is not None and part.me in members and self.repairer.has_filled(partition):
                self.running.add(partition)
                self.compare(part, members, [part.me], partial(self.collected, part, where))

    def compare(self, part, members, met, then):
        """With one after the other; `then(met)`, with those added with whom it went well."""
        def ended(session):
            self.repairer.count(session)
            self.compare(part, others[1:], met if session.error else [*met, session.member], then)

        others = [member for member in members if member != part.me]
        if others:
            Session(self.repairer, part, others[0], 0, ended).start()
        else:
            then(met)

    def collected(self, part, where, met):
        if are_most(met, where.old, self.repairer.dead):
            staying = [member for member in met if member in where.new]
            self.compare(part, staying, [part.me], partial(self.spread, part, where))
        else:
            self.end(part)

    def spread(self, part, where, met):
        if are_most(met, where.new, self.repairer.dead) and not part.refilling:
            self.done[part.partition] = where
        self.end(part)

    def end(self, part):
        self.running.remove(part.partition)
        self.repairer.env.call_later(0, self.go_on)        # not from here: many may fail at once
