"""A replica that also keeps the items of large collections (layout.pyx), and an index of them (index.pyx).

An item is always merged with what is there, and never makes its writer stamp anything again. Heads are stored
as any other record, with three additions:

  - A side of a split for which the collection was still small has written items into the head. These become
    records, with their own dots. Every replica does that alike, so a large head is stored without items.
  - Items of an earlier collection may outlast its purged head (liveness.pyx). So a large collection that
    follows none covers everything below the line.
  - A head whose items a RENAME has given to another key (claims.pyx) is stored as deleted.

While the disk is full it takes only what removes data (removals.pyx), what it has promised to apply by
logging it, and a little of what it has missed.
"""

from cluster.errors import StoreError
from cluster.items.claims cimport claim_key
from cluster.items.index cimport is_within
from cluster.items.layout cimport LiveItem, live_item, prefix_for, prefix_of, stored_at
from cluster.placement.keys cimport (
    CLAIM_BYTES, ITEM_BIT, SLOTS, head_key_bytes, is_item_database, is_item_key, item_prefix_bytes, owner_of)
from cluster.storage.flush_records cimport is_flush_key
from cluster.storage.replica cimport COLD, SHORT_KEY_BYTES, TAKEN, slot_of
from cluster.storage.store cimport FOUND, PENDING, Span
from cluster.versions.expiry cimport has_expiry
from cluster.versions.fields cimport Dot
from cluster.versions.head cimport (
    cover_at, exists, head_record, is_covered, is_head, is_spread, items_in, read_head, renamed_hlc)
from cluster.versions.opened cimport Opened, covers, open_any_head, open_head
from cluster.versions.parcels cimport Change
from cluster.versions.purging cimport credible, with_only
from cluster.versions.row cimport newest_in
from cluster.versions.state cimport merge, prune, state_of, supersedes, to_record
from cluster.versions.version cimport version_from
from cpython.bytes cimport PyBytes_AS_STRING
from libc.stdint cimport uint8_t, uint64_t
from libc.string cimport memcmp, memcpy

from cluster.errors import NeedsDisk
from cluster.items.leaves import versions_of_items, versions_of_leaf
from cluster.items.places import ranges_of
from cluster.items.removals import only_remove
from cluster.storage.replica import Closed, FromTheFuture
from cluster.storage.zones import ITEMS
from cluster.versions.fields import Malformed
from cluster.versions.head import EVERYBODY
from cluster.versions.joining import delete, over_text, without_items
from cluster.versions.state import from_record

cdef enum:
    RECORDS_PER_ITEM = 3           # its own, and two of a sorted set's order


