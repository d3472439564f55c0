"""Replacing the matches of a path in the text of a document.

Matches may lie inside each other, as those of `$..*` do, or be the same value. Inner ones are then changed
first, and the value around them is changed as they have left it.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.string cimport memcpy

from resp_kv.documents.values cimport Value, append, make_value


def changed(Value root not None, matches, change, check_size):
    """Return the document after `change` of each match, and the results in the order of the matches.
    `check_size` is told the size of the document whenever that grows, and may raise."""
    cdef list results = [None] * len(matches), stack = [Enclosing(root, -1)]
    cdef list starts = [(<Value?>match).start for match in matches]
    cdef list numbers = sorted(range(len(starts)), key=starts.__getitem__, reverse=True)
    cdef Py_ssize_t growth, size = root.end
    cdef Enclosing last
    cdef Value value
    cdef bytes text
    while numbers or len(stack) > 1:
        last = stack[-1]
        if numbers and starts[numbers[-1]] < last.value.end:
            number = numbers.pop()
            stack.append(Enclosing(matches[number], number))
            continue
        stack.pop()
        value = last.current()
        text, results[last.number] = change(value)
        root.budget.spend(1)
        root.budget.spend_bytes(len(text))
        growth = len(text) - (value.end - value.start)
        size += growth
        if growth > 0:
            check_size(size)
        (<Enclosing>stack[-1]).replace(last.value, text)
    return (<Enclosing>stack[0]).current().document, results


@cython.final
@cython.no_gc
cdef class Enclosing:
    """A match whose inner matches are being changed. `built` is its new text up to the position `at`, or
    None before the first of them."""

    cdef Value value
    cdef Py_ssize_t number, at
    cdef bytearray built

    def __init__(self, Value value not None, Py_ssize_t number):
        self.value, self.number, self.at = value, number, value.start

    cdef int replace(self, Value inner, bytes text) except -1:
        assert inner.document is self.value.document
        assert self.at <= inner.start and inner.end <= self.value.end
        if self.built is None:
            self.built = bytearray()
        append(self.built, PyBytes_AS_STRING(inner.document) + self.at, inner.start - self.at)
        append(self.built, text, len(text))
        self.at = inner.end
        return 0

    cdef Value current(self):
        if self.built is None:
            return self.value
        cdef Py_ssize_t done = len(self.built), rest = self.value.end - self.at
        cdef bytes text = PyBytes_FromStringAndSize(NULL, done + rest)
        memcpy(PyBytes_AS_STRING(text), <const char*>self.built, done)
        memcpy(PyBytes_AS_STRING(text) + done, PyBytes_AS_STRING(self.value.document) + self.at, rest)
        return make_value(text, self.value.budget, 0, 0, len(text), self.value.depth)
