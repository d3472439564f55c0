"""A list, sorted set or stream as one compiled command uses it, whatever its size.

A handle hides how the collection is stored, so that a body has no branch for that:

    small   its items are read in the bytes of the head (versions/packed.pyx), and the changes are collected
            for one rewrite of that head. No object is made for an item that the command does not name
    large   the calls go to the value over its trees (collections/), as `Database.collection` gives it

A handle borrows the record that the Database has found. So a command opens it, uses it and calls `keep`
before it asks the Database for another key, or else it calls `detach` first. Reads by index or rank come
before the first write. Any read of a large collection may raise NeedsDisk.
"""

cimport cython
from cluster.collections.big_endian cimport number_at
from cluster.collections.list cimport List
from cluster.collections.prefetch cimport prefetch_line
from cluster.collections.sorted_set cimport SortedSet, as_stored, number_of
from cluster.collections.stream cimport ID_BYTES, STATE_BYTES, encoded_state, subkey_of
from cluster.collections.tree cimport Item, item_at, step, step_back
from cluster.storage.store cimport ABSENT, PENDING
from cluster.versions.head cimport is_head
from cluster.versions.packed cimport (
    count_items, find_item, next_item, open_nothing, open_packed, rewind, text_of)
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from cpython.mem cimport PyMem_Free, PyMem_Malloc
from libc.math cimport INFINITY
from libc.string cimport memcmp, memcpy

from cluster.collections.hash import Hash
from cluster.collections.set import Set
from cluster.collections.stream import LEAST
from cluster.errors import NeedsDisk, WrongType

cdef enum:
    SORTED_IN_PLACE_MAX = 256      # items; insertion sort is quadratic, and only a merge makes such a head
    PREFETCHED_ITEMS = 12
    SIZE_AT = 16                   # in a bytes object, shortly before its text
    FLOOR_AT = 24                  # in the item of a group: see collections/stream.pyx


cdef ListHandle open_list(Database database, const char* key, Py_ssize_t key_bytes):
    """An absent key opens as an empty collection. Raises NeedsDisk and WrongType, as the next two do."""
    cdef ListHandle handle = ListHandle.__new__(ListHandle)
    handle.size = -1
    handle.open(database, key, key_bytes, c"l", None)
    return handle


cdef StreamHandle open_stream(Database database, const char* key, Py_ssize_t key_bytes):
    cdef StreamHandle handle = StreamHandle.__new__(StreamHandle)
    handle.open(database, key, key_bytes, c"x", None)
    handle.read_state()
    return handle


cdef SortedSetHandle open_sorted_set(Database database, const char* key, Py_ssize_t key_bytes,
                                     list names=None):
    """The members in `names` are read from the disk together."""
    cdef SortedSetHandle handle = SortedSetHandle.__new__(SortedSetHandle)
    handle.open(database, key, key_bytes, c"z", names)
    return handle


