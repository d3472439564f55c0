"""Reading hundreds of keys or more for one command, in time that is linear in their number.

A leader compares its records with those of a quorum, many in one frame (requests/comparing.pyx). Its next run
takes the equal ones from its own replica, as it would under the read lease. Only the other keys are read one
by one. So are those that an entry in flight writes, since their records are about to change.

A limited number of requests is under way, or the last ones would use up their time-outs in the queue. Their
answers count as progress, so the command's sender and those who wait for its keys do not give up meanwhile.
"""

from cluster.atomic.reader cimport KeyReader
from cluster.bus.roster cimport Roster
from cluster.requests.request cimport Sink

from cluster.branches import reached
from cluster.quorum.levels import BadLevel
from cluster.requests.comparing import Comparison

KEYS_MIN = 256                     # fewer are read one by one, which never takes a second round trip
COMPARED_KEYS_MAX = 1000           # in one frame
COMPARED_BYTES_MAX = 256 << 10     # of their names
COMPARISONS_MAX = 32               # under way
READS_MAX = 8192                   # the same for single keys
READS_PER_PROGRESS = 256


def reader_class_for(list wanted):
    """Return the class of KeyReader that suits so many keys."""
    return BulkReader if len(wanted) >= KEYS_MIN else KeyReader


cdef class BulkReader(KeyReader):
    """`outstanding` counts the reads and comparisons that are under way."""

    cdef list comparable, singles          # the keys that have not been asked for yet
    cdef int comparisons                   # under way
    cdef Py_ssize_t answered
    cdef bint is_sending                   # a request may end while it is sent

    cdef int read(self, list wanted, list copied, then) except -1:
        self.then, self.outstanding, self.is_sending = then, len(copied), True
        self.divide(wanted)
        for key in copied:
            self.read_copies(key)
        self.is_sending = False
        self.send_more()
        return 0

    cdef int divide(self, list wanted) except -1:
        self.comparable, self.singles = [], []
        for key in wanted:
            (self.comparable if self.is_comparable(key) else self.singles).append(key)
        if len(self.comparable) < KEYS_MIN:
            self.stop_comparing()
        return 0

    cdef bint is_comparable(self, bytes key) except -1:
        cdef Roster roster = self.coordinator.roster
        if self.view.leader is None or key not in self.keys or self.coordinator.replica.staged_hlc(key):
            return False
        return roster.plan_of(key).partition == self.view.leader.plan.partition and not (
            roster.farthest_ms and self.lacks_only_disk(key))

    def stop_comparing(self):
        self.singles += self.comparable
        self.comparable = []

    def send_more(self):
        """Send what there is room for, and end when nothing is under way any more."""
        if self.is_sending:
            return
        self.is_sending = True
        while self.error is None and self.view.execution is not None:
            if self.comparable and self.comparisons < COMPARISONS_MAX:
                self.compare(self.take_comparable())
            elif self.singles and self.outstanding < READS_MAX:
                self.outstanding += 1
                self.read_one(self.singles.pop())
            else:
                break
        self.is_sending = False
        if not self.outstanding:
            self.end()

    cdef list take_comparable(self):
        cdef list keys = []
        cdef Py_ssize_t size = 0, count_max = COMPARED_KEYS_MAX, bytes_max = COMPARED_BYTES_MAX
        while self.comparable and len(keys) < count_max and size < bytes_max:
            keys.append(self.comparable.pop())
            size += len(<bytes>keys[-1])
        return keys

    def compare(self, list keys):
        self.outstanding += 1
        self.comparisons += 1
        comparison = Comparison(self.coordinator.requests, self.coordinator.leases.holder, keys,
                                self.view.meets_plain_writes())
        try:
            comparison.begin(self.level, self.timeout_ms, ComparisonSink(self))
        except BadLevel:                   # a read reports that
            self.comparison_ended(None, keys)

    def comparison_ended(self, list equal, list others):
        self.outstanding -= 1
        self.comparisons -= 1
        self.singles += others
        if equal is None:
            reached("a comparison lacks its quorum")
            self.stop_comparing()
        elif self.view.execution is not None:
            reached("a comparison ends")
            self.view.reads.take_compared(equal)
            self.view.execution.note_progress()
        self.send_more()

    def one_read(self):
        self.outstanding -= 1
        self.answered += 1
        if self.answered % READS_PER_PROGRESS == 0 and self.error is None and self.view.execution is not None:
            self.view.execution.note_progress()
        self.send_more()


cdef class ComparisonSink(Sink):
    cdef BulkReader reader

    def __init__(self, BulkReader reader):
        self.reader, self.deadline = reader, reader.deadline

    def compared(self, equal, others):
        self.reader.comparison_ended(equal, others)