cdef class IndexedReplica(Replica):
    """`env` is the node's Environment."""

    def __init__(self, env):
        Replica.__init__(self, env.store, env.clock)
        self.indexes, self.copying = Indexes(env, self), set()
        env.store.watch_losses(None)
        self.has_items = env.store.has_lost(*ITEMS) or next(env.store.scan(*ITEMS), None) is not None

    cdef int apply(self, const char* key, uint32_t key_bytes, const Row* row, bint is_awaited) except -1:
        if not is_item(key) or key_bytes == head_key_bytes(key) + CLAIM_BYTES:
            return Replica.apply(self, key, key_bytes, row, is_awaited)
        if not self.clock.believes(newest_in(row)):
            raise FromTheFuture(self.clock.doubt(newest_in(row)))
        if self.closed[slot_of(key) >> self.slot_shift]:
            raise Closed
        self.note_arrival(row)
        if is_item_key(key, key_bytes):
            return self.apply_item(key[:key_bytes], row, False)
        return self.apply_leaf(key[:key_bytes], row)

    cdef int look(self, const char* key, uint32_t key_bytes, uint64_t hlc, uint64_t actor,
                  Row* out) except -1:
        if not is_item(key) or not is_item_key(key, key_bytes):
            return Replica.look(self, key, key_bytes, hlc, actor, out)
        cdef char[SHORT_KEY_BYTES] room
        if key_bytes <= SHORT_KEY_BYTES:
            return self.store.read(in_store(key, key_bytes, room), key_bytes, out)
        cdef bytes stored = stored_at(key[:key_bytes])
        return self.store.read(stored, key_bytes, out)

    cdef int apply_changes(self, const Change* changes, Py_ssize_t count) except -1:
        """A full disk takes all items with their indexes, or nothing."""
        cdef Py_ssize_t i, at = count - 1  # they come behind their heads
        while at > 0 and not is_item(changes[at].key):
            at -= 1
        if self.store.is_full and count:
            versions = [version_from(changes[i].key[:changes[i].key_bytes], &changes[i].row)
                        for i in range(count)]
            if slot_of(changes.key) == SLOTS:
                self.admit(versions)
            elif not self.is_logged(versions[0]):
                self.admit(versions, True)
        self.is_in_bundle, self.is_admitted = at > 0, True
        try:
            return Replica.apply_changes(self, changes, count)
        finally:
            self.is_in_bundle = self.is_admitted = False

    def admit(self, list versions, bint were_missed=False):
        """Raise WriteRefused unless a full disk takes these Versions, which belong together. If they
        `were_missed`, other replicas have them already. A flush is taken even when deletes are not."""
        if only_remove(self, versions):
            if not any([is_flush_key(version.key, len(version.key)) for version in versions]):
                self.store.admit_removal()
        elif not (were_missed and self.store.has_spare_room()):
            self.store.admit_addition()

    cdef Span key_in_store(self, const Change* change, char* room) noexcept:
        if not is_item(change.key) or change.key_bytes > SHORT_KEY_BYTES:
            return Span(change.key, change.key_bytes)
        return Span(in_store(change.key, change.key_bytes, room), change.key_bytes)

    cdef int records_per_change(self) noexcept:
        return RECORDS_PER_ITEM if self.is_in_bundle else 1

    # -- items --------------------------------------------------------------------------------

    cdef ItemIndex index_of(self, bytes key):
        cdef ItemIndex index = self.last
        cdef Py_ssize_t size = item_prefix_bytes(key)
        if index is None or index.trees is None or index.is_damaged or len(index.items) != size or (
                memcmp(PyBytes_AS_STRING(index.items), PyBytes_AS_STRING(key), size) != 0):
            self.last = index = self.indexes.of(key[:size])
        index.is_used = index.must_not_wait = True
        return index

    cdef int apply_item(self, bytes key, const Row* row, bint is_derived) except -1:
        """Return TAKEN or COLD. One that `is_derived` here from a head or a leaf is never late."""
        cdef Row found, newer
        cdef Version version
        cdef uint64_t line_hlc = self.lines[slot_of(key) >> self.slot_shift]
        if row.hlc <= self.last_swept_hlc and self.is_swept(key, row.hlc, row.actor):
            return TAKEN
        cdef bytes stored = stored_at(key)
        cdef ItemIndex index = self.index_of(key)
        index.must_not_wait = is_derived or self.is_in_bundle
        try:
            there = &found if index.fetch(stored, &found) == FOUND else NULL
        except NeedsDisk:
            return COLD
        index.must_not_wait = True
        self.writes += 1
        if row.hlc < line_hlc and not (self.trusting or is_derived) and self.is_late(
                key, <uint32_t>len(key), there, row, line_hlc) and not removes_lacking(self, key, row):
            self.late += 1
            return self.store_item(index, key, stored, there, NULL, row)
        if newest_in(row) < line_hlc and not row.actor & 1 and is_covered(index.cover, row.hlc, row.actor):
            return self.store_item(index, key, stored, there, NULL, row)
        if there == NULL and self.store.was_full and is_covered(index.cover, row.hlc, row.actor) and (
                live_item(key, row, index.cover) is None):
            return self.store_item(index, key, stored, there, NULL, row)       # see liveness.pyx
        if there == NULL or not (there.actor | row.actor) & 1:
            is_newer = there == NULL or row.hlc > there.hlc or (row.hlc == there.hlc and (
                row.actor > there.actor or (row.actor == there.actor and row.annotation > there.annotation)))
            return self.store_item(index, key, stored, there, row if is_newer else NULL, row)
        self.merges += 1
        version = merged(key, there, row, self.clock_entries_max, index.cover,
                         self if self.absorbing else None)
        if version is None:
            return self.store_item(index, key, stored, there, NULL, row)
        version.lend(&newer)
        if newer.actor & 1:
            newer.annotation = max(self.clock.tick(), there.annotation + 1)
        return self.store_item(index, key, stored, there, &newer, row)

    cdef int store_item(self, ItemIndex index, bytes key, bytes stored, const Row* there, const Row* row,
                        const Row* given) except -1:
        """Store `row` in place of `there`, unless it is NULL, because the replica was `given` a version."""
        cdef LiveItem old = None, new = None
        if row != NULL:
            if self.store.is_full and not self.is_admitted:
                self.admit([version_from(key, row)], self.absorbing)
            old = None if there == NULL else live_item(key, there, index.cover)
            new = live_item(key, row, index.cover)
            if old is not new:
                index.begin_change()
            self.store.write(stored, <uint32_t>len(stored), row)
            self.note_stored(key)
            self.has_items = True
        if old is not new and index.cursor is not None and key >= index.cursor:
            if index.scan is not None:     # after a failed read, the next scan begins at the cursor
                index.scan.note(key)
        elif old is not new:
            try:
                index.update(key, old, new)
            except (StoreError, ValueError):
                index.close()              # it has no root now, so its next use counts the items again
        elif row != NULL and there == NULL:
            index.note_dead(key, 1)
        if index.watcher is not None:
            index.watcher.item_applied(key, given, old, new)
        return TAKEN

    cdef int apply_derived(self, list versions) except -1:
        cdef Version version
        cdef Row row
        for version in versions:
            version.lend(&row)
            self.apply_item(version.key, &row, True)
        return 0

    cdef int apply_leaf(self, bytes key, const Row* row) except -1:
        """Merge a leaf of an earlier release, and bring the items up to date that were made from it."""
        cdef Row found
        if row.hlc < self.lines[slot_of(key) >> self.slot_shift] or not is_head(row):
            return TAKEN
        cdef int answer = self.store.read(key, <uint32_t>len(key), &found)
        if answer == PENDING and not self.is_in_bundle:
            return COLD
        self.apply_derived(versions_of_leaf(key, state_of(row), self.own_state(key)))
        self.own_state(key)                # those reads may have pushed it out of the cache
        Replica.apply(self, key, <uint32_t>len(key), row, False)
        return TAKEN

    # -- heads --------------------------------------------------------------------------------

    cdef int store_row(self, const char* key, uint32_t key_bytes, const Row* row) except -1:
        if self.store.is_full and not self.is_admitted:
            self.admit([version_from(key[:key_bytes], row)], self.absorbing)
        if is_head(row) and is_spread(row) and slot_of(key) != SLOTS:
            stored = key[:key_bytes]
            if not note_if_usual(self, stored, row):
                return self.store_large_head(stored, row)
        return Replica.store_row(self, key, key_bytes, row)

    cdef int store_large_head(self, bytes stored, const Row* row) except -1:
        cdef Head given = read_head(row), head = given, before
        cdef uint64_t line_hlc = self.lines[slot_of(stored) >> self.slot_shift]
        cdef bytes prefix = prefix_of(stored, head), value
        cdef ItemIndex index = self.indexes.if_stored(prefix)
        cdef Row changed = row[0]
        if 0 < line_hlc <= head.birth_hlc and not is_covered(head.cover, line_hlc - 1, 0):
            before = self.own_state(stored).head
            if before is None or not before.spread or not (
                    exists(before, line_hlc >> 16)
                    or is_within(cover_at(before, line_hlc >> 16), head.cover)):
                head = over_text(head, line_hlc - 1)
        if items_in(head):
            head, index = without_items(head), self.indexes.of(prefix)
        if index is not None and renamed_hlc(head) < index.renamed_hlc and self.is_taken(index, stored, head):
            head, index = delete(head, self.clock.now_ms, head.hlc, head.actor), None
        if head is not given:
            _, _, changed.expiry.word, changed.tombstone, value = head_record(head)
            changed.value, changed.value_bytes = value, <uint32_t>len(value)
        if index is not None:              # first, so that no crash leaves a root under an older cover
            index.must_not_wait = True
            index.note_head(head)
        if items_in(given):
            self.apply_derived(versions_of_items(prefix, items_in(given)))
        return Replica.store_row(self, stored, <uint32_t>len(stored), &changed)

    cdef bint is_taken(self, ItemIndex index, bytes stored, Head head) except -1:
        """Return whether a later RENAME has given the items that a head names to a key that lives. A head
        that covers the RENAME follows a FLUSHDB, which has deleted the claim and which this replica lacks."""
        cdef Head held
        holder, held = index.holder()
        return holder not in (None, stored) and renamed_hlc(held) > renamed_hlc(head) and (
            exists(held, self.clock.now_ms) and renamed_hlc(held) > head.cover.get(EVERYBODY, 0))

    def adopt(self, bytes stored, State state):
        """Merge a head that was read from other replicas into this one. Raises StoreError."""
        cdef Row row
        cdef bytes value
        state = merge(self.own_state(stored), state)
        row.hlc, row.actor, row.expiry.word, row.tombstone, value = to_record(state)
        row.value, row.value_bytes = value, <uint32_t>len(value)
        row.annotation = self.clock.tick() if row.actor & 1 else state.siblings[0].annotation
        if self.closed[slot_of(stored) >> self.slot_shift]:
            raise Closed
        self.note_arrival(&row)
        self.store_row(stored, <uint32_t>len(stored), &row)

    cdef State own_state(self, bytes stored):
        """Return what the store has of a key, even while the replica is refilled. Waits for the disk."""
        cdef Version version = self.store.fetch_version(stored)
        return State() if version is None else from_record(*version.fields)

    def has_lost_items(self, bytes stored, bytes prefix):
        """Return whether a lost range touches a large collection: its head, its items or their index."""
        return bool(self.refilling[SLOTS]) and (self.store.is_lost(stored) or self.store.is_lost(
            claim_key(prefix)) or any([self.store.has_lost(*keys) for keys in ranges_of(prefix)]))

    # -- records that go without a trace ------------------------------------------------------

    def sweep(self, database, hlc, actor):
        if (hlc, actor) > (self.swept_hlc[database], self.swept_actor[database]):
            self.indexes.close_where(lambda stored: owner_of(stored[3]) == database)
        Replica.sweep(self, database, hlc, actor)

    def forget_ranges(self, ranges):
        self.indexes.close_where(lambda stored: any(start <= stored < end for start, end in ranges))

    # -- records that come without `apply` ----------------------------------------------------

    def prepare_ingestion(self, list prefixes):
        """The store is about to ingest tables, with items under these prefixes. Raises StoreError."""
        cdef bytes prefix
        self.touch_everything()
        for prefix in prefixes:
            self.has_items = self.may_have_items[owner_of(prefix[3])] = True
            self.indexes.discard(prefix)


