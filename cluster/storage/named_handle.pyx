"""A hash or a set as one compiled command uses it, whatever its size. handles.pyx has the rules for handles.

Both types are items that are found by name: a set is a hash whose values are empty. The calls go to an object
if the collection is large, or if it is a hash with field deadlines, and to the bytes of its head otherwise.
Reads by name see the command's changes. All other reads come before the first write.
"""

cimport cython
from cluster.collections.collection cimport Collection
from cluster.collections.fields cimport NAMES, VALUES
from cluster.collections.hash cimport Hash
from cluster.collections.named cimport Named
from cluster.collections.set cimport Set, is_number
from cluster.storage.database cimport count_found
from cluster.storage.store cimport ABSENT, PENDING
from cluster.versions.head cimport is_head
from cluster.versions.packed cimport Packed, count_items, find_item, next_item, open_packed, rewind, text_of
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.string cimport memcmp

from cluster.errors import NeedsDisk, WrongType


cdef NamedHandle open_named(Database database, const char* key, Py_ssize_t key_bytes, uint8_t tag):
    """Open a hash (`tag` h) or a set (s). An absent key opens empty. Raises NeedsDisk and WrongType."""
    cdef NamedHandle handle = NamedHandle.__new__(NamedHandle)
    handle.open(database, key, key_bytes, tag, None)
    return handle


cdef NamedHandle read_named(Database database, const char* key, Py_ssize_t key_bytes, uint8_t tag):
    """`open_named` for a read. A key of another type counts as a hit, as in Redis."""
    try:
        return open_named(database, key, key_bytes, tag)
    except WrongType:
        count_found(database, 1, 1)
        raise


cdef object read_item(Database database, const char* key, Py_ssize_t key_bytes, uint8_t tag,
                      const char* name, Py_ssize_t name_bytes, Input* value):
    """Look up one field or member, and count the hit or miss of the key. A handle would cost as much as the
    lookup itself. Return None if there is no such item. Otherwise `value` is good while the caller holds the
    result, until the next call of the Database. Raises NeedsDisk and WrongType."""
    cdef Collection whole = database.recent_large(key, key_bytes, tag)
    cdef Row head
    cdef Packed packed
    cdef int answer
    if whole is None:
        answer = database.find_of_any_type(key, key_bytes, &head)
        if answer == ABSENT:
            count_found(database, 0, 1)
            return None
        if answer == PENDING:              # also where a Database has just learned that the key is large
            whole = database.recent_large(key, key_bytes, tag)
            if whole is None:
                raise NeedsDisk
        elif not is_head(&head) or head.value[2] != tag:
            count_found(database, 1, 1)
            raise WrongType
        elif open_packed(&head, database.shared.clock.now_ms, &packed):
            count_found(database, 1, 1)
            return database if find_item(&packed, name, name_bytes, value) else None
        else:
            whole = database.collection(key[:key_bytes], Hash if tag == c"h" else Set)
    cdef bytes found = value_in(whole, tag, name[:name_bytes])
    count_found(database, 1, 1)
    if found is not None:
        value[0] = input_of(found)
    return found


def field_of(Database database not None, bytes key not None, bytes field not None):
    """Return the value of a field, or None, also if the key holds no hash. Raises NeedsDisk."""
    cdef NamedHandle handle
    cdef Input value
    try:
        handle = open_named(database, key, len(key), c"h")
    except WrongType:
        return None
    return text_of(value) if handle.get(field, len(field), &value) else None


cdef inline bytes value_in(Collection whole, uint8_t tag, bytes name):
    return (<Hash>whole).get(name) if tag == c"h" else (<Set>whole).fields.get(name)


