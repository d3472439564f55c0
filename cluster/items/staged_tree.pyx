"""A Tree as a leader's commands see it: the replica's committed items, with the staged changes on top.

    items = (base - hidden) + shown

`shown` has every item that was put. `hidden` has the keys of `base` that were removed or put again. Both are
as small as the writes in flight, so a rank costs two more searches in memory. The base is never changed here:
the replica does that when an entry is applied, and `follow` and `settle` then keep the items as they are.
"""

from cluster.collections.tree cimport Item, item_at, reach, step
from cpython.object cimport PyObject
from libc.string cimport memcpy

cdef enum:
    GATHERED_ITEMS = 12

cdef struct Cursor:
    Place place
    Py_ssize_t rank


cdef class StagedTree(Tree):
    """In one that `is_index`, nobody puts a key that is there or removes one that is not. `edits` counts the
    calls that have changed something."""

    def __init__(self, Tree base not None, bint is_index):
        self.base, self.is_index, self.shown, self.hidden = base, is_index, Tree(), Tree()
        self.size, self.found.is_leaf = base.size, True

    # -- by key -------------------------------------------------------------------------------

    cdef object get(self, uint64_t number, bytes text):
        value = self.shown.get(number, text) if self.shown.size else None
        if value is not None or (self.hidden.size and self.hidden.get(number, text) is not None):
            return value
        return self.base.get(number, text)

    cdef int put(self, uint64_t number, bytes text, object value) except -1:
        cdef Py_ssize_t before = self.size
        if not self.is_index and self.shown.get(number, text) is None and (
                self.hidden.get(number, text) is None and self.base.get(number, text) is not None):
            self.hidden.put(number, text, True)
        self.shown.put(number, text, value)
        self.edits += 1
        self.count()
        return self.size > before

    cdef int remove(self, uint64_t number, bytes text) except -1:
        if not self.shown.remove(number, text):
            if self.hidden.get(number, text) is not None or not (
                    self.is_index or self.base.get(number, text) is not None):
                return 0
            self.hidden.put(number, text, True)
        self.edits += 1
        self.count()
        return 1

    # -- by rank ------------------------------------------------------------------------------

    cdef Py_ssize_t rank(self, uint64_t number, object text, bint inclusive) except -1:
        return (self.base.rank(number, text, inclusive) - self.hidden.rank(number, text, inclusive)
                + self.shown.rank(number, text, inclusive))

    cdef Place at(self, Py_ssize_t rank) except *:
        """The place is good until any paged tree is used again. A range that goes on behind or before the
        last place is given its next items together."""
        if not self.shown.size and not self.hidden.size:
            return self.base.at(rank)
        if not self.base.size or not 0 <= rank < self.size:
            return self.shown.at(rank)
        cdef Py_ssize_t first = rank
        cdef bint goes_on = self.found_edits == self.edits and self.found.count > 0
        if goes_on and rank == self.found_rank + self.found.count:
            self.gather(first, min(GATHERED_ITEMS, self.size - first))
        elif goes_on and rank == self.found_rank - 1:
            first = max(rank + 1 - GATHERED_ITEMS, 0)
            self.gather(first, rank + 1 - first)
        else:
            self.search(rank)
        self.found_rank, self.found_edits = first, self.edits
        return Place(&self.found, <int>(rank - first))

    cdef int gather(self, Py_ssize_t rank, Py_ssize_t count) except -1:
        """Put at least `count` items from a rank on into `found`, by merging the three trees."""
        self.search(rank)
        if self.found.count >= count:
            return 0
        cdef Item first = self.found.items[0]
        cdef Cursor base = cursor_at(self.base, &first), shown = cursor_at(self.shown, &first)
        cdef Cursor hidden = cursor_at(self.hidden, &first)
        cdef Cursor* source
        cdef bint has_base, has_shown
        self.found.count, self.gathered = 0, []
        while self.found.count < count:
            has_base = reach(self.base, &base.place, base.rank)
            if has_base and reach(self.hidden, &hidden.place, hidden.rank) and not is_before(&base, &hidden):
                if not is_before(&hidden, &base):
                    advance(&base)
                advance(&hidden)
                continue
            has_shown = reach(self.shown, &shown.place, shown.rank)
            assert has_base or has_shown
            source = &base if has_base and not (has_shown and is_before(&shown, &base)) else &shown
            self.gathered.append(<object>item_at(source.place).text)
            self.gathered.append(<object>item_at(source.place).value)
            self.found.items[self.found.count] = item_at(source.place)[0]
            self.found.count += 1
            advance(source)
        return 0

    cdef Place search(self, Py_ssize_t rank) except *:
        """Put the item of a rank first into `found`. Find the last key of the base that has at most `rank`
        items before it. The wanted item is that one, or one of those that are shown behind it."""
        cdef Py_ssize_t high = min(rank + self.hidden.size, self.base.size - 1), shown_before = 0
        cdef Py_ssize_t low = min(max(rank - self.shown.size, -1), high), probe = self.last, tries = 0
        cdef Item* item
        cdef Place place
        if high == rank + self.hidden.size:        # as in a queue: all before it is hidden, none shown
            place = self.base.at(high)
            item = item_at(place)
            if self.hidden.rank(item.number, <object>item.text, False) == self.hidden.size and (
                    not self.shown.rank(item.number, <object>item.text, True)):
                self.last = high
                return self.with_rest_of_leaf(place)
        while low < high:                  # pops and ranges ask for neighbours, so those are tried first
            if tries > 2 or not low < probe <= high:
                probe = (low + high + 1) >> 1
            tries += 1
            if self.rank_of_stored(probe, &shown_before) <= rank:
                low, probe = probe, probe + 1
            else:
                high = probe = probe - 1
        self.last = low
        if low < 0:
            return self.copy_of(self.shown.at(rank))
        rank -= self.rank_of_stored(low, &shown_before)
        place = self.base.at(low)
        item = item_at(place)
        if self.hidden.get(item.number, <bytes>item.text) is None:
            if rank == 0:
                return self.copy_of(place)
            rank -= 1
        return self.copy_of(self.shown.at(shown_before + rank))

    cdef Py_ssize_t rank_of_stored(self, Py_ssize_t index, Py_ssize_t* shown_before) except -1:
        """Return how many items stand before the key that has this rank in the base."""
        cdef Item* item = item_at(self.base.at(index))
        shown_before[0] = self.shown.rank(item.number, <object>item.text, False)
        return index - self.hidden.rank(item.number, <object>item.text, False) + shown_before[0]

    cdef Place copy_of(self, Place place) except *:
        """Return a place with this one item, so that a step from it asks for the next rank."""
        cdef Item* item = item_at(place)
        self.found_text, self.found_value = <object>item.text, <object>item.value
        self.found.items[0] = Item(item.number, <PyObject*>self.found_text, <PyObject*>self.found_value)
        self.found.count = 1
        return Place(&self.found, 0)

    cdef Place with_rest_of_leaf(self, Place place) except *:
        """`copy_of` for a place behind all that is hidden. Steps go on through its leaf if none of the shown
        items stands in there."""
        cdef Place copy = self.copy_of(place)
        cdef Item* last = &place.leaf.items[place.leaf.count - 1]
        if not self.shown.rank(last.number, <object>last.text, True):
            self.found.count = place.leaf.count - place.index
            memcpy(self.found.items, item_at(place), self.found.count * sizeof(Item))
        return copy

    cdef int expect(self, Py_ssize_t count) except -1:
        return self.base.expect(count)

    # -- when an entry is applied -------------------------------------------------------------

    cdef int follow(self, uint64_t number, bytes text, object stored) except -1:
        """The base now has this value, or None, under a key that later entries decide about."""
        if stored is None:
            self.hidden.remove(number, text)
        else:
            self.hidden.put(number, text, True)
        return self.count()

    cdef int settle(self, uint64_t number, bytes text) except -1:
        """The base now has what was staged of a key."""
        self.hidden.remove(number, text)
        self.shown.remove(number, text)
        return self.count()

    cdef int count(self) except -1:
        self.size = self.base.size - self.hidden.size + self.shown.size
        return 0


cdef Cursor cursor_at(Tree tree, const Item* item) except *:
    """Return a cursor at the first item of a tree that does not stand before this one."""
    return Cursor(Place(NULL, 0), tree.rank(item.number, <object>item.text, False))


cdef inline void advance(Cursor* cursor) noexcept:
    step(&cursor.place)
    cursor.rank += 1


cdef inline bint is_before(const Cursor* one, const Cursor* other) except -1:
    cdef const Item* item = item_at(one.place)
    cdef const Item* other_item = item_at(other.place)
    if item.number != other_item.number:
        return item.number < other_item.number
    return <bytes>item.text < <bytes>other_item.text
