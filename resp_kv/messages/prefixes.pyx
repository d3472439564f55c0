"""Finding the prefixes and the patterns that a name fits, without a look at all the others.

A search costs one lookup for each different length of the prefixes. A pattern is filed under its bytes before
the first special one, so only those that begin with a wildcard are tried for every name.
"""

cimport cython
from resp_kv.pattern cimport fits

import re
from bisect import insort

from resp_kv.shrinking import shrink

LITERAL_START = re.compile(rb"[^*?[\\]{0,256}")


@cython.final
cdef class Prefixes:
    """A set of prefixes, in the order in which they were added."""

    cdef dict prefixes
    cdef dict counts                   # by length
    cdef list lengths                  # sorted

    def __init__(self, prefixes=()):
        self.prefixes = {}
        self.counts = {}
        self.lengths = []
        for prefix in prefixes:
            self.add(prefix)

    def __len__(self):
        return len(self.prefixes)

    def __iter__(self):
        return iter(self.prefixes)

    def add(self, bytes prefix):
        if prefix in self.prefixes:
            return
        self.prefixes[prefix] = None
        if len(prefix) not in self.counts:
            insort(self.lengths, len(prefix))
        self.counts[len(prefix)] = self.counts.get(len(prefix), 0) + 1

    def remove(self, bytes prefix):
        del self.prefixes[prefix]
        shrink(self.prefixes)
        self.counts[len(prefix)] -= 1
        if not self.counts[len(prefix)]:
            del self.counts[len(prefix)]
            self.lengths.remove(len(prefix))

    cpdef list of(self, bytes name, Py_ssize_t start=0):
        """Return those with which `name[start:]` begins."""
        cdef list found = []
        cdef Py_ssize_t length
        for length in self.lengths:
            if start + length > len(name):
                break
            prefix = (<const char*>name)[start:start + length]
            if prefix in self.prefixes:
                found.append(prefix)
        return found


@cython.final
cdef class Patterns:
    """A set of glob patterns. `tries` counts how often one has been compared with a name."""

    cdef Prefixes starts
    cdef dict by_start                 # literal start -> {pattern: the number of its addition}
    cdef Py_ssize_t additions
    cdef readonly Py_ssize_t tries

    def __init__(self, patterns=()):
        self.starts = Prefixes()
        self.by_start = {}
        for pattern in patterns:
            self.add(pattern)

    def add(self, bytes pattern):
        start = LITERAL_START.match(pattern)[0]
        self.starts.add(start)
        self.additions += 1
        self.by_start.setdefault(start, {}).setdefault(pattern, self.additions)

    def remove(self, bytes pattern):
        start = LITERAL_START.match(pattern)[0]
        del self.by_start[start][pattern]
        shrink(self.by_start[start])
        if not self.by_start[start]:
            del self.by_start[start]
            shrink(self.by_start)
            self.starts.remove(start)

    def of(self, bytes name):
        """Return those that a name fits, in the order in which they were added."""
        cdef list found = []
        cdef bytes pattern
        for start in self.starts.of(name):
            for pattern, number in (<dict>self.by_start[start]).items():
                self.tries += 1
                if fits(pattern, len(pattern), name, len(name)):
                    found.append((number, pattern))
        found.sort()
        return [pattern for _, pattern in found]
