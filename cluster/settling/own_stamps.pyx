"""The account of this process: the stamps of its plain writes and flushes, from their making to their end.

A stamp is *open* while replicas may store it and this node may still replace it. Stamps are made in ascending
order, so the open ones lie in a ring, and all below the oldest have ended.
"""

cimport cython
from cluster.settling.account cimport bit_of
from libc.stdint cimport UINT64_MAX
from libc.stdlib cimport free, malloc

cdef enum:
    FIRST_CAPACITY = 64


cdef class Listener:
    """Whoever waits for the end of a write."""

    cdef int hear(self, bint is_settled) except -1:
        """Called once, and never from within the call that began the wait."""
        raise NotImplementedError


@cython.final
cdef class OwnStamps(Account):
    def __init__(self, Environment env):
        self.env, self.listeners, self.ended = env, {}, []
        self.head = self.tail = 1
        self.until_hlc = UINT64_MAX

    def __dealloc__(self):
        free(self.ring)

    cdef uint64_t open(self, Stamps stamps) except 0:
        """Return the place of new stamps, for `close`. Those that a command has made some time before its
        write count from the last ones on, since the earlier part of the account may have been reported."""
        if self.tail - self.head == self.capacity:
            grow(self)
        if self.head != self.tail:
            stamps.first_hlc = max(stamps.first_hlc, opened_at(self, self.tail - 1).stamps.last_hlc + 1)
            stamps.last_hlc = max(stamps.last_hlc, stamps.first_hlc - 1)
        else:
            self.until_hlc = stamps.first_hlc - 1
        opened_at(self, self.tail)[0] = Opened(stamps, STILL_OPEN)
        self.tail += 1
        return self.tail - 1

    cdef int close(self, uint64_t place, Ending ending) except -1:
        cdef Opened* opened = opened_at(self, place) if self.head <= place < self.tail else NULL
        if opened == NULL or opened.ending != STILL_OPEN:
            self.env.halt("a stamp ends that is not open")
        opened.ending = ending
        if ending == DOUBTFUL:
            self.add_doubt(opened.stamps, self.env.clock.last)
        elif ending == WEAKLY:
            self.weak_hlc = max(self.weak_hlc, opened.stamps.last_hlc)
        if self.listeners and place in self.listeners:
            if not self.ended:
                self.env.call_later(0, self.tell_listeners)
            self.ended += [(listener, ending != DOUBTFUL) for listener in self.listeners.pop(place)]
        while self.head != self.tail and opened_at(self, self.head).ending != STILL_OPEN:
            self.head += 1
        self.until_hlc = UINT64_MAX if self.head == self.tail else (
            opened_at(self, self.head).stamps.first_hlc - 1)
        return 0

    def tell_listeners(self):
        cdef Listener listener
        ended, self.ended = self.ended, []
        for listener, is_settled in ended:
            listener.hear(is_settled)

    cdef void note_news(self, Plan plan, uint64_t hlc) noexcept:
        """The replicas of a plan have a version with this stamp, and are to be told that it is settled."""
        cdef int position
        for position in range(plan.count):
            self.has_news[plan.members[position]] = True
        self.news_count += 1
        self.news_hlc = max(self.news_hlc, hlc)

    cdef uint64_t place_of(self, uint64_t hlc) noexcept:
        """Return the place of a stamp in the ring, or 0."""
        cdef uint64_t low = self.head, high = self.tail, middle
        while low < high:
            middle = low + (high - low) // 2
            if opened_at(self, middle).stamps.last_hlc < hlc:
                low = middle + 1
            else:
                high = middle
        return low if low < self.tail and opened_at(self, low).stamps.first_hlc <= hlc else 0

    cdef Ending ending_of(self, uint64_t hlc, const char* key) noexcept:
        """Return how the write of a stored key with this stamp has ended. WEAKLY may stand for SUCCEEDED."""
        cdef uint64_t place = self.place_of(hlc)
        if place:
            return opened_at(self, place).ending
        if self.doubts_write(hlc, bit_of(key)):
            return DOUBTFUL
        return WEAKLY if hlc <= self.weak_hlc else SUCCEEDED

    cdef int listen(self, uint64_t hlc, Listener listener) except -1:
        """Precondition: the stamp is open."""
        self.listeners.setdefault(self.place_of(hlc), []).append(listener)
        return 0


cdef inline Opened* opened_at(OwnStamps own, uint64_t place) noexcept:
    return &own.ring[place & (own.capacity - 1)]


cdef int grow(OwnStamps own) except -1:
    cdef uint64_t place, capacity = 2 * own.capacity or FIRST_CAPACITY
    cdef Opened* ring = <Opened*>malloc(capacity * sizeof(Opened))
    if ring == NULL:
        raise MemoryError
    for place in range(own.head, own.tail):
        ring[place & (capacity - 1)] = opened_at(own, place)[0]
    free(own.ring)
    own.ring, own.capacity = ring, capacity
    return 0
