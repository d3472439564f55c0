"""One replica's index of the items that it has of a collection: counts, ranks, and a sorted set's order.

The index is derived data and never leaves the node. It is the directory of a single node (storage/
residents.pyx), and follows every record that the replica stores, whether a log entry, a hint or repair brings
it. So a merge needs no recount, and a new leader has nothing to load.

    root key = stored key with the top bit set | tag | generation:u64
    prefix   = root key | tag | id:u64                  of its branches and of the records by score
    root     = stamp:u64 id:u64 swept:u64 checksum:u64 confirmed:u64 size:u64 cursor:text cover:clock
               oldest:clock newest:clock last page id:number (the children of each tree's top branch)*
               [(their dead)* [the children and the dead of a stream's loose tree]]

The index counts what lives under one cover. A new cover that kills all of that, or nothing, costs nothing.
Any other, and a missing root, make a scan count the items again (scan.pyx), under a new id. The compaction
filter drops the records of earlier ids.

Dead items stay under the prefix until repair lets them go, and the trees skip them (paging/dead_records.pyx).
For the same purpose a stream has a second tree, of its loose items. A root may lack it (`read_loose`).

`confirmed` is the time of the last head whose checksum the index has matched.
"""

from cluster.collections.big_endian cimport number_at
from cluster.collections.sorted_set cimport number_of
from cluster.errors import NeedsDisk, StoreError
from cluster.items.claims cimport claim_key, holder_of
from cluster.items.layout cimport (
    LOOSE, TREE, has_opened_witness, has_witness, live_item, record_key, stored_at)
from cluster.paging cimport dead_records, directory
from cluster.paging.inventory cimport are_many, encode_dead, take_dead
from cluster.paging.page cimport BOUND_BYTES_MAX, decode_children, encode_children
from cluster.paging.paged_tree cimport PagedTree
from cluster.placement.keys cimport KIND_BYTES, PLACE_BYTES
from cluster.placement.keys import head_key
from cluster.storage.item_records cimport ID_BYTES
from cluster.storage.residents cimport Residents
from cluster.storage.shared cimport Shared
from cluster.storage.store cimport ABSENT, FOUND, PENDING
from cluster.versions.fields cimport (
    Input, put_number, put_text, put_u64, take_number, take_text, take_u64, text_bytes)
from cluster.versions.head cimport clock_bytes, covered_hlc, exists, put_clock, renamed_hlc, take_clock
from cluster.versions.joining cimport item_cover, join_clocks
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint32_t

from cluster.versions.head import EVERYBODY

cdef enum:
    FIXED_BYTES = 6 * 8 + 10       # of a root, at most
    COPIED_BYTES_MAX = 256         # of a value in an inventory
    SIFTED_ITEMS_MAX = 2000        # that are counted again from the directory, in one turn
    SIFTED_BYTES_MAX = 1 << 20


cdef class Watcher:
    """Hears what happens to the records below an index."""

    cdef int item_applied(self, bytes key, const Row* row, LiveItem old, LiveItem new) except -1:
        """The replica was given `row`. The item was `old` and is `new`, which may be the same object."""
        raise NotImplementedError

    cdef int head_stored(self, uint64_t hlc) except -1:
        raise NotImplementedError

    cdef int index_changed(self) except -1:
        """The index has other trees, or is closed."""
        raise NotImplementedError


