"""The large collections of a single node that are in use, and when their records are written.

A *resident* is an ordinary value (collections/) over paged trees (paging/), whose items are the records of
item_records.pyx. Opening one reads a single record, the root, whatever its size:

    root := changed:u64 last page id:number (the children of each tree's top branch)* (their dead)*

A command writes only its items. The directory is written once at the end of the turn, into the same frame of
the log, so a pipeline pays for it once. To be safe even if that is refused, or the frame ends early, the
first change of a turn deletes the root. Without a root the directory is rebuilt from the items.

DEL, SET and expiry do not tell a resident. So each new collection has a few others checked, and closes those
that are dead: or they would fill the cache.

A change that leaves the directory as it is writes no root. So that OBJECT IDLETIME knows of it after a
restart, the first one in each half second writes an empty record, whose timestamp tells.
"""

from contextlib import suppress
from functools import partial
from itertools import islice

from cluster.collections.big_endian cimport number_at
from cluster.collections.document import Document
from cluster.collections.hash import Hash
from cluster.collections.list import List
from cluster.collections.set import Set
from cluster.collections.sorted_set import SortedSet
from cluster.collections.stream import Stream
from cluster.errors import DamagedStore, NeedsDisk, StoreError
from cluster.paging cimport directory
from cluster.paging.inventory cimport Inventory, encode_dead, take_dead
from cluster.paging.page cimport BOUND_BYTES_MAX, decode_children, encode_children
from cluster.paging.paged_tree cimport Change, PagedTree
from cluster.placement.keys cimport ITEM_BIT
from cluster.storage.item_records cimport ID_BYTES, MOVED_ACTOR, OWNER_SECTION
from cluster.storage.item_records import items_prefix
from cluster.storage.shared cimport Shared
from cluster.storage.store cimport ABSENT, PENDING
from cluster.versions.expiry cimport has_passed
from cluster.versions.fields cimport Input, put_number, put_u64, take_number, take_u64
from cluster.versions.head cimport LEVEL_AT, LEVELS_MAX, Head, is_head, items_in, read_head
from cluster.versions.head import Item
from cluster.versions.summary cimport is_summarized
from cpython.bytes cimport PyBytes_AS_STRING
from libc.stdint cimport uint8_t, uint32_t

cdef enum:
    PAGED = 2                      # Head.spread of these collections; the earlier format has 1
    RESIDENT_BYTES = 4000          # in memory, without pages and items
    CHILD_BYTES = 250
    LOOSE_ITEM_BYTES = 300
    KEY_EXTRA_BYTES = 48           # that a record takes beyond prefix, text and value
    FEW_LOOSE_ITEMS = 1000         # a stream with more is slow to open, and stays while it is in use
    IDLE_MS = 60_000
    CHECKED_PER_NEW = 4
    UNCHECKED_BYTES_MAX = 128 << 10        # of the cache
    WRITTEN_SECTION = 101          # b"e"
    HALF_SECOND_SHIFT = 16 + 9     # of a timestamp

BYTES_MAX, WHOLE_BYTES_MAX = 256 << 20, 1 << 40
ITEMS_PER_PORTION, BYTES_PER_PORTION = 2000, 4 << 20
FORMAT_KEY = b"\xc0paged"          # exists once no collection of the earlier format is left
LOCATION = b""                     # the subkey under which a head holds the prefix of its records
KINDS = {kind.tag[0]: kind for kind in (Document, Hash, List, Set, SortedSet, Stream)}


cdef bint is_paged(const Row* head) noexcept:
    """Whether the spread head of a single node names its records. Unless it has a summary of field deadlines,
    its value then ends in their id."""
    return head.value[1] >> LEVEL_AT & LEVELS_MAX - 1 == PAGED - 1


def location_of(Head head):
    """Return the prefix of a large collection's records, or None if it is not of this format."""
    return items_in(head)[LOCATION].value if head.spread == PAGED and not head.adds else None


