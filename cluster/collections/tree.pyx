"""A counted B+ tree: items in order of (number, text), each found by its key or by its rank.

    branch   children with their lower bounds and the number of items below each
    leaf     up to 64 items; leaves are linked both ways

One tree serves all types, which differ in their number: the hash of a field, a score, a position, a time.
Any item is reached in O(log n), a range costs a step for each item, and no single change costs more than
splitting one node a level: there is no moment in which a million items move, as in a hash table.

Nodes are freed when they are empty and never merged before (Johnson and Shasha, "B-trees with inserts and
deletes: why free-at-empty is better than merge-at-half", 1989). A full node at either end of the tree is
split into all of it and the new item, so lists and streams, which grow at their ends, fill their nodes.

The lower bound of a leftmost child is never looked at, so it may be too high.
"""

from cluster.collections.prefetch cimport prefetch_line
from cpython.ref cimport Py_XDECREF, Py_XINCREF
from libc.stdlib cimport free, malloc
from libc.string cimport memcmp, memcpy, memmove

cdef extern from "Python.h" nogil:
    # As cpython.bytes has them, but for borrowed pointers.
    const char* start_of "PyBytes_AS_STRING"(PyObject* text)
    Py_ssize_t length_of "PyBytes_GET_SIZE"(PyObject* text)

cdef enum:
    LINE_BYTES = 64                # of the processor's cache


cdef class Tree:
    """`text` is bytes; in searches None stands before every text."""

    def __cinit__(self):
        self.root = new_node(True)

    def __dealloc__(self):
        if self.root != NULL:
            free_node(self.root)

    cdef int put(self, uint64_t number, bytes text, object value) except -1:
        """1: the item is new; 0: it was there and has this value now."""
        cdef Node* sibling = NULL
        cdef Node* root
        cdef int added = add(self.root, number, <PyObject*>text, <PyObject*>value, &sibling)
        if sibling != NULL:
            root = new_node(False)
            adopt(root, 0, self.root)
            adopt(root, 1, sibling)
            self.root = root
        self.size += added
        return added

    cdef int remove(self, uint64_t number, bytes text) except -1:
        """1: the item is gone; 0: it was not there."""
        cdef Node* root = self.root
        if not take(root, number, <PyObject*>text):
            return 0
        self.size -= 1
        while not root.is_leaf and root.count == 1:
            self.root = root.children[0]
            Py_XDECREF(root.items[0].text)
            free(root)
            root = self.root
        if root.count == 0 and not root.is_leaf:
            free(root)
            self.root = new_node(True)
        return 1

    cdef object get(self, uint64_t number, bytes text):
        """The value of an item, or None."""
        cdef Node* node = self.root
        cdef int index
        prefetch_line(&node.children)
        prefetch_line(node + 1)
        while not node.is_leaf:
            node = node.children[child_for(node, number, <PyObject*>text)]
            prefetch_node(node)
        index = count_below(node, number, <PyObject*>text, False)
        if index < node.count and compare(&node.items[index], number, <PyObject*>text) == 0:
            return <object>node.items[index].value
        return None

    cdef Py_ssize_t rank(self, uint64_t number, object text, bint inclusive) except -1:
        """How many items stand before this key, itself included if wanted."""
        cdef PyObject* sought = NULL if text is None else <PyObject*>text
        cdef Node* node = self.root
        cdef Py_ssize_t before = 0
        cdef int index, i
        while not node.is_leaf:
            index = child_for(node, number, sought)
            for i in range(index):
                before += node.sizes[i]
            node = node.children[index]
        return before + count_below(node, number, sought, inclusive)

    cdef Place at(self, Py_ssize_t rank) except *:
        """Where the item of this rank (from 0) is."""
        cdef Node* node = self.root
        cdef Place place
        cdef int index
        place.leaf, place.index = NULL, 0
        if not 0 <= rank < self.size:
            return place
        while not node.is_leaf:
            index = 0
            while rank >= node.sizes[index]:
                rank -= node.sizes[index]
                index += 1
            node = node.children[index]
        place.leaf, place.index = node, <int>rank
        return place

    cdef int expect(self, Py_ssize_t count) except -1:
        """Called before so many items are collected. A paged tree raises StoreError if they do not fit."""
        return 0

    def first_from(self, uint64_t number, Py_ssize_t count):
        """Return [(text, value), ...] of the first `count` items from a number on, if that is cheaper than to
        go by their ranks. Otherwise return None."""