cdef bint note_if_usual(IndexedReplica replica, bytes stored, const Row* row) except -1:
    """Tell its index of a large head that is stored as it is, which is nearly every one. Return False, and do
    nothing, if `store_large_head` has to decode it."""
    cdef uint64_t line_hlc = replica.lines[slot_of(stored) >> replica.slot_shift]
    cdef Opened head
    try:
        if not open_any_head(row, &head) or head.size or head.origin_hlc:
            return False
        if 0 < line_hlc <= head.birth.hlc and not (
                covers(&head.cover, Dot(line_hlc - 1, 0)) or holds_lasting_head(replica, stored)):
            return False
    except Malformed:
        return False
    cdef ItemIndex index = replica.indexes.held.get(prefix_for(stored, head.tag, head.generation))
    if index is None or not index.note_usual_head(&head):
        return False
    replica.last = index                   # its items come next
    return True


cdef bint holds_lasting_head(Replica replica, bytes stored) except -1:
    """Return True only if a stored key is a large collection that exists at any time. Raises Malformed."""
    cdef Row row
    cdef Opened head
    cdef Py_ssize_t i
    if replica.store.read(stored, <uint32_t>len(stored), &row) != FOUND or not is_head(&row):
        return False
    if not open_head(&row, &head) or not head.level or has_expiry(head.expiry):
        return False
    for i in range(head.adds.count):
        if not covers(&head.cover, Dot(head.adds.hlcs[i], head.adds.nodes[i] << 32)):
            return True
    return False