@cython.no_gc
cdef class Handle:
    cdef int open(self, Database database, const char* key, Py_ssize_t key_bytes, uint8_t tag,
                  list names) except -1:
        self.database, self.key, self.tag, self.is_found = database, key[:key_bytes], tag, True
        if names is None or len(names) < 2:
            self.value = database.recent_large(key, key_bytes, tag)
            if self.value is not None:
                return 0
        cdef int answer = database.find_of_any_type(key, key_bytes, &self.head)
        if answer == PENDING:              # also where a Database has just learned that the key is large
            self.value = database.recent_large(key, key_bytes, tag)
            if self.value is None:
                raise NeedsDisk
        elif answer == ABSENT:
            self.is_found = False
            open_nothing(&self.packed)
        elif not is_head(&self.head) or self.head.value[2] != tag:
            raise WrongType
        elif not open_packed(&self.head, database.shared.clock.now_ms, &self.packed) or (
                self.packed.stored > SORTED_IN_PLACE_MAX):
            self.value = database.collection(self.key, kind_of(tag), names)
        return 0

    cdef int detach(self) except -1:
        """Copy what is borrowed from the Database. Call it before the first read."""
        if self.is_found and self.value is None:
            self.head_copy = self.head.value[:self.head.value_bytes]
            self.head.value = PyBytes_AS_STRING(self.head_copy)
            open_packed(&self.head, self.database.shared.clock.now_ms, &self.packed)
        return 0

    cdef int keep(self) except -1:
        """Write the changes, as `Database.keep` does. The handle is of no use afterwards."""
        if self.value is None and (self.changes is None or self.database.keep_packed(
                self.key, self.tag, &self.head if self.is_found else NULL, self.changes, self.added)):
            return 0
        return self.database.keep(self.key, self.load())

    cdef int note(self, bytes subkey, bytes value) except -1:
        if self.changes is None:
            self.changes = {}
        self.changes[subkey] = value
        return 0

    cdef Collection load(self):
        """Go on with the value as an object, which takes over the changes so far."""
        if self.value is None:
            self.value = self.database.collection(self.key, kind_of(self.tag))
            if self.changes is not None:
                for subkey, value in self.changes.items():
                    self.replay(subkey, value)
        return self.value

    cdef int replay(self, bytes subkey, bytes value) except -1:
        """Set an item of the value, or remove it with None."""
        raise NotImplementedError

    cdef int seek(self, Tree tree, Py_ssize_t rank) except -1:
        """Move `place` to a rank that exists. A neighbour costs one step."""
        cdef Py_ssize_t direction = rank - self.place_rank if self.place.leaf != NULL else 0
        if direction == 1:
            step(&self.place)
        elif direction == -1:
            step_back(&self.place)
        else:
            self.place.leaf = NULL
        if self.place.leaf == NULL:
            self.place = tree.at(rank)
            if self.place.leaf != NULL:
                prefetch_around(self.place, self.tag == c"z")
        if self.place.leaf == NULL:
            raise IndexError(rank)
        self.place_rank = rank
        return 0


@cython.no_gc
cdef class SequenceHandle(Handle):
    """What lists and streams have in common: elements in the order of their subkeys."""

    def __dealloc__(self):
        PyMem_Free(self.buffer)

    cdef Tree tree(self):
        return (<List>self.value).tree if self.tag == c"l" else (<Stream>self.value).entries.tree

    cdef Py_ssize_t length(self) except -1:
        if self.value is not None:
            return self.tree().size
        if self.size < 0:
            self.size = count_items(&self.packed)
        return self.size

    cdef int expect(self, Py_ssize_t count) except -1:
        """Raise StoreError if so many elements do not fit in memory together."""
        return 0 if self.value is None else self.tree().expect(count)

    cdef Element at(self, Py_ssize_t index) except *:
        """Return the element at an index that exists. It is good until the next call."""
        if self.value is None:
            self.arrange()
            return self.elements[index]
        self.seek(self.tree(), index)
        return Element(input_of(<bytes>item_at(self.place).text), input_of(<bytes>item_at(self.place).value))

    cdef int arrange(self) except -1:
        """Sort the elements of a head. Most were pushed at an end, and take two comparisons here."""
        cdef Element element
        cdef Py_ssize_t size = 0, at
        if self.elements != NULL:
            return 0
        self.buffer = <Element*>allocate(2 * self.packed.stored * sizeof(Element))
        cdef Element* first = self.buffer + self.packed.stored
        rewind(&self.packed)
        while next_item(&self.packed, &element.name, &element.value):
            if self.tag == c"x":
                if not is_entry(element.name):
                    continue
                element.name.at += 1
            if size and compare(element.name, first.name) < 0:
                first -= 1
                at = 0
            else:
                at = size
                while at and compare(element.name, first[at - 1].name) < 0:
                    first[at] = first[at - 1]
                    at -= 1
            first[at] = element
            size += 1
        self.elements, self.size = first, size
        return 0


