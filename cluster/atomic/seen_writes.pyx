"""The plain writes that a logged command has seen while they may still be under way.

Such a write may lie at the leader alone. If that fails, the next leader would show an older value, or the
write's node would store it again although a command has built on it. So the command's entry gets

    the write itself    unless the command has replaced it
    a receipt           under the write's stamp. It outlasts later writes of the key, so a node that has lost
                        the coordinator of its write can find out whether that has taken effect

A leader does that once for each write that is younger than SEEN_MS. It leaves out its own clients' writes
once they have ended, so clients that go to the key's coordinator pay nothing.
"""

from cluster.atomic.execution cimport Execution
from cluster.atomic.receipts cimport RECEIPT_MS, receipt_key
from cluster.atomic.view cimport SEEN_MS
from cluster.commits.logs cimport CommitLogs
from cluster.storage.missed_writes cimport missed_in
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR
from cluster.versions.state cimport State, winner
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t

from cluster.atomic.receipts import REPLIED

cdef bytes SEEN = bytes(8) + REPLIED


cdef int log_seen_writes(View view) except -1:
    """Add them to the writes of a run that has ended, and keep only these in `view.seen_writes`."""
    cdef CommitLogs logs = <CommitLogs>view.coordinator.logs
    cdef dict seen = view.seen_writes
    view.seen_writes = None
    for key, dot in seen.items():
        if dot in logs.seen_writes or dot in logs.older_seen_writes or (
                not (<Execution>view.execution).is_in_scope(key)):
            continue
        if key not in view.written:
            view.written[key] = view.states.get(key) or view.look(key)
        receipt = receipt_of(view, key, dot[0], dot[1])
        view.written[receipt] = Version(receipt, view.stamp(), view.actor, view.clock.now_ms + RECEIPT_MS,
                                        value=SEEN)
        view.seen_writes = view.seen_writes or {}
        view.seen_writes[key] = dot
    return 0


cdef int note_logged(View view) except -1:
    """The entries of a run are complete, so later commands need not log the same writes."""
    (<CommitLogs>view.coordinator.logs).seen_writes.update(view.seen_writes.values())
    return 0


def was_seen(View view, bytes key, uint64_t hlc, uint64_t actor):
    """Return whether a logged command has seen the plain write of a stored key with this dot. Raises
    NeedsDisk."""
    return winner(view.state(receipt_of(view, key, hlc, actor))) is not None


def rests_on_later_write(View view, bytes key, uint64_t hlc):
    """Return whether a string is a plain write with a later stamp, or was built on one. Raises NeedsDisk.

    The horizon may also be a write that a command has missed. That stays a sibling for as long as its client
    may wait (View.replaced_in). A blind write of the log does not count, since it may have been decided by
    what its command has seen."""
    cdef State state = view.state(key)
    cdef uint64_t horizon_hlc = state.seen.horizon.hlc
    cdef uint64_t actor = state.seen.horizon.actor         # 0 after a change of type
    if state.head is not None or horizon_hlc <= hlc or missed_in(state) is not None or (
            not actor or actor & (LOG_ACTOR | LOCAL_LOG_ACTOR)):
        return False
    return not winner(state).actor & 1 or (
        (horizon_hlc >> LOGICAL_BITS) + view.coordinator.defaults.write_timeout_ms >= view.clock.now_ms)


def may_be_forgotten(View view, uint64_t hlc):
    """Return whether a plain write is so old that a leader may have seen it without leaving a receipt."""
    return (hlc >> LOGICAL_BITS) + SEEN_MS < view.clock.now_ms


cdef bytes receipt_of(View view, bytes key, uint64_t hlc, uint64_t actor):
    """The stamp stands for the session, and the half of the actor that names a node for origin and lane."""
    cdef int slot = view.coordinator.roster.plan_of(key).partition << view.coordinator.roster.slot_shift
    return receipt_key(slot, actor >> 48, hlc, actor >> 32)
