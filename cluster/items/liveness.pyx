"""Which items of a cluster's collections may be thrown away, without a tombstone.

An item is dead if no large collection holds its prefix (claims.pyx), or if that one covers it. It may go once
it lies below the line of its partition (repair/watermarks.py):

  - until then it hides what it has replaced, and its head may still be on its way;
  - a deadline counts only when the line has passed it, since until then a PERSIST may turn up.

Each replica drops such items in its own time, by a compaction. So repair leaves them out, too. The same goes
for the leaves of earlier releases, from which every replica has made items by then (leaves.py).

A replica with a full disk cannot wait for the line: that moves only when all replicas are equal, and this one
has no room for what it has missed. It drops the items that its own head covers, since a cover only grows, and
does not take them back from the others (replica.pyx).
"""

from cluster.items.claims cimport claim_key, holder_of, is_needed, is_unsettled
from cluster.items.layout cimport prefix_for, take_shown_item
from cluster.placement.keys cimport CLAIM_BYTES, ITEM_BIT, KIND_BYTES, item_prefix_bytes
from cluster.versions.head cimport ALL, Head, cover_at, exists, renamed_hlc
from cluster.versions.joining cimport item_cover
from cluster.versions.row cimport newest_in
from cluster.versions.sibling cimport Unwrapped
from libc.string cimport memcmp

from cluster.placement.keys import head_key


cdef class Liveness:
    """Judges the records of one prefix at a time, in any thread. `read` returns the Version of a stored key,
    or None, and `line_of` the line of its partition."""

    def __init__(self, read, line_of):
        self.read, self.line_of = read, line_of

    cdef int turn_to(self, const char* key, uint32_t key_bytes) except -1 nogil:
        """Go by the head of this item, leaf, claim or record of an index from now on."""
        cdef size_t size = min(key_bytes, item_prefix_bytes(key))
        if size != self.prefix_bytes or memcmp(key, self.prefix_at, size) != 0:
            with gil:
                self.prefix, self.prefix_bytes = key[:size], 0
                self.look_up(bytes([<unsigned char>key[0] & ~ITEM_BIT]) + key[1:size])
                self.prefix_at, self.prefix_bytes = self.prefix, size
        return 0

    cdef int look_up(self, bytes prefix) except -1:
        cdef bytes stored = head_key(prefix), kind = prefix[len(stored):], items
        cdef Head head
        self.line_hlc, self.is_live, self.is_unsettled, self.count = self.line_of(stored), False, False, 0
        self.is_cover_final = False
        if len(kind) == CLAIM_BYTES:
            claim = self.read(prefix)
            self.is_live = claim is not None and is_needed(self.read, claim, self.line_hlc)
        if len(kind) != KIND_BYTES:
            return 0
        items = prefix_for(stored, kind[0], int.from_bytes(kind[1:], "big"))
        claim = self.read(claim_key(items))
        self.is_unsettled = is_unsettled(claim, self.line_hlc)
        _, head = holder_of(self.read, items, claim, self.line_hlc >> 16)
        if head is None:
            return 0
        self.is_cover_final = not self.is_unsettled or renamed_hlc(head) >= claim.hlc
        self.is_live, cover = exists(head, self.line_hlc >> 16), cover_at(head, self.line_hlc >> 16)
        self.use_cover(item_cover(head, cover))
        return 0

    def use_cover(self, dict cover):
        """Let `is_covered` go by a cover. The items of further writers stay until the collection is dead."""
        self.count = 0
        for node, hlc in sorted(cover.items(), reverse=True)[:COVERS_MAX]:
            self.nodes[self.count], self.hlcs[self.count] = node, hlc
            self.count += 1

    cdef int is_purged(self, const Row* row) except -1 nogil:
        """Return whether the record of an item, a leaf or a claim counts as thrown away."""
        if newest_in(row) >= self.line_hlc:
            return False
        return not self.is_live or self.is_covered(row)

    cdef int is_covered(self, const Row* row) except -1 nogil:
        """Return whether the head of an item's collection says that it is deleted."""
        cdef Unwrapped shown
        cdef int i
        shown.hlc, shown.actor = row.hlc, row.actor
        if row.actor & 1 and self.count:
            with gil:
                take_shown_item(row, &shown)
        for i in range(self.count):
            if shown.hlc <= self.hlcs[i] and (self.nodes[i] == ALL or self.nodes[i] == shown.actor >> 32):
                return True
        return False
