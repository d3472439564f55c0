"""What one set of rules allows, in the form in which every command asks for it.

Commands have numbers, so that a byte says whether one may be run. Patterns are looked at in the order in
which they were given; the first that fits and allows enough decides.
"""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from resp_kv.pattern cimport fits

COMMAND, KEY, CHANNEL = 1, 2, 3        # what is forbidden; of several selectors the greatest counts


cdef class Rights:
    def __init__(self, commands, all_channels):
        self.commands, self.all_channels = commands, all_channels
        self.keys, self.channels = [], []

    cpdef bint runs(self, int number) except -1:
        return number < len(self.commands) and self.commands[number] != 0

    cdef bint reaches(self, const char* key, Py_ssize_t size, int need) except -1:
        cdef bytes pattern
        cdef int granted
        if self.all_keys:
            return True
        for pattern, granted in self.keys:
            if granted & need == need and fits(
                    PyBytes_AS_STRING(pattern), PyBytes_GET_SIZE(pattern), key, size):
                return True
        return False

    def opens(self, bytes key, int need):
        """Whether a key may be used so. `need` 0: any right to it will do."""
        return self.reaches(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), need)

    def hears(self, bytes channel, bint is_pattern):
        """Whether a channel may be listened or published to. A pattern of channels has to be among the rules
        as it stands."""
        return may_hear(self, channel, is_pattern)


cdef bint may_hear(Rights one, bytes channel, bint is_pattern) except -1:
    cdef bytes pattern
    if one.all_channels or is_pattern:
        return one.all_channels or channel in one.channels
    for pattern in one.channels:
        if fits(PyBytes_AS_STRING(pattern), PyBytes_GET_SIZE(pattern),
                PyBytes_AS_STRING(channel), PyBytes_GET_SIZE(channel)):
            return True
    return False


def refusal_by(list selectors, row, words):
    """Return None if one of the selectors allows a command. Otherwise return what is forbidden, its place
    among the command's keys or channels, and that key or channel."""
    cdef list keys = list(row.accesses(words))
    cdef list channels = [] if row.channels is None else list(words[row.channels])
    cdef bint needs_no_right = row.no_auth, is_pattern = row.name == "psubscribe"
    cdef int number = row.number
    cdef Py_ssize_t passed, furthest = -1
    cdef Rights one
    for one in selectors:
        if needs_no_right or Rights.runs(one, number) or one.allows_first_word(number, words):
            passed = allowed_in_turn(one, keys, channels, is_pattern)
            if passed == len(keys) + len(channels):
                return None
            furthest = max(furthest, passed)
    if furthest < 0:
        return COMMAND, 0, b""
    if furthest < len(keys):
        return KEY, furthest, keys[furthest][0]
    return CHANNEL, furthest - len(keys), channels[furthest - len(keys)]


cdef Py_ssize_t allowed_in_turn(Rights one, list keys, list channels, bint is_pattern) except -1:
    """Return how many of the keys, and then of the channels, come before the first one that is forbidden."""
    cdef Py_ssize_t passed = 0
    cdef bytes key
    cdef int need
    for key, need in keys:
        if not one.reaches(PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key), need):
            return passed
        passed += 1
    for channel in channels:
        if not may_hear(one, channel, is_pattern):
            return passed
        passed += 1
    return passed


cdef bint allowed(list rights, int number, int need, Arg* words, Py_ssize_t count,
                  int first, int last, int step) except -1:
    """Whether one of `rights` allows a command whose keys stand from `first` to `last` (negative: from the
    end; `first` 0: it has none) and are all used in one way."""
    cdef Rights one
    cdef Py_ssize_t at, end = min(last if last >= 0 else count + last, count - 1)
    for one in rights:
        if not Rights.runs(one, number):
            continue
        at = first
        while first and at <= end and one.reaches(words[at].text, words[at].size, need):
            at += step
        if not first or at > end:
            return True
    return False
