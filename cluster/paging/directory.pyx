"""Upkeep of a paged tree's directory (page.pyx) between commands: splitting, dropping and writing pages.

It follows only the dirty pages, and runs once for all commands of a turn. A page is dropped when it is
empty, and merged when it is small (merging.pyx). Splitting a segment moves no item: it only adds a bound.
"""

from cluster.collections.prefetch cimport prefetch_line
from cluster.collections.tree cimport Item, Node, Place, Tree, item_at, step
from cluster.errors import NeedsDisk
from cluster.paging.dead_records cimport dead_in, drop_inventory, narrow, pass_on, review, write_inventory
from cluster.paging.inventory cimport Inventory, encode_dead
from cluster.paging.merging cimport merge_branches, merge_segments
from cluster.paging.page cimport BOUND_BYTES_MAX, encode_children, new_page
from cluster.paging.paged_tree cimport encoded, item_bytes
from libc.stdint cimport int64_t, uint64_t

cdef enum:
    OVERDUE_PARTS = 4              # a segment of so many proper ones is split even if that waits for the disk

# A page is split when it has twice as much. Tests lower them.
SEGMENT_ITEMS, SEGMENT_BYTES, BRANCH_CHILDREN = 128, 64 << 10, 16


cdef int clear(PagedTree tree, int64_t dead=0) except -1:
    """Give a tree without items its one empty segment, whose range has about so many `dead` records."""
    cdef Page segment = new_page(tree.top.cache, False)
    segment.items = Tree()
    segment.dead_below = dead
    segment.weigh()
    tree.top.is_dirty = True
    return tree.top.adopt([segment])


cdef Page segment_for_push(PagedTree tree, uint64_t number, bytes text, bint has_ties):
    """Return the segment for a new item of a list or stream that a replica applies.

    An item beyond a full segment at an end begins a new one. So these are seldom split, and need not be in
    memory. Only where numbers repeat (`has_ties`) does the last one stay loaded, to tell what lies beyond."""
    cdef Page segment = tree.segment_for(number, text, NULL), branch = segment.parent
    if segment.count < <int64_t>SEGMENT_ITEMS and segment.bytes < <int64_t>SEGMENT_BYTES:
        return segment
    cdef bint is_before = segment is branch.children[0] and number < segment.least
    cdef bytes bound = bound_behind(segment, number, text) if segment is branch.children[-1] else None
    if not is_before and bound is None:
        return segment
    cdef Page new = new_page(tree.top.cache, False)
    if is_before:
        new.low_number, new.low_text = segment.low_number, segment.low_text
        segment.low_number, segment.low_text = segment.least, b""
    else:
        new.low_number, new.low_text = number, bound
    branch.adopt([new, *branch.children] if is_before else [*branch.children, new])
    if not tree.is_read_in_order:
        segment.unload()
    if tree.is_read_in_order or has_ties:
        new.items = Tree()
    return new


cdef bytes bound_behind(Page segment, uint64_t number, bytes text):
    """Return the text of a bound between all items of a segment and a key, or None."""
    if number > segment.most:
        return b""
    if segment.items is None:
        return None
    cdef Item* last = item_at(segment.items.at(segment.count - 1))
    if last.number != number or <bytes>last.text >= text:
        return None
    return shortest_bound(<bytes>last.text, text)


cdef int rebalance(PagedTree tree, list freed) except -1:
    """Bring the dirty pages to their proper sizes. The ids of dropped records are added to `freed`."""
    cdef Page top = tree.top, only
    if not top.is_dirty:
        return 0
    cdef int64_t dead = 0 if top.count else dead_in(top)
    rebalance_children(tree, top, freed)
    if not top.children:
        return clear(tree, dead)
    while len(top.children) > 2 * BRANCH_CHILDREN:
        top.adopt(branches_for(tree, top.children))
    while len(top.children) == 1 and (<Page>top.children[0]).children is not None:
        only = top.children[0]
        top.adopt(only.children)
        drop(only, freed)
    return 0