cdef inline bint is_item(const char* key) noexcept:
    """Return whether a key is that of an item, a leaf or a claim."""
    return is_item_database(<uint8_t>key[3]) and slot_of(key) != SLOTS


cdef inline const char* in_store(const char* key, uint32_t key_bytes, char* room) noexcept:
    """Write what `stored_at` returns into `room`."""
    memcpy(room, key, key_bytes)
    room[0] += <char>ITEM_BIT
    return room


cdef bint may_lack(Replica replica, bytes key) except -1:
    """Return whether a replica may have lost an item, or has yet to copy it."""
    return replica.refilling[slot_of(key) >> replica.slot_shift] or (
        replica.refilling[SLOTS] and replica.store.is_lost(stored_at(key)))


cdef bint removes_lacking(Replica replica, bytes key, const Row* row) except -1:
    """Return whether a version is a recent removal of an item that a refill may still bring. That is stored
    although it looks late, since it is acknowledged, and can bring nothing back."""
    return row.tombstone and not row.actor & 1 and (
        row.annotation >= replica.lines[slot_of(key) >> replica.slot_shift] and may_lack(replica, key))


cdef Version merged(bytes key, const Row* there, const Row* row, int clock_entries_max, dict cover,
                    Replica absorber=None):
    """Return the merge of two versions of an item, or None if that is the first. Siblings under the `cover`
    go: a dead number would add up with one whose writer does not have it. `absorber` is the replica, if
    anti-entropy has brought the version."""
    if supersedes(there, row, clock_entries_max):
        return version_from(key, row)
    cdef State stored = state_of(there), present = stored, incoming = state_of(row)
    if absorber is not None:
        partition = slot_of(key) >> absorber.slot_shift
        present, incoming = credible(
            stored, incoming, may_lack(absorber, key), absorber.trusting, absorber.lines[partition])
    cdef State state = prune(merge(present, incoming), clock_entries_max)
    if max(len(state.siblings), len(present.siblings), len(incoming.siblings)) > 1 and (
            not is_covered(cover, state.siblings[0].hlc, state.siblings[0].actor)):
        state = State(state.seen, merge(uncovered(present, cover), uncovered(incoming, cover)).siblings)
    if state == stored:
        return None
    hlc, actor, _, tombstone, value = to_record(state)
    return Version(key, hlc, actor, 0, 0 if actor & 1 else state.siblings[0].annotation, tombstone, value)


cdef State uncovered(State state, dict cover):
    """Return a State without its dead siblings."""
    return with_only(state, [one for one in state.siblings if not is_covered(cover, one.hlc, one.actor)])


def merge_items(Version one, Version other, int clock_entries_max):
    """Return the merge of two Versions of one item."""
    cdef Row there, row
    one.lend(&there)
    other.lend(&row)
    return merged(one.key, &there, &row, clock_entries_max, None) or one