def point_to(Head head, bytes prefix):
    """Make a single node's head that of the records below `prefix`, and return it."""
    head.spread, head.parts[head.tag] = PAGED, {LOCATION: Item(head.birth_hlc, head.birth_actor, 0, prefix)}
    return head


cdef inline Py_ssize_t record_bytes(bytes text, bytes value) except -1:
    """The beginning of a long text is stored twice."""
    return len(text) + BOUND_BYTES_MAX * (len(text) > BOUND_BYTES_MAX) + (0 if value is None else len(value))


cdef inline bint is_time_due(Resident resident) noexcept:
    """Return whether the store may lack a time of the resident's changes from this half second."""
    cdef Shared shared = <Shared>resident.shared
    cdef uint64_t now_hlc = max(shared.clock.last, shared.clock.now_ms << 16)
    return now_hlc >> HALF_SECOND_SHIFT != resident.changed_hlc >> HALF_SECOND_SHIFT or (
        resident.changed_hlc <= resident.residents.rolled_back_hlc)


cdef class Resident(ItemRecords):
    """One large collection. `has_root` says whether the store holds a root that is true."""

    def __init__(self, Residents residents, bytes prefix):
        ItemRecords.__init__(self, residents.shared, prefix)
        self.residents, self.cache, self.freed = residents, residents.cache, []
        self.id, self.kind = number_at(prefix[-ID_BYTES:], ID_BYTES), KINDS[prefix[-ID_BYTES - 1]]
        self.is_stream = self.kind is Stream
        self.trees = [PagedTree(self, b"i", self.kind is SortedSet, False)]
        if self.kind is SortedSet:
            self.trees.append(PagedTree(self, b"o", True, True))

    def open(self):
        """Read the root. Raises NeedsDisk."""
        cdef bytes root = self.read_page(0)
        cdef PagedTree tree
        cdef Input source
        if root is None:
            return self.rebuild()
        self.read_owner()
        source.at = <const uint8_t*>PyBytes_AS_STRING(root)
        source.end = source.at + len(root)
        self.changed_hlc = self.saved_hlc = max(take_u64(&source), self.residents.rolled_back_hlc)
        self.last_page_id, self.has_root = take_number(&source), True
        for tree in self.trees:
            tree.top.adopt(decode_children(self.cache, &source))
            tree.top.add_up()
            tree.size = tree.top.count
        for tree in self.trees:
            take_dead(tree.top.children, &source)

    def written_hlc(self):
        """Return the time of the last write. `changed_hlc` may be that of a rollback. Raises NeedsDisk."""
        root = self.read_page(0) if self.changed_hlc == self.saved_hlc else None
        if root is None:
            return self.changed_hlc
        noted_hlc, _ = self.store.fetch_stamped(self.key_of(WRITTEN_SECTION, 0, b""))
        return max(int.from_bytes(root[:8], "little"), noted_hlc)

    def read_owner(self):
        self.actor = 0 if self.read_item(OWNER_SECTION, 0, b"") is None else MOVED_ACTOR

    def move_to(self, bytes stored):
        """Note that the head is under another stored key from now on."""
        self.actor = MOVED_ACTOR
        self.changed_hlc = self.write_item(OWNER_SECTION, 0, b"", stored)

    def rebuild(self):
        cdef PagedTree tree
        self.must_not_wait = True
        self.read_owner()
        for tree in self.trees:
            directory.rebuild(tree, self.all_items(bytes([tree.section])))
        self.changed_hlc, self.is_damaged = (<Shared>self.shared).clock.tick(), False

    cdef Collection current(self):
        """The value for a command that begins now. Raises NeedsDisk."""
        cdef Collection value
        self.is_used, self.used_ms, self.must_not_wait = True, (<Shared>self.shared).clock.now_ms, False
        if self.changes or (self.value is not None and self.value.changed):
            self.roll_back()
        if self.value is None:
            value = self.kind()
            value.attach(self.trees)
            if self.is_stream:
                loose = [item[1:] for item in self.read_range(c"g", (0, b""), None)]
                value.take(loose)
                self.loose_count, self.loose_bytes = len(loose), sum([len(a) + len(b) for a, b in loose])
            value.resident, self.value = self, value
            self.weigh()
        return self.value

    def prefetch(self, names):
        """Ask for all these items of a hash, set or sorted set at once. Raises NeedsDisk."""
        cdef bint is_pending = False
        for name in names:
            try:
                name in self.value
            except NeedsDisk:
                is_pending = True
        if is_pending:
            raise NeedsDisk

    def items(self):
        """Yield all (subkey, value) as `Collection.take` wants them. Waits for the disk."""
        marker = b"x" if self.is_stream else b""
        for _, text, value in self.all_items(b"i"):
            yield marker + text, value
        for _, text, value in self.all_items(b"g"):
            yield text, value

    @property
    def count(self):
        return (<PagedTree>self.trees[0]).size

    @property
    def bytes(self):
        """About what its records take before compression."""
        cdef PagedTree tree
        return self.loose_bytes + sum([tree.top.bytes + tree.size * ID_BYTES for tree in self.trees])

    def check_fits(self):
        """Raise StoreError if all items together do not fit in memory."""
        (<PagedTree>self.trees[0]).expect(self.count)

    # -- writing ------------------------------------------------------------------------------

    def fill(self, Collection value, dict items):
        """Make `value`, which holds just these items, the value of this new collection, and write them."""
        value.attach(self.trees)
        value.take([item for item in items.items() if not self.is_stream or item[0][:1] == b"x"])
        value.resident, self.value = self, value
        self.write_changes(items)

    def fill_in_portions(self, items):
        """Write (subkey, value) pairs to this new collection, and yield after each portion."""
        cdef dict portion = {}
        cdef Py_ssize_t size = 0
        for subkey, value in items:
            portion[subkey] = value
            size += len(subkey) + len(value)
            if len(portion) == ITEMS_PER_PORTION or size > BYTES_PER_PORTION:
                self.write_portion(portion)
                portion, size = {}, 0
                yield
        self.write_portion(portion)

    def write_portion(self, dict portion):
        self.must_not_wait, self.used_ms = True, (<Shared>self.shared).clock.now_ms
        self.fill(self.kind(), portion)
        self.value = None
        self.save()

    cdef int write_changes(self, dict changed) except -1:
        """Write what the trees have collected, and what else of a stream is `changed`: all of it, or, raising
        WriteRefused, nothing."""
        cdef Change change
        cdef bytes subkey, text
        cdef Py_ssize_t count = 1 + len(self.changes), size = 0
        for change in self.changes:
            size += record_bytes(change.text, change.stored)
        if self.is_stream:
            for subkey, text in changed.items():
                if subkey[0] != c"x":
                    count, size = count + 1, size + record_bytes(subkey, text)
        if count > 2:
            self.store.set_aside(count, size + count * (len(self.prefix) + KEY_EXTRA_BYTES))
        if self.has_root and self.is_dirty():
            self.write_page(0, None)
            self.has_root = False
        elif self.has_root and is_time_due(self):
            self.write_item(WRITTEN_SECTION, 0, b"", b"")
        for change in self.changes:
            self.changed_hlc = self.write_item(change.tree.section, change.number, change.text, change.stored)
            change.segment.is_pinned, change.segment.overlay = False, None
            if change.segment.inventory is not None and (change.count or change.bytes):
                (<Inventory>change.segment.inventory).add(
                    change.number, change.text, change.stored, change.tree.copied_bytes_max)
        if self.is_stream:
            for subkey, text in changed.items():
                if subkey[0] != c"x":
                    self.changed_hlc = self.write_item(c"g", 0, subkey, text)
            self.activate()
        self.changes = []
        self.must_not_wait = True          # running the command again would repeat this
        (<Shared>self.shared).writes += 1
        return 0

    cdef int roll_back(self) except -1:
        """Forget the changes of a command that has failed, or will run again."""
        cdef Change change
        for change in self.changes:
            change.tree.undo(change)
        self.changes, self.value = [], None
        return 0

    cdef int activate(self) except -1:
        if not self.is_active:
            self.is_active = True
            self.residents.active.append(self)
            self.residents.call_back()
        return 0

    cdef bint is_dirty(self) except -1:
        return (<PagedTree>self.trees[0]).top.is_dirty or (<PagedTree>self.trees[-1]).top.is_dirty

    cdef int save(self) except -1:
        """Write the directory, between commands. After a StoreError it can be tried again."""
        cdef PagedTree tree
        if self.changes:
            self.roll_back()
        if self.is_stream and self.value is not None:
            self.loose_count = self.value.count_loose()
        if self.is_dirty() and not self.is_damaged:
            for tree in self.trees:
                directory.rebalance(tree, self.freed)
            if self.has_root:
                self.write_page(0, None)
                self.has_root = False
            for tree in self.trees:
                directory.write_branches(tree)
            while self.freed:
                self.write_page(self.freed[-1], None)
                self.freed.pop()
            self.write_root()
        return self.weigh()

    cdef int write_root(self) except -1:
        cdef char[20] start
        cdef PagedTree tree
        cdef char* end = put_number(put_u64(start, self.changed_hlc), self.last_page_id)
        cdef bytes root = start[:end - <char*>start]
        for tree in self.trees:
            root += encode_children(tree.top)
        self.write_page(0, root + encode_dead([tree.top for tree in self.trees]))
        self.has_root, self.saved_hlc = True, self.changed_hlc
        for tree in self.trees:
            tree.top.is_dirty = False
        return 0

    cdef object mismatch(self):
        self.is_damaged = True
        return DamagedStore("IOERR items of this collection are missing; the next command counts them again")

    # -- memory -------------------------------------------------------------------------------

    cdef int weigh(self) except -1:
        cdef PagedTree tree
        cdef int64_t weight = RESIDENT_BYTES + len(self.prefix) + self.loose_count * LOOSE_ITEM_BYTES
        for tree in self.trees:
            weight += CHILD_BYTES * len(tree.top.children)
        return self.cache.charge(self, weight)

    cdef bint evict(self, bint between_commands) except -1:
        """The root keeps the time of the last change, which WATCH compares."""
        cdef PagedTree tree
        if not between_commands or self.is_active or self.is_damaged or self.is_dirty():
            return False
        if self.loose_count > FEW_LOOSE_ITEMS and (<Shared>self.shared).clock.now_ms < self.used_ms + IDLE_MS:
            return False
        for tree in self.trees:
            if tree.top.has_loaded_children():
                return False
        if self.changed_hlc != self.saved_hlc:
            try:
                self.write_root()
            except StoreError:
                return False
        self.close()
        return True

    def is_dead(self):
        """Return whether no live head names it. Raises NeedsDisk and StoreError."""
        cdef Row row
        cdef bytes stored = bytes([self.prefix[0] ^ ITEM_BIT]) + self.prefix[1:-ID_BYTES - 1]
        if self.actor == MOVED_ACTOR:
            stored = self.read_item(OWNER_SECTION, 0, b"") or stored
        cdef int answer = self.store.read(stored, <uint32_t>len(stored), &row)
        if answer == PENDING:
            raise NeedsDisk
        if answer == ABSENT or row.tombstone or not is_head(&row):
            return True
        return has_passed(row.expiry, (<Shared>self.shared).clock.now_ms) or (
            location_of(read_head(&row)) != self.prefix)

    def close(self):
        """Release its memory without writing anything."""
        for tree in self.trees:
            directory.unload_all(tree)
        self.cache.release(self)
        self.residents.held.pop(self.id, None)
        self.trees = self.value = None
        self.changes = []


