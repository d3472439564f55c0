"""The plain writes that a logged command has seen while they may still be under way.

Such a write may lie at the leader alone. If that fails, the next leader would show an older value, or the
write's node would store it again although a command has built on it. So the command's entry gets

    the write itself    unless the command has replaced it
    a receipt           under the write's stamp. It outlasts later writes of the key, so a node that has lost
                        the coordinator of its write can find out whether that has taken effect

A leader does that once for each write that it does not know to be settled (cluster/settling/settled.pyx). In
the log of a data centre and in a whole database, it stops when the write is SEEN_MS old. It leaves out what
would take more than half of the write limit, so that no command fails for what it has read. With several data
centres, SEEN_MS is prolonged (commits/seen_window.py).
"""

from cluster.atomic.command_state cimport version_of
from cluster.atomic.execution cimport Execution
from cluster.atomic.receipts cimport RECEIPT_MS, receipt_key
from cluster.bus.roster cimport Roster
from cluster.commits.leader cimport VERSION_BYTES, Entry
from cluster.commits.logs cimport CommitLogs
from cluster.placement.keys cimport DATABASE_AT
from cluster.settling.settled cimport SEEN_MS, is_plain_actor, needs_settling
from cluster.storage.missed_writes cimport missed_in, range_key, range_start
from cluster.versions.fields cimport Dot
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State, winner
from cluster.versions.version cimport Version
from libc.stdint cimport UINT64_MAX, uint64_t

from cluster.atomic import write_limit
from cluster.atomic.receipts import REPLIED
from cluster.errors import DiskFull

cdef bytes SEEN = bytes(8) + REPLIED


cdef int log_seen_writes(View view) except -1:
    """Add them to the writes of a run that has ended, and keep only these in its `seen_writes`."""
    cdef CommitLogs logs = <CommitLogs>view.coordinator.logs
    cdef dict seen = view.overlay.seen_writes, written = view.overlay.written
    cdef Py_ssize_t room = write_limit.BYTES_MAX // 2, size
    cdef Version write
    view.overlay.seen_writes = None
    for key, dot in seen.items():
        if is_logged_lately(logs, key, dot) or not (<Execution>view.execution).is_in_scope(key):
            continue
        receipt = receipt_of(view.coordinator.roster, key, dot[0], dot[1])
        write = None if key in written else version_of(
            key, view.reads.states.get(key) or view.source.look(key))
        size = len(receipt) + len(SEEN) + VERSION_BYTES + (0 if write is None else write.size + VERSION_BYTES)
        if size > room:
            continue
        room -= size
        if write is not None:
            written[key] = write
        written[receipt] = Version(receipt, view.stamp(), view.actor, view.clock.now_ms + RECEIPT_MS,
                                   value=SEEN)
        view.overlay.seen_writes = view.overlay.seen_writes or {}
        view.overlay.seen_writes[key] = dot
    return 0


cdef bint has_seen_unsettled(View view) except -1:
    """Return whether a run has seen a write that a plain read would leave to the log."""
    cdef CommitLogs logs = <CommitLogs>view.coordinator.logs
    cdef bytes key
    for key, dot in view.overlay.seen_writes.items():
        if needs_settling(key) and not (view.leader.log.is_local or is_logged_lately(logs, key, dot)):
            partition = view.coordinator.roster.plan_of(key).partition
            if not view.coordinator.settled.has_write(partition, key, len(key), dot[0], dot[1], False):
                return True
    return False


cdef int note_logged(View view) except -1:
    """The entries of a run are complete, so later commands need not log the same writes, and reads may
    show them."""
    cdef bytes key
    (<CommitLogs>view.coordinator.logs).seen_writes.update(view.overlay.seen_writes.values())
    for key, (hlc, actor) in view.overlay.seen_writes.items():
        if is_plain_actor(actor) and not view.leader.log.is_local:
            view.coordinator.settled.confirm(key, len(key), hlc, actor)
    return 0


def check_can_log(View view, keys):
    """Raise DiskFull if the run has seen a plain write of one of these stored keys that most replicas have no
    room for. That write may never take effect, so it must not be the reason why a transaction aborts."""
    cdef dict seen = view.overlay.seen_writes
    if not seen or not view.leader.log.slots.has_full_peers:
        return
    full_disks = view.coordinator.logs.full_disks
    for key in keys:
        if key in seen and not full_disks.most_have_room(view.coordinator.roster.plan_for(key),
                                                         view.leader.level):
            raise DiskFull(full_disks.refusal)