cdef class ItemIndex(Resident):
    """The index of the items under a prefix. `swept_hlc` is the last FLUSHDB of its database, which hides
    only some of an index's records."""

    def __init__(self, owner, Residents residents, bytes items, uint64_t swept_hlc):
        self.owner, self.items, self.swept_hlc = owner, items, swept_hlc
        self.stored, self.stored_items = head_key(items), stored_at(items)
        self.root_key = stored_at(self.stored) + items[-KIND_BYTES:]
        self.residents, self.must_not_wait = residents, True
        self.keeps_dead, self.spans = True, Spans()

    def open(self):
        """Read the root, or else begin to count the items. Waits for the disk."""
        cdef Row row
        cdef Input source
        cdef PagedTree tree
        self.shared, self.store = self.residents.shared, (<Shared>self.residents.shared).store
        cdef Head head = self.holder()[1]
        cdef bint is_there = self.fetch(self.root_key, &row) == FOUND
        self.stamp = max(row.hlc if is_there else 0, self.swept_hlc)
        self.has_root = is_there and not row.tombstone
        cdef bytes root = row.value[:row.value_bytes] if self.has_root else b""
        source.at = <const uint8_t*>PyBytes_AS_STRING(root)
        source.end = source.at + len(root)
        # A root with another stamp was moved by `resp-kv clock --heal`, and so were the items.
        is_sound = self.has_root and take_u64(&source) == row.hlc
        id = take_u64(&source) if is_sound else 0
        if not is_sound or take_u64(&source) != self.swept_hlc:
            self.cover = {} if head is None else item_cover(head, head.cover)
            self.count_again()
        else:
            self.use_id(id)
            self.checksum, self.confirmed_hlc = take_u64(&source), take_u64(&source)
            self.size, self.cursor = take_u64(&source), take_text(&source) or None
            self.cover = take_clock(&source)
            self.spans.take(&source)
            self.last_page_id = take_number(&source)
            for tree in self.trees:
                take_top(tree, &source)
            for tree in self.trees:
                take_dead(tree.top.children, &source)
            if self.is_stream and source.at < source.end:
                tree = add_loose_tree(self)
                take_top(tree, &source)
                take_dead(tree.top.children, &source)
            self.residents.hold(self)
            if self.cursor is not None:
                self.owner.begin_scan(self)
        if head is not None:
            self.note_head(head)

    def use_id(self, id):
        Resident.__init__(self, self.residents,
                          self.root_key + self.items[-KIND_BYTES:][:1] + id.to_bytes(ID_BYTES, "big"))
        (<PagedTree>self.trees[0]).copied_bytes_max = COPIED_BYTES_MAX

    # -- reading ------------------------------------------------------------------------------

    def allow_waiting(self, bint is_allowed):
        """Say whether reads may raise NeedsDisk, which sets `has_missed`, or go to the disk themselves."""
        self.must_not_wait, self.has_missed = not is_allowed, False
        self.is_used, self.used_ms = True, (<Shared>self.shared).clock.now_ms

    cdef int fetch(self, bytes key, Row* row) except -1:
        """Return FOUND or ABSENT for a key of the store. Raises NeedsDisk."""
        cdef int answer
        while (answer := self.store.read(key, <uint32_t>len(key), row)) == PENDING:
            if not self.must_not_wait:
                self.has_missed = True
                raise NeedsDisk
            self.store.load()
        return answer

    cdef bytes read(self, bytes key):
        cdef Row row
        return None if self.fetch(key, &row) == ABSENT or row.tombstone else row.value[:row.value_bytes]

    cdef LiveItem item_at(self, bytes key):
        """Return the item under a key of the store, or None."""
        cdef Row row
        return live_item(key, &row, self.cover) if self.fetch(key, &row) == FOUND else None

    cdef bytes read_item(self, char section, uint64_t number, bytes text):
        if section == c"o":
            return Resident.read_item(self, section, number, text)
        cdef LiveItem item = self.item_at(record_key(self.stored_items, section, number, text))
        return None if item is None else item.value

    cdef list read_range(self, char section, tuple start, tuple end):
        cdef list found, items = []
        cdef LiveItem item
        cdef Row row
        cdef bytes key, value
        cdef Py_ssize_t i, number_offset = len(self.items) + 1
        try:
            if section == c"o":
                return Resident.read_range(self, section, start, end)
            first, last = self.keys_of_range(section, start, end)
            found = self.store.read_dots(first, last, 0, self.must_not_wait)
        except NeedsDisk:
            self.has_missed = True
            raise
        row.tombstone = False
        for i in range(0, len(found), 4):
            key, value, row.hlc, row.actor = found[i], found[i + 1], found[i + 2], found[i + 3]
            row.value, row.value_bytes = value, <uint32_t>len(value)
            item = live_item(key, &row, self.cover)
            if item is not None:
                items.append((number_at(<char*>key + number_offset, 8), item.text, item.value))
        return items

    def keys_of_range(self, char section, tuple start, tuple end):
        if section == c"o":
            return Resident.keys_of_range(self, section, start, end)
        last = (record_key(self.stored_items, section + 1, 0, b"") if end is None
                else record_key(self.stored_items, section, end[0], end[1]))
        return (record_key(self.stored_items, section, start[0], start[1]),
                last if self.cursor is None else min(last, stored_at(self.cursor)))

    def counted_items(self):
        """Return {section: [(number, text, stored value), ...]} as the trees have them. Raises StoreError."""
        cdef PagedTree tree
        self.must_not_wait = True
        return {tree.section: tree.stored_items() for tree in self.trees}

    def read_loose(self):
        """Return [(0, subkey, value), ...] of a stream's items that are no entries. Raises NeedsDisk."""
        cdef PagedTree tree = tree_of(self, LOOSE)
        if tree is not None:
            return tree.stored_items()
        cdef list items = self.read_range(LOOSE, (0, b""), None)
        if self.may_add_inventory() and all([len(text) <= BOUND_BYTES_MAX for _, text, _ in items]):
            tree = add_loose_tree(self)
            directory.clear(tree, self.records_passed() - len(items))
            for _, text, value in items:
                tree.adjust(0, text, None, value)
            self.activate()
        return items

    # -- following the replica ----------------------------------------------------------------

    cdef int begin_change(self) except -1:
        """Delete the root until the end of the turn. Raises WriteRefused."""
        if self.has_root:
            self.write(self.root_key, None)
            self.has_root = False
        (<PagedTree>self.trees[0]).top.is_dirty = True
        return self.activate()

    cdef int update(self, bytes key, LiveItem old, LiveItem new) except -1:
        """Take in that an item has changed in the store, after `begin_change`. Raises StoreError."""
        cdef PagedTree tree = self.trees[0]
        cdef const char* place = <const char*>key + len(self.items)
        cdef LiveItem either = old if new is None else new
        self.size += (new is not None) - (old is not None)
        if old is not None:
            self.checksum -= old.digest
        if new is not None:
            self.checksum += new.digest
            self.spans.note(new.hlc, new.actor >> 32)
        if place[0] != TREE:
            return update_loose(self, either.text, old, new) if place[0] == LOOSE else 0
        before = None if old is None else tree.decoded(old.value)
        after = None if new is None else tree.decoded(new.value)
        cdef uint64_t number = number_at(place + 1, PLACE_BYTES - 1)
        if old is None and (place - KIND_BYTES)[0] in b"lx":
            return tree.adjust(number, new.text, None, after,
                               directory.segment_for_push(tree, number, new.text, self.is_stream))
        tree.adjust(number, either.text, before, after)
        if not tree.has_scores or (old is not None and new is not None and old.value == new.value):
            return 0
        tree = self.trees[1]
        if old is not None:
            self.prefetch_item(c"o", number_of(before), old.text)
        if new is not None:
            self.prefetch_item(c"o", number_of(after), new.text)
        if old is not None:
            tree.adjust(number_of(before), old.text, before, None)
            self.write_item(c"o", number_of(before), old.text, None)
        if new is not None:
            tree.adjust(number_of(after), new.text, None, after)
            self.write_item(c"o", number_of(after), new.text, new.value)
        return 0

    def note_dead(self, bytes key, int64_t count):
        """Take in that so many records near the key of an item are dead, and were never counted."""
        cdef const char* place = <const char*>key + len(self.items)
        cdef PagedTree tree = tree_of(self, place[0])
        if tree is None or not self.may_add_inventory():
            return
        try:
            dead_records.note_dead(tree, number_at(place + 1, PLACE_BYTES - 1),
                                   key[len(self.items) + PLACE_BYTES:], count)
        except (StoreError, ValueError):   # only an estimate is lost, and the next change meets the error
            return
        self.activate()

    def count_up_to(self, list keys, bytes cursor):
        """Count the items under these keys, which are all from the old cursor up to the new one."""
        cdef LiveItem item
        self.must_not_wait = True
        self.begin_change()
        for key in keys:
            item = self.item_at(stored_at(key))
            if item is not None:
                self.cursor = key          # the update may load a segment
                self.update(key, None, item)
        self.cursor = cursor

    cdef tuple holder(self):
        """Return (stored key, Head) of the collection that these items belong to, or (None, None)."""
        read = self.store.fetch_version
        return holder_of(read, self.items, read(claim_key(self.items)), (<Shared>self.shared).clock.now_ms)

    cdef int note_head(self, Head head) except -1:
        """Take in the head that the replica has stored."""
        cdef dict cover = item_cover(head, head.cover)
        self.renamed_hlc = renamed_hlc(head)
        if has_witness(head):
            self.expected_checksum, self.expected_hlc = head.checksum, head.hlc
        if cover != self.cover and not is_within(cover, self.cover):
            self.fit(cover if is_within(self.cover, cover) else join_clocks(cover, self.cover))
        return 0 if self.watcher is None else self.watcher.head_stored(head.hlc)

    cdef bint note_usual_head(self, const Opened* head) except -1:
        """`note_head` for one without an origin. Return False, and do nothing, unless the index has followed
        such a head so far, and its cover stays."""
        cdef Py_ssize_t i
        if self.renamed_hlc or self.is_damaged:
            return False
        for i in range(head.cover.count):
            if head.cover.hlcs[i] > covered_hlc(self.cover, head.cover.nodes[i]):
                return False
        if has_opened_witness(head):
            self.expected_checksum, self.expected_hlc = head.checksum, head.newest.hlc
        if self.watcher is not None:
            self.watcher.head_stored(head.newest.hlc)
        return True

    cpdef int fit(self, dict cover) except -1:
        """Count what lives under this cover from now on. Raises WriteRefused."""
        cdef bint has_grown = is_within(self.cover, cover)
        if has_grown and is_within(cover, self.cover):
            return 0
        self.begin_change()
        before, self.cover = self.cover, cover
        if not has_grown or self.cursor is not None:
            self.count_again()
        elif self.size == 0:
            self.spans = Spans()
        elif self.spans.are_all_covered(cover):
            self.clear()
        elif self.spans.is_any_covered(cover):
            count_survivors(self, before)
        return 0

    cpdef int count_again(self) except -1:
        """Forget what is counted, and begin a scan. A few items are counted at once. Raises StoreError."""
        self.clear()
        self.cursor = self.items
        self.owner.begin_scan(self)
        return 0

    cdef int clear(self) except -1:
        """Become an empty index with a new id."""
        cdef PagedTree tree
        cdef dict dead = {}
        if self.trees is not None:
            dead = {tree.section: tree.size + dead_records.dead_in(tree.top) for tree in item_trees(self)}
            self.begin_change()
            Resident.close(self)
        self.use_id((<Shared>self.shared).clock.tick())
        if self.is_stream:
            add_loose_tree(self)
        for tree in self.trees:
            directory.clear(tree, dead.get(tree.section, 0))
        self.spans, self.cursor, self.scan, self.is_damaged = Spans(), None, None, False
        self.checksum = self.confirmed_hlc = self.last_page_id = self.size = 0
        self.residents.hold(self)
        self.begin_change()
        return 0 if self.watcher is None else self.watcher.index_changed()

    # -- writing ------------------------------------------------------------------------------

    cdef uint64_t write(self, bytes key, bytes value) except 0:
        """The stamps grow whatever the clock says, so that no earlier record can hide a later one."""
        cdef Row row
        row.hlc, row.actor = max((<Shared>self.shared).clock.last, self.stamp + 1), 0
        row.expiry.word = row.annotation = 0
        row.tombstone, row.value, row.value_bytes = value is None, NULL, 0
        if value is not None:
            row.value, row.value_bytes = PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value)
        self.store.write(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row)
        self.stamp = row.hlc
        return row.hlc

    cdef int write_page(self, uint64_t id, bytes text) except -1:
        if id:
            return Resident.write_page(self, id, text)
        self.write(self.root_key, text)
        return 0

    cdef int write_root(self) except -1:
        cdef PagedTree tree
        cdef bytes cursor = self.cursor or b""
        cdef bytes start = PyBytes_FromStringAndSize(NULL, FIXED_BYTES + text_bytes(cursor) + (
            clock_bytes(self.cover) + self.spans.encoded_bytes()))
        if self.cursor is None and self.checksum == self.expected_checksum:
            self.confirmed_hlc = max(self.confirmed_hlc, self.expected_hlc)
        cdef char* at = put_u64(start, max((<Shared>self.shared).clock.last, self.stamp + 1))
        at = put_u64(put_u64(put_u64(at, self.id), self.swept_hlc), self.checksum)
        at = put_text(put_u64(put_u64(at, self.confirmed_hlc), self.size), cursor)
        at = self.spans.put(put_clock(at, self.cover))
        cdef bytes root = start[:put_number(at, self.last_page_id) - <char*>start]
        cdef PagedTree loose = tree_of(self, LOOSE)
        cdef list tops = [tree.top for tree in self.trees if tree is not loose]
        for top in tops:
            root += encode_children(top)
        root += encode_dead(tops, loose is not None)
        if loose is not None:
            root += encode_children(loose.top) + encode_dead([loose.top])
        if not self.store.is_ingesting(self.stored_items):     # a crash may still take counted items away
            self.write(self.root_key, root)
            self.has_root = True
        for tree in self.trees:
            tree.top.is_dirty = False
        return 0

    # -- memory -------------------------------------------------------------------------------

    cdef bint evict(self, bint between_commands) except -1:
        return self.cursor is None and Resident.evict(self, between_commands)

    def is_dead(self):
        """Waits for the disk."""
        cdef Head head = self.holder()[1]
        return self.cursor is None and (head is None or not exists(head, (<Shared>self.shared).clock.now_ms))

    def close(self):
        """Release its memory without writing anything."""
        if self.trees is not None:
            Resident.close(self)
        self.owner.forget(self)
        watcher, self.watcher, self.scan = self.watcher, None, None
        if watcher is not None:
            (<Watcher>watcher).index_changed()


