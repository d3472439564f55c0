"""Putting the mark of a transaction on a key, and taking it off again (versions/expiry.pxd).

    the key holds                   the mark is
    a string                        an annotation, as EXPIRE makes one. Any later SET replaces it
    a collection                    the deadline in its head
    nothing                         a *placeholder*: a new tombstone with the mark. That is a marker
                                    (versions/marker.pxd), so it shows nothing and is not purged
    nothing, but an older sibling   an annotation of the dead version, so that the sibling stays

Either way the key's version gets another name, which WATCH would take for a change. So a key that is released
unchanged gets an *alias* (storage/hidden_keys.pxd), which says that all its versions in a range are one:

    alias := first version | last version             version := hlc u64 | actor u64 | annotation u64

A placeholder may stand where a tombstone was purged. So for a missing key, a first version without an actor
says only that nothing was written from its timestamp on, which was the leader's line (repair/watermarks.py).

All functions need a View that `passes_marks`, and may raise NeedsDisk.
"""

from cluster.atomic.receipts cimport RECEIPT_MS
from cluster.commits.logs cimport CommitLogs
from cluster.placement.keys cimport PREFIX_BYTES, WHOLE
from cluster.storage.hidden_keys cimport ALIAS_ORIGIN, hidden_key
from cluster.storage.replica cimport slot_of
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.context cimport Context, join
from cluster.versions.expiry cimport Expiry, deadline_or_never, expiry_from, is_mark, lane_in, mark_of
from cluster.versions.fields cimport Input, text_digest
from cluster.versions.head cimport Head, is_head, is_timed
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.lone cimport take_lone
from cluster.versions.rewriting cimport annotate_only
from cluster.versions.row cimport LOG_ACTOR, Row
from cluster.versions.sibling cimport Sibling, Unwrapped, make_sibling
from cluster.versions.state cimport State, unwrap, winner
from cluster.versions.summary cimport is_summarized
from cluster.versions.version cimport Version, version_from
from libc.stdint cimport uint8_t
from libc.string cimport memset

from struct import Struct

from cluster.errors import NeedsDisk
from cluster.versions.causal import observe_annotations
from cluster.versions.context import parse_context
from cluster.versions.head import key_deadline_ms, summary_of

ALIAS = Struct("<6Q")
REPLACEMENT_BYTES_MAX = 16 << 20   # from which on an entry takes no further writes that have replaced marks


cdef int need_all(View view, list keys) except -1:
    """Ask for all of these stored keys at once."""
    cdef Row row
    cdef bint is_missing = False
    for key in keys:
        is_missing |= view.find(key, &row) == PENDING
    if is_missing:
        raise NeedsDisk
    return 0


cdef int look_at(View view, bytes key, Sight* sight) except -1:
    """This counts as a read of the value, so a plain SET that the step misses is written anew."""
    cdef Row row
    cdef Unwrapped shown
    cdef bint is_found = find(view, key, &row)
    memset(sight, 0, sizeof(Sight))
    view.overlay.valued[key] = True
    if not is_found:
        return 0
    sight.value_bytes = row.value_bytes
    sight.lane, sight.is_collection = lane_in(row.expiry), is_head(&row)
    if sight.is_collection:
        shown = Unwrapped(NULL, 0, row.hlc, row.actor, row.expiry, 0, row.tombstone)
    else:
        unwrap(&row, &shown)
    sight.version = VersionName(shown.hlc, shown.actor, shown.annotation)
    sight.is_marked = is_mark(shown.expiry)
    sight.deadline_ms = deadline_or_never(shown.expiry)
    sight.is_live = not (shown.tombstone or 0 < sight.deadline_ms <= view.clock.now_ms)
    sight.changes_ms = sight.deadline_ms if sight.is_live else 0
    if sight.is_live and not sight.is_marked and sight.is_collection and is_summarized(&row):
        look_at_fields(view.state(key).head, view.clock.now_ms, sight)
    return 0


cdef int look_at_fields(Head head, uint64_t now_ms, Sight* sight) except -1:
    cdef uint64_t first_ms = int.from_bytes((summary_of(head) or b"")[:8], "little")
    sight.deadline_ms = key_deadline_ms(head)
    sight.has_timed_fields = True
    sight.has_expired_field = first_ms <= now_ms
    if now_ms < first_ms and not 0 < sight.changes_ms < first_ms:
        sight.changes_ms = first_ms
    return 0


