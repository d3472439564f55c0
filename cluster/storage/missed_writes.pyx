"""Recognizing a plain write that a logged command has overtaken without having seen it.

Such a write is not covered by the command's version, or has become its sibling. It would be lost, so its
coordinator stamps it again while its client waits (requests/writes.pyx). A KV.SET may leave a sibling on
purpose, which looks the same; the leader remembers those.
"""

from cluster.versions.head cimport ALL
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR
from cluster.versions.state cimport state_of

KEPT_MAX = 1000                # they matter only while their clients wait


cdef class MissedWrites:
    def __init__(self):
        self.kept = {}

    cdef int note_kept(self, bytes key, Sibling write) except -1:
        """A logged KV.SET has seen this plain write of a stored key, and has left it as a sibling."""
        self.kept[key, write.hlc, write.actor] = None
        if len(self.kept) > KEPT_MAX:
            del self.kept[next(iter(self.kept))]
        return 0

    cdef bint is_kept(self, bytes key, uint64_t hlc, uint64_t actor) except -1:
        return (key, hlc, actor) in self.kept

    cdef Sibling write_in(self, bytes key, State state):
        """Return the plain write that is a sibling of a later version and was not kept, or None. The State of
        the stored key may be None."""
        if state is None or len(state.siblings) < 2:
            return None
        cdef Sibling oldest = state.siblings[-1]
        return None if oldest.actor & 1 or self.is_kept(key, oldest.hlc, oldest.actor) else oldest


cdef bint has_missed(const Row* there, const Row* row) except -1:
    """Return whether a logged command has written what is there without having seen an older blind write. No
    later command of that log can see its value then, so a new stamp does not make it take effect twice."""
    if not there.actor & 1 or not there.actor & (LOG_ACTOR | LOCAL_LOG_ACTOR):
        return False
    cdef State state = state_of(there)
    cdef Sibling last = state.siblings[-1]
    if state.head is not None:
        return state.head.birth_hlc < row.hlc or state.head.cover.get(ALL, 0) < row.hlc
    return not state.covers(row.hlc, row.actor) or (last.hlc == row.hlc and last.actor == row.actor)