cdef int take_top(PagedTree tree, Input* source) except -1:
    tree.top.adopt(decode_children(tree.top.cache, source))
    tree.top.add_up()
    tree.size = tree.top.count
    return 0


cdef list item_trees(ItemIndex index):
    """Return the trees of the records under the prefix: a sorted set's order lies under the index's id."""
    return index.trees if index.is_stream else index.trees[:1]


cdef PagedTree tree_of(ItemIndex index, char section):
    """Return the tree of a section of the items, or None."""
    if section == LOOSE and index.is_stream and len(index.trees) > 1:
        return <PagedTree>index.trees[1]
    return <PagedTree>index.trees[0] if section == TREE else None


cdef PagedTree add_loose_tree(ItemIndex index):
    index.trees.append(PagedTree(index, bytes([LOOSE]), False, False))
    return index.trees[1]


cdef int update_loose(ItemIndex index, bytes text, LiveItem old, LiveItem new) except -1:
    """A very long name ends the tree, since no bound could split the pending entries of such a group."""
    cdef PagedTree tree = tree_of(index, LOOSE)
    if tree is None:
        return 0
    if len(text) > BOUND_BYTES_MAX:
        return directory.unload_all(index.trees.pop())
    return tree.adjust(0, text, None if old is None else old.value, None if new is None else new.value)


