"""The bytes of a leader's entries: their body, its record in the store, and the frames for the followers.

A follower that is likely to have the last value of a long one gets a patch instead (patched_entries.pyx).
"""

from cluster.bus.wire cimport APPEND, APPLY, LOCAL_LOG, RECOVERED, Header, make_frame, zero
from cluster.centre_relay.fanout cimport ask_replicas
from cluster.commits.entries cimport BodyWriter, new_writer
from cluster.commits.leader cimport Leader
from cluster.commits.patched_entries cimport (
    LongValue, find_patch, is_changed_value, is_long, long_values, patched_body)
from cluster.environment cimport Environment
from cluster.requests.write cimport Write
from cluster.storage.store cimport Store
from cluster.versions.version cimport Version

cdef enum:
    WHOLE_MS = 50              # after a GAP, for the follower to get the bases of later patches


cdef bytes body_of(list entries):
    cdef Entry entry
    cdef Py_ssize_t size = 0
    for entry in entries:
        size += entry.size
    cdef BodyWriter writer = new_writer(len(entries), size)
    for entry in entries:
        entry.head.complete = entry.leader.durable
        writer.add(&entry.head, entry.changes)
    return writer.finish()


cdef int fill_slot(list entries, bytes body, Py_ssize_t versions) except -1:
    """Find the patches of entries that are not staged yet, and store their body. Return its slot."""
    cdef Entry entry, first = entries[0]
    cdef list values = long_values(body, first.leader.log.slots.store, None)
    cdef Py_ssize_t taken = 0
    if values is None:
        return first.leader.log.slots.fill(body, versions)
    if values:
        for entry in entries:
            taken = add_patches(entry, values, taken)
    return first.leader.log.slots.fill_long(body, versions, values)


cdef Py_ssize_t add_patches(Entry entry, list values, Py_ssize_t taken) except -1:
    """Complete an entry's LongValues, which begin at `taken`, and return where they end. Followers have the
    base of a patch, since they keep the entries that they log or apply them at once."""
    cdef Leader leader = entry.leader
    cdef Store store = leader.log.slots.store
    cdef bint sends_patches = not leader.is_recovering and leader.env.monotonic_ms >= leader.whole_until_ms
    cdef Version change
    cdef LongValue value
    cdef Py_ssize_t index
    for index, change in enumerate(entry.changes):
        sends_patches &= change.subkey is None
        if not is_long(len(change.value), store):
            continue
        value, taken = values[taken], taken + 1
        value.text = change.value
        change.lend(&value.change.row)
        if sends_patches and is_changed_value(&value.change.row, store.patched_bytes_min) and (
                patch := find_patch(value, change.key, leader.staged.get(change.key), store)) is not None:
            entry.patches = entry.patches or {}
            entry.patches[index] = patch
    return taken


cdef bytes with_patches(bytes body, list entries):
    cdef Entry entry
    for entry in entries:
        if entry.patches is not None:
            return patched_body(body, [entry.patches for entry in entries])
    return body


cdef uint64_t end_of_whole_ms(Entry entry, int position) except? 0:
    """Return until when no patches are sent, since a replica could not use an entry. The patches that are on
    their way to a distant one will fail, too, which takes as long to show as it did for this entry."""
    cdef Environment env = entry.leader.env
    cdef uint64_t lag_ms = 0 if entry.plan.near >> position & 1 else env.steady_ms() - entry.began_ms
    return env.monotonic_ms + WHOLE_MS + lag_ms


cdef bytes frame_for(Entry first, bytes body, uint8_t flags):
    """Return the APPEND frame of a body. The requests of its entries are numbered from that of the first."""
    cdef Header header
    zero(&header)
    header.request, header.sent_hlc = first.request.id, first.leader.env.clock.last
    header.flags = flags | RECOVERED * first.leader.is_recovering
    if first.leader.roster.farthest_ms and not first.leader.log.is_local:
        header.timeout_ms = first.leader.writes.leases.holder.held[first.plan.partition].length_ms
    return make_frame(APPEND, &header, first.request.key, 2, body, len(body))


cdef int ask_to_apply(Entry entry, uint32_t positions, bytes body, uint8_t flags) except -1:
    cdef Write request = entry.request
    cdef Header header
    zero(&header)
    header.request, header.sent_hlc = request.id, entry.leader.env.clock.last
    header.hlc, header.since = request.hlc, entry.plan.since
    header.actor, header.annotation = entry.head.term, entry.head.index
    header.flags = flags | LOCAL_LOG * entry.leader.log.is_local
    frame = make_frame(APPLY, &header, request.key, 2, body, len(body))
    return request.tally.ask(ask_replicas(entry.leader.roster, entry.plan, positions, frame, False))
