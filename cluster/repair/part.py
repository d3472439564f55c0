"""One partition as this node repairs it: its watermarks, its hash tree, and what is known of its state."""

from cluster.placement.assignment import FILLING
from cluster.placement.partitions import slots_of
from cluster.repair.merkle import LEAVES_OF_SLOT, Tree, leaf_start

REFILL_SHARE = 1 / 4       # of its cost beside clients: a copy is missing
NEAR_FAILURES_MAX = 10


class Part:
    """`marks` are the node's Watermarks; `where` the Assignment, `me` this node's number; `others` the
    members that hold the partition, too."""

    def __init__(self, env, replica, plan, where, me, partitions, marks):
        self.env, self.marks, self.me, self.others = env, marks, me, []
        self.partition = plan.partition
        self.parting = False           # this node is no replica any more, and only offers what it has
        self.use_plan(plan, where)
        first, last = slots_of(plan.partition, partitions)
        marks.load(plan.partition)
        self.tree = Tree(plan.partition, first, last - first + 1, replica.dirty_address)
        self.tree.use_line(self.line_hlc)
        self.bounds = leaf_start(first * LEAVES_OF_SLOT), leaf_start((last + 1) * LEAVES_OF_SLOT)
        self.due_ms = 0.0
        self.next_gap_ms = 0           # before then no round is begun for the sake of readers
        self.asked = self.refilling    # for: by an operator, or because its data was lost
        self.tries = 0                 # rounds since it was asked for, all in vain
        self.timeouts = 0              # since the last round that succeeded: the other's scan was too long
        self.round = None
        self.closed = False            # nothing comes in: a drop is under way, or the tenure is not stored
        self.source = 0                # which group of sources is next
        self.near_failures = 0         # rounds in a row that a near source has ended, to spare a far one
        self.awaited = []              # absent sources, if the refill can go on only when one is back
        self.copied_hlc = 0            # a refill has brought all that any replica had before this
        self.differing = 0             # leaves, when they were compared last
        self.error = None              # what kept the last round from verifying it
        self.insists = False           # on its own rounds: the first replica need not know why
        self.proved_ms = 0             # wall clock
        self.scanned = 0               # records, for the tree
        self.walking, self.waiting = None, []      # the scan that brings the tree up to date, and for whom
        self.hurries = False                       # one of them is a replica that is not whole

    def use_plan(self, plan, where):
        """Whether others hold it with this node than before."""
        before, self.plan, self.where = self.others, plan, where
        self.others = [member for member in plan.replicas if member != self.me]
        return sorted(before) != sorted(self.others)

    @property
    def comes(self):
        """Whether the partition is on its way to this node."""
        return self.where.stage == FILLING and self.me not in self.where.old

    def sources(self):
        """Groups of members: having met all of one, this node has whatever was acknowledged.

        A newcomer takes the place of the replica that leaves, so that one will do: a majority with it
        becomes one with the newcomer. If that is dead, each majority of the others had one of those left."""
        readable = [member for member in self.where.readable if member != self.me]
        leaving = [member for member in readable if self.comes and member not in self.where.new]
        staying = [member for member in readable if member not in leaving]
        return [leaving, staying] if leaving and staying else [readable]

    def is_near(self, member):
        """Return whether another replica is in this node's data centre."""
        plan = self.plan
        return member in plan.replicas and bool(plan.near >> plan.replicas.index(member) & 1)

    def near_first(self, members):
        """Whoever is met first sends the data, and the others only what that one has lacked."""
        return sorted(members, key=lambda member: not self.is_near(member))

    @property
    def waits_for_near(self):
        """Whether a refill rather tries a near source again than fetches everything from afar."""
        return self.near_failures < NEAR_FAILURES_MAX

    @property
    def line_hlc(self):
        return self.marks.line(self.partition)

    @property
    def verified_hlc(self):
        return self.marks.verified(self.partition)

    @property
    def refilling(self):
        return not self.parting and self.marks.is_refilling(self.partition)

    @property
    def share(self) -> float:
        """How much of this node's work for the partition counts beside clients."""
        return REFILL_SHARE if self.refilling else 1.0

    @property
    def state(self):
        if self.refilling:
            return "refilling"
        if self.round is not None:
            return "comparing"
        if self.error is not None or not self.verified_hlc:
            return "unverified"
        return "verified"

    # -- the tree -----------------------------------------------------------------------------

    def refresh(self, then, hurries=False):
        """`then(error or None)` when the tree shows at least what is stored now."""
        self.waiting.append(then)
        self.hurries = self.hurries or hurries
        if self.walking is None:
            self.begin_refresh()
        elif hurries:
            self.walking.gentle = False

    def begin_refresh(self):
        waiting, hurries = self.waiting, self.hurries
        self.waiting, self.hurries = [], False
        summary = self.tree.begin()
        if summary is None:
            for then in waiting:
                then(None)
            return
        self.walking = summary
        summary.gentle = not (self.asked or hurries)       # nobody waits for a round that nobody asked for
        self.env.walk(summary, lambda _: self.refreshed(summary, waiting))

    def refreshed(self, summary, waiting):
        self.walking = None
        self.scanned += summary.records
        if summary.error is None and not summary.aborted:
            self.tree.put(summary)
            error = None
        else:
            self.tree.cancel(summary)
            error = str(summary.error or "the scan was stopped")
        for then in waiting:
            then(error)
        if self.waiting and self.walking is None:
            self.begin_refresh()
