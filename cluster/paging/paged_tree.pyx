"""A Tree (collections/tree.pyx) whose items are records, and of which only the parts in use are in memory.

The five types keep their items in Trees, so with this one they work at any size without knowing it.

    by key       a point read, unless the item's segment is loaded; a write never loads the segment
    by rank      down the directory (page.pyx), then one range read for the segment, or its inventory
    the length   is in the root

Any read may raise NeedsDisk. Changes are only collected in `Records.changes`; the owner then writes them or
takes them back. The shape of the directory changes between commands (directory.pyx), never in one.
"""

cimport cython
from cluster.collections.tree cimport Item, item_at, step
from cluster.errors import NeedsDisk, StoreError
from cluster.paging.inventory cimport Inventory, are_many, take_dead
from cluster.paging.page cimport BOUND_BYTES_MAX, ITEM_OVERHEAD_BYTES, decode_children, new_page
from cluster.versions.fields cimport Input
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from cpython.ref cimport Py_INCREF, Py_XDECREF, PyObject
from libc.stdint cimport UINT64_MAX, uint8_t
from libc.string cimport memcpy

cdef enum:
    SCORE_BYTES = 8
    FEW_ITEMS = 50                 # that are read without their segment

TOO_LARGE = ("ERR this command needs more than {} bytes of a collection at once, which does not fit in "
             "memory; read it in ranges, or with HSCAN, SSCAN or ZSCAN")


cdef class Records(Cached):
    """The storage of one collection's trees. Each tree has a `section`. Reads may raise NeedsDisk."""

    cdef int activate(self) except -1:
        """Called when a page is loaded or a command makes its first change: there is work after it."""
        raise NotImplementedError

    cdef bytes read_item(self, char section, uint64_t number, bytes text):
        """Return the stored value, or None."""
        raise NotImplementedError

    cdef void prefetch_item(self, char section, uint64_t number, bytes text) noexcept:
        """A hint that this item is about to be written."""

    cdef list read_range(self, char section, tuple start, tuple end):
        """Return [(number, text, stored value), ...] from one (number, text) up to just below another.
        An `end` of None is behind all."""
        raise NotImplementedError

    def read_first(self, char section, tuple start, tuple end, count):
        """Return the first `count` of those."""
        raise NotImplementedError

    def records_passed(self):
        """Return how many records the last `read_range` has passed, dead ones included."""
        raise NotImplementedError

    def count_records(self, char section, tuple start, tuple end, limit):
        """Return how many it would pass, or any greater number if that is above the limit. Never waits."""
        raise NotImplementedError

    def may_add_inventory(self):
        raise NotImplementedError

    cdef bytes read_page(self, uint64_t id):
        """Return the record of a branch or of a piece of an inventory, or None."""
        raise NotImplementedError

    cdef int write_page(self, uint64_t id, bytes text) except -1:
        """Store such a record, or delete it with None."""
        raise NotImplementedError

    cdef object mismatch(self):
        """Note that directory and items disagree, and return the error to raise."""
        raise NotImplementedError


@cython.freelist(16)
cdef class Change:
    """One item that was put or removed."""


