"""What is added up for one observer of hot keys. As in Redis, a command's keys share its time and bytes."""

from cluster.placement.keys cimport KEY_BYTES_MAX, SLOTS, key_slot
from libc.stdint cimport uint8_t, uint64_t
from resp_kv.commands.hot_keys.sketch cimport CPU, NET, Sketch, add_cost
from resp_kv.node.traffic cimport monotonic_ns


cdef class Tally:
    cdef int add(self, const Keys* keys, const Cost* cost) except -1:
        raise NotImplementedError


cdef class RunTally(Tally):
    """That of HOTKEYS START. Like Redis, it takes equal names in different databases for one key.

    `slots` has a byte for each slot, 1 if that is selected; None selects all."""

    cdef list sketches
    cdef bytes slots
    cdef uint64_t ratio, random
    cdef Cost everything, selected, sampled
    cdef readonly uint64_t ranked_bytes    # that the sketches were given
    cdef readonly uint64_t counting_ns

    def __init__(self, list sketches, uint64_t ratio, bytes slots):
        self.sketches = sketches
        self.ratio = ratio
        self.slots = slots

    def totals(self, int metric):
        """Return a metric of all commands with keys, of the selected slots, and of the samples of those."""
        return self.everything.of[metric], self.selected.of[metric], self.sampled.of[metric]

    cdef int add(self, const Keys* keys, const Cost* cost) except -1:
        cdef bint is_sampled = self.ratio == 1 or self.draw() % self.ratio == 0
        cdef uint64_t began_ns = monotonic_ns() if is_sampled else 0
        cdef Cost share = share_of(cost, keys.count), selected = cost[0]
        cdef Py_ssize_t at, selected_keys = 0
        cdef const Arg* key
        for at in range(keys.count):
            key = keys.first + at * keys.step
            if self.slots is not None and not self.slots[key_slot(<const uint8_t*>key.text, key.size)]:
                continue
            selected_keys += 1
            if is_sampled and key.size <= KEY_BYTES_MAX:
                self.ranked_bytes += share.of[<int>NET]
                for sketch in self.sketches:
                    (<Sketch>sketch).add(0, key.text, key.size, &share)
        if selected_keys < keys.count:
            selected.of[<int>CPU] = share.of[<int>CPU] * selected_keys
            selected.of[<int>NET] = share.of[<int>NET] * selected_keys
        add_cost(&self.everything, cost)
        add_cost(&self.selected, &selected)
        if is_sampled:
            add_cost(&self.sampled, &selected)
            self.counting_ns += monotonic_ns() - began_ns
        return 0

    cdef uint64_t draw(self) noexcept:
        """Return 32 bits of Knuth's linear congruential generator. Taking every n-th command instead could
        miss a key of a periodic load."""
        self.random = self.random * 6364136223846793005ULL + 1442695040888963407ULL
        return self.random >> 32


cdef class WindowTally(Tally):
    """That of HOTKEYS TOP, for some seconds. `widths` has the number of partitions of each database.

    The names in `partitions` are their numbers within the database, as two bytes in big-endian order."""

    cdef readonly Sketch keys, partitions
    cdef list widths
    cdef Cost everything

    def __init__(self, int metric, list widths):
        self.keys = Sketch(metric)
        self.partitions = Sketch(metric)
        self.widths = widths

    def total(self, int metric):
        return self.everything.of[metric]

    cdef int add(self, const Keys* keys, const Cost* cost) except -1:
        cdef Cost share = share_of(cost, keys.count)
        cdef size_t width = self.widths[keys.db], partition = 0
        cdef uint8_t[2] name
        cdef const Arg* key
        cdef Py_ssize_t at
        for at in range(keys.count):
            key = keys.first + at * keys.step
            if key.size > KEY_BYTES_MAX:
                continue
            if width > 1:
                partition = key_slot(<const uint8_t*>key.text, key.size) * width // SLOTS
            name[:] = [partition >> 8, partition & 0xFF]
            self.keys.add(keys.db, key.text, key.size, &share)
            self.partitions.add(keys.db, <const char*>name, sizeof(name), &share)
            add_cost(&self.everything, &share)
        return 0


cdef inline Cost share_of(const Cost* cost, size_t keys) noexcept:
    """Return the cost of each key of a command. The call counts for all of them."""
    cdef Cost share = cost[0]
    if keys > 1:
        share.of[<int>CPU] //= keys
        share.of[<int>NET] //= keys
    return share