cdef inline void prefetch_node(const Node* node) noexcept:
    """Ask for all of a node at once. A binary search would wait for one cache line after the other."""
    cdef size_t line
    for line in range(sizeof(Node) // LINE_BYTES + 1):
        prefetch_line(<const char*>node + line * LINE_BYTES)


cdef int compare(const Item* item, uint64_t number, PyObject* text) noexcept:
    """Below 0: the item stands before this key. NULL stands before every text."""
    cdef Py_ssize_t size, other
    cdef int difference
    if item.number != number:
        return -1 if item.number < number else 1
    if text == NULL:
        return 1
    if item.text == text:
        return 0
    size, other = length_of(item.text), length_of(text)
    difference = memcmp(start_of(item.text), start_of(text), min(size, other))
    if difference:
        return difference
    return -1 if size < other else size > other


cdef int count_below(Node* node, uint64_t number, PyObject* text, bint inclusive) noexcept:
    """How many items of a node stand before a key, or up to it."""
    cdef int low = not node.is_leaf, high = node.count, middle
    if low < high and node.items[high - 1].number <= number and (      # lists and streams grow at the end
            compare(&node.items[high - 1], number, text) < inclusive):
        return high
    if low < high and node.items[low].number >= number and (           # and shrink at the beginning
            compare(&node.items[low], number, text) >= inclusive):
        return low
    while low < high:
        middle = (low + high) >> 1
        if compare(&node.items[middle], number, text) < inclusive:
            low = middle + 1
        else:
            high = middle
    return low


cdef int child_for(Node* node, uint64_t number, PyObject* text) noexcept:
    return count_below(node, number, text, True) - 1


cdef Node* new_node(bint is_leaf) except NULL:
    """Empty. The arrays of a branch lie behind it."""
    cdef size_t more = 0 if is_leaf else WIDTH * (sizeof(Node*) + sizeof(Py_ssize_t))
    cdef Node* node = <Node*>malloc(sizeof(Node) + more)
    if node == NULL:
        raise MemoryError
    node.children = <Node**>(node + 1)
    node.sizes = <Py_ssize_t*>(node.children + WIDTH)
    node.count, node.is_leaf, node.next, node.previous = 0, is_leaf, NULL, NULL
    return node


cdef void free_node(Node* node) noexcept:
    cdef int i
    for i in range(node.count):
        Py_XDECREF(node.items[i].text)
        if node.is_leaf:
            Py_XDECREF(node.items[i].value)
        else:
            free_node(node.children[i])
    free(node)


cdef int add(Node* node, uint64_t number, PyObject* text, PyObject* value, Node** sibling) except -1:
    """Put an item below `node`: 1 new, 0 replaced. What did not fit is in `sibling`, to its right."""
    cdef Node* split = NULL
    cdef int index, added
    if not node.is_leaf:
        index = child_for(node, number, text)
        added = add(node.children[index], number, text, value, &split)
        node.sizes[index] += added
        if split != NULL:
            node.sizes[index] = size_of(node.children[index])
            if node.count == WIDTH:
                sibling[0] = halve(node, index + 1)
                if index + 1 > node.count:
                    node, index = sibling[0], index - node.count
            adopt(node, index + 1, split)
        return added
    index = count_below(node, number, text, False)
    if index < node.count and compare(&node.items[index], number, text) == 0:
        Py_XINCREF(value)
        Py_XDECREF(node.items[index].value)
        node.items[index].value = value
        return 0
    if node.count == WIDTH:
        sibling[0] = halve(node, index)
        if index > node.count or node.count == WIDTH:
            node, index = sibling[0], index - node.count
    memmove(&node.items[index + 1], &node.items[index], (node.count - index) * sizeof(Item))
    Py_XINCREF(text)
    Py_XINCREF(value)
    node.items[index].number, node.items[index].text, node.items[index].value = number, text, value
    node.count += 1
    return 1


cdef Node* halve(Node* node, int index) except NULL:
    """Move the right part of a full node to a new one. All or nothing of a leaf at an end of the tree where
    the next item, at `index`, is to stand at that end."""
    cdef Node* right = new_node(node.is_leaf)
    cdef int kept = WIDTH // 2
    if node.is_leaf:
        if index == WIDTH and node.next == NULL:
            kept = WIDTH
        elif index == 0 and node.previous == NULL:
            kept = 0
        right.next, right.previous = node.next, node
        if node.next != NULL:
            node.next.previous = right
        node.next = right
    right.count = WIDTH - kept
    memcpy(right.items, &node.items[kept], right.count * sizeof(Item))
    if not node.is_leaf:
        memcpy(right.children, &node.children[kept], right.count * sizeof(Node*))
        memcpy(right.sizes, &node.sizes[kept], right.count * sizeof(Py_ssize_t))
    node.count = kept
    return right


cdef void adopt(Node* node, int index, Node* child) noexcept:
    """Make `child` the one at `index` of a branch that has room."""
    cdef int behind = node.count - index
    memmove(&node.items[index + 1], &node.items[index], behind * sizeof(Item))
    memmove(&node.children[index + 1], &node.children[index], behind * sizeof(Node*))
    memmove(&node.sizes[index + 1], &node.sizes[index], behind * sizeof(Py_ssize_t))
    node.items[index] = child.items[0]
    node.items[index].value = NULL
    Py_XINCREF(node.items[index].text)
    node.children[index], node.sizes[index] = child, size_of(child)
    node.count += 1


cdef Py_ssize_t size_of(Node* node) noexcept:
    cdef Py_ssize_t size = 0
    cdef int i
    if node.is_leaf:
        return node.count
    for i in range(node.count):
        size += node.sizes[i]
    return size


cdef bint take(Node* node, uint64_t number, PyObject* text) noexcept:
    """Remove an item below `node`, and the nodes that are empty then."""
    cdef int index
    cdef Node* child
    if node.is_leaf:
        index = count_below(node, number, text, False)
        if index == node.count or compare(&node.items[index], number, text) != 0:
            return False
        Py_XDECREF(node.items[index].value)
        drop(node, index)
        return True
    index = child_for(node, number, text)
    child = node.children[index]
    if not take(child, number, text):
        return False
    node.sizes[index] -= 1
    if child.count == 0:
        unlink(child)
        free(child)
        memmove(&node.children[index], &node.children[index + 1], (node.count - index - 1) * sizeof(Node*))
        memmove(&node.sizes[index], &node.sizes[index + 1], (node.count - index - 1) * sizeof(Py_ssize_t))
        drop(node, index)
    return True


cdef void drop(Node* node, int index) noexcept:
    Py_XDECREF(node.items[index].text)
    node.count -= 1
    memmove(&node.items[index], &node.items[index + 1], (node.count - index) * sizeof(Item))


cdef void unlink(Node* leaf) noexcept:
    if not leaf.is_leaf:
        return
    if leaf.previous != NULL:
        leaf.previous.next = leaf.next
    if leaf.next != NULL:
        leaf.next.previous = leaf.previous