cdef class PagedTree(Tree):
    """Values are bytes, or floats if it `has_scores`. In one that `is_index` nobody puts a key that is there
    or removes one that is not, so its writes read no record."""

    def __init__(self, Records records, bytes section, bint has_scores, bint is_index):
        self.records, self.section, self.has_scores, self.is_index = records, section[0], has_scores, is_index
        self.top = new_page(records.cache, True)
        self.copied_bytes_max = SCORE_BYTES if is_index else 0

    # -- by key -------------------------------------------------------------------------------

    cdef object get(self, uint64_t number, bytes text):
        """Loads no branch: nothing below one that is not loaded can differ from its record."""
        cdef Page page = self.top
        while page.children is not None:
            page = <Page>page.children[child_index(page, number, text)]
            page.is_used = True
        if page.is_branch:
            return self.decoded(self.records.read_item(self.section, number, text))
        return self.look_up(page, number, text)

    cdef int put(self, uint64_t number, bytes text, object value) except -1:
        self.records.prefetch_item(self.section, number, text)
        cdef Page segment = self.segment_for(number, text, NULL)
        old = None if self.is_index and segment.items is None else self.look_up(segment, number, text)
        cdef int64_t gained_bytes = item_bytes(text, value) - item_bytes(text, old)
        self.change(segment, number, text, value, old is None, gained_bytes)
        return old is None

    cdef int remove(self, uint64_t number, bytes text) except -1:
        self.records.prefetch_item(self.section, number, text)
        cdef Page segment = self.segment_for(number, text, NULL)
        old = 0.0 if self.is_index and segment.items is None else self.look_up(segment, number, text)
        if old is not None:
            self.change(segment, number, text, None, -1, -item_bytes(text, old))
        return old is not None

    cdef Page segment_for(self, uint64_t number, object text, Py_ssize_t* before):
        """The segment of a key. The number of items in earlier segments is added to `before`, if given."""
        cdef Page page = self.top
        cdef Py_ssize_t index, earlier
        while page.is_branch:
            if page.children is None:
                self.load_branch(page)
            index = child_index(page, number, text)
            if before != NULL:
                for earlier in range(index):
                    before[0] += (<Page>page.children[earlier]).count
            page = <Page>page.children[index]
            page.is_used = True
        return page

    cdef object look_up(self, Page segment, uint64_t number, bytes text):
        if not segment.least <= number <= segment.most:
            return None
        if segment.items is not None:
            return segment.items.get(number, text)
        if segment.overlay is not None and (number, text) in segment.overlay:
            return segment.overlay[number, text]
        return self.decoded(self.records.read_item(self.section, number, text))

    # -- by rank ------------------------------------------------------------------------------

    cdef Py_ssize_t rank(self, uint64_t number, object text, bint inclusive) except -1:
        cdef Py_ssize_t before = 0
        cdef Page segment = self.segment_for(number, text, &before)
        self.is_read_in_order = True
        if number < segment.least:
            return before
        if number > segment.most:
            return before + segment.count
        if segment.items is None:
            self.load_segment(segment)
        return before + segment.items.rank(number, text, inclusive)

    def first_from(self, uint64_t number, Py_ssize_t count):
        """Read a few items by themselves where the cache is too small to keep their segment."""
        if self.records.changes or count > FEW_ITEMS or (
                self.top.bytes + self.size * ITEM_OVERHEAD_BYTES < self.records.cache.bytes_max):
            return None
        cdef Py_ssize_t rank = 0, within
        cdef Page segment = self.segment_for(number, None, &rank)
        if segment.items is not None or segment is segment.parent.children[0]:     # where queues are read
            return None
        cdef list found = []
        while True:                        # a segment at a time, so as not to pass the tombstones between two
            if segment.inventory is not None:
                return None
            start, end = bounds_of(segment)
            if segment.count and number <= segment.most:
                found += self.records.read_first(self.section, max(start, (number, b"")), end,
                                                 count - len(found))
            rank = within = rank + segment.count
            if len(found) == count or rank == self.size:
                break
            segment = self.segment_at(&within)
        if any([len(text) > BOUND_BYTES_MAX for _, text, _ in found]):
            return None                    # the records of long texts are not quite in their order
        return [(text, self.decoded(value)) for _, text, value in found]

    cdef Place at(self, Py_ssize_t rank) except *:
        """The place is good until this or another paged tree is used again."""
        if not 0 <= rank < self.size:
            return Place(NULL, 0)
        self.is_read_in_order = True
        cdef Page segment = self.segment_at(&rank)
        if segment.items is None:
            self.load_segment(segment)
        return segment.items.at(rank)

    cdef Page segment_at(self, Py_ssize_t* rank):
        """The segment that holds a rank, which becomes the rank within it."""
        cdef Page page = self.top
        while page.is_branch:
            if page.children is None:
                self.load_branch(page)
            page = child_at(page, rank)
            page.is_used = True
        return page

    cdef int expect(self, Py_ssize_t count) except -1:
        cdef int64_t bytes_max = self.records.cache.whole_bytes_max
        cdef int64_t each_bytes = self.top.bytes // max(self.size, 1) + ITEM_OVERHEAD_BYTES
        if max(0, min(count, self.size)) * each_bytes > bytes_max:
            raise StoreError(TOO_LARGE.format(bytes_max))
        return 0

    # -- changes ------------------------------------------------------------------------------

    cdef int change(self, Page segment, uint64_t number, bytes text, object value, int64_t count,
                    int64_t gained_bytes) except -1:
        cdef Change change = Change.__new__(Change)
        change.tree, change.segment, change.number, change.text = self, segment, number, text
        change.stored, change.count, change.bytes = encoded(value), count, gained_bytes
        if not self.records.changes:
            self.records.activate()
        self.records.changes.append(change)
        segment.is_pinned = True
        if segment.items is None:
            segment.overlay = segment.overlay or {}
            segment.overlay[number, text] = value
        return self.enter(segment, number, text, value, count, gained_bytes)

    cdef int adjust(self, uint64_t number, bytes text, object old, object new, Page segment=None) except -1:
        """Follow a change of a record that somebody else writes. None stands for no item.

        A segment that nobody reads in order is kept up to date only while it grows, since it is needed then
        to be split."""
        if segment is None:
            segment = self.segment_for(number, text, NULL)
        if old is not None and segment.items is not None and not self.is_read_in_order:
            segment.unload()
        cdef int64_t count = (new is not None) - (old is not None)
        cdef int64_t gained_bytes = item_bytes(text, new) - item_bytes(text, old)
        self.enter(segment, number, text, new, count, gained_bytes)
        if segment.inventory is None:
            return 0
        cdef bytes stored = encoded(new)
        if count or gained_bytes or 0 < len(stored) <= self.copied_bytes_max:
            (<Inventory>segment.inventory).add(number, text, stored, self.copied_bytes_max)
            if not segment.is_dirty:
                self.resize(segment, 0, 0)
        return 0

    cdef int enter(self, Page segment, uint64_t number, bytes text, object value, int64_t count,
                   int64_t gained_bytes) except -1:
        if count < 0:
            segment.dead += 1
        elif count > 0 and segment.dead_below | segment.dead_above:
            extend(self, segment, number, text)
        if segment.items is not None and value is None:
            segment.items.remove(number, text)
        elif segment.items is not None:
            segment.items.put(number, text, value)
        if segment.items is not None and segment.items.size != segment.count + count:
            raise self.records.mismatch()      # a compaction has dropped the records of a dead collection
        if count > 0:
            segment.least, segment.most = min(segment.least, number), max(segment.most, number)
            if is_below(number, text, segment):
                segment.low_number, segment.low_text = 0, b""
        return self.resize(segment, count, gained_bytes) if count or gained_bytes else 0

    cdef int resize(self, Page segment, int64_t count, int64_t gained_bytes) except -1:
        cdef Page page = segment
        while page is not None:
            page.count += count
            page.bytes += gained_bytes
            page.is_dirty = True
            page = page.parent
        self.size += count
        return 0 if segment.items is None else segment.weigh()

    cdef int undo(self, Change change) except -1:
        """Take back a change that was not written. The store still has the segment as it was."""
        change.segment.unload()
        return self.resize(change.segment, -change.count, -change.bytes)

    # -- inventories --------------------------------------------------------------------------

    def widen(self, Page segment, int64_t dead):
        """The bounds of a segment are about to take in so many dead records. If it will need an inventory,
        begin that now, while its items can be read without passing them."""
        if segment.inventory is None and self.records.keeps_dead and (
                are_many(segment.dead + dead, segment.count) and self.records.may_add_inventory()):
            if segment.items is None:
                self.load_segment(segment)
            self.begin_inventory(segment, segment.items)
        segment.dead += dead

    def begin_inventory(self, Page segment, Tree items not None):
        """Make these items, which are those in the store, all of a segment's inventory. A first one also
        narrows the bounds, which is all that a queue needs: `review` then drops it before it is written."""
        cdef Inventory inventory = segment.inventory or Inventory()
        cdef Place place = items.at(0)
        cdef Item* item
        if segment.inventory is None and segment.overlay is None and items.size:
            segment.least = item_at(place).number
            segment.most = item_at(items.at(items.size - 1)).number
        inventory.restart()
        while place.leaf != NULL:
            item = item_at(place)
            inventory.add(item.number, <bytes>item.text, encoded(<object>item.value), self.copied_bytes_max)
            step(&place)
        segment.inventory = inventory
        self.resize(segment, 0, 0)
        self.records.activate()

    # -- loading ------------------------------------------------------------------------------

    cdef int load_branch(self, Page branch) except -1:
        cdef bytes text = self.records.read_page(branch.id)
        cdef Input source
        cdef Page child
        if text is None:
            raise self.records.mismatch()
        source.at = <const uint8_t*>PyBytes_AS_STRING(text)
        source.end = source.at + len(text)
        children = decode_children(branch.cache, &source)
        take_dead(children, &source)
        if sum([child.count for child in children]) != branch.count:
            raise self.records.mismatch()
        self.records.activate()
        return branch.adopt(children)

    cdef int load_segment(self, Page segment) except -1:
        cdef Tree items = (items_in_range(self, segment) if segment.inventory is None
                           else items_in_inventory(self, segment))
        for (number, text), value in (segment.overlay or {}).items():
            if value is None:
                items.remove(number, text)
            else:
                items.put(number, text, value)
        if items.size != segment.count:
            raise self.records.mismatch()
        self.records.activate()
        segment.cache.make_room()
        segment.items, segment.overlay, segment.is_used = items, None, True
        return segment.weigh()

    def stored_items(self):
        """Return [(number, text, stored value), ...] of all items, and leave the cache as it is."""
        cdef list found = []
        cdef Py_ssize_t rank
        cdef Page segment
        cdef Place place
        cdef Item* item
        while (rank := len(found)) < self.size:
            segment = self.segment_at(&rank)
            was_loaded = segment.items is not None
            if not was_loaded:
                self.load_segment(segment)
            place = segment.items.at(0)
            while place.leaf != NULL:
                item = item_at(place)
                found.append((item.number, <object>item.text, encoded(<object>item.value)))
                step(&place)
            if not was_loaded:
                segment.unload()
        return found

    cdef object decoded(self, bytes stored):
        cdef double score
        if stored is None or not self.has_scores:
            return stored
        if len(stored) != SCORE_BYTES:
            raise ValueError("a stored score has eight bytes")
        memcpy(&score, PyBytes_AS_STRING(stored), SCORE_BYTES)
        return score


