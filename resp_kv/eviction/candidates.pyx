"""One run of a sweep: a walk that collects the next keys that may be evicted, and gives each a score.

Stored keys lie in the order of their hashes, so neighbours are a random sample. The lowest score goes first:

    least recently used   time of its last use or write in ms (48 bits) | 16 mixed bits of the stamp
    nearest deadline      deadline in ms (48 bits)                      | the same; they break ties
"""

from cluster.placement.keys cimport DATABASE_AT, PREFIX_BYTES
from cluster.storage.store cimport Walk
from cluster.versions.expiry cimport deadline_or_never, has_passed
from cluster.versions.fields cimport Input, take_byte, take_number
from cluster.versions.head cimport is_head, is_spread, read_head
from cluster.versions.parcels cimport Buffer, reserve
from cluster.versions.row cimport Row, is_held
from cluster.versions.sibling cimport Unwrapped, take_sibling, unwrap_blind
from cluster.versions.summary cimport is_summarized
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.stdlib cimport free
from libc.string cimport memcpy
from resp_kv.node.recent_uses cimport use_hash

from cluster.versions.head import key_deadline_ms

cpdef enum:                            # the mode of a database: which of its keys may be evicted
    NO_KEYS, VOLATILE_KEYS, ALL_KEYS

cpdef enum:
    RECORD_BYTES = 16                  # that a record takes in a table beside the user's key and value

cdef enum:
    KEYS_MIN = 8                       # since each walk begins by reading a block in every level
    KEYS_MAX = 768
    PASSED_MAX = 16384                 # records, so that a walk over other databases ends soon

cdef uint64_t MIXER = 0x9E3779B97F4A7C15
cdef uint64_t TIME_MS_MAX = (<uint64_t>1 << 48) - 1


cdef struct Candidate:
    uint64_t stamp, deadline_ms, used_ms, size, score
    uint32_t key_at, key_bytes         # of its stored key among `keys`
    bint is_large


cdef class Candidates(Walk):
    """`modes` has a byte for each physical database. The walk ends early when its keys take `bytes_max`, and
    takes each large collection for `large_bytes`. It skips keys that a transaction holds."""

    cdef uint8_t[256] modes
    cdef uint64_t now_ms, bytes_max, large_bytes, passed
    cdef Candidate[KEYS_MAX] found
    cdef Buffer keys
    cdef bint has_large
    cdef readonly Py_ssize_t count
    cdef readonly uint64_t size

    def __init__(self, list ranges, bytes modes not None, uint64_t now_ms, uint64_t bytes_max,
                 uint64_t large_bytes):
        assert len(modes) == sizeof(self.modes)
        memcpy(self.modes, <char*>modes, sizeof(self.modes))
        self.ranges = ranges
        self.now_ms = now_ms
        self.bytes_max = bytes_max
        self.large_bytes = large_bytes

    def __dealloc__(self):
        free(self.keys.at)

    def sees_remains(self):
        """A damaged block must not end eviction. The leader looks at each key again."""
        return True

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        cdef int mode = self.modes[<uint8_t>key[DATABASE_AT]]
        cdef Candidate* candidate = &self.found[self.count]
        if mode != NO_KEYS and read_version(row, self.now_ms, candidate) and (
                mode == ALL_KEYS or candidate.deadline_ms):
            candidate.size = self.large_bytes if candidate.is_large else (
                RECORD_BYTES + key_bytes - PREFIX_BYTES + row.value_bytes)
            candidate.key_at = <uint32_t>self.keys.used
            candidate.key_bytes = key_bytes
            reserve(&self.keys, key_bytes)
            memcpy(self.keys.at + self.keys.used, key, key_bytes)
            self.keys.used = self.keys.used + key_bytes
            self.count = self.count + 1
            self.size = self.size + candidate.size
            self.has_large = self.has_large or candidate.is_large
        self.passed = self.passed + 1
        if self.count == KEYS_MAX or self.passed >= PASSED_MAX:
            return False
        return self.size < self.bytes_max or (self.count < KEYS_MIN and not self.has_large)

    def hashes(self):
        """Return the 64-bit hashes under which RecentUses knows the keys."""
        cdef uint64_t[KEYS_MAX] hashes
        cdef const char* stored
        cdef Py_ssize_t at
        for at in range(self.count):
            stored = self.keys.at + self.found[at].key_at
            hashes[at] = use_hash(<uint8_t>stored[DATABASE_AT], stored + PREFIX_BYTES,
                                  self.found[at].key_bytes - PREFIX_BYTES)
        return (<char*>hashes)[:8 * self.count]

    def note_idle_times(self, bytes times not None, uint64_t now_ms):
        """Take what the RecentUses of one node has answered. A key keeps the latest of its uses."""
        cdef uint32_t idle_ms
        cdef Py_ssize_t at
        for at in range(min(self.count, len(times) // 4)):
            memcpy(&idle_ms, <char*>times + 4 * at, 4)
            if 0 < idle_ms <= now_ms:
                self.found[at].used_ms = max(self.found[at].used_ms, now_ms + 1 - idle_ms)

    def score(self, bint by_deadline):
        cdef Candidate* each
        cdef uint64_t time_ms
        for each in self.found[:self.count]:
            time_ms = each.deadline_ms if by_deadline else max(each.used_ms, each.stamp >> 16)
            each.score = min(time_ms, TIME_MS_MAX) << 16 | each.stamp * MIXER >> 48

    def sample(self, Py_ssize_t count):
        """Return about so many (score, bytes that it stands for). A key's chance follows its size."""
        cdef Candidate* each
        cdef uint64_t size = 0
        cdef list sample = []
        for each in self.found[:self.count]:
            size += each.size
            if size * count >= self.size:
                sample.append((each.score, size))
                size = 0
        return sample

    def up_to(self, uint64_t score_max):
        """Return (physical database, key, stamp, whether it is large) for the keys with at most a score."""
        cdef Candidate* each
        cdef const char* stored
        cdef list victims = []
        for each in self.found[:self.count]:
            if each.score <= score_max:
                stored = self.keys.at + each.key_at
                victims.append((<uint8_t>stored[DATABASE_AT], stored[PREFIX_BYTES:each.key_bytes], each.stamp,
                                each.is_large))
        return victims


cdef int read_version(const Row* row, uint64_t now_ms, Candidate* out) except -1 nogil:
    """Fill in the stamp as Database.written_hlc has it, and the deadline as TTL has it. Return whether the
    key lives, and no transaction holds it."""
    cdef Unwrapped shown
    cdef Input source = Input(<const uint8_t*>row.value, <const uint8_t*>row.value + row.value_bytes), counted
    if row.tombstone or is_held(row):
        return 0
    if row.actor & 1 and not is_head(row):
        take_byte(&source)
        take_number(&source)
        take_sibling(&source, &shown, &counted)
    else:
        unwrap_blind(row, &shown)
    if shown.tombstone or has_passed(shown.expiry, now_ms):
        return 0
    out.stamp = row.hlc if is_head(row) else max(shown.hlc, shown.annotation)
    out.deadline_ms = deadline_or_never(shown.expiry)
    out.is_large = is_head(row) and is_spread(row)
    if out.deadline_ms and is_head(row) and is_summarized(row):        # it may be that of its last field
        with gil:
            out.deadline_ms = key_deadline_ms(read_head(row))
    return 1
