"""Which segments have an inventory (inventory.pyx), so that no load passes many dead records.

Each segment estimates the dead records in its range. The estimate misses what compaction drops and what is
added again, so it only says when to count them in the store, up to a small limit. A load counts them, too,
which corrects an estimate that is too low. No reply depends on any of these numbers.

A cluster `keeps_dead` records while a replica is away, so there a segment gets its inventory as soon as they
are many, while its items are still cheap to read. A single node drops them with its next compactions. There
only a slow load or a merge makes an inventory, and it ends when the cache has made it needless.
"""

from contextlib import suppress

from cluster.collections.tree cimport item_at
from cluster.errors import NeedsDisk
from cluster.paging.inventory cimport DEAD_MAX, PIECE_MARK, PIECES_MAX, Inventory, are_many, few_dead
from cluster.paging.paged_tree cimport bounds_of

cdef enum:
    OVERDUE_FACTOR = 4             # with so many times too many dead records, a load waits for the disk
    PIECE_BYTES_MAX = 4 << 20      # names that are longer together take more time than dead records do
    INVENTORIES_PER_SORT = 8

UNCHECKED_MAX = 63                 # inventories that are written after a count has justified one


# -- estimates ---------------------------------------------------------------------------------------

cdef int note_dead(PagedTree tree, uint64_t number, bytes text, int64_t count) except -1:
    """Take in dead records near a key that the tree has never had as items."""
    cdef Page segment = tree.segment_for(number, text, NULL)
    if number < segment.least:
        segment.dead_below += count
    elif number > segment.most:
        segment.dead_above += count
    else:
        segment.dead += count
    return tree.resize(segment, 0, 0)


cdef int64_t dead_in(Page page) except -1:
    """Return the estimate for the whole range of a page. A branch below the root counts as full of them."""
    cdef int64_t dead = page.dead_below + page.dead + page.dead_above
    if page.id:
        return DEAD_MAX
    for child in page.children or ():
        dead += dead_in(child)
    return min(dead, <int64_t>DEAD_MAX)


cdef int pass_on(PagedTree tree, Page branch, Py_ssize_t index, int64_t dead) except -1:
    """Give the dead records of an empty child, which is about to go, to the segment that gets its range."""
    if len(branch.children) == 1:
        return 0
    cdef Page empty = branch.children[index], heir = branch.children[index - 1 if index else 1]
    while heir.children is not None:
        heir = heir.children[-1 if index else 0]
    if heir.is_branch:
        return 0
    if index == 0:
        heir.dead_below += dead
    elif heir.most < empty.low_number or heir.count == 0:
        heir.dead_above += dead
    else:                          # they share a number, so only the bound has kept them apart
        tree.records.must_not_wait = True
        tree.widen(heir, dead)
    return tree.resize(heir, 0, 0)


cdef int narrow(Page segment) except -1:
    """Make `least` and `most` of a loaded segment exact."""
    segment.least = item_at(segment.items.at(0)).number
    segment.most = item_at(segment.items.at(segment.count - 1)).number
    return 0


# -- inventories -------------------------------------------------------------------------------------

cdef int review(PagedTree tree, Page segment, list freed) except -1:
    """Begin, shorten or end the inventory of a dirty segment, before it is written."""
    cdef Inventory inventory = segment.inventory
    if inventory is None:
        if not (tree.records.keeps_dead and are_many(segment.dead, segment.count) and (
                tree.records.may_add_inventory())):
            return 0
        if not list_items(tree, segment, are_many(segment.dead // OVERDUE_FACTOR, segment.count)):
            return 0
        inventory = segment.inventory
        tree.records.unchecked_left = 0
    elif inventory.is_long():
        if not (tree.records.keeps_dead or inventory.was_read or segment.items is None):
            return drop_inventory(segment, freed)
        list_items(tree, segment,
                   inventory.pieces == PIECES_MAX or len(inventory.unwritten) > PIECE_BYTES_MAX)
    if len(inventory.unwritten) > PIECE_BYTES_MAX:
        segment.dead = 0
        drop_inventory(segment, freed)
    elif inventory.pieces == 0 and not needs_inventory(tree, segment):
        drop_inventory(segment, freed)
    return 0


cdef bint list_items(PagedTree tree, Page segment, bint is_overdue) except -1:
    """Begin a segment's inventory anew. Return False if that has to wait for the disk, and can."""
    cdef bint was_loaded = segment.items is not None
    if not was_loaded:
        tree.records.must_not_wait = is_overdue
        try:
            tree.load_segment(segment)
        except NeedsDisk:
            return False
    tree.begin_inventory(segment, segment.items)
    if not was_loaded:
        segment.unload()
    return True


cdef bint needs_inventory(PagedTree tree, Page segment) except -1:
    """Count the dead records, unless a recent count has found many: the segments of a tree are much alike."""
    cdef int64_t limit = segment.count + few_dead(segment.count), found
    if tree.records.unchecked_left:
        tree.records.unchecked_left -= 1
        if tree.records.unchecked_left % INVENTORIES_PER_SORT == 0:
            keep_sorted(tree, segment)
    else:
        start, end = bounds_of(segment)
        try:
            found = tree.records.count_records(tree.section, start, end, limit)
        except NeedsDisk:
            return True
        if found <= limit:
            segment.correct_dead(found - segment.count)
            return False
        tree.records.unchecked_left = UNCHECKED_MAX
    segment.dead = DEAD_MAX
    return True


cdef int keep_sorted(PagedTree tree, Page segment) except -1:
    """Count an empty range. The memtable sorts its keys only for ranges (engine/memory/bucket_order.pyx), so
    a tree that reads none would leave all that work to the other keys of its slot."""
    start, _ = bounds_of(segment)
    with suppress(NeedsDisk):
        tree.records.count_records(tree.section, start, start, 0)
    return 0


cdef int drop_inventory(Page segment, list freed) except -1:
    """Add the ids of its records to `freed`."""
    cdef Inventory inventory = segment.inventory
    if inventory is not None:
        freed.extend(range(inventory.id, inventory.id + inventory.records))
        segment.inventory = None
    return 0


cdef int write_inventory(PagedTree tree, Page segment) except -1:
    """Write the next piece. After a refusal it is still unwritten."""
    cdef Inventory inventory = segment.inventory
    if not inventory.unwritten:
        return 0
    assert inventory.pieces < PIECES_MAX
    if inventory.id == 0:
        inventory.id = (<uint64_t>PIECE_MARK << 56) + tree.records.last_page_id + 1
        tree.records.last_page_id += PIECES_MAX
    tree.records.write_page(inventory.id + inventory.pieces, inventory.next_piece())
    return inventory.note_written()
