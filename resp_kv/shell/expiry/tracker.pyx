"""Finds each key that expires, once, whenever it was written.

Expiry writes nothing, so somebody has to look. The tracker keeps timers for the near future only:

    ranks   ... taken ......... complete ......... queue.limit ......... later_ms ...
                reported       all have timers     being scanned        only in the store

Every write passes through `note`, which keeps the timers up to the limit right. Before the time reaches
`complete`, a scan (scan.pyx) fetches the next window from the store. The window is shorter where the queue is
full. A timer may be stale, so the key's record is checked when it is due.

Keys that expired before the process started are not reported.

A key has no timer while a transaction holds it (cluster/versions/expiry.pxd). If its deadline passes
meanwhile, it is reported when it gets that back.

On a cluster a node counts only the keys of the slots that it is master of. So it tracks no others until
somebody listens for expired keys, and `note` skips their writes. When slots are added, a scan fetches their
keys.
"""

from cluster.placement.keys cimport SLOTS
from cluster.storage.replica cimport slot_of
from cluster.versions.expiry cimport Expiry, deadline_or_never, expiry_from, is_mark
from cluster.versions.head cimport HEAD_VERSION
from cluster.versions.hlc cimport LOGICAL_BITS
from cluster.versions.row cimport LOG_ACTOR
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport read_winner
from cluster.versions.summary cimport SUMMARIZED
from engine.coding.murmur cimport key_hash
from engine.entries.entry cimport ABSENT, FOUND, NEEDS_DISK
from engine.entries.marker cimport is_tombstone
from resp_kv.shell.expiry.queue cimport EARLIEST, HASH_BITS, LATEST, Ranked, key_of, last_rank_at, rank_of
from resp_kv.shell.expiry.scan cimport is_user_key

from cluster.errors import StoreError
from cluster.versions.head import decode_head, key_deadline_ms
from engine.errors import EngineError

WINDOW_MS_MIN = 30_000
MEMTABLE_SHARE = 16                # the queue takes up to this part of memtable-bytes, and so does a scan

cdef uint64_t NEVER = ~<uint64_t>0
cdef bytes ALL_SLOTS = b"\1" * SLOTS
cdef enum:
    LATE_MS = 10_000               # a record that arrives so long after its deadline is still reported
    STEP_BACK_MS = 50              # a timer lets others pass while its record is read from disk
    COLD_READS_MAX = 64            # at a time
    MERGED_PER_TIMER = 4