cdef int extend(PagedTree tree, Page segment, uint64_t number, bytes text) except -1:
    """A new item may move the bounds of its segment across the dead records that lie beyond them."""
    cdef int64_t dead = 0
    if number < segment.least or is_below(number, text, segment):
        dead += segment.dead_below
        segment.dead_below = 0
    if number > segment.most:
        dead += segment.dead_above
        segment.dead_above = 0
    if dead:
        tree.widen(segment, dead)
    return 0


cdef Tree items_in_range(PagedTree tree, Page segment):
    """Return the stored items of a segment. If they lie among many dead records, it gets an inventory."""
    cdef Tree items = Tree()
    cdef tuple item
    if segment.least > segment.most:
        return items
    start, end = bounds_of(segment)
    for item in tree.records.read_range(tree.section, start, end):
        items.put(item[0], item[1], tree.decoded(item[2]))
    segment.correct_dead(tree.records.records_passed() - items.size)
    if are_many(segment.dead, items.size) and tree.records.may_add_inventory():
        tree.begin_inventory(segment, items)
    return items


cdef Tree items_in_inventory(PagedTree tree, Page segment):
    """Return the stored items of a segment. All pieces that are not in memory are asked for together."""
    cdef Tree items = Tree()
    cdef Inventory inventory = segment.inventory
    cdef list pieces = []
    cdef uint64_t id
    for id in range(inventory.id, inventory.id + inventory.pieces):
        try:
            pieces.append(tree.records.read_page(id))
        except NeedsDisk:
            pass
    if <uint64_t>len(pieces) < inventory.pieces:
        raise NeedsDisk
    pieces.append(inventory.next_piece())
    for piece in pieces:
        if not inventory.replay(piece, items):     # a compaction has dropped it
            items = items_in_range(tree, segment)
            tree.begin_inventory(segment, items)
            tree.records.unchecked_left = 0
            return items
    complete_values(tree, items)
    inventory.was_read = True
    return items