@cython.final
@cython.no_gc
cdef class ListHandle(SequenceHandle):
    cdef int push(self, bytes value, bint left) except -1:
        cdef bytes position = self.database.new_position(left)
        if self.value is not None:
            return (<List>self.value).store(position, value)
        self.size = self.length() + 1
        return self.note(position, value)

    cdef bytes pop(self, bint left):
        """Remove the value at an end and return it, or None if the list is empty."""
        if self.value is not None:
            return (<List>self.value).pop(left) if (<List>self.value).tree.size else None
        if not self.is_found:
            return None
        self.arrange()
        if not self.size:
            return None
        cdef bytes value = text_of(self.elements[0 if left else self.size - 1].value)
        self.cut(1, left)
        return value

    cdef int cut(self, Py_ssize_t count, bint left) except -1:
        """Remove so many values at an end. The list has at least that many."""
        cdef Py_ssize_t _i
        self.expect(count)
        for _i in range(count):
            if self.value is not None:
                (<List>self.value).pop(left)
                continue
            self.arrange()
            self.size -= 1
            self.note(text_of(self.elements[0 if left else self.size].name), None)
            self.elements += left
        return 0

    cdef int replay(self, bytes subkey, bytes value) except -1:
        if value is None:
            return (<List>self.value).discard(subkey)
        return (<List>self.value).store(subkey, value)


@cython.final
@cython.no_gc
cdef class StreamHandle(SequenceHandle):
    """Its elements are the entries, with their ids as names. Groups are used through `stream`."""

    cdef int read_state(self) except -1:
        """Of a head, work out what `Stream.take` does."""
        cdef Input subkey, value
        if self.value is not None:
            self.exists, self.last_id = (<Stream>self.value).exists, (<Stream>self.value).last_id
            return 0
        self.deleted_id = LEAST
        cdef const uint8_t* last_id = input_of(self.deleted_id).at
        cdef const uint8_t* id
        rewind(&self.packed)
        while next_item(&self.packed, &subkey, &value):
            if is_entry(subkey):
                self.size += 1
                id = subkey.at + 1
            elif subkey.end - subkey.at == 1 and subkey.at[0] == c"i" and value.end - value.at == STATE_BYTES:
                self.exists, id = True, value.at
                self.entries_added = number_at(<const char*>value.at + ID_BYTES, 8)
                self.deleted_id = text_of(Input(value.end - ID_BYTES, value.end))
            elif subkey.at < subkey.end and subkey.at[0] == c"g" and (
                    value.end - value.at == FLOOR_AT + ID_BYTES
                    and memcmp(value.at + FLOOR_AT, value.at, ID_BYTES) < 0):
                id = value.at
            else:
                continue
            if memcmp(id, last_id, ID_BYTES) > 0:
                last_id = id
        self.last_id = text_of(Input(last_id, last_id + ID_BYTES))
        self.entries_added = max(self.entries_added, <uint64_t>self.size)
        return 0

    cdef Stream stream(self):
        return <Stream>self.load()

    cdef Py_ssize_t rank(self, bytes id, bint inclusive) except -1:
        """Return how many entries stand before an id, itself included if wanted."""
        cdef Py_ssize_t rank = 0
        if self.value is not None:
            return (<Stream>self.value).entries.rank(id, inclusive)
        self.arrange()
        while rank < self.size and compare(self.elements[rank].name, input_of(id)) < inclusive:
            rank += 1
        return rank

    cdef int add(self, bytes id, bytes entry) except -1:
        """Add an entry, as `packed` encodes it, behind all others."""
        if self.value is not None:
            return (<Stream>self.value).add_entry(id, entry)
        self.size += 1
        self.entries_added += 1
        self.last_id = id
        self.note(subkey_of(id), entry)
        return self.note(b"i", encoded_state(id, self.entries_added, self.deleted_id))

    cdef int trim(self, Py_ssize_t count) except -1:
        """Remove the first `count` entries. This may follow `add`."""
        cdef Py_ssize_t i, size = self.size
        if self.value is not None or count == size:
            self.stream().trim(count)
            return 0
        if self.entries_added == <uint64_t>size:
            self.note(b"i", encoded_state(self.last_id, self.entries_added, self.deleted_id))
        self.arrange()
        for i in range(count):
            self.note(subkey_of(text_of(self.elements[i].name)), None)
        self.size = size - count
        return 0

    cdef int replay(self, bytes subkey, bytes value) except -1:
        if value is None:
            (<Stream>self.value).entries.remove(subkey[1:])
        else:
            self.value.take([(subkey, value)])
        self.value.changed[subkey] = value
        return 0