cdef class ExpiryTracker:
    """Belongs to the loop, and does nothing before `start`. Counts in `shared.expired` the keys of the slots
    that are `shared.shown`, so that the nodes of a cluster add up. `take` returns keys while `keeps_keys`."""

    def __init__(self, Engine engine not None):
        self.engine, self.expired, self.cold, self.window_ms = engine, [], {}, WINDOW_MS_MIN
        self.tracked, self.added_slots, self.added_at = ALL_SLOTS, 0, NEVER

    def start(self, shared):
        """Report what expires from now on, by `shared.clock`."""
        self.shared, self.clock = shared, shared.clock
        self.complete = self.taken = last_rank_at(self.clock.now_ms)
        self.queue = DeadlineQueue(self.engine.options.memtable_bytes // MEMTABLE_SHARE, self.complete)
        self.follow_shown()
        numbers = self.engine.stats()
        if not numbers["entries"] + numbers["memtable_keys"] + numbers["sealed_bytes"]:
            self.later_ms = NEVER
            self.begin_scan()              # has nothing to read

    def follow_engine(self):
        """Fit the queue to the engine's memtable budget. A scan finds evicted timers again."""
        cdef uint64_t limit
        self.queue.resize(self.engine.options.memtable_bytes // MEMTABLE_SHARE)
        while self.queue.bytes > self.queue.bytes_max:
            limit = ~self.queue.heaps[LATEST][0].rank - 1
            if not self.taken <= limit < self.queue.limit:
                break
            lower_limit(self, limit)

    @property
    def purge_ms(self):
        """Records that have expired by this time have been reported, so compaction may drop them."""
        if self.queue is None:
            return 0
        return max(0, min([self.unreported_rank() >> HASH_BITS] + list(self.cold.values())) - 1)

    cdef uint64_t unreported_rank(self) noexcept:
        """Return a rank below which no timer is left."""
        return min(self.due_rank(), self.queue.heaps[EARLIEST][0].rank if self.queue.count else NEVER)

    # -- which slots --------------------------------------------------------------------------

    @property
    def keeps_keys(self):
        return self.has_listeners

    @keeps_keys.setter
    def keeps_keys(self, bint wanted):
        self.has_listeners = wanted
        if wanted:
            self.had_listeners = True      # listeners come and go, and a scan for each would cost more
            self.track(ALL_SLOTS)

    cdef int follow_shown(self) except -1:
        if self.shared.shown is not self.shown:
            self.shown, counted = self.shared.shown, bytearray(SLOTS)
            for first, last in self.shown:
                counted[first:last + 1] = ALL_SLOTS[first:last + 1]
            self.counted = bytes(counted)
            self.track(ALL_SLOTS if self.had_listeners else self.counted)
        return 0

    cdef int track(self, bytes slots) except -1:
        """Keep timers for the slots whose byte is 1. If some are new, no timer fires before the next scan."""
        added = 0 if slots is self.tracked else int.from_bytes(slots) & ~int.from_bytes(self.tracked)
        if added:
            self.added_slots |= added
            self.added_at = min(self.added_at, max(self.taken, self.unreported_rank() - 1))
        self.tracked = slots
        return 0

    def scan_again(self, bytes slots):
        """Records have come past `note` into the slots whose byte is 1."""
        if self.queue is not None:
            self.added_slots |= int.from_bytes(slots) & int.from_bytes(self.tracked)
        if self.added_slots:
            self.added_at = min(self.added_at, max(self.taken, self.unreported_rank() - 1))

    # -- writes -------------------------------------------------------------------------------

    cdef int note(self, const Entry* e) except -1:
        """Call this before the entry is stored."""
        cdef uint64_t hash
        cdef Timer* timer = NULL
        if self.queue is None or not (deadline_in(e) or self.queue.count) or (
                not is_user_key(e.key, e.key_bytes)):
            return 0
        if not self.tracked[slot_of(e.key)]:
            return 0
        if not self.queue.count and deadline_in(e) > self.queue.limit >> HASH_BITS:
            self.later_ms = min(self.later_ms, deadline_in(e))
            return 0
        hash = key_hash(e.key, e.key_bytes)
        timer = self.queue.find(e.key, e.key_bytes, hash)
        if timer != NULL and timer.deadline_ms == deadline_in(e) and not is_tombstone(e):
            return 0
        if timer != NULL and is_mark(expiry_from(e.deadline_ms)):
            if is_placeholder(e):          # the leader has found the key dead, though this clock may lag
                report_replaced(self, timer, e, e.hlc >> LOGICAL_BITS)
        elif timer != NULL and not ran_before(e, timer.deadline_ms):
            report_replaced(self, timer, e, self.clock.now_ms)
        return self.set_timer(timer, e, hash)

    cdef int set_timer(self, Timer* timer, const Entry* e, uint64_t hash) except -1:
        """Make the key's timer, or NULL, fit the entry."""
        cdef bint is_timed = deadline_in(e) and not is_tombstone(e) and self.is_news(e)
        if is_timed and rank_of(deadline_in(e), hash) > self.queue.limit:
            self.later_ms, is_timed = min(self.later_ms, deadline_in(e)), False
        if timer != NULL and is_timed and deadline_in(e) > timer.deadline_ms:
            timer.deadline_ms = deadline_in(e)     # it moves when its old rank is due: most move again before
            return 0
        if timer != NULL:
            self.queue.remove(timer)
        if is_timed:
            add(self, e.key, e.key_bytes, hash, deadline_in(e))
        return 0

    cdef bint is_news(self, const Entry* e) except -1:
        """Return whether the entry's deadline is still to be reported. Repair also brings expired records."""
        cdef Entry old
        if deadline_in(e) > self.clock.now_ms:
            return True
        if deadline_in(e) + LATE_MS > self.clock.now_ms:
            return self.look_up(e.key, e.key_bytes, &old) != FOUND or deadline_in(&old) != deadline_in(e)
        return (e.annotation >> LOGICAL_BITS) + LATE_MS > self.clock.now_ms and (
            is_mark(replaced_expiry(self, e)))

    cdef int look_up(self, const char* key, unsigned key_bytes, Entry* out) except -1:
        """Return FOUND, NEEDS_DISK, or ABSENT, which includes deleted and damaged records, and a hash
        that ends with its last field: that is no expiry of the key."""
        cdef int answer
        try:
            answer = self.engine.lookup_from(key, key_bytes, 0, out)       # past the record cache
            return ABSENT if answer == FOUND and (is_tombstone(out) or ends_with_fields(out)) else answer
        except (EngineError, OSError, StoreError):
            return ABSENT

    # -- time ---------------------------------------------------------------------------------

    @property
    def has_work(self):
        """Whether `take` should be called again without delay."""
        return self.queue is not None and (self.merging or bool(self.expired or self.cold) or (
            self.queue.count > 0 and self.queue.heaps[EARLIEST][0].rank <= self.due_rank()))

    @property
    def waits_for_disk(self):
        return bool(self.cold)

    def take(self, int count):
        """Look at up to `count` due timers. Return [(stored key, deadline_ms), ...] of what has expired since
        the last call. If `waits_for_disk` is set afterwards, have the engine's loads run."""
        cdef Ranked first
        cdef Timer* timer
        cdef bytes key
        if self.queue is None:
            return []
        self.follow_shown()
        if self.merging:
            self.merge(count * MERGED_PER_TIMER)
        cold, self.cold = self.cold, {}
        for key in cold:
            timer = self.queue.find(key, <unsigned>len(key), key_hash(key, <unsigned>len(key)))
            if timer != NULL:
                self.fire(timer, self.taken)
        while count > 0 and self.queue.count and len(self.cold) < COLD_READS_MAX:
            first = self.queue.heaps[EARLIEST][0]
            if first.rank > self.due_rank():
                break
            self.taken = max(self.taken, first.rank)
            self.fire(first.timer, first.rank)
            count -= 1
        expired, self.expired = self.expired, []
        return expired

    cdef uint64_t due_rank(self) noexcept:
        return min(self.complete, self.added_at, last_rank_at(self.clock.now_ms))

    cdef int fire(self, Timer* timer, uint64_t rank) except -1:
        """Report, move or drop a timer that is due at `rank`. The next `take` tries a cold one again."""
        cdef Entry e
        cdef int answer
        if rank_of(timer.deadline_ms, timer.hash) <= rank:
            answer = self.look_up(key_of(timer), timer.key_bytes, &e)
            if answer == NEEDS_DISK:
                self.queue.move(timer, min(self.complete, rank + (<uint64_t>STEP_BACK_MS << HASH_BITS)))
                self.cold[key_of(timer)[:timer.key_bytes]] = timer.deadline_ms
                return 0
            if answer == FOUND and deadline_in(&e) == timer.deadline_ms:
                self.report(timer)
            if answer != FOUND or deadline_in(&e) <= timer.deadline_ms:
                self.queue.remove(timer)
                return 0
            timer.deadline_ms = deadline_in(&e)    # a stale timer has kept a scan from adding the right one
        rank = rank_of(timer.deadline_ms, timer.hash)
        if rank <= self.queue.limit:
            self.queue.move(timer, rank)
        else:
            self.later_ms = min(self.later_ms, timer.deadline_ms)
            self.queue.remove(timer)
        return 0

    cdef int report(self, Timer* timer) except -1:
        self.shared.expired += self.counted[slot_of(key_of(timer))]
        if self.has_listeners:
            self.expired.append((key_of(timer)[:timer.key_bytes], timer.deadline_ms))
        return 0

    # -- scans --------------------------------------------------------------------------------

    def begin_scan(self):
        """Return the DeadlineScan that is due, or None. Run it, then hand it to `end_scan`."""
        if self.queue is None or self.scanning is not None:
            return None
        if self.added_slots:
            slots, self.added_slots = self.added_slots.to_bytes(SLOTS), 0
            self.complete, self.added_at = min(self.complete, self.added_at), NEVER
            return self.scan(slots)
        if self.queue.bytes > self.queue.bytes_max // 2 or (
                self.complete >> HASH_BITS > self.clock.now_ms + self.window_ms // 2):
            return None
        cdef uint64_t until_ms = self.clock.now_ms + self.window_ms
        self.queue.limit = last_rank_at(until_ms)
        if self.later_ms > until_ms:
            self.complete = self.queue.limit
            return None
        self.later_ms = NEVER
        return self.scan(self.tracked)

    def scan(self, bytes slots):
        self.scanning = DeadlineScan(
            self.engine, self.complete, self.queue.limit, self.queue.bytes_max, slots)
        return self.scanning

    def end_scan(self):
        """The scan has run. Its keys get their timers in the next calls of `take`."""
        self.scanning.close()
        self.later_ms, self.merging = min(self.later_ms, self.scanning.later_ms), True
        lower_limit(self, self.scanning.found.limit)

    cdef int merge(self, int count) except -1:
        cdef DeadlineQueue found = self.scanning.found
        cdef Timer* timer
        cdef Timer* there
        while found.count and count > 0:
            timer = found.heaps[EARLIEST][0].timer
            there = self.queue.find(key_of(timer), timer.key_bytes, timer.hash)
            if there != NULL and there.deadline_ms > timer.deadline_ms:
                self.queue.remove(there)   # it may have missed a write while its slot was not tracked
                there = NULL
            if there == NULL:
                add(self, key_of(timer), timer.key_bytes, timer.hash, timer.deadline_ms)
            self.complete = max(self.complete, min(found.heaps[EARLIEST][0].rank - 1, self.queue.limit))
            found.remove(timer)
            count -= 1
        if not found.count:
            self.complete, self.scanning, self.merging = self.queue.limit, None, False
        return 0


cdef inline uint64_t deadline_in(const Entry* e) noexcept:
    return deadline_or_never(expiry_from(e.deadline_ms))


cdef int report_replaced(ExpiryTracker tracker, Timer* timer, const Entry* e, uint64_t now_ms) except -1:
    """Report the version that an entry replaces, if it has expired. This is the last chance of its timer."""
    if timer.deadline_ms > now_ms:
        return 0
    cdef uint64_t deadline_ms = deadline_or_never(replaced_expiry(tracker, e))
    if timer.deadline_ms <= deadline_ms <= now_ms:
        timer.deadline_ms = deadline_ms
        tracker.report(timer)
    return 0


cdef Expiry replaced_expiry(ExpiryTracker tracker, const Entry* e) except *:
    """Return that of the key's stored version. This is rare enough to wait for the disk."""
    cdef Entry old
    cdef int answer
    while (answer := tracker.look_up(e.key, e.key_bytes, &old)) == NEEDS_DISK:
        tracker.engine.load_now()
    return expiry_from(old.deadline_ms if answer == FOUND else 0)


cdef bint is_placeholder(const Entry* marked) except -1:
    cdef Unwrapped shown
    if not marked.actor & 1 or marked.value[0] == HEAD_VERSION:
        return False
    read_winner(marked.value, marked.value_bytes, &shown)
    return shown.tombstone


cdef bint ran_before(const Entry* e, uint64_t deadline_ms) noexcept:
    """Return whether the entry is of a command that found its key alive, however late it arrives here."""
    if e.annotation and not e.actor & 1:
        return e.annotation >> LOGICAL_BITS < deadline_ms
    return e.actor & LOG_ACTOR != 0 and e.hlc >> LOGICAL_BITS < deadline_ms


cdef bint ends_with_fields(const Entry* e) except -1:
    if not (e.actor & 1 and e.value_bytes > 1 and e.value[0] == HEAD_VERSION and e.value[1] & SUMMARIZED):
        return False
    return key_deadline_ms(decode_head(e.hlc, e.actor, e.value[:e.value_bytes])) != deadline_in(e)


cdef int add(ExpiryTracker tracker, const char* key, unsigned key_bytes, uint64_t hash,
             uint64_t deadline_ms) except -1:
    cdef uint64_t limit = tracker.queue.limit, lowered
    tracker.queue.add(key, key_bytes, hash, deadline_ms)
    lowered, tracker.queue.limit = tracker.queue.limit, limit
    return lower_limit(tracker, lowered)


cdef int lower_limit(ExpiryTracker tracker, uint64_t limit) except -1:
    """Evict the timers above `limit`, so a scan has to find them again; but nothing that was reported."""
    cdef DeadlineQueue queue = tracker.queue
    if limit < queue.limit:
        queue.limit = max(limit, tracker.taken)
        while queue.count and ~queue.heaps[LATEST][0].rank > queue.limit:
            queue.remove(queue.heaps[LATEST][0].timer)
        tracker.complete = min(tracker.complete, queue.limit)
        tracker.later_ms = min(tracker.later_ms, limit >> HASH_BITS)
    return 0