cdef int complete_values(PagedTree tree, Tree items) except -1:
    """Read the values that an inventory has not copied, all together, and decode scores."""
    cdef Place place = items.at(0)
    cdef Item* item
    cdef bint is_pending = False
    while place.leaf != NULL:
        item = item_at(place)
        step(&place)
        stored = <object>item.value
        if stored is True:
            try:
                stored = tree.records.read_item(tree.section, item.number, <bytes>item.text)
            except NeedsDisk:
                is_pending = True
                continue
        if stored is None:
            raise tree.records.mismatch()
        value = tree.decoded(stored)
        Py_INCREF(value)
        Py_XDECREF(item.value)
        item.value = <PyObject*>value
    if is_pending:
        raise NeedsDisk
    return 0


cdef bytes encoded(object value):
    cdef double score
    if type(value) is not float:
        return value
    score = value
    return PyBytes_FromStringAndSize(<char*>&score, SCORE_BYTES)


cdef int64_t item_bytes(bytes text, object value) noexcept:
    """0 for the value None."""
    if value is None:
        return 0
    return PyBytes_GET_SIZE(text) + (PyBytes_GET_SIZE(value) if type(value) is bytes else SCORE_BYTES)


cdef inline bint is_below(uint64_t number, object text, Page page) except -1:
    """Whether a key is below the lower bound of a page. A text of None is below all others."""
    if number != page.low_number:
        return number < page.low_number
    return len(page.low_text) > 0 and (text is None or <bytes>text < page.low_text)


