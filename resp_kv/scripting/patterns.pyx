"""Lua's patterns, for texts on which Lua's own matcher may take for ever.

A repeated item tries every length that it may have, and those behind it do so again for each of them:
`.-.-.-x` takes n^4 steps. Lua's matcher cannot be interrupted meanwhile, and with a pattern long enough it
leaves the stack of the process. This one looks up now and then, and refuses what is nested too deep.
patterns.lua decides which of the two runs; tests hold them to the same answers.

Source: Lua 5.1 reference manual, section 5.4.1. As there a pattern ends at its first zero byte.
"""

from cpython.buffer cimport PyBUF_SIMPLE, PyBuffer_Release, PyObject_GetBuffer
from cpython.bytes cimport PyBytes_AS_STRING
from libc.string cimport memcmp

cdef extern from "<ctype.h>" nogil:
    int isalnum(int letter)
    int isalpha(int letter)
    int iscntrl(int letter)
    int isdigit(int letter)
    int islower(int letter)
    int ispunct(int letter)
    int isspace(int letter)
    int isupper(int letter)
    int isxdigit(int letter)
    int tolower(int letter)

cdef enum:
    CAPTURES_MAX = 32
    DEPTH_MAX = 200
    STEPS_PER_LOOK = 200_000       # one to two milliseconds
    COMPARED_PER_STEP = 64         # bytes
    POSITION = -1                  # sizes of captures that are none
    OPEN = -2
    NOWHERE = -1                   # no match


class BadPattern(ValueError):
    """The text is Lua's own."""


class Interrupted(Exception):
    """`look` has said why."""


cdef struct Capture:
    Py_ssize_t start
    Py_ssize_t size