@cython.final
@cython.no_gc
cdef class NamedHandle(Handle):
    """`__len__` and `at` let it stand for a Set in the functions that draw members."""

    # -- by name ------------------------------------------------------------------------------

    cdef int prefetch(self, list names) except -1:
        """Read several items of a large collection from the disk together."""
        self.value = self.database.collection(self.key, Hash if self.tag == c"h" else Set, names)
        return 0

    cdef bint get(self, const char* name, Py_ssize_t name_bytes, Input* value) except -1:
        """Lend the value of a name until the next call, or return False if there is none."""
        if self.value is not None:
            self.found = value_in(self.value, self.tag, name[:name_bytes])
        elif self.changes is not None and (key := name[:name_bytes]) in self.changes:
            self.found = self.changes[key]
        else:
            return find_item(&self.packed, name, name_bytes, value)
        if self.found is None:
            return False
        value[0] = input_of(self.found)
        return True

    cdef bint has(self, const char* name, Py_ssize_t name_bytes) except -1:
        cdef Input value
        return self.get(name, name_bytes, &value)

    cdef bint put(self, bytes field, bytes value) except -1:
        """Set a field of a hash, and return whether it is new."""
        if self.value is not None:
            self.database.check_pair(len(self.key), len(field) + len(value))
            return (<Hash>self.value).set(field, value)
        cdef bint is_new = not self.has(field, len(field))
        self.note(field, value)
        return is_new

    cdef int put_sum(self, bytes field, bytes number) except -1:
        """Set a field to its old number plus something, so that both sides of a split add up. The field keeps
        its deadline. This has to be the command's only change."""
        if self.value is not None:
            return (<Hash>self.value).set(field, number, True)
        self.added = {field}
        return self.note(field, number)

    cdef bint add(self, bytes member) except -1:
        """Add a member to a set, and return whether it is new."""
        if self.value is not None:
            self.database.check_pair(len(self.key), len(member))
            return (<Set>self.value).add(member)
        if self.has(member, len(member)):
            return False
        self.note(member, b"")
        return True

    cdef bint remove(self, bytes name) except -1:
        """Return whether it was there."""
        if self.value is not None:
            return (<Named>self.value).remove(name)
        if not self.has(name, len(name)):
            return False
        self.note(name, None)
        return True

    cdef int replay(self, bytes subkey, bytes value) except -1:
        if value is None:
            return (<Named>self.value).remove(subkey)
        if self.tag == c"s":
            return (<Set>self.value).add(subkey)
        return (<Hash>self.value).set(subkey, value, self.added is not None)

    # -- all items ----------------------------------------------------------------------------

    cdef Py_ssize_t length(self) except -1:
        if self.value is not None:
            return len(self.value)
        return count_items(&self.packed) if self.elements == NULL else self.size

    def __len__(self):
        return self.length()

    cdef Py_ssize_t list_items(self, int part) except -1:
        """Prepare `item` for the NAMES, VALUES or PAIRS in the order of replies, and return their number."""
        if self.value is None:
            self.collect()
            if self.tag == c"s":
                sort_if_numbers(self.elements, self.size)
            return self.size
        if self.tag == c"s":
            self.listed = self.value.members()
        elif part == NAMES:
            self.listed = self.value.names()
        elif part == VALUES:
            self.listed = self.value.values()
        else:
            self.listed = self.value.items()
        return len(self.listed)

    cdef Element item(self, Py_ssize_t index) except *:
        """Return one of the listed items. Only the part that was asked for is valid."""
        if self.value is None:
            return self.elements[index]
        item = self.listed[index]
        if type(item) is tuple:
            return Element(input_of((<tuple>item)[0]), input_of((<tuple>item)[1]))
        return Element(input_of(item), input_of(item))

    cpdef bytes at(self, Py_ssize_t index):
        """Return the member of a set that has this index, in an order that stays while nothing changes."""
        if self.value is not None:
            return self.value.at(index)
        self.collect()
        if not 0 <= index < self.size:
            raise IndexError(index)
        return text_of(self.elements[index].name)

    cdef int collect(self) except -1:
        """Fill `elements` with the live items of the head."""
        cdef Element element
        if self.elements != NULL or not self.is_found:
            return 0
        self.memory = PyBytes_FromStringAndSize(NULL, self.packed.stored * sizeof(Element))
        self.elements = <Element*>PyBytes_AS_STRING(self.memory)
        rewind(&self.packed)
        while next_item(&self.packed, &element.name, &element.value):
            self.elements[self.size] = element
            self.size += 1
        return 0


cdef void sort_if_numbers(Element* members, Py_ssize_t count) noexcept:
    """A small set of integers is shown in ascending order, as Redis shows an intset."""
    cdef Element member
    cdef Py_ssize_t i, at
    for i in range(count):
        if not is_number(<const char*>members[i].name.at, members[i].name.end - members[i].name.at):
            return
    for i in range(1, count):
        member, at = members[i], i
        while at and is_less(member.name, members[at - 1].name):
            members[at] = members[at - 1]
            at -= 1
        members[at] = member


cdef inline bint is_less(Input one, Input other) noexcept:
    """Compare two different integers by their digits."""
    cdef bint is_negative = one.at[0] == c"-"
    cdef Py_ssize_t size = one.end - one.at, other_size = other.end - other.at
    if is_negative != (other.at[0] == c"-"):
        return is_negative
    return is_negative != (size < other_size if size != other_size else memcmp(one.at, other.at, size) < 0)


cdef inline Input input_of(bytes text) noexcept:
    cdef const uint8_t* start = <const uint8_t*>PyBytes_AS_STRING(text)
    return Input(start, start + PyBytes_GET_SIZE(text))