@cython.final
@cython.no_gc
cdef class SortedSetHandle(Handle):
    """Scores are floats, and None stands for no member. Ranks are those of collections/sorted_set.pyx."""

    def __dealloc__(self):
        PyMem_Free(self.members)

    # -- by member ----------------------------------------------------------------------------

    cdef object score(self, bytes member):
        cdef Input value
        if self.value is not None:
            return (<SortedSet>self.value).score(member)
        if self.changes is not None and member in self.changes:
            stored = self.changes[member]
            return None if stored is None else score_in(input_of(stored))
        if not find_item(&self.packed, PyBytes_AS_STRING(member), PyBytes_GET_SIZE(member), &value):
            return None
        return score_in(value)

    cdef int put(self, bytes member, object old, double score, bint adds) except -1:
        """Give a member whose score is `old` another one. `adds`: it is that score and something more."""
        if self.value is not None:
            return (<SortedSet>self.value).change(member, old, score, adds)
        if adds:
            self.added = {member}          # ZINCRBY names a single member
        return self.note(member, as_stored(score))

    cdef int remove(self, bytes member, object old) except -1:
        """Remove a member whose score is `old`."""
        if self.value is not None:
            return (<SortedSet>self.value).discard(member, old)
        return self.note(member, None)

    cdef int replay(self, bytes subkey, bytes value) except -1:
        if value is None:
            return (<SortedSet>self.value).remove(subkey)
        return (<SortedSet>self.value).put(subkey, score_in(input_of(value)), self.added is not None)

    # -- by rank ------------------------------------------------------------------------------

    cdef Py_ssize_t length(self) except -1:
        if self.value is not None:
            return (<SortedSet>self.value).fields.size()
        self.list_members()
        return self.size

    cdef Py_ssize_t rank(self, bytes member, double score) except -1:
        """Return the rank of a member that has this score."""
        cdef Member sought = Member(score, input_of(member))
        cdef Py_ssize_t i, rank = 0
        if self.value is not None:
            return (<SortedSet>self.value).rank(member, score)
        for i in range(self.length()):
            rank += is_before(&self.members[i], &sought)
        return rank

    cdef Py_ssize_t below(self, double score, bint inclusive) except -1:
        """Return how many members have a lower score, or one up to it."""
        cdef Py_ssize_t i, count = 0
        if score == (INFINITY if inclusive else -INFINITY):
            return self.length() if inclusive else 0
        if self.value is not None:
            return (<SortedSet>self.value).below(score, inclusive)
        for i in range(self.length()):
            count += self.members[i].score <= score if inclusive else self.members[i].score < score
        return count

    cdef Py_ssize_t before(self, bytes member, bint inclusive) except -1:
        """Return how many members stand before these bytes, where all have one score. Where they have not,
        the search goes by the members all the same, as Redis's does."""
        cdef Py_ssize_t low = 0, high = self.length(), middle
        while low < high:
            middle = (low + high) >> 1
            if compare(self.at(middle).name, input_of(member)) < inclusive:
                low = middle + 1
            else:
                high = middle
        self.place.leaf = NULL             # other searches may follow, and unload its segment
        return low

    cdef int expect(self, Py_ssize_t count) except -1:
        """Raise StoreError if so many members do not fit in memory together."""
        return 0 if self.value is None else (<SortedSet>self.value).ordered().expect(count)

    cdef Member at(self, Py_ssize_t rank) except *:
        """Return the member of a rank that exists. It is good until the next call."""
        if self.value is not None:
            self.seek((<SortedSet>self.value).ordered(), rank)
            return Member(score_of(item_at(self.place)), input_of(<bytes>item_at(self.place).text))
        if not self.is_sorted:
            self.list_members()
            sort_members(self.members, self.size)
            self.is_sorted = True
        return self.members[rank]

    cdef list slice(self, Py_ssize_t rank, Py_ssize_t count, bint backwards):
        """Return [(member, score), ...] of `count` ranks that exist, upwards or back towards 0."""
        cdef Member member
        cdef list found = []
        if self.value is not None:
            return (<SortedSet>self.value).slice(rank, count, backwards)
        if count == 1 and (rank == 0 or rank == self.length() - 1):
            self.list_members()
            member = outermost(self.members, self.size, rank == 0)
            return [(text_of(member.name), member.score)]
        while len(found) < count:
            member = self.at(rank - len(found) if backwards else rank + len(found))
            found.append((text_of(member.name), member.score))
        return found

    cdef list first_from(self, double score, bint is_excluded, Py_ssize_t count):
        """Return [(member, score), ...] of the first `count` members from a score on, or None if it is
        cheaper to go by their ranks."""
        if self.value is None:
            return None
        return (<SortedSet>self.value).ordered().first_from(number_of(score) + is_excluded, count)

    cdef int list_members(self) except -1:
        """List the members of a head, in any order."""
        cdef Input name, value
        if self.members != NULL or not self.is_found:
            return 0
        self.members = <Member*>allocate(self.packed.stored * sizeof(Member))
        rewind(&self.packed)
        while next_item(&self.packed, &name, &value):
            self.members[self.size] = Member(score_in(value), name)
            self.size += 1
        return 0