cdef class Matcher:
    """`look()` gives None, or why the search has to end."""

    cdef const unsigned char* text
    cdef const unsigned char* pattern
    cdef Py_ssize_t text_bytes
    cdef int count, depth
    cdef Capture[CAPTURES_MAX] captures
    cdef long steps
    cdef object look

    cdef int step(self) except -1:
        self.steps += 1
        if self.steps >= STEPS_PER_LOOK:
            self.steps = 0
            problem = self.look()
            if problem is not None:
                raise Interrupted(problem)
        return 0

    cdef Py_ssize_t match(self, Py_ssize_t at, Py_ssize_t item) except -2:
        """Where a match of the pattern from `item` on ends that begins `at`, or NOWHERE."""
        cdef Py_ssize_t end
        self.depth += 1
        if self.depth > DEPTH_MAX:
            raise BadPattern("pattern too complex")
        end = self.match_items(at, item)
        self.depth -= 1
        return end

    cdef Py_ssize_t match_items(self, Py_ssize_t at, Py_ssize_t item) except -2:
        cdef Py_ssize_t behind, end
        cdef unsigned char mark, following
        while True:
            self.step()
            mark = self.pattern[item]
            following = self.pattern[item + 1] if mark else 0
            if mark == 0:
                return at
            if mark == c"(":
                return self.open_capture(at, item + 2, POSITION) if following == c")" \
                    else self.open_capture(at, item + 1, OPEN)
            if mark == c")":
                return self.close_capture(at, item + 1)
            if mark == c"$" and following == 0:
                return at if at == self.text_bytes else NOWHERE
            if mark == c"%" and following == c"b":
                at = self.balanced(at, item + 2)
                item += 4
            elif mark == c"%" and following == c"f":
                if self.pattern[item + 2] != c"[":
                    raise BadPattern("missing '[' after '%f' in pattern")
                behind = self.item_end(item + 2)
                at = at if self.is_frontier(at, item + 2, behind) else NOWHERE
                item = behind
            elif mark == c"%" and isdigit(following):
                at = self.repeated(at, following)
                item += 2
            else:
                behind = self.item_end(item)
                mark = self.pattern[behind]
                if mark == c"*":
                    return self.longest(at, item, behind)
                if mark == c"-":
                    return self.shortest(at, item, behind)
                if mark == c"?":
                    if self.fits(at, item, behind):
                        end = self.match(at + 1, behind + 1)
                        if end != NOWHERE:
                            return end
                    item = behind + 1
                    continue
                if not self.fits(at, item, behind):
                    return NOWHERE
                if mark == c"+":
                    return self.longest(at + 1, item, behind)
                at += 1
                item = behind
            if at == NOWHERE:
                return NOWHERE

    # -- single characters --------------------------------------------------------------------

    cdef Py_ssize_t item_end(self, Py_ssize_t item) except -2:
        """Behind a character, a class or a set."""
        cdef unsigned char mark = self.pattern[item]
        item += 1
        if mark == c"%":
            if self.pattern[item] == 0:
                raise BadPattern("malformed pattern (ends with '%')")
            return item + 1
        if mark != c"[":
            return item
        if self.pattern[item] == c"^":
            item += 1
        while True:                    # a ] that comes first is one of the set
            self.steps += 1
            mark = self.pattern[item]
            if mark == 0:
                raise BadPattern("malformed pattern (missing ']')")
            item += 2 if mark == c"%" and self.pattern[item + 1] else 1
            if self.pattern[item] == c"]":
                return item + 1

    cdef bint fits(self, Py_ssize_t at, Py_ssize_t item, Py_ssize_t behind) noexcept:
        cdef unsigned char mark = self.pattern[item]
        if at >= self.text_bytes:
            return False
        if mark == c".":
            return True
        if mark == c"%":
            return is_of_class(self.text[at], self.pattern[item + 1])
        if mark == c"[":
            return self.is_in_set(self.text[at], item, behind - 1)
        return mark == self.text[at]

    cdef bint is_in_set(self, unsigned char letter, Py_ssize_t item, Py_ssize_t last) noexcept:
        """The set lies between a [ at `item` and the ] at `last`."""
        cdef bint wanted = True
        cdef const unsigned char* pattern = self.pattern
        self.steps += last - item
        item += 1
        if pattern[item] == c"^":
            wanted = False
            item += 1
        while item < last:
            if pattern[item] == c"%":
                item += 1
                if is_of_class(letter, pattern[item]):
                    return wanted
            elif pattern[item + 1] == c"-" and item + 2 < last:
                if pattern[item] <= letter <= pattern[item + 2]:
                    return wanted
                item += 2
            elif pattern[item] == letter:
                return wanted
            item += 1
        return not wanted

    cdef bint is_frontier(self, Py_ssize_t at, Py_ssize_t item, Py_ssize_t behind) noexcept:
        """Both ends of the text count as zero bytes."""
        cdef unsigned char before = self.text[at - 1] if at else 0
        cdef unsigned char letter = self.text[at] if at < self.text_bytes else 0
        return not self.is_in_set(before, item, behind - 1) and self.is_in_set(letter, item, behind - 1)

    # -- repeated items -----------------------------------------------------------------------

    cdef Py_ssize_t longest(self, Py_ssize_t at, Py_ssize_t item, Py_ssize_t behind) except -2:
        cdef Py_ssize_t last = at, end
        while self.fits(last, item, behind):
            self.step()
            last += 1
        while last >= at:
            end = self.match(last, behind + 1)
            if end != NOWHERE:
                return end
            last -= 1
        return NOWHERE

    cdef Py_ssize_t shortest(self, Py_ssize_t at, Py_ssize_t item, Py_ssize_t behind) except -2:
        cdef Py_ssize_t end
        while True:
            end = self.match(at, behind + 1)
            if end != NOWHERE:
                return end
            if not self.fits(at, item, behind):
                return NOWHERE
            at += 1

    cdef Py_ssize_t balanced(self, Py_ssize_t at, Py_ssize_t item) except -2:
        """%bxy: from an x to the y that closes it."""
        cdef unsigned char opening = self.pattern[item], closing
        cdef Py_ssize_t open_count = 1
        if opening == 0 or self.pattern[item + 1] == 0:
            raise BadPattern("unbalanced pattern")
        closing = self.pattern[item + 1]
        if at >= self.text_bytes or self.text[at] != opening:
            return NOWHERE
        while at + 1 < self.text_bytes:
            self.step()
            at += 1
            if self.text[at] == closing:
                open_count -= 1
                if open_count == 0:
                    return at + 1
            elif self.text[at] == opening:
                open_count += 1
        return NOWHERE

    # -- captures -----------------------------------------------------------------------------

    cdef Py_ssize_t open_capture(self, Py_ssize_t at, Py_ssize_t item, Py_ssize_t size) except -2:
        cdef Py_ssize_t end
        if self.count >= CAPTURES_MAX:
            raise BadPattern("too many captures")
        self.captures[self.count] = Capture(at, size)
        self.count += 1
        end = self.match(at, item)
        self.count -= end == NOWHERE
        return end

    cdef Py_ssize_t close_capture(self, Py_ssize_t at, Py_ssize_t item) except -2:
        """The last one that is open."""
        cdef int number = self.count - 1
        cdef Py_ssize_t end
        while number >= 0 and self.captures[number].size != OPEN:
            number -= 1
        if number < 0:
            raise BadPattern("invalid pattern capture")
        self.captures[number].size = at - self.captures[number].start
        end = self.match(at, item)
        if end == NOWHERE:
            self.captures[number].size = OPEN
        return end

    cdef Py_ssize_t repeated(self, Py_ssize_t at, unsigned char digit) except -2:
        """%1: the same text as an earlier capture."""
        cdef int number = digit - c"1"
        cdef Capture there
        if number < 0 or number >= self.count or self.captures[number].size == OPEN:
            raise BadPattern("invalid capture index")
        there = self.captures[number]
        self.steps += there.size // COMPARED_PER_STEP
        if there.size == POSITION or there.size > self.text_bytes - at or memcmp(
                self.text + there.start, self.text + at, there.size) != 0:
            return NOWHERE
        return at + there.size


