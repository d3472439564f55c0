"""Which items of a cluster's collections may be thrown away, without a tombstone.

An item is dead if its head covers it, names another prefix, or is no large collection at all. It may go once
it lies below the line of its partition (repair/watermarks.py):

  - until then it hides what it has replaced, and its head may still be on its way;
  - a deadline counts only when the line has passed it, since until then a PERSIST may turn up.

Each replica drops such items in its own time, by a compaction. So repair leaves them out, too. The same goes
for the leaves of earlier releases, from which every replica has made items by then (leaves.py).
"""

from cluster.items.layout cimport take_shown_item
from cluster.placement.keys cimport is_item_key, item_prefix_bytes
from cluster.versions.head cimport ALL, Head, cover_at, exists, is_head, is_spread, read_head
from cluster.versions.row cimport newest_in
from libc.string cimport memcmp


cdef class Liveness:
    """Judges the records of one key at a time, in any thread."""

    cdef int use_head(self, const Row* row, uint64_t line_hlc) except -1:
        """Go by the record of a key, NULL if it has none."""
        cdef Head head
        cdef int i
        self.line_hlc, self.is_large, self.count = line_hlc, False, 0
        if row == NULL or not is_head(row) or not is_spread(row):
            return 0
        head = read_head(row)
        self.is_large, self.kind[0] = exists(head, line_hlc >> 16), head.tag
        for i in range(8):
            self.kind[1 + i] = <char>(head.generation >> (56 - 8 * i))
        # The items of further writers stay until the whole collection is dead.
        for node, hlc in sorted(cover_at(head, line_hlc >> 16).items(), reverse=True)[:COVERS_MAX]:
            self.nodes[self.count], self.hlcs[self.count] = node, hlc
            self.count += 1
        return 0

    cdef bint names(self, const char* key) noexcept nogil:
        """Return whether the head is that of a live collection with the prefix of this key."""
        return self.is_large and memcmp(key + item_prefix_bytes(key) - KIND_BYTES, self.kind, KIND_BYTES) == 0

    cdef int is_purged(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        """Return whether the record of an item or a leaf counts as thrown away."""
        cdef Row shown = row[0]
        cdef int i
        if newest_in(row) >= self.line_hlc:
            return False
        if not is_item_key(key, key_bytes) or not self.names(key):
            return True
        if row.actor & 1 and self.count:
            with gil:
                take_shown_item(&shown)
        for i in range(self.count):
            if shown.hlc <= self.hlcs[i] and (self.nodes[i] == ALL or self.nodes[i] == shown.actor >> 32):
                return True
        return False
