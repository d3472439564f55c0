"""Merging small neighbours in a directory, so that a collection that has shrunk costs what a small one does.

A merged segment spans the dead records of all that was removed there, so it begins with an inventory. Nothing
here waits for the disk: the next change of the branch tries again.
"""

from cluster.collections.tree cimport Item, Place, Tree, item_at, step
from cluster.errors import NeedsDisk
from cluster.paging.dead_records cimport drop_inventory


cdef int merge_segments(PagedTree tree, Page branch, int64_t items_max, int64_t bytes_max,
                        list freed) except -1:
    """Merge the neighbours among a branch's segments that together stay within both limits."""
    cdef Page left, right
    cdef Py_ssize_t index
    for index in range(len(branch.children) - 1, 0, -1):
        left = <Page>branch.children[index - 1]
        right = <Page>branch.children[index]
        if left.count + right.count <= items_max and left.bytes + right.bytes <= bytes_max and (
                tree.records.may_add_inventory() and move_items(tree, right, left)):
            drop_inventory(right, freed)
            remove_child(branch, index)
    return 0


cdef bint move_items(PagedTree tree, Page right, Page left) except -1:
    """Return False, and move nothing, if a segment is not in memory."""
    cdef Tree items = items_of(tree, left), moved = items_of(tree, right)
    if items is None or moved is None:
        return False
    cdef Place place = moved.at(0)
    cdef Item* item
    while place.leaf != NULL:
        item = item_at(place)
        items.put(item.number, <bytes>item.text, <object>item.value)
        step(&place)
    left.items = items             # the second load may have evicted them
    left.count += right.count
    left.bytes += right.bytes
    left.least = min(left.least, right.least)
    left.most = max(left.most, right.most)
    left.dead += left.dead_above + right.dead_below + right.dead
    left.dead_above = right.dead_above
    tree.begin_inventory(left, items)
    return True


cdef Tree items_of(PagedTree tree, Page segment):
    if segment.items is None:
        tree.records.must_not_wait = False
        try:
            tree.load_segment(segment)
        except NeedsDisk:
            return None
    return segment.items


cdef int merge_branches(PagedTree tree, Page branch, Py_ssize_t children_max, list freed) except -1:
    """Merge each small, dirty child of a branch with a neighbour, if they have so few children together."""
    cdef Page left, right, first
    cdef Py_ssize_t index
    for index in range(len(branch.children) - 1, 0, -1):
        left = <Page>branch.children[index - 1]
        right = <Page>branch.children[index]
        if (is_small(left, children_max) or is_small(right, children_max)) and (
                load(tree, left) and load(tree, right)) and (
                len(left.children) + len(right.children) <= children_max):
            first = right.children[0]      # the bound of a first child has not counted so far
            first.low_number, first.low_text = right.low_number, right.low_text
            left.adopt(left.children + right.children)
            left.add_up()
            left.is_dirty = True
            freed.append(right.id)
            remove_child(branch, index)
    return 0


cdef inline bint is_small(Page branch, Py_ssize_t children_max) except -1:
    return branch.is_dirty and 2 * len(branch.children) <= children_max


cdef bint load(PagedTree tree, Page branch) except -1:
    """Return whether the branch is in memory now."""
    if branch.children is None:
        tree.records.must_not_wait = False
        try:
            tree.load_branch(branch)
        except NeedsDisk:
            return False
    return True


cdef int remove_child(Page branch, Py_ssize_t index) except -1:
    cdef Page child = branch.children.pop(index)
    child.unload()
    return branch.weigh()
