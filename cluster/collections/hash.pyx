"""Hashes. Stored: field -> value."""

from cluster.collections.fields cimport NAMES, PAIRS, VALUES


cdef class Hash(Named):
    name, tag = "hash", b"h"

    cpdef bytes get(self, bytes field):
        """The value, None without one."""
        return self.fields.get(field)

    cpdef bint set(self, bytes field, bytes value, bint adds=False) except -1:
        """Whether the field is new. `adds`: the value is the number that was there and something more."""
        self.note(field, value, adds)
        return self.fields.put(field, value)

    def names(self):
        return self.fields.items(NAMES)

    def values(self):
        return self.fields.items(VALUES)

    def items(self):
        return self.fields.items(PAIRS)
