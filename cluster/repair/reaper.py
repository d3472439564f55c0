"""Giving back the space of large collections that were deleted, have expired or were overwritten.

A command changes only the head (atomic/leaves.pyx), and the dead items stay in their leaves. The scans for
the hash trees note which keys have leaves (`Part.large`), so nothing has to survive a restart. Whoever has
run a round in which all replicas took part then goes through the leaves of these keys, a few at a time and at
the rate of repair, and writes into each what its head says is dead:

    a head with leaves        what it covers; a deadline counts once the line (watermarks.py) has passed it,
                              since until then a PERSIST may still turn up
    anything else, nothing    all below the line: a head that was written with such an item has reached this
                              replica, so it has been replaced or purged since

A leaf in which nothing lives is a tombstone then, and is purged like any other. A cover hides only what is
hidden already, and merges with what others write meanwhile. So no lock is needed, and a pass may stop
anywhere: the next round begins it again.
"""

from cluster.atomic.leaves import MARK
from cluster.atomic.view import version_of
from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys import leaf_key
from cluster.requests.request import Sink
from cluster.versions.causal import observe_state
from cluster.versions.head import EVERYBODY
from cluster.versions.joining import dead_at, reaped
from cluster.versions.state import annotate, from_record, state_of_head

LEAVES_PER_STEP = 4


class Reaper(Sink):
    """Works on one partition at a time. Its work is a generator, which yields where it has arranged to be
    resumed."""

    def __init__(self, repairer):
        self.repairer, self.coordinator = repairer, repairer.coordinator
        self.env, self.clock = repairer.env, repairer.clock
        self.due, self.work, self.request = {}, None, None

    def visit(self, part):
        """All replicas of the partition have just been compared."""
        if part.large:
            self.due[part.partition] = part
            if self.work is None:
                self.work = self.reap_due()
                self.go_on_soon()

    def go_on(self):
        next(self.work, None)

    def go_on_soon(self):
        self.env.call_later(0, self.go_on)

    def finished(self, request):
        self.request = request
        self.go_on_soon()

    def reap_due(self):
        try:
            while self.due:
                part = self.due.pop(next(iter(self.due)))
                try:
                    for stored in list(part.large):
                        yield from self.reap(part, stored)
                except StoreError:
                    continue               # a replica or a disk has failed: the next round tries again
        finally:
            self.work = None

    def reap(self, part, stored):
        """One key. `part.large` remembers what a pass has done, so that it is not done twice."""
        line_hlc = part.line_hlc
        heads, _ = yield from self.read(part, stored, stored + b"\0")
        head = from_record(*heads[0].fields).head if heads else None
        is_large = head is not None and head.spread
        cover = dead_at(head, line_hlc >> 16) if is_large else {EVERYBODY: max(0, line_hlc - 1)}
        # Of a collection that is no more, the mark still has to go when the line has passed.
        is_live = is_large and not heads[0].tombstone and cover == head.cover
        task = cover, min(line_hlc, max(cover.values(), default=0) + 1) if is_live else line_hlc
        if part.large.get(stored) == task:
            return
        if heads and heads[0].hlc >= part.verified_hlc:
            yield from self.write(part, heads)         # no replica may lose the items and keep an older head
        is_left = yield from self.reap_leaves(part, stored, cover, line_hlc)
        if not is_left and not is_live and (yield from self.end_mark(part, stored, line_hlc)):
            part.large.pop(stored, None)
        elif stored in part.large:
            part.large[stored] = task

    def reap_leaves(self, part, stored, cover, line_hlc):
        """Whether any is left in which something lives."""
        start, is_left = leaf_key(stored, 0), False
        while start is not None:
            leaves, start = yield from self.read(part, start, leaf_key(stored, MARK))
            pairs = [(leaf, self.cleaned(leaf, cover, line_hlc)) for leaf in leaves if not leaf.tombstone]
            is_left = is_left or any(not new.tombstone for _, new in pairs)
            yield from self.write(part, [new for old, new in pairs if new is not old])
        return is_left

    def cleaned(self, leaf, cover, line_hlc):
        """The Version to write in its place, or the same one."""
        state = from_record(*leaf.fields)
        observe_state(self.clock, state)
        head = reaped(state.head, cover, line_hlc, self.clock.stamp(), self.coordinator.roster.actor)
        return leaf if head is None else version_of(leaf.key, state_of_head(head))

    def end_mark(self, part, stored, line_hlc):
        """Whether it is gone. A deadline ends just this version; a delete could hit that of a new key."""
        key = leaf_key(stored, MARK)
        marks, _ = yield from self.read(part, key, key + b"\0")
        for mark in marks:
            if mark.hlc >= line_hlc:
                return False
            if not mark.tombstone and not mark.deadline_ms:
                state = annotate(from_record(*mark.fields), mark.hlc, mark.actor, line_hlc >> 16,
                                 self.clock.stamp())
                yield from self.write(part, [version_of(key, state)])
        return True

    def read(self, part, start, end):
        """A few of this replica's records, as Store.versions gives them. Raises StoreError."""
        while True:
            self.check_here(part)
            try:
                versions, following = self.repairer.store.versions(start, end, LEAVES_PER_STEP)
            except NeedsDisk:
                yield self.env.when_loaded(self.go_on)
            else:
                yield self.repairer.rate.spend(sum([len(one.value) for one in versions]), self.go_on_soon)
                return versions, following

    def write(self, part, versions):
        """To all replicas. Raises StoreError."""
        if versions:
            self.check_here(part)
            timeout_ms = self.coordinator.defaults.write_timeout_ms
            yield self.coordinator.write_to(part.plan, versions, timeout_ms, self)
            if not (self.request.succeeded or self.request.was_overtaken):
                raise StoreError(str(self.request.text))

    def check_here(self, part):
        """A replica that is not whole may have leaves and still lack their head."""
        if self.repairer.parts.get(part.partition) is not part or part.refilling or part.closed:
            raise StoreError("ERR this node no longer has the whole partition")
