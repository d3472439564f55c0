"""The keys that expire next, within a fixed amount of memory.

A hash table finds a key's timer. One binary heap has the earliest timer on top, and another the latest, which
is evicted when the queue is full. All arrays are allocated at their final size, and take memory only where
they are touched, so only a change of the budget has to copy or rehash anything.
"""

from libc.stdlib cimport calloc, free, malloc, realloc
from libc.string cimport memcmp, memcpy

cdef enum:
    TIMER_BYTES = 96           # beside the key: the timer, malloc's header, two heap places and a bucket
    BYTES_MIN = 1 << 17        # the longest key must fit
    BYTES_MAX = 1 << 28        # however large the memtable is, since the arrays are allocated at once


cdef class DeadlineQueue:
    """Takes no timer that ranks above `limit`, and lowers that when it evicts one. One thread at a time."""

    def __cinit__(self, uint64_t bytes_max, uint64_t limit=0):
        self.limit = limit
        self.resize(bytes_max)

    def resize(self, uint64_t bytes_max):
        """Change the budget. Timers beyond a lowered one stay until they are removed or one is added."""
        bytes_max = min(max(bytes_max, <uint64_t>BYTES_MIN), <uint64_t>BYTES_MAX)
        if bytes_max == self.bytes_max:
            return
        cdef uint64_t room = max(bytes_max, self.bytes) // TIMER_BYTES + 2, count = 1
        cdef Ranked* heap
        cdef Timer** buckets
        cdef Timer* timer
        cdef uint32_t place
        cdef int side
        self.bytes_max = min(self.bytes_max, bytes_max)        # until all arrays are large enough
        for side in range(2):
            heap = <Ranked*>realloc(self.heaps[side], room * sizeof(Ranked))
            if heap == NULL:
                raise MemoryError
            self.heaps[side] = heap
        while count * 2 <= room:
            count *= 2
        buckets = <Timer**>calloc(count, sizeof(Timer*))
        if buckets == NULL:
            raise MemoryError
        free(self.buckets)
        self.buckets, self.bucket_mask, self.bytes_max = buckets, count - 1, bytes_max
        for place in range(self.count):
            timer = self.heaps[EARLIEST][place].timer
            timer.next = buckets[timer.hash & self.bucket_mask]
            buckets[timer.hash & self.bucket_mask] = timer

    def __dealloc__(self):
        cdef uint32_t place
        for place in range(self.count):
            free(self.heaps[EARLIEST][place].timer)
        free(self.heaps[EARLIEST])
        free(self.heaps[LATEST])
        free(self.buckets)

    cdef Timer* find(self, const char* key, uint32_t key_bytes, uint64_t hash) noexcept nogil:
        cdef Timer* timer = self.buckets[hash & self.bucket_mask]
        while timer != NULL and not (timer.hash == hash and timer.key_bytes == key_bytes
                                     and memcmp(key_of(timer), key, key_bytes) == 0):
            timer = timer.next
        return timer

    cdef int add(self, const char* key, uint32_t key_bytes, uint64_t hash,
                 uint64_t deadline_ms) except -1 nogil:
        """Add a key that has no timer yet, unless it ranks above the limit."""
        cdef uint64_t rank = rank_of(deadline_ms, hash)
        cdef Timer* timer
        if rank > self.limit:
            return 0
        timer = <Timer*>malloc(sizeof(Timer) + key_bytes)
        if timer == NULL:
            with gil:
                raise MemoryError
        timer.hash, timer.deadline_ms, timer.key_bytes = hash, deadline_ms, key_bytes
        memcpy(key_of(timer), key, key_bytes)
        timer.next = self.buckets[hash & self.bucket_mask]
        self.buckets[hash & self.bucket_mask] = timer
        timer.place[EARLIEST] = timer.place[LATEST] = self.count
        self.count += 1
        self.bytes += TIMER_BYTES + key_bytes
        self.move(timer, rank)
        while self.bytes > self.bytes_max:
            self.limit = min(self.limit, ~self.heaps[LATEST][0].rank - 1)
            self.remove(self.heaps[LATEST][0].timer)
        return 0

    cdef void move(self, Timer* timer, uint64_t rank) noexcept nogil:
        """Give the timer another rank."""
        settle(self.heaps[EARLIEST], self.count, EARLIEST, timer.place[EARLIEST], Ranked(rank, timer))
        settle(self.heaps[LATEST], self.count, LATEST, timer.place[LATEST], Ranked(~rank, timer))

    cdef void remove(self, Timer* timer) noexcept nogil:
        """Take the timer out and free it."""
        cdef Timer** link = &self.buckets[timer.hash & self.bucket_mask]
        cdef int side
        while link[0] != timer:
            link = &link[0].next
        link[0] = timer.next
        self.count -= 1
        self.bytes -= TIMER_BYTES + timer.key_bytes
        for side in range(2):
            if timer.place[side] < self.count:
                settle(self.heaps[side], self.count, side, timer.place[side], self.heaps[side][self.count])
        free(timer)


cdef void settle(Ranked* heap, uint32_t count, int side, uint32_t place, Ranked item) noexcept nogil:
    """Put an item into the hole at `place` of a min-heap, moving the hole up or down as its rank requires."""
    cdef uint32_t other
    while True:
        if place and item.rank < heap[(place - 1) >> 1].rank:
            other = (place - 1) >> 1
        else:
            other = 2 * place + 1
            if other + 1 < count and heap[other + 1].rank < heap[other].rank:
                other += 1
            if other >= count or heap[other].rank >= item.rank:
                break
        heap[place] = heap[other]
        heap[place].timer.place[side] = place
        place = other
    heap[place] = item
    item.timer.place[side] = place
