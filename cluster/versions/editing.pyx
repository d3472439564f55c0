"""Finding and changing a few items of a leaf (atomic/leaves.pyx) in its bytes.

An item's bytes do not depend on the others (head.pyx), so all that do not change are copied. `edit` gives
what `joining.change` would, for the usual case: the leaf knows this writer and all that its head covers, and
something goes on living in it. tests/property/test_editing.py holds the two against each other.

A record is (hlc, actor, deadline_ms, tombstone, value), as state.to_record has it.
"""

from cluster.versions.count cimport count_after
from cluster.versions.fields cimport (
    Dot, Input, number_bytes, put_number, put_text, put_u64, take_u64, text_bytes)
from cluster.versions.head cimport is_covered, is_head, read_head
from cluster.versions.opened cimport (
    PAIR_BYTES, Item, Opened, at_node, covers, is_ripe, lent, open_head, take_item)
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.string cimport memcmp, memcpy

cdef enum:
    CHANGES_MAX = 64           # each is compared with every item


cpdef uint64_t added_at(tuple record, uint8_t tag, bytes subkey, dict cover) except? 0:
    """The timestamp of an item; 0 if there is none; DEAD if it is gone, or its leaf or `cover` covers it."""
    cdef Row row = lent(record)
    cdef Opened leaf
    cdef Item item
    if not is_head(&row):
        return 0
    if not open_head(&row, &leaf) or leaf.tag != tag:
        return decoded_added_at(read_head(&row), tag, subkey, cover)
    while leaf.size:
        take_item(&leaf, &item)
        if is_named(&item, subkey):
            is_dead = not lives(&leaf, &item) or is_covered(cover, item.dot.hlc, item.dot.actor)
            return DEAD if is_dead else item.dot.hlc
    return 0


cdef uint64_t decoded_added_at(Head leaf, uint8_t tag, bytes subkey, dict cover) except? 0:
    item = leaf.parts.get(tag, {}).get(subkey)
    if item is None:
        return 0
    if item.gone or is_covered(leaf.cover, item.hlc, item.actor) or is_covered(cover, item.hlc, item.actor):
        return DEAD
    return item.hlc


cpdef tuple edit(tuple record, Head head, list changes, set added, uint64_t line_hlc):
    """The record after [(subkey, value, or None for gone), ...], written with the dot of the leaf's `head`,
    and without what the line lets go. `added`: as for joining.change. None: that has to do it."""
    cdef Editor editor = Editor.__new__(Editor)
    editor.row, editor.head, editor.added = lent(record), head, added
    if record[3] or not editor.open() or not editor.can_write(changes):
        return None
    editor.pieces = []
    editor.go_through(changes[:], line_hlc)
    if not editor.has_life or editor.leaf.items.at != editor.leaf.items.end:
        return None
    return head.hlc, head.actor, 0, False, editor.joined()


