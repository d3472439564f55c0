"""How the plain writes of one process have ended.

Nearly all writes succeed under their first stamp, so an account lists only the others: the *doubts*. Their
number is bounded by merging neighbours. That doubts the writes in between as well, which costs their readers
time and is always safe.
"""

from libc.string cimport memcpy, memmove

from cluster.bus.wire import BadFrame


cdef class Account:
    def __init__(self, uint64_t process):
        self.process = process

    cdef bint doubts_write(self, uint64_t hlc, uint64_t key_bit) noexcept:
        cdef int at
        for at in range(self.doubt_count):
            if self.doubts[at].first_hlc <= hlc <= self.doubts[at].last_hlc and (
                    self.doubts[at].keys & key_bit):
                return True
        return False

    cdef void add_doubt(self, Stamps stamps, uint64_t now_hlc) noexcept:
        cdef int at = self.doubt_count
        while at and self.doubts[at - 1].first_hlc > stamps.first_hlc:
            self.doubts[at] = self.doubts[at - 1]
            at -= 1
        self.doubts[at] = stamps
        self.doubt_count += 1
        self.doubted_keys |= stamps.keys
        if self.doubt_count > DOUBTS_MAX:
            merge_with_next(self, closest_pair(self, now_hlc))

    cdef bytes encoded_doubts(self):
        return (<const char*>self.doubts)[:self.doubt_count * sizeof(Stamps)]

    cdef int take(self, uint64_t until_hlc, uint64_t weak_hlc, const char* doubts, Py_ssize_t size) except -1:
        """Take a report of the process, unless a later one has come first. Raises BadFrame."""
        cdef int at
        if size % sizeof(Stamps) or <size_t>size > DOUBTS_MAX * sizeof(Stamps):
            raise BadFrame("a report with damaged doubts")
        self.weak_hlc = max(self.weak_hlc, weak_hlc)
        if until_hlc > self.until_hlc:
            memcpy(self.doubts, doubts, size)
            self.until_hlc = until_hlc
            self.doubt_count, self.doubted_keys = size // sizeof(Stamps), 0
            for at in range(self.doubt_count):
                self.doubted_keys |= self.doubts[at].keys
        return 0


cdef int closest_pair(Account account, uint64_t now_hlc) noexcept:
    """Return the doubt whose distance to the next one is least for its age. Repair has long proved the
    oldest ones, so these may grow most."""
    cdef int at, closest = 0
    cdef uint64_t end_hlc
    cdef double share, least = 0
    for at in range(account.doubt_count - 1):
        end_hlc = account.doubts[at].last_hlc
        share = <double>(max(account.doubts[at + 1].first_hlc, end_hlc) - end_hlc) / (
            max(now_hlc, end_hlc) - end_hlc + 1)
        if at == 0 or share < least:
            closest, least = at, share
    return closest


cdef void merge_with_next(Account account, int at) noexcept:
    cdef Stamps* doubt = &account.doubts[at]
    doubt.last_hlc = max(doubt.last_hlc, doubt[1].last_hlc)
    doubt.keys |= doubt[1].keys
    account.doubt_count -= 1
    memmove(doubt + 1, doubt + 2, (account.doubt_count - at - 1) * sizeof(Stamps))
