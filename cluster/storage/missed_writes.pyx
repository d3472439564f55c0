"""Recognizing a plain write that a logged command has overtaken without having seen it.

Such a write is not covered by the command's version, or has become its sibling. It would be lost, so its
coordinator stamps it again while its client waits (requests/writes.pyx). A KV.SET misses nothing, since it
reads no value and is meant to leave siblings. It marks itself and the plain write that it leaves, so that all
replicas and later leaders can tell.
"""

from cluster.versions.head cimport ALL
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR
from cluster.versions.sibling cimport as_kept
from cluster.versions.state cimport state_of, winner


cdef State with_write_kept(State state):
    """Return the State that a logged KV.SET has made, with its marks."""
    cdef Sibling one
    return State(state.seen, [as_kept(one) if one is winner(state) or not one.actor & 1 else one
                              for one in state.siblings])


cdef Sibling missed_in(State state):
    """Return the plain write that is a sibling of a later version and was not kept, or None. The State may be
    None."""
    if state is None or len(state.siblings) < 2 or winner(state).is_kept:
        return None
    cdef Sibling oldest = state.siblings[-1]
    return None if oldest.actor & 1 or oldest.is_kept else oldest


cdef bint has_kept(const Row* there, const Row* row) except -1:
    """Return whether a command has seen an older blind write, and has left it as a sibling."""
    if not there.actor & 1:
        return False
    cdef Sibling oldest = state_of(there).siblings[-1]
    return oldest.hlc == row.hlc and oldest.actor == row.actor and oldest.is_kept


cdef bint has_missed(const Row* there, const Row* row) except -1:
    """Return whether a logged command has written what is there without having seen an older blind write. No
    later command of that log can see its value then, so a new stamp does not make it take effect twice."""
    if not there.actor & 1 or not there.actor & (LOG_ACTOR | LOCAL_LOG_ACTOR):
        return False
    cdef State state = state_of(there)
    cdef Sibling last = state.siblings[-1]
    if state.head is not None:
        return state.head.birth_hlc < row.hlc or state.head.cover.get(ALL, 0) < row.hlc
    return not winner(state).is_kept and (
        not state.covers(row.hlc, row.actor) or (last.hlc == row.hlc and last.actor == row.actor))
