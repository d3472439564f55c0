"""Compiled paths, which are evaluated on the text of a document.

A Query is a row of segments. Each applies its selectors to the matches of the one before, and a filter has a
tree of conditions with further segments in it. jsonpath_dialect.py builds these parts.

Until the end, a match is only the place where a value begins. So a container is not skipped before it is
entered, and only the final matches become Python objects. Every loop charges the command's Budget, and so
does the memory of all matches that are held at a time. As in values.pyx, no text is read beyond its end.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING
from cpython.mem cimport PyMem_Free, PyMem_Realloc
from libc.stdint cimport INT32_MAX, int32_t
from libc.string cimport memcmp

from resp_kv.documents.operands cimport (
    EQUAL, GREATER, LESS, UNDECIDED, Operand, kind_of, order_of, order_of_numbers, order_of_strings)
from resp_kv.documents.values cimport (
    BYTES_PER_STEP, Budget, Value, charge, is_closing, is_opening, make_value, string_end, value_end)

from resp_kv.documents.comparisons import is_same
from resp_kv.documents.patterns.searching import finds
from resp_kv.documents.text import scalar

cdef enum:
    MATCH_BYTES = 200              # that a command takes for each match
    VISIT_WORK = 16                # of a selector, or of going to the next child
    CONDITION_WORK = 48            # of a segment, a condition or a comparison
    SEARCHES = 0                   # the operator that has no orders

ORDERS = {"==": EQUAL, "<": LESS, "<=": LESS | EQUAL, ">": GREATER, ">=": GREATER | EQUAL, "=~": SEARCHES}

cdef struct Place:                 # as in a Value
    int32_t member_start, start, depth


@cython.final
cdef class Query:
    """`literals` has the canonical texts to which the Literals of its filters refer."""

    cdef readonly tuple segments, literals

    def __init__(self, tuple segments not None, tuple literals not None):
        self.segments, self.literals = segments, literals

    def find(self, Value root not None):
        """Return the matching Values, in the order of the path."""
        cdef Search search = Search(root, self.literals)
        cdef Matches found = search.follow(self.segments, search.root)
        cdef Py_ssize_t number
        root.budget.check_memory(MATCH_BYTES * found.count)
        return [found.value(number) for number in range(found.count)]


@cython.final
@cython.no_gc
@cython.freelist(8)
cdef class Matches:
    """A list of places in one text."""

    cdef bytes document
    cdef Budget budget
    cdef Place* places
    cdef Py_ssize_t count, capacity

    def __dealloc__(self):
        if self.capacity:
            self.budget.held_bytes -= self.capacity * sizeof(Place)
            PyMem_Free(self.places)

    cdef inline int add(self, Place place) except -1:
        if self.count == self.capacity:
            self.grow(self.capacity + 1)
        self.places[self.count] = place
        self.count += 1
        return 0

    cdef int grow(self, Py_ssize_t added) except -1:
        self.budget.check_memory(self.budget.held_bytes + added * sizeof(Place))
        cdef Place* places = <Place*>PyMem_Realloc(self.places, (self.capacity + added) * sizeof(Place))
        if places == NULL:
            raise MemoryError
        self.places = places
        self.capacity += added
        self.budget.held_bytes += added * sizeof(Place)
        return 0

    cdef inline char kind(self, Py_ssize_t number) noexcept:
        return kind_of(PyBytes_AS_STRING(self.document)[self.places[number].start])

    cdef inline Operand operand(self, Py_ssize_t number) noexcept:
        cdef const char* text = PyBytes_AS_STRING(self.document)
        cdef Py_ssize_t start = self.places[number].start
        return Operand(text + start, value_end(text, start, len(self.document)) - start)

    cdef Value value(self, Py_ssize_t number):
        cdef Place place = self.places[number]
        cdef Py_ssize_t end = place.start + self.operand(number).size
        charge(self.budget, BYTES_PER_STEP + end - place.start)
        return make_value(self.document, self.budget, place.member_start, place.start, end, place.depth)


cdef inline Matches no_matches(bytes document, Budget budget):
    cdef Matches matches = Matches.__new__(Matches)
    matches.document, matches.budget = document, budget
    return matches


@cython.final
@cython.no_gc
cdef class Search:
    """One evaluation of a Query. `constants` has the matches of those terms that do not depend on `@`."""

    cdef bytes document
    cdef const char* text
    cdef Py_ssize_t end
    cdef Place root
    cdef Budget budget
    cdef tuple literals
    cdef dict constants

    def __init__(self, Value root not None, tuple literals not None):
        assert root.end < INT32_MAX
        self.document, self.budget, self.literals = root.document, root.budget, literals
        self.text, self.end = PyBytes_AS_STRING(root.document), root.end
        self.root = Place(root.member_start, root.start, root.depth)
        self.constants = {}

    cdef Matches follow(self, tuple segments, Place start):
        cdef Matches parents, found = no_matches(self.document, self.budget)
        cdef Segment segment
        cdef Py_ssize_t number
        found.add(start)
        for segment in segments:
            charge(self.budget, CONDITION_WORK)
            parents, found = found, no_matches(self.document, self.budget)
            for number in range(parents.count):
                if is_opening(self.text[parents.places[number].start]):
                    segment.apply(self, parents.places[number], found)
            if not found.count:
                break
        return found

    cdef inline bint advance(self, Place parent, Place* child) except -1:
        """Go to the next child of a container, or from the container itself to its first. Return whether
        there is one."""
        cdef Py_ssize_t before = child.start, at = before
        if at != parent.start:
            at = value_end(self.text, at, self.end)
        cdef bint exists = at + 1 < self.end and not (
            is_closing(self.text[at]) or is_closing(self.text[at + 1]))
        if exists:
            child.member_start = at = at + 1
            if self.text[parent.start] == c"{":
                at = min(string_end(self.text, at, self.end) + 1, self.end)
            child.start, child.depth = at, parent.depth + 1
        charge(self.budget, VISIT_WORK + at - before)
        return exists

    cdef Py_ssize_t from_start(self, Place array, Py_ssize_t index) except -1:
        """As in Redis, an index before the first element stands for that one."""
        cdef Place child = array
        if index < 0:
            while self.advance(array, &child):
                index += 1
        return max(index, 0)


@cython.final
cdef class Segment:
    cdef tuple selectors
    cdef bint descends

    def __init__(self, tuple selectors not None, bint descends):
        self.selectors, self.descends = selectors, descends

    cdef int apply(self, Search search, Place parent, Matches found) except -1:
        """A descent visits containers in the order of their opening brackets, so it needs no stack."""
        self.select(search, parent, found)
        if not self.descends:
            return 0
        cdef const char* text = search.text
        cdef Py_ssize_t at = parent.start + 1, depth = parent.depth + 1
        while at < search.end and depth > parent.depth:
            if text[at] == c'"':
                at = string_end(text, at, search.end)
                continue
            if is_opening(text[at]):
                self.select(search, Place(at, at, depth), found)
                depth += 1
            elif is_closing(text[at]):
                depth -= 1
            at += 1
        return charge(search.budget, at - parent.start)

    cdef inline int select(self, Search search, Place parent, Matches found) except -1:
        charge(search.budget, VISIT_WORK * len(self.selectors))
        for selector in self.selectors:
            (<Selector>selector).select(search, parent, found)
        return 0


# -- selectors ---------------------------------------------------------------------------------------

cdef class Selector:
    cdef int select(self, Search search, Place parent, Matches found) except -1:
        """Add the selected children of a container to `found`."""
        raise NotImplementedError


cdef class Name(Selector):
    """The name is given as canonical JSON text."""

    cdef bytes name

    def __init__(self, bytes name not None):
        self.name = name

    cdef int select(self, Search search, Place parent, Matches found) except -1:
        cdef Place child = parent
        cdef Py_ssize_t size = len(self.name)
        while search.text[parent.start] == c"{" and search.advance(parent, &child):
            if (child.start - child.member_start == size + 1
                    and memcmp(search.text + child.member_start, PyBytes_AS_STRING(self.name), size) == 0):
                return found.add(child)
        return 0


cdef class Slice(Selector):
    """Its step is positive."""

    cdef Py_ssize_t start, stop, step

    def __init__(self, slice part not None):
        self.start, self.step = clamped(part.start or 0), clamped(part.step or 1)
        self.stop = INT32_MAX if part.stop is None else clamped(part.stop)

    cdef int select(self, Search search, Place parent, Matches found) except -1:
        if search.text[parent.start] != c"[":
            return 0
        cdef Py_ssize_t wanted = search.from_start(parent, self.start)
        cdef Py_ssize_t index = 0, stop = search.from_start(parent, self.stop)
        cdef Place child = parent
        while wanted < stop and search.advance(parent, &child):
            if index == wanted:
                found.add(child)
                wanted += self.step
            index += 1
        return 0


cdef class Index(Slice):
    """A slice whose step leads beyond every array."""

    def __init__(self, index):
        super().__init__(slice(index, None, INT32_MAX))


cdef object clamped(index):
    return max(-INT32_MAX, min(index, INT32_MAX))


cdef class Children(Selector):
    """A filter, or the wildcard if its condition is None."""

    cdef Condition condition

    def __init__(self, Condition condition):
        self.condition = condition

    cdef int select(self, Search search, Place parent, Matches found) except -1:
        cdef Place child = parent
        while search.advance(parent, &child):
            if self.condition is None or holds(self.condition, search, child):
                found.add(child)
        return 0


# -- conditions --------------------------------------------------------------------------------------

cdef class Condition:
    cdef bint test(self, Search search, Place current) except -1:
        """Return whether it holds if `@` is the `current` value."""
        raise NotImplementedError


cdef inline bint holds(Condition condition, Search search, Place current) except -1:
    charge(search.budget, CONDITION_WORK)
    return condition.test(search, current)


cdef class Not(Condition):
    cdef Condition condition

    def __init__(self, Condition condition not None):
        self.condition = condition

    cdef bint test(self, Search search, Place current) except -1:
        return not holds(self.condition, search, current)


cdef class AnyOf(Condition):
    cdef tuple conditions

    def __init__(self, tuple conditions not None):
        self.conditions = conditions

    cdef bint test(self, Search search, Place current) except -1:
        for condition in self.conditions:
            if holds(condition, search, current):
                return True
        return False


cdef class AllOf(Condition):
    cdef tuple conditions

    def __init__(self, tuple conditions not None):
        self.conditions = conditions

    cdef bint test(self, Search search, Place current) except -1:
        for condition in self.conditions:
            if not holds(condition, search, current):
                return False
        return True


cdef class Term(Condition):
    """One side of a comparison. By itself, it holds if it has a match."""

    cdef Matches matches(self, Search search, Place current):
        raise NotImplementedError

    cdef bint test(self, Search search, Place current) except -1:
        return self.matches(search, current).count > 0


cdef class Literal(Term):
    cdef Py_ssize_t number

    def __init__(self, Py_ssize_t number):
        self.number = number

    cdef Matches matches(self, Search search, Place current):
        cdef Matches found = no_matches(search.literals[self.number], search.budget)
        found.add(Place(0, 0, 0))
        return found


cdef class Relative(Term):
    cdef tuple segments

    def __init__(self, tuple segments not None):
        self.segments = segments

    cdef Matches matches(self, Search search, Place current):
        return search.follow(self.segments, current)


cdef class Absolute(Relative):
    cdef Matches matches(self, Search search, Place current):
        if self not in search.constants:
            search.constants[self] = search.follow(self.segments, search.root)
        return search.constants[self]


cdef class Comparison(Condition):
    """It holds if it does for any match on each side. Values of different types do not compare."""

    cdef Term left, right
    cdef int orders

    def __init__(self, Term left not None, str symbol not None, Term right not None):
        self.left, self.orders, self.right = left, ORDERS[symbol], right

    cdef bint test(self, Search search, Place current) except -1:
        cdef Matches left = self.left.matches(search, current), right = self.right.matches(search, current)
        cdef Py_ssize_t first, second
        for second in range(right.count if left.count else 0):
            for first in range(left.count):
                charge(search.budget, CONDITION_WORK)
                if left.kind(first) != right.kind(second):
                    continue
                if is_opening(left.kind(first)):
                    if self.orders == EQUAL and is_same(left.value(first), right.value(second)):
                        return True
                elif self.holds_for_scalars(left.operand(first), right.operand(second), search.budget):
                    return True
        return False

    cdef bint holds_for_scalars(self, Operand one, Operand other, Budget budget) except -1:
        cdef char kind = kind_of(one.text[0])
        cdef int order
        charge(budget, one.size + other.size)
        if self.orders == SEARCHES:
            return kind == c'"' and finds(other.text[:other.size], parsed(one, budget), budget)
        if kind == c"0":
            order = order_of_numbers(one, other, budget)
        elif kind != c'"':
            order = order_of(one.text[0], other.text[0])
        elif self.orders == EQUAL:
            return one.size == other.size and memcmp(one.text, other.text, one.size) == 0
        else:
            order = order_of_strings(one, other)
        if order == UNDECIDED:
            left, right = parsed(one, budget), parsed(other, budget)
            order = LESS if left < right else GREATER if left > right else EQUAL
        return order & self.orders != 0


cdef object parsed(Operand operand, Budget budget):
    charge(budget, BYTES_PER_STEP + operand.size)
    return scalar(operand.text[:operand.size])
