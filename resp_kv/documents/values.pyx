"""The values of a document, as ranges of its compact text.

Finding one member of 100 KB by skipping over the others takes a tenth of the time of parsing them. Nothing
here validates: text.py has done that before the text was stored. Any other bytes give some result, and are
never read beyond their end.

All work is charged to the Budget of the command, which is how a path that would run for long is stopped.
"""

cimport cython
from cpython.bytearray cimport PyByteArray_AS_STRING
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport INT64_MAX, int64_t
from libc.string cimport memcmp, memcpy

from itertools import islice

from resp_kv.errors import CommandError

DEPTH_MAX = 128                    # arrays and objects around a value


@cython.final
cdef class Budget:
    """The steps that one command may still take, and the memory that it may use at a time.
    `patterns` has the regular expressions for whose compiling it has paid, or is None.

    Compiled code counts in `work`, whose unit is the time of skipping one byte."""

    def __init__(self, int64_t steps_max, int64_t bytes_max):
        self.steps_max, self.bytes_max = steps_max, bytes_max
        self.work_left = min(steps_max, INT64_MAX // (2 * BYTES_PER_STEP)) * BYTES_PER_STEP

    def allow_bytes(self, Py_ssize_t size):
        """Add the work of skipping so many bytes to what the command may take."""
        self.work_left += size

    cdef int refuse(self) except -1:
        raise CommandError(f"ERR the command would take more than {self.steps_max} steps "
                           "(directive json-max-steps); nothing was changed")

    cpdef int spend(self, int64_t steps) except -1:
        return charge(self, steps * BYTES_PER_STEP)

    cpdef int spend_bytes(self, Py_ssize_t size) except -1:
        return self.spend(1 + size // BYTES_PER_STEP)

    cpdef int check_memory(self, int64_t size) except -1:
        if size > self.bytes_max:
            raise CommandError(f"ERR so many JSON values would take more than {self.bytes_max} bytes of "
                               "memory (directive max-expanded-bytes); nothing was changed")
        return 0


@cython.no_gc
cdef class Value:
    """It lies from `start` to `end` of the `document`, inside `depth` containers. `member_start` is where its
    name begins, or `start` if it has none."""

    @property
    def text(self):
        self.budget.spend_bytes(self.end - self.start)
        return self.document[self.start:self.end]

    @property
    def type(self):
        """Its name as JSON.TYPE gives it."""
        cdef const char* text = self.document
        cdef Py_ssize_t at
        cdef char first = text[self.start]
        if first == c"{":
            return "object"
        if first == c"[":
            return "array"
        if first == c'"':
            return "string"
        if first == c"n":
            return "null"
        if first == c"t" or first == c"f":
            return "boolean"
        for at in range(self.start, self.end):
            if text[at] == c"." or text[at] == c"e":
                return "number"
        return "integer"

    def child(self, step):
        """Return the member with a name, which is given as JSON text, or the element at an index. Return None
        if there is none."""
        return None

    def descendant(self, tuple steps):
        """Return the value that `child` finds step by step, or None."""
        value = self
        for step in steps:
            if (value := value.child(step)) is None:
                break
        return value


@cython.final
cdef class Object(Value):
    def child(self, step):
        if type(step) is not bytes:
            return None
        cdef bytes name = step
        cdef const char* text = self.document
        cdef Py_ssize_t at = self.start + 1, start, size = len(name)
        while at < self.end - 1:
            start = min(string_end(text, at, self.end) + 1, self.end)
            if start - at == size + 1 and memcmp(text + at, <const char*>name, size) == 0:
                self.budget.spend_bytes(at - self.start)
                return value_at(self, at, start)
            at = value_end(text, start, self.end) + 1
        self.budget.spend_bytes(self.end - self.start)
        return None

    def __len__(self):
        return count_children(self)

    def items(self):
        """Yield (name as JSON text, Value) of each member."""
        cdef Py_ssize_t at = self.start + 1, start
        cdef Value value
        while at < self.end - 1:
            start = min(string_end(self.document, at, self.end) + 1, self.end)
            self.budget.spend_bytes(start - at)
            value = value_at(self, at, start)
            yield self.document[at:start - 1], value
            at = value.end + 1


@cython.final
cdef class Array(Value):
    def child(self, step):
        """As in Redis, an index before the first element stands for that one."""
        if type(step) is bytes:
            return None
        cdef Py_ssize_t index = min(step, self.end) if step >= 0 else max(0, step + len(self))
        cdef Py_ssize_t at = self.start + 1
        while index and at < self.end - 1:
            at = value_end(self.document, at, self.end) + 1
            index -= 1
        self.budget.spend_bytes(at - self.start)
        return value_at(self, at, at) if at < self.end - 1 else None

    def __len__(self):
        return count_children(self)

    def __iter__(self):
        cdef Py_ssize_t at = self.start + 1
        cdef Value value
        while at < self.end - 1:
            value = value_at(self, at, at)
            yield value
            at = value.end + 1

    def elements(self, slice part):
        """Return an iterator over a slice, whose step is positive."""
        start, stop, step = part.indices(len(self))
        return islice(self, start, stop, min(step, self.end))


def root_of(bytes document not None, Budget budget not None, Py_ssize_t depth=0):
    """Return the Value that a whole text is. It may be cut out of a document, at that depth."""
    return make_value(document, budget, 0, 0, len(document), depth)


def size_of(list values not None):
    """Return the sum of the lengths of their texts."""
    cdef Py_ssize_t size = 0
    cdef Value value
    for value in values:
        size += value.end - value.start
    return size


def array_of(list values not None):
    """Return the text of an array with these elements."""
    if not values:
        return b"[]"
    cdef Value value = values[0]
    cdef Py_ssize_t at = 0, size = size_of(values) + len(values) + 1
    value.budget.spend_bytes(size)
    cdef bytes result = PyBytes_FromStringAndSize(NULL, size)
    cdef char* text = PyBytes_AS_STRING(result)
    for value in values:
        text[at] = c"," if at else c"["
        memcpy(text + at + 1, PyBytes_AS_STRING(value.document) + value.start, value.end - value.start)
        at += 1 + value.end - value.start
    text[at] = c"]"
    return result


def measure(bytes text not None, Py_ssize_t depth_max):
    """Return about how many names and values a text has, and the position of the first bracket that opens
    more than `depth_max` containers, or -1. The text may have blanks, and need not be valid."""
    cdef const char* start = text
    cdef Py_ssize_t at = 0, end = len(text), depth = 0, count = 1
    cdef char letter
    while at < end:
        letter = start[at]
        if letter == c'"':
            at = string_end(start, at, end)
            continue
        if letter == c"[" or letter == c"{":
            depth += 1
            count += 1
            if depth > depth_max:
                return count, at
        elif letter == c"]" or letter == c"}":
            depth -= 1
        elif letter == c"," or letter == c":":
            count += 1
        at += 1
    return count, -1


def without_plus_signs(bytes text not None):
    """Return a compact text whose exponents have no plus sign."""
    cdef const char* start = text
    cdef Py_ssize_t at = 0, end = len(text), copied = 0
    cdef bytearray result = bytearray()
    while at < end:
        if start[at] == c'"':
            at = string_end(start, at, end)
            continue
        if start[at] == c"+":
            append(result, start + copied, at - copied)
            copied = at + 1
        at += 1
    append(result, start + copied, end - copied)
    return bytes(result)


def formatted(bytes text not None, bytes indent not None, bytes newline not None, bytes space not None,
              Py_ssize_t bytes_max):
    """Return a compact text with a line for each member and element, or None if that is longer than
    `bytes_max`."""
    cdef const char* start = text
    cdef Py_ssize_t at = 0, following, end = len(text), depth = 0
    cdef bytearray result = bytearray()
    cdef char letter
    cdef bint opens
    while at < end:
        letter = start[at]
        opens = letter == c"[" or letter == c"{"
        following = string_end(start, at, end) if letter == c'"' else at + 1
        if opens and following < end and is_closing(start[following]):
            following, opens = following + 1, False
        depth += opens - is_closing(letter)
        if len(result) + depth * len(indent) > bytes_max:
            return None
        if is_closing(letter):
            begin_line(result, newline, indent, depth)
        append(result, start + at, following - at)
        if opens or letter == c",":
            begin_line(result, newline, indent, depth)
        elif letter == c":":
            append(result, space, len(space))
        at = following
    return PyBytes_FromStringAndSize(PyByteArray_AS_STRING(result), len(result))


cdef int begin_line(bytearray result, bytes newline, bytes indent, Py_ssize_t depth) except -1:
    append(result, newline, len(newline))
    for _ in range(depth if indent else 0):
        append(result, indent, len(indent))
    return 0


cdef Value value_at(Value parent, Py_ssize_t member_start, Py_ssize_t start):
    cdef Py_ssize_t end = value_end(parent.document, start, parent.end)
    parent.budget.spend_bytes(end - start)
    return make_value(parent.document, parent.budget, member_start, start, end, parent.depth + 1)


cdef Value make_value(bytes document, Budget budget, Py_ssize_t member_start, Py_ssize_t start,
                      Py_ssize_t end, Py_ssize_t depth):
    cdef char first = PyBytes_AS_STRING(document)[start]
    cdef Value value
    if first == c"{":
        value = Object.__new__(Object)
    elif first == c"[":
        value = Array.__new__(Array)
    else:
        value = Value.__new__(Value)
    value.document, value.budget, value.depth = document, budget, depth
    value.member_start, value.start, value.end = member_start, start, end
    return value


cdef Py_ssize_t count_children(Value container) except -1:
    """A member ends where an element would, since `value_end` passes its name and its colon."""
    cdef Py_ssize_t at = container.start + 1, count = 0
    container.budget.spend_bytes(container.end - container.start)
    while at < container.end - 1:
        at = value_end(container.document, at, container.end) + 1
        count += 1
    return count
