"""The hints of a write: fallbacks keep it while too few replicas live, and this node for those that miss it.

A fallback's hint counts for the level like the replica that it is for (quorum/tally.pyx).
"""

from functools import partial

from cluster.bus.wire cimport APPLIED, HINT, Header, bundle_body, make_frame, zero
from cluster.versions.version cimport Version


cdef class Fallbacks:
    """`hints` is the node's store of hints (repair/hints.py)."""

    def __init__(self, Roster roster, Commits commits):
        self.roster, self.commits = roster, commits

    cdef int ask(self, Write request) except -1:
        """Have a fallback keep the write for each replica that is down."""
        cdef Header header
        cdef bytes body
        versions = versions_of(request)
        for position, member in self.roster.stand_ins(request.plan, request.level).items():
            target = request.plan.replicas[position]
            if member == self.roster.me:
                kept = self.hints.keep(target, versions,
                                       partial(self.own_hint_kept, request, request.hlc, position))
                if kept:
                    request.tally.own_hints |= 1 << position
                if kept is not False:
                    request.tally.hint_open |= 1 << position
                continue
            zero(&header)
            header.request, header.sent_hlc, header.member = request.id, self.roster.env.clock.last, target
            header.hlc, header.since, body = request.hlc, request.plan.since, bundle_body(versions)
            if self.roster.env.send(member, make_frame(HINT, &header, b"", 0, body, len(body))):
                request.tally.hint_open |= 1 << position
        request.note_sent(request.tally.hint_open)
        return self.commits.add(request) if request.tally.own_hints else 0

    def own_hint_kept(self, Write request, hlc, position, kept):
        """Count this node's own hint, which had to wait for the disk."""
        cdef uint32_t bit = 1 << <int>position
        if request.hlc != hlc or not request.tally.hint_open & bit:
            return             # given up, or stamped again
        if kept:
            request.tally.own_hints |= bit
            self.commits.add(request)
        else:
            request.tally.hint_open &= ~bit
            request.note_refused(bit)
            request.course.judge(request)

    cdef int receive(self, Write request, uint32_t bit, int status) except -1:
        """Take the answer of the fallback for the replica with this bit."""
        if not request.tally.hint_open & bit:
            return 0
        request.tally.hint_open &= ~bit
        if status == APPLIED:
            request.tally.hinted |= bit
        else:
            request.note_refused(bit)
        return request.course.judge(request)

    cdef int keep_for(self, Write request, uint32_t positions) except -1:
        """Keep a write that has ended for the other replicas among these."""
        cdef int position
        versions = versions_of(request)
        for position in range(request.plan.count):
            if positions >> position & 1 and position != request.plan.mine:
                self.hints.keep(request.plan.members[position], versions, lambda _: None)
        return 0


cdef list versions_of(Write request):
    """Return what a write stores, as Versions for another node."""
    if request.changes is not None:
        return request.changes
    return [Version(request.key, request.hlc, request.actor, request.deadline_ms, 0, request.tombstone,
                    request.value)]