cdef int count_survivors(ItemIndex index, dict before) except -1:
    """The cover has grown from `before`, and ends only some items. If they are few among many dead records,
    take their keys from the trees. Otherwise scan the prefix."""
    cdef PagedTree tree
    cdef list trees = item_trees(index), keys = None
    cdef dict cover = index.cover
    if sum([tree.size for tree in trees]) == index.size <= SIFTED_ITEMS_MAX and (
            index.bytes <= SIFTED_BYTES_MAX and not index.is_damaged) and (
            are_many(sum([dead_records.dead_in(tree.top) for tree in trees]), index.size)):
        index.cover = before
        try:
            counted = index.counted_items()
            keys = sorted([record_key(index.items, tree.section, number, text)
                           for tree in trees for number, text, _ in counted[tree.section]])
        except (StoreError, ValueError):   # a compaction may have dropped some of them
            pass
        index.cover = cover
    if keys is None:
        return index.count_again()
    index.clear()
    try:
        index.count_up_to(keys, None)
    except BaseException:
        index.close()
        raise
    return 0


cpdef bint is_within(dict one, dict other) except -1:
    """Return whether `other` covers every dot that `one` covers."""
    cdef uint64_t floor_hlc = other.get(EVERYBODY, 0), hlc
    for node, hlc in one.items():
        if hlc > floor_hlc and hlc > <uint64_t>other.get(node, 0):
            return False
    return True
