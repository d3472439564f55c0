"""Sets. Stored: member -> nothing."""

from cluster.collections.fields cimport NAMES
from cluster.versions.value_types import SET
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE

cdef enum:
    NUMBERS_MAX = 512
    DIGITS_MAX = 18


cdef class Set(Named):
    name, tag = SET.name, SET.tag

    cpdef bint add(self, bytes member) except -1:
        """Whether it is new."""
        if self.fields.has(member):
            return False
        self.changed[member] = b""
        return self.fields.put(member, b"")

    def members(self):
        return as_redis_has_them(self.fields.items(NAMES))

    def at(self, Py_ssize_t index):
        """Member number `index`, for drawing lots."""
        return self.fields.at(index)[0]

    def scan(self, cursor, count):
        """(next cursor, [member, ...]): see Fields.scan."""
        following, found = self.fields.scan(cursor, count)
        return following, as_redis_has_them([member for member, _ in found])


cdef list as_redis_has_them(list members):
    """A few whole numbers stand in their order."""
    cdef bytes member
    if len(members) > NUMBERS_MAX:
        return members
    for member in members:
        if not is_number(PyBytes_AS_STRING(member), PyBytes_GET_SIZE(member)):
            return members
    members.sort(key=int)
    return members


cdef bint is_number(const char* text, Py_ssize_t size) noexcept:
    """Whether it is a whole number as it would be printed, below 10^18."""
    cdef Py_ssize_t first = size > 1 and text[0] == b"-", i
    if not first < size <= DIGITS_MAX or (text[first] == b"0" and size > 1):
        return False
    for i in range(first, size):
        if not b"0" <= text[i] <= b"9":
            return False
    return True