cdef bint is_of_class(unsigned char letter, unsigned char name) noexcept:
    """A capital stands for all that its small letter does not."""
    cdef int small = tolower(name)
    cdef int inside
    if small == c"a":
        inside = isalpha(letter)
    elif small == c"c":
        inside = iscntrl(letter)
    elif small == c"d":
        inside = isdigit(letter)
    elif small == c"l":
        inside = islower(letter)
    elif small == c"p":
        inside = ispunct(letter)
    elif small == c"s":
        inside = isspace(letter)
    elif small == c"u":
        inside = isupper(letter)
    elif small == c"w":
        inside = isalnum(letter)
    elif small == c"x":
        inside = isxdigit(letter)
    elif small == c"z":
        inside = letter == 0
    else:
        return name == letter
    return (inside == 0) == (isupper(name) != 0)


def matches(text, bytes pattern, Py_ssize_t at, bint anchored, Py_ssize_t wanted, look):
    """[where the next search begins, how many captures a match has, then for each match: its start and its
    end, start and end of each capture], in bytes from 0 on; the end of a position is -1.

    The first `wanted` matches from `at` on, one behind the other as string.gsub takes them; if `anchored` the
    first one has to begin there, and is all. With fewer than wanted that was all. Raises BadPattern,
    Interrupted."""
    cdef Matcher matcher = Matcher.__new__(Matcher)
    cdef Py_ssize_t end, count = 0
    cdef int i
    cdef Capture capture
    cdef list found = [0, 0]
    cdef Py_buffer view
    PyObject_GetBuffer(text, &view, PyBUF_SIMPLE)
    matcher.text, matcher.text_bytes = <const unsigned char*>view.buf, view.len
    PyBuffer_Release(&view)                # the bytes stay, since `text` is read-only
    matcher.pattern, matcher.look = <const unsigned char*>PyBytes_AS_STRING(pattern), look
    while count < wanted and at <= matcher.text_bytes:
        matcher.count = matcher.depth = 0
        end = matcher.match(at, 0)
        if end != NOWHERE:
            count += 1
            found[1] = matcher.count
            found += (at, end)
            for i in range(matcher.count):
                capture = matcher.captures[i]
                if capture.size == OPEN:
                    raise BadPattern("unfinished capture")
                found += (capture.start, -1 if capture.size == POSITION else capture.start + capture.size)
        if anchored:
            break
        at = end if end > at else at + 1
    found[0] = at
    return found
