"""What has to be done before a RENAME may leave the items of a collection where they are (items/claims.pyx).

The claim is written at level ALL. Then each replica is asked for the source's head: one that knows of a DEL
which the leader has not seen may have dropped items already. If either fails, the items are copied instead.
"""

from cluster.atomic.opening cimport Opening
from cluster.atomic.view cimport View
from cluster.errors import NeedsDisk
from cluster.items.claims cimport claim_key, claimants, is_unsettled
from cluster.items.working cimport WorkingCopy
from cluster.quorum.plan cimport Plan, readable
from cluster.versions.state cimport State, live, merge
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t

from cluster.atomic.steps import Steps
from cluster.quorum.levels import ALL

CLAIMANTS_MAX = 32


cdef class Claiming:
    """That of one View."""

    cdef View view
    cdef Opening opening
    cdef dict made                         # by prefix: (the term and the source's head, claim or None)
    cdef dict sources                      # by prefix: its holder before the run under way

    def __init__(self, View view, Opening opening):
        self.view, self.opening, self.made, self.sources = view, opening, {}, {}

    def begin(self):
        """Another run begins."""
        self.sources = {}

    def is_secured(self, bytes source, WorkingCopy copy, bytes target, uint64_t hlc):
        """Return whether a RENAME with this timestamp may give the items to the target. Raises NeedsDisk."""
        cdef View view = self.view
        cdef bytes items = copy.index.items
        cdef Plan plan = view.coordinator.roster.plan_of(source)
        if view.leader is None or view.leader.log.is_local or (
                readable(plan) & ~view.coordinator.roster.living(plan)):
            return False
        source, state = self.sources.setdefault(items, source), (view.leader.term, copy.name)
        made_for, claim = self.made.get(items, (None, None))
        if made_for == state and claim is None:
            return False
        if made_for != state or target not in claimants(claim) or not is_unsettled(claim, hlc):
            self.opening.count_try(target)
            self.opening.work = self.claim(source, items, target, state)
            raise NeedsDisk
        cdef State known = self.opening.read_state(source)
        return all([one.state is not None and merge(known, one.state) == known
                    for one in view.reads.copies_of(source)])

    def claim(self, bytes source, bytes items, bytes target, tuple state):
        """An earlier RENAME that is staged may still fail, so it is waited for."""
        cdef View view = self.view
        cdef Version claim
        if not (yield from self.opening.wait_while_staged(source)):
            steps, replica = Steps(view), view.coordinator.replica
            claim = replica.store.fetch_version(claim_key(items))
            partition = view.coordinator.roster.plan_of(source).partition
            keys = {source, target, *(
                claimants(claim) if is_unsettled(claim, view.coordinator.replica.lines[partition]) else ())}
            claim = Version(claim_key(items), view.clock.stamp(), view.actor, 0, 0, False,
                            b"".join(sorted(keys)))
            if len(keys) > CLAIMANTS_MAX or view.coordinator.replica.refilling[partition] or (
                    yield from steps.write([claim], ALL)):
                claim = None
            self.made[items] = state, claim
        if view.reads.copies is not None:
            view.reads.copies.pop(source, None)
        view.forget(source)
        view.forget(target)


def is_claimed(View view, bytes items):
    """Return whether a prefix may belong to another key. Raises NeedsDisk."""
    cdef Plan plan = view.coordinator.roster.plan_of(items)
    if plan.mine < 0 or view.coordinator.replica.refilling[plan.partition]:
        return live(view.state(claim_key(items)), view.clock.now_ms) is not None
    return view.coordinator.replica.store.fetch_version(claim_key(items)) is not None
