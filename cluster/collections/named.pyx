"""What hashes, sets and sorted sets have in common: items that are found by name."""


cdef class Named(Collection):
    """A name is a field or a member."""

    def __cinit__(self):
        self.fields = Fields()

    def take(self, items):
        self.fields.take(items)

    def attach(self, list trees):
        self.fields.attach(trees[0])

    def __len__(self):
        return self.fields.size()

    def __contains__(self, bytes name):
        return self.fields.has(name)

    cpdef bint remove(self, bytes name) except -1:
        """Whether it was there."""
        if not self.fields.remove(name):
            return False
        self.changed[name] = None
        return True

    def at(self, Py_ssize_t index):
        """(name, what belongs to it) number `index`, for drawing lots."""
        return self.fields.at(index)

    def scan(self, cursor, count):
        """(next cursor, [(name, what belongs to it), ...]): see Fields.scan."""
        return self.fields.scan(cursor, count)