cdef int rebalance_children(PagedTree tree, Page branch, list freed) except -1:
    cdef Page child
    cdef Py_ssize_t index
    cdef list pieces
    for index in range(len(branch.children) - 1, -1, -1):
        child = <Page>branch.children[index]
        if child.is_dirty:
            pieces = (rebalanced_branch(tree, child, freed) if child.is_branch
                      else rebalanced_segment(tree, child))
            if pieces is not None:
                if not pieces:
                    pass_on(tree, branch, index, dead_in(child))
                drop(child, freed)
                branch.children[index:index + 1] = pieces
                branch.adopt(branch.children)
    if len(branch.children) > 1:
        merge_children(tree, branch, freed)
    for index in range(len(branch.children)):
        child = <Page>branch.children[index]
        if child.is_dirty and (child.dead or child.inventory is not None):
            review(tree, child, freed)
    return 0


cdef int merge_children(PagedTree tree, Page branch, list freed) except -1:
    """The segments of a large tree merge late, so that emptying it seldom has to list their items."""
    if (<Page>branch.children[0]).is_branch:
        return merge_branches(tree, branch, BRANCH_CHILDREN, freed)
    cdef int64_t quarters = 3 if branch is tree.top else 1
    return merge_segments(tree, branch, max(<int64_t>SEGMENT_ITEMS * quarters // 4, 2),
                          <int64_t>SEGMENT_BYTES * quarters // 4, freed)


cdef list rebalanced_branch(PagedTree tree, Page branch, list freed):
    """The pages that take its place, or None if it stays."""
    rebalance_children(tree, branch, freed)
    if 0 < len(branch.children) <= 2 * BRANCH_CHILDREN:
        return None
    return with_bound_of(branch, branches_for(tree, branch.children))


cdef list rebalanced_segment(PagedTree tree, Page segment):
    """The pages that take its place, or None if it stays."""
    cdef bint was_loaded = segment.items is not None
    if segment.count == 0:
        return []
    cdef int64_t parts = max(segment.count // SEGMENT_ITEMS, segment.bytes // SEGMENT_BYTES)
    parts = min(parts, segment.count)
    if parts < 2:
        if was_loaded and (segment is segment.parent.children[0] or segment is segment.parent.children[-1]):
            if segment.inventory is None or (<Inventory>segment.inventory).pieces == 0:
                narrow(segment)
        return None
    if not was_loaded:
        tree.records.must_not_wait = parts >= OVERDUE_PARTS
        try:
            tree.load_segment(segment)
        except NeedsDisk:          # its next change tries again
            return None
    cdef Cutter cutter = Cutter(tree, -(-segment.count // parts), was_loaded, segment.inventory is not None)
    cdef Place place = segment.items.at(0)
    cdef Item* item
    while place.leaf != NULL:
        if place.index == 0:
            prefetch_items(place.leaf)
        item = item_at(place)
        cutter.add(item.number, <bytes>item.text, <object>item.value)
        step(&place)
    return with_bound_of(segment, with_dead_of(segment, cutter.finish()))


cdef list with_dead_of(Page segment, list pieces):
    """Share the estimates of a segment among its pieces. Those with an inventory are about to be counted."""
    cdef Page piece
    for piece in pieces:
        piece.dead = segment.dead // len(pieces) if piece.inventory is None else 0
        piece.is_dirty = True
    (<Page>pieces[0]).dead_below = segment.dead_below
    (<Page>pieces[-1]).dead_above = segment.dead_above
    return pieces


cdef inline void prefetch_items(const Node* leaf) noexcept:
    """Items that came in random order lie all over the heap, so each would be a cache miss of its own."""
    cdef int index
    for index in range(leaf.count):
        prefetch_line(leaf.items[index].text)
        prefetch_line(leaf.items[index].value)


cdef list with_bound_of(Page page, list pieces):
    cdef Page first
    if pieces:
        first = pieces[0]
        first.low_number, first.low_text = page.low_number, page.low_text
    return pieces


cdef int drop(Page page, list freed) except -1:
    if page.is_branch:
        freed.append(page.id)
    drop_inventory(page, freed)
    return page.unload()


cdef list branches_for(PagedTree tree, list children):
    """New branches that share these pages evenly."""
    cdef Py_ssize_t count = len(children), parts = count // BRANCH_CHILDREN, part
    cdef list branches = []
    cdef Page branch
    for part in range(parts):
        some = children[part * count // parts:(part + 1) * count // parts]
        tree.records.last_page_id += 1
        branch = new_page(tree.top.cache, True)
        branch.id, branch.is_dirty, branch.is_used = tree.records.last_page_id, True, True
        branch.adopt(some)
        branch.add_up()
        branches += with_bound_of(some[0], [branch])
    return branches


cdef class Cutter:
    """Cuts items, which come in their order, into segments."""

    cdef PagedTree tree
    cdef int64_t items_max, bytes_max
    cdef bint keeps_items, makes_inventories
    cdef list segments
    cdef Page last
    cdef bytes last_text

    def __init__(self, PagedTree tree, int64_t items_max, bint keeps_items, bint makes_inventories=False):
        self.tree, self.items_max, self.bytes_max = tree, items_max, SEGMENT_BYTES * 3 // 2
        self.keeps_items, self.segments = keeps_items, []
        self.makes_inventories = makes_inventories

    cdef int add(self, uint64_t number, bytes text, object value) except -1:
        cdef int64_t size = item_bytes(text, value)
        if self.last is None:
            self.begin(0, b"")
        elif self.last.count >= self.items_max or self.last.bytes + size > self.bytes_max:
            bound = b"" if number != self.last.most else shortest_bound(self.last_text, text)
            if bound is not None:
                self.begin(number, bound)
        self.last.count += 1
        self.last.bytes += size
        self.last.least, self.last.most, self.last_text = min(self.last.least, number), number, text
        if self.makes_inventories:
            (<Inventory>self.last.inventory).add(number, text, encoded(value), self.tree.copied_bytes_max)
        return self.last.items.put(number, text, value) if self.keeps_items else 0

    cdef int begin(self, uint64_t number, bytes text) except -1:
        self.last = new_page(self.tree.top.cache, False)
        self.last.low_number, self.last.low_text = number, text
        self.last.items = Tree() if self.keeps_items else None
        self.last.inventory = Inventory() if self.makes_inventories else None
        self.segments.append(self.last)
        return 0

    cdef list finish(self):
        cdef Page segment
        for segment in self.segments if self.keeps_items else ():
            segment.weigh()
        return self.segments


cdef bytes shortest_bound(bytes low, bytes high):
    """The shortest beginning of `high` that is above `low`. None if it is too long to be a bound: records are
    in the order of their texts only that far."""
    cdef Py_ssize_t size
    for size in range(min(len(high), <Py_ssize_t>BOUND_BYTES_MAX)):
        if size == len(low) or low[size] != high[size]:
            return high[:size + 1]
    return None


cdef int write_branches(PagedTree tree) except -1:
    """Write the dirty branches and inventories below the root. After a refusal the rest is still dirty."""
    return write_below(tree, tree.top) if tree.top.is_dirty else 0


cdef int write_below(PagedTree tree, Page branch) except -1:
    cdef Page child
    for child in branch.children:
        if child.is_dirty and child.is_branch:
            write_below(tree, child)
            tree.records.write_page(child.id, encode_children(child) + encode_dead([child]))
        elif child.is_dirty and child.inventory is not None:
            write_inventory(tree, child)
        child.is_dirty = False
    return 0


cdef int rebuild(PagedTree tree, items) except -1:
    """Make the directory anew from all (number, text, stored value) of the tree, in their order."""
    cdef Cutter cutter = Cutter(tree, SEGMENT_ITEMS, False)
    for number, text, stored in items:
        cutter.add(number, text, stored)
    tree.top.adopt(cutter.finish())
    tree.top.add_up()
    tree.size, tree.top.is_dirty = tree.top.count, True
    return rebalance(tree, [])


cdef int unload_all(PagedTree tree) except -1:
    """Release all pages of a tree that is not used again. Their items are freed in later turns."""
    return unload_below(tree.top)


cdef int unload_below(Page page) except -1:
    for child in page.children or ():
        unload_below(child)
    if page.items is not None:
        page.cache.discard(page.items, page.weight)
    return page.unload()
