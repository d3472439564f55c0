"""Client requests by command and consistency level: how many, how long, and with which errors.

A command's row counts the time that this node worked on it. The meter also counts the wait for replicas, and
only at the node that the client talks to. A node has one only with `metrics-port` or `console-port`.

Counting takes two list look-ups and allocates nothing, except for the first request of a series.
"""

cdef enum:
    ERROR_CODES_MAX = 16                   # of one series: a script may invent any number of them
    CODE_LETTERS_MAX = 32


cdef class Meter:
    def __init__(self):
        self.reset()

    def reset(self):
        self.by_number = []

    def series(self):
        """[(command name, level code or 0, Series), ...]"""
        cdef CommandMeter command
        return [(command.name, level, series) for command in self.by_number if command is not None
                for level, series in enumerate(command.by_level) if series is not None]

    cdef CommandMeter of(self, row, Py_ssize_t number):
        """`number` is that of the row."""
        while len(self.by_number) <= number:
            self.by_number.append(None)
        if self.by_number[number] is None:
            self.by_number[number] = CommandMeter(row)
        return <CommandMeter>self.by_number[number]


cdef class CommandMeter:
    def __init__(self, row):
        self.name, self.by_level = row.name, [None] * LEVEL_CODES
        self.writes = row.is_write or row.name == "exec" or (
            row.group == "scripting" and "readonly" not in row.flags)

    cdef Series at(self, int level):
        if self.by_level[level] is None:
            self.by_level[level] = Series()
        return <Series>self.by_level[level]


cdef class Series:
    """A histogram of durations, and errors by their code."""

    def __init__(self):
        self.errors = {}

    cdef int note(self, uint64_t nsec, str error) except -1:
        """Count a request. `error`: the text of its error reply, or None."""
        cdef int bucket = 0
        cdef uint64_t usec = nsec // 1000
        while usec and bucket < DURATION_BUCKETS - 1:
            usec >>= 1
            bucket += 1
        self.buckets[bucket] += 1
        self.nsec += nsec
        if error is not None:
            code = error[:CODE_LETTERS_MAX].partition(" ")[0].rstrip()
            if code not in self.errors and (len(self.errors) >= ERROR_CODES_MAX or not code.isidentifier()):
                code = "other"
            self.errors[code] = self.errors.get(code, 0) + 1
        return 0

    def count(self, uint64_t nsec):
        """`note` without an error, for Python."""
        self.note(nsec, None)

    @property
    def usec_buckets(self):
        """Item i counts the requests below 2**i microseconds, and not below 2**(i-1)."""
        return [self.buckets[i] for i in range(DURATION_BUCKETS)]