cdef int put_mark(KeyspaceView keyspace, bytes key, const Sight* sight, uint64_t lane) except -1:
    cdef View view = keyspace.view
    if sight.lane:
        view.coordinator.env.halt("a key is marked that another transaction holds")
    view.overlay.valued[key] = True
    if sight.is_live and sight.is_collection:
        return retime_collection(keyspace, key, mark_of(lane))
    if sight.is_live or has_older_value(view, key):
        return retime_string(view, key, 0, mark_of(lane))
    return view.overwrite(key, b"", True, mark_of(lane).word, False)


cdef int remove_mark(KeyspaceView keyspace, bytes key, const Sight* sight, uint64_t deadline_ms) except -1:
    """Give the marked version its own deadline back."""
    cdef View view = keyspace.view
    if sight.is_collection:
        retime_collection(keyspace, key, expiry_from(deadline_ms))
        return keep_deadline(keyspace, key, deadline_ms)
    if sight.is_live or not sight.is_marked or has_older_value(view, key):
        retime_string(view, key, sight.lane, expiry_from(deadline_ms))
        return remove_stale_marks(view, key, sight.lane)
    return view.overwrite(key, b"", True, 0, False)


cdef int remove_stale_marks(View view, bytes key, uint64_t lane) except -1:
    """A replica that has missed the end of a lane's earlier attempt may have brought a marked sibling."""
    cdef Row row
    while find(view, key, &row) and lane_in(row.expiry) == lane:
        retime_string(view, key, lane, expiry_from(0))
    return 0


cdef int keep_deadline(KeyspaceView keyspace, bytes key, uint64_t deadline_ms) except -1:
    """A collection with this deadline has been written. Commands run at the time of their attempt, but get
    new stamps, and an item that is stamped after a deadline would outlive it. So move that behind them."""
    if not is_due(keyspace.view, deadline_ms):
        return 0
    cdef Head head = keyspace.view.state(key).head
    if head is not None and is_timed(head, head.cover) and (
            deadline_or_never(head.expiry) > keyspace.view.clock.now_ms and not key_deadline_ms(head)):
        retime_collection(keyspace, key, expiry_from(
            max(deadline_or_never(head.expiry), (keyspace.view.stamp() >> LOGICAL_BITS) + 1)))
    return 0


cdef uint64_t stamp_of_due_deadline(View view, bytes key, uint64_t deadline_ms) except? 1:
    """Return when the TTL of a collection was last set, or 0 if new stamps have not reached the deadline."""
    cdef Head head = view.state(key).head if is_due(view, deadline_ms) else None
    return 0 if head is None else head.ttl_hlc


cdef int end_if_prolonged(View view, bytes key, uint64_t deadline_ms) except -1:
    """A collection has been released, and no command has replaced this deadline. If it had to be moved, the
    key expires now, as a marker. Otherwise the next attempt would find it alive, and move it again."""
    cdef Head head = view.state(key).head if is_due(view, deadline_ms) else None
    if head is not None and key_deadline_ms(head) > deadline_ms:
        view.overwrite(key, b"", True, deadline_ms, False)
    return 0


cdef bytes delete_ended_hash(View view, bytes key):
    """Delete a hash whose last field has expired before the key, and return its summary; else None."""
    cdef Head head = view.state(key).head
    cdef bytes summary = None if head is None else summary_of(head)
    cdef uint64_t end_ms = int.from_bytes(summary[8:16], "little") if summary else 0
    if not is_due(view, end_ms) or 0 < key_deadline_ms(head) < end_ms:
        return None
    view.overwrite(key, b"", True, 0, False)
    return summary


cdef inline bint is_due(View view, uint64_t deadline_ms) noexcept:
    return 0 < deadline_ms <= view.clock.last >> LOGICAL_BITS


cdef int log_replacement(View view, bytes key) except -1:
    """Put the write that has replaced a mark into the log. It may lie at this node alone, and the next leader
    must not find the mark again."""
    if unlogged_dot(view, key) is not None:
        view.overlay.written[key] = view.state(key)
    return 0


cdef bint log_replacements_ahead(View view, list keys, uint64_t lane) except -1:
    """Return whether the writes that have replaced a lane's marks are too large for one entry. The run has
    then logged some of them, as writes that it has seen (seen_writes.pyx), and must do nothing else."""
    cdef Py_ssize_t size = 0
    cdef dict dots = {}
    cdef Row row
    for key in keys:
        if not find(view, key, &row) or lane_in(row.expiry) == lane:
            continue
        if (dot := unlogged_dot(view, key)) is None:
            continue
        if size >= REPLACEMENT_BYTES_MAX:
            view.overlay.written.update({one: view.state(one) for one in dots})
            view.overlay.seen_writes = dots
            return True
        dots[key] = dot
        size += row.value_bytes
    return False