cdef inline Py_ssize_t child_index(Page branch, uint64_t number, object text) except -1:
    """Which child a key belongs to."""
    cdef Py_ssize_t low = 1, high = len(branch.children), middle
    if high == 1 or is_below(number, text, <Page>branch.children[1]):      # queues are used at their ends
        return 0
    if not is_below(number, text, <Page>branch.children[high - 1]):
        return high - 1
    while low < high:
        middle = (low + high) >> 1
        if is_below(number, text, <Page>branch.children[middle]):
            high = middle
        else:
            low = middle + 1
    return low - 1


cdef Page child_at(Page branch, Py_ssize_t* rank):
    """The child that holds a rank, which becomes the rank within it. Searches from the nearer end."""
    cdef Page child
    cdef Py_ssize_t index = len(branch.children), before = branch.count
    if 2 * rank[0] < branch.count:
        for child in branch.children:
            if rank[0] < child.count:
                return child
            rank[0] -= child.count
    while before > rank[0]:
        index -= 1
        child = <Page>branch.children[index]
        before -= child.count
    rank[0] -= before
    return child


cdef tuple bounds_of(Page segment):
    """(start, end) for `Records.read_range`: as narrow as the segment and the branches above it allow."""
    cdef Page page = segment, following
    cdef Py_ssize_t index
    start = max((segment.least, b""), (segment.low_number, segment.low_text))
    end = None if segment.most == UINT64_MAX else (segment.most + 1, b"")
    while page.parent is not None:
        index = page.parent.children.index(page)
        if index:
            start = max(start, (page.low_number, page.low_text))
        if index + 1 < len(page.parent.children):
            following = page.parent.children[index + 1]
            bound = following.low_number, following.low_text
            end = bound if end is None else min(end, bound)
        page = page.parent
    return start, end