cdef class Residents:
    """Those of one node. `is_marked`: FORMAT_KEY need not be written any more."""

    def __init__(self, shared):
        self.shared, self.held, self.active = shared, {}, []
        self.cache = PageCache(BYTES_MAX, WHOLE_BYTES_MAX)

    def __len__(self):
        return len(self.held)

    @property
    def bytes(self):
        return self.cache.bytes

    cdef Resident of(self, const Row* head):
        """The resident of a spread head. Raises NeedsDisk; the row is not valid afterwards."""
        if not is_paged(head):
            raise DamagedStore("IOERR an earlier release has written this collection after the upgrade")
        if is_summarized(head):
            return self.at(location_of(read_head(head)))
        cdef uint64_t id = number_at(head.value + head.value_bytes - ID_BYTES, ID_BYTES)
        if self.last is None or self.last_id != id or self.last.trees is None:
            self.last, self.last_id = self.held.get(id), id
        if self.last is None or self.last.is_damaged:
            return self.at(location_of(read_head(head)))
        return self.last

    def at(self, bytes prefix):
        """Return the resident whose records begin with `prefix`. Raises NeedsDisk."""
        cdef Resident resident = self.held.get(number_at(prefix[-ID_BYTES:], ID_BYTES))
        cdef bint is_damaged = resident is not None and resident.is_damaged
        if is_damaged:
            resident.close()
        elif resident is not None:
            return resident
        resident = Resident(self, prefix)
        if is_damaged:
            resident.rebuild()
            resident.has_root = True       # so that it is deleted before anything else is written
        else:
            resident.open()
        return self.hold(resident)

    def create(self, bytes stored, bytes tag):
        """Return a new, empty resident for a stored key. It counts once a head points to its prefix."""
        cdef Shared shared = self.shared
        hlc = shared.clock.tick()
        if not self.is_marked:
            shared.store.keep(FORMAT_KEY, hlc, b"")
            self.is_marked = True
        cdef Resident resident = Resident(self, items_prefix(stored, tag) + hlc.to_bytes(ID_BYTES, "big"))
        for tree in resident.trees:
            directory.clear(tree)
        return self.hold(resident)

    def hold(self, Resident resident):
        self.held[resident.id] = resident
        resident.weigh()
        resident.activate()
        if not resident.count and self.cache.bytes > UNCHECKED_BYTES_MAX:
            (<Shared>self.shared).store.before_commit(partial(self.close_dead, resident))
        return resident

    def close_dead(self, Resident new):
        """Check those whose turn it is, except the `new` one, which may get its head in a later turn. As for
        an eviction, no command may be under way."""
        cdef Resident resident
        self.end_turn()
        for id in list(islice(self.held, CHECKED_PER_NEW)):
            resident = self.held[id] = self.held.pop(id)
            with suppress(NeedsDisk, StoreError):
                if not (resident is new or resident.is_active or resident.is_damaged) and resident.is_dead():
                    if resident.changed_hlc != resident.saved_hlc:
                        resident.write_root()
                    resident.close()

    def forget_changes(self, uint64_t since_hlc):
        """The records that were written after this time have been taken back. Those who have written them are
        opened again, and then count as changed, since their roots may lack the time of an earlier change."""
        cdef Resident resident
        self.rolled_back_hlc, self.is_marked = (<Shared>self.shared).clock.tick(), False
        for resident in list(self.held.values()):
            if not 0 < resident.changed_hlc <= since_hlc:
                resident.close()

    cdef int call_back(self) except -1:
        if not self.is_called:
            self.is_called = True
            (<Shared>self.shared).store.before_commit(self.end_turn)
        return 0

    def end_turn(self):
        """Write the directories that have changed, and evict. Return whether another call would evict more.
        No command may be under way."""
        cdef Resident resident
        cdef list active = self.active
        self.active = []
        for resident in active:
            if resident.trees is None:
                continue
            try:
                resident.save()
                resident.is_active = False
            except StoreError:             # the disk is full; its root is deleted, so nothing is wrong
                self.active.append(resident)
        self.is_called = False
        return self.cache.trim()
