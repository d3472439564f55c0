"""Hashes. Stored: field -> value."""

from cluster.collections.fields cimport NAMES, PAIRS, VALUES
from cluster.versions.value_types import HASH

DEADLINE_MARKER = b"\xfe\x9b\x00deadline\xe3"       # with which the name of a stored deadline begins


cdef class Hash(Named):
    """`is_searched`: expiring_hash.pyx has found no field in it that looks like a stored deadline, and none
    with the marker has been set since. It lasts as long as this object: for a large hash, many commands."""

    name, tag = HASH.name, HASH.tag

    cpdef bytes get(self, bytes field):
        """The value, None without one."""
        return self.fields.get(field)

    cpdef bint set(self, bytes field, bytes value, bint adds=False) except -1:
        """Whether the field is new. `adds`: the value is the number that was there and something more."""
        if self.is_searched and field.startswith(DEADLINE_MARKER):
            self.is_searched = False
        self.note(field, value, adds)
        return self.fields.put(field, value)

    def names(self):
        return self.fields.items(NAMES)

    def values(self):
        return self.fields.items(VALUES)

    def items(self):
        return self.fields.items(PAIRS)