cdef void prefetch_around(Place place, bint is_member) noexcept:
    """Items that came in random order lie all over the heap, so each would be a cache miss of its own. Ranges
    are mostly read upwards, or else from the end."""
    cdef int i, first = max(0, min(place.index, place.leaf.count - PREFETCHED_ITEMS))
    for i in range(first, min(first + PREFETCHED_ITEMS, place.leaf.count)):
        prefetch_line(<char*>(place.leaf.items[i].text if is_member else place.leaf.items[i].value) + SIZE_AT)


cdef inline double score_of(const Item* item) except? -1:
    """Return the score of an item of the order from its number, where only the sign of 0 is lost."""
    cdef uint64_t bits = item.number ^ (<uint64_t>1 << 63) if item.number >> 63 else ~item.number
    cdef double score
    memcpy(&score, &bits, sizeof(double))
    return score if bits else <double><object>item.value


cdef inline object kind_of(uint8_t tag):
    if tag == c"h" or tag == c"s":
        return Hash if tag == c"h" else Set
    return List if tag == c"l" else SortedSet if tag == c"z" else Stream


cdef inline void* allocate(size_t size) except NULL:
    cdef void* memory = PyMem_Malloc(size)
    if memory == NULL:
        raise MemoryError
    return memory


cdef inline Input input_of(bytes text) noexcept:
    cdef const uint8_t* start = <const uint8_t*>PyBytes_AS_STRING(text)
    return Input(start, start + PyBytes_GET_SIZE(text))


cdef inline bint is_entry(Input subkey) noexcept:
    return subkey.end - subkey.at == 1 + ID_BYTES and subkey.at[0] == c"x"


cdef inline double score_in(Input value) except? -1:
    cdef double score
    if value.end - value.at != sizeof(double):
        raise ValueError("a stored score has eight bytes")
    memcpy(&score, value.at, sizeof(double))
    return score


cdef inline int compare(Input one, Input other) noexcept:
    """Return a number below 0 if `one` stands before `other`, and 0 if they are equal."""
    cdef Py_ssize_t size = one.end - one.at, other_size = other.end - other.at
    cdef int difference = memcmp(one.at, other.at, min(size, other_size))
    return difference if difference else (size > other_size) - (size < other_size)


cdef inline bint is_before(const Member* one, const Member* other) noexcept:
    return one.score < other.score or (one.score == other.score and compare(one.name, other.name) < 0)


cdef void sort_members(Member* members, Py_ssize_t count) noexcept:
    cdef Member member
    cdef Py_ssize_t i, at
    for i in range(1, count):
        member, at = members[i], i
        while at and is_before(&member, &members[at - 1]):
            members[at] = members[at - 1]
            at -= 1
        members[at] = member


cdef Member outermost(const Member* members, Py_ssize_t count, bint lowest) noexcept:
    cdef Py_ssize_t i, found = 0
    for i in range(1, count):
        if is_before(&members[i], &members[found]) == lowest:
            found = i
    return members[found]