cdef bint is_logged_lately(CommitLogs logs, bytes key, tuple dot) except -1:
    """The dot of a flush is that of many keys, each of which is logged by itself."""
    return (dot in logs.seen_writes or dot in logs.older_seen_writes) and (
        dot[0] != logs.coordinator.replica.swept_hlc[<unsigned char>key[DATABASE_AT]])


def was_seen(View view, bytes key, uint64_t hlc, uint64_t actor):
    """Return whether a logged command has seen the plain write of a stored key with this dot. Raises
    NeedsDisk."""
    return winner(view.state(receipt_of(view.coordinator.roster, key, hlc, actor))) is not None


def rests_on_later_write(View view, bytes key, uint64_t above_hlc):
    """Return whether a string is a blind write with a stamp above `above_hlc`, or was built on one, so that
    an earlier plain write may count as written just before that. Raises NeedsDisk.

    The horizon may also be a write that a command has missed. That stays a sibling for as long as its client
    may wait (logged_view.pyx). Or it is that of a command which has looked at the key and may have missed
    the earlier write, as its missed range tells (storage/missed_writes.pyx)."""
    cdef State state = view.state(key)
    cdef Dot horizon = state.seen.horizon
    if state.head is not None or horizon.hlc <= above_hlc or missed_in(state) is not None:
        return False
    if winner(state).actor & 1 and (
            (horizon.hlc >> LOGICAL_BITS) + view.coordinator.defaults.write_timeout_ms < view.clock.now_ms):
        return False
    is_plain = not winner(state).actor & (1 | LOG_ACTOR | LOCAL_LOG_ACTOR)     # only commands leave ranges
    while horizon.hlc > above_hlc:
        has_no_range = is_plain or is_staged_without_range(view, key, horizon)
        missed = None if has_no_range else winner(view.state(range_key(key, horizon.hlc)))
        if missed is None:
            return horizon.actor != 0 and horizon.actor != UINT64_MAX      # or else a change of type
        horizon = range_start(missed.value, horizon.hlc)
    return False


def yield_to_same_node(View view, bytes key, uint64_t hlc, uint64_t actor):
    """Return whether a stored key holds a later plain write of the node that gave this dot. Raises NeedsDisk.

    One clock gave both stamps, so the later write was not acknowledged before the other began, and may stand
    in its place. It is then logged as seen, because its own level may be below a majority. That happens only
    at the level of the log, and while no disk is full, so the result is False otherwise."""
    if view.leader is None or (<Execution>view.execution).levels.write != view.leader.level:
        return False
    if view.leader.log.slots.store.is_full or view.leader.log.slots.has_full_peers:
        return False
    cdef Sibling later = winner(view.state(key))
    if later is None or later.actor != actor or later.hlc <= hlc or not rests_on_later_write(view, key, hlc):
        return False
    view.overlay.seen_writes = view.overlay.seen_writes or {}
    view.overlay.seen_writes[key] = later.hlc, later.actor
    return True


cdef bint is_staged_without_range(View view, bytes key, Dot horizon) except -1:
    """Return whether an entry in flight writes this blind version of a stored key, and no missed range for
    it. Without a lease, each write in the key's queue would otherwise ask a quorum for that of the last."""
    cdef Entry entry
    cdef Version change
    if view.leader is None or horizon.actor != view.actor:
        return False
    for entry in reversed(view.leader.queue):
        for change in entry.changes:
            if change.hlc == horizon.hlc and change.actor == horizon.actor and change.key == key:
                return range_key(key, horizon.hlc) not in [other.key for other in entry.changes]
    return False


def may_be_forgotten(View view, uint64_t hlc):
    """Return whether a plain write is so old that a leader may have seen it without leaving a receipt."""
    extra_ms = 0 if view.leader is None else (
        view.coordinator.logs.seen_window.trusted_extra_ms(view.leader.log.partition))
    return (hlc >> LOGICAL_BITS) + SEEN_MS + extra_ms < view.clock.now_ms


def receipt_of(Roster roster, bytes key, uint64_t hlc, uint64_t actor):
    """The stamp stands for the session, and the half of the actor that names a node for origin and lane."""
    cdef int slot = roster.plan_of(key).partition << roster.slot_shift
    return receipt_key(slot, actor >> 48, hlc, actor >> 32)