cdef tuple unlogged_dot(View view, bytes key):
    """Return the dot that a stored key shows, or None if every later leader will have that version."""
    cdef CommitLogs logs = <CommitLogs>view.coordinator.logs
    cdef Sibling shown = winner(view.state(key))
    cdef int partition = view.coordinator.roster.plan_of(key).partition
    if shown is None or shown.actor & LOG_ACTOR or shown.hlc < view.coordinator.replica.verified[partition]:
        return None
    dot = shown.hlc, shown.actor
    return None if dot in logs.seen_writes or dot in logs.older_seen_writes else dot


cdef inline bint find(View view, bytes key, Row* row) except -1:
    cdef int answer = view.find(key, row)
    if answer == PENDING:
        raise NeedsDisk
    return answer == FOUND


cdef bint has_older_value(View view, bytes key) except -1:
    cdef Row row
    cdef Unwrapped sibling
    cdef Input count, rest
    if not find(view, key, &row) or not row.actor & 1 or is_head(&row) or (
            take_lone(&row, &sibling, &count, &rest)):
        return False
    return any([one.live(view.clock.now_ms) for one in view.state(key).siblings[1:]])


cdef int retime_collection(KeyspaceView keyspace, bytes key, Expiry expiry) except -1:
    return keyspace.set_deadline(<char*>key + PREFIX_BYTES, len(key) - PREFIX_BYTES, expiry.word)


cdef int retime_string(View view, bytes key, uint64_t lane, Expiry expiry) except -1:
    """Annotate the sibling that has the mark of a lane, or with lane 0 the newest. One that has expired
    becomes a marker, since it must not live again under a mark."""
    cdef Row row
    find(view, key, &row)
    cdef Version version = version_from(key, &row)
    if annotate_only(version, expiry, view.stamp(), view.clock.now_ms):
        return view.write_record(version)
    if not row.actor & 1 and row.annotation <= view.clock.last:
        version.expiry, version.annotation = expiry, view.stamp()
        return view.write_record(version)
    cdef State state = view.state(key), retimed = State.__new__(State)
    cdef list siblings = list(state.siblings)
    cdef Py_ssize_t at = [lane_in((<Sibling>one).expiry) for one in siblings].index(lane)
    cdef Sibling old = siblings[at], new
    cdef bint is_dead = not old.live(view.clock.now_ms)
    observe_annotations(view.clock, state)
    new = siblings[at] = make_sibling(old.hlc, old.actor, old.value, is_dead, expiry, view.stamp(),
                                      b"" if is_dead else old.count)
    new.is_kept = old.is_kept
    retimed.seen, retimed.siblings = state.seen, tuple(siblings)
    view.count_written(len(key) + len(old.value))
    view.overlay.written[key] = retimed
    return 0


# -- aliases ------------------------------------------------------------------------------------

cdef int note_aliases(View view, dict versions) except -1:
    """`versions` is {stored key: (its version before the mark, and after)}."""
    need_all(view, [alias_key(key) for key in versions])
    for key, (first, last) in versions.items():
        hidden = alias_key(key)
        view.overlay.written[hidden] = Version(
            hidden, view.stamp_blind(hidden), view.actor, view.clock.now_ms + RECEIPT_MS,
            value=ALIAS.pack(*first_name_of(view, key, first), *last))
    return 0


cpdef tuple first_name_of(View view, bytes key, tuple version):
    """Return the first (hlc, actor, annotation) under which a stored key has had its present version."""
    cdef Row row
    if not find(view, alias_key(key), &row) or row.value_bytes != ALIAS.size:
        return version
    cdef tuple numbers = ALIAS.unpack(row.value[:row.value_bytes])
    return numbers[:3] if numbers[3:] == version else version


def context_past_marks(keyspace, bytes name, bytes text):
    """Return a client's context for a write of a key, extended to the tombstone that placeholders have left
    of what it has seen. That is no concurrent delete. It needs no `passes_marks`. Raises BadContext."""
    if not isinstance(keyspace, KeyspaceView) or keyspace.database >= WHOLE:
        return text
    keyspace.check_size(len(name), 0)
    cdef Context context = parse_context(text)
    cdef State state = keyspace.state(name)
    if len(state.siblings) != 1:
        return text
    cdef Sibling only = state.siblings[0]
    if not (only.tombstone and only.actor & LOG_ACTOR) or context.covers(only.hlc, only.actor):
        return text
    hlc, actor, _ = first_name_of(keyspace.view, (<KeyspaceView>keyspace).stored(name),
                                  (only.hlc, only.actor, only.annotation))
    return bytes(join(context, state.seen)) if not actor or context.covers(hlc, actor) else text


cdef inline bytes alias_key(bytes key):
    return hidden_key(slot_of(key), <uint8_t>key[2], ALIAS_ORIGIN, text_digest(key, len(key)))