cdef class Editor:
    """`pieces` are the bytes of the `size` items that the leaf has afterwards."""

    cdef Row row
    cdef Opened leaf
    cdef Head head
    cdef set added
    cdef list pieces
    cdef uint64_t writer               # the number of the head's actor in the leaf
    cdef Py_ssize_t size, add_at       # `add_at`: where the leaf notes the last add of that actor's node
    cdef bint has_life, has_added

    cdef bint open(self) except -1:
        cdef Opened* leaf = &self.leaf
        if not (is_head(&self.row) and open_head(&self.row, leaf)) or leaf.tag != self.head.tag or (
                leaf.level or leaf.deadline_ms or self.head.hlc <= max(leaf.newest.hlc, leaf.birth.hlc)):
            return False
        for node, hlc in self.head.cover.items():
            if at_node(&leaf.cover, node) < <uint64_t>hlc:
                return False
        return self.find_writer()

    cdef bint find_writer(self) except -1:
        cdef Input actors = self.leaf.actors
        cdef Py_ssize_t i
        for i in range(self.leaf.adds.count):
            if self.leaf.adds.nodes[i] == self.head.actor >> 32:
                self.add_at = <const char*>self.leaf.adds.text - self.row.value + i * PAIR_BYTES + 4
        while actors.at < actors.end:
            self.writer += 1
            if take_u64(&actors) == self.head.actor & ~<uint64_t>1:
                return self.add_at != 0
        return False

    cdef bint can_write(self, list changes) except -1:
        """A first count changes the bytes of all items, and a pop may change the cover."""
        for subkey, value in changes:
            if self.leaf.tag == c"l" if value is None else not self.leaf.counted and subkey in self.added:
                return False
        return len(changes) <= CHANGES_MAX

    cdef int go_through(self, list changes, uint64_t line_hlc) except -1:
        """Items keep their order, and new ones come last: so replicas need not merge (successor.pyx)."""
        cdef const uint8_t* copied = self.leaf.items.at
        cdef Item item
        cdef tuple change
        cdef bint goes
        while self.leaf.size:
            take_item(&self.leaf, &item)
            goes = is_ripe(&self.leaf, &item, line_hlc)
            change = None if goes else take_change(changes, &item)
            if change is None and not goes:
                self.size += 1
                self.has_life = self.has_life or lives(&self.leaf, &item)
                continue
            self.pieces.append(text_of(Input(copied, item.text.at)))
            copied = item.text.end
            if change is not None:
                self.write(change[0], change[1], &item)
        self.pieces.append(text_of(Input(copied, self.leaf.items.at)))
        for change in changes:
            self.write(change[0], change[1], NULL)
        return 0

    cdef int write(self, bytes subkey, bytes value, const Item* seen) except -1:
        if value is not None:
            self.put(self.writer, self.head.hlc, 0, subkey, value,
                     self.count_on(seen, value) if subkey in self.added else None)
            self.has_added = True
            self.has_life = self.has_life or not covers(&self.leaf.cover, Dot(self.head.hlc, self.head.actor))
        elif seen != NULL:
            self.put(seen.writer, seen.dot.hlc, seen.gone or self.head.hlc, subkey, None, None)
        return 0

    cdef bytes count_on(self, const Item* seen, bytes value):
        """As joining.count_on."""
        cdef uint64_t actor = self.head.actor & ~<uint64_t>1
        cdef bint is_score = self.leaf.tag == c"z"
        if seen == NULL:
            return count_after(None, b"", 0, 0, value, actor, is_score)
        if not lives(&self.leaf, seen):
            return count_after(None, b"", max(seen.dot.hlc, seen.gone), seen.dot.actor, value, actor,
                               is_score)
        return count_after(text_of(seen.value), text_of(seen.count), seen.dot.hlc, seen.dot.actor, value,
                           actor, is_score)

    cdef int put(self, uint64_t writer, uint64_t hlc, uint64_t gone, bytes subkey, bytes value,
                 bytes count) except -1:
        """One more item, by the grammar of head.pyx."""
        cdef uint64_t birth = self.leaf.birth.hlc
        cdef uint64_t age = (hlc - birth) << 1 if hlc >= birth else (birth - hlc) << 1 | 1
        cdef uint64_t first = writer << 1 + self.leaf.counted | (2 if count else 0) | (gone != 0)
        cdef bytes text = PyBytes_FromStringAndSize(
            NULL, number_bytes(first) + number_bytes(age) + text_bytes(subkey)
            + (8 if gone else text_bytes(value)) + (text_bytes(count) if count else 0))
        cdef char* at = put_number(put_number(PyBytes_AS_STRING(text), first), age)
        at = put_text(put_u64(at, gone), subkey) if gone else put_text(put_text(at, subkey), value)
        if count:
            put_text(at, count)
        self.pieces.append(text)
        self.size += 1
        return 0

    cdef bytes joined(self):
        cdef Py_ssize_t size_at = <const char*>self.leaf.actors.end - self.row.value + 1
        cdef bytes start = PyBytes_FromStringAndSize(NULL, size_at + number_bytes(self.size))
        memcpy(PyBytes_AS_STRING(start), self.row.value, size_at)
        put_number(PyBytes_AS_STRING(start) + size_at, self.size)
        if self.has_added:
            put_u64(PyBytes_AS_STRING(start) + self.add_at, self.head.hlc)
        self.pieces.insert(0, start)
        return b"".join(self.pieces)


cdef inline tuple take_change(list changes, const Item* item):
    """Out of the list; None if there is none for this item."""
    cdef Py_ssize_t i
    for i in range(len(changes)):
        if is_named(item, (<tuple>changes[i])[0]):
            return changes.pop(i)
    return None


cdef inline bint is_named(const Item* item, bytes subkey) noexcept:
    """Names mostly differ at their end."""
    cdef Py_ssize_t size = PyBytes_GET_SIZE(subkey)
    cdef const uint8_t* text = <const uint8_t*>PyBytes_AS_STRING(subkey)
    return item.subkey.end - item.subkey.at == size and (
        size == 0 or (item.subkey.end[-1] == text[size - 1] and memcmp(item.subkey.at, text, size) == 0))


cdef inline bint lives(const Opened* leaf, const Item* item) noexcept:
    return not item.gone and not covers(&leaf.cover, item.dot)


cdef inline bytes text_of(Input text):
    return PyBytes_FromStringAndSize(<const char*>text.at, text.end - text.at)
