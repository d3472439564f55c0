"""Tells the writes that only remove data, which a replica with a full disk still takes, from all others.

Followers, hints and repair bring records without their commands, so the records decide:

    a tombstone                         removes a key or an item
    the receipt of a forwarded command  is small, and expires
    the head of a large collection      holds no item, and is written beside each change of them
    the head of a small collection      removes if it shows fewer bytes than the stored one
    a stream's own state, or a group's  changes when entries are removed, and counts only beside a tombstone
    other items                         only if they are the smaller part of a collection that they replace,
                                        as after an LTRIM of most of a list (atomic/large.pyx)

The entry of a transaction across slots is told by its hidden records (storage/hidden_keys.pxd).
"""

from cluster.items.claims cimport head_in
from cluster.items.index cimport ItemIndex, is_within
from cluster.items.indexes cimport Indexes
from cluster.items.layout cimport LOOSE, prefix_of
from cluster.placement.keys cimport (
    DATABASE_AT, RECEIPTS, SLOTS, is_item_database, is_item_key, item_prefix_bytes)
from cluster.storage.hidden_keys cimport ONLY_REMOVES_AT, held_weight, is_alias_key, is_part_key
from cluster.storage.replica cimport slot_of
from cluster.versions.head cimport Head, live_items
from cluster.versions.version cimport Version


def only_remove(replica, list versions):
    """Return whether Versions that belong together add nothing to an IndexedReplica. Waits for the disk, and
    raises StoreError."""
    cdef Version version
    cdef Head head
    cdef Py_ssize_t added_bytes = 0
    cdef bint has_tombstone = False, has_state = False
    cdef list large = []
    for version in versions:
        if version.tombstone:
            has_tombstone = True
        elif slot_of(version.key) != SLOTS and version.key[DATABASE_AT] == RECEIPTS:
            if weight_in(version):
                return False
        elif is_item(version.key) and version.key[item_prefix_bytes(version.key)] == LOOSE:
            has_state = True
        elif is_item(version.key):
            added_bytes += len(version.key) + len(version.value)
        elif (head := head_in(version)) is None:
            return False
        elif head.spread:
            large.append((version.key, head))
        elif shown_bytes(head) >= shown_bytes(head_in(replica.store.fetch_version(version.key))):
            return False
    if added_bytes:
        return 2 * added_bytes < sum([replaced_bytes(replica, key, head) for key, head in large])
    return has_tombstone or not has_state


def sorted_by_step(roster, list versions):
    """Return the Versions of entries that neither end a part of a transaction nor hold keys only to remove
    data, the weight of the entries that do the second, and a hidden key of each that does the first.
    That is the key of its part, or of an alias if a mark had no part."""
    cdef dict ending = {}, entries = {}
    cdef set removing = set()
    cdef Py_ssize_t weight = 0
    cdef Version version
    for version in versions:
        partition = -1 if slot_of(version.key) == SLOTS else roster.plan_for(version.key).partition
        entries.setdefault(partition, []).append(version)
        if weight_in(version):
            if version.value[ONLY_REMOVES_AT]:
                weight += weight_in(version)
                removing.add(partition)
        elif is_part_key(version.key, len(version.key)):
            ending[partition] = version.key
        elif is_alias_key(version.key, len(version.key)):
            ending.setdefault(partition, version.key)
    others = [version for partition, entry in entries.items()
              if partition not in ending and partition not in removing for version in entry]
    return others, weight, list(ending.values())


cdef Py_ssize_t weight_in(Version version) except -1:
    return held_weight(version.value, len(version.value)) if is_part_key(version.key, len(version.key)) else 0


cdef bint is_item(bytes key) except -1:
    return slot_of(key) != SLOTS and is_item_database(key[DATABASE_AT]) and is_item_key(key, len(key))


cdef Py_ssize_t shown_bytes(Head head) except -1:
    """Return the size of the items of a small collection, counting one byte for each empty one."""
    if head is None:
        return 0
    return sum([1 + len(subkey) + len(value) for subkey, value in live_items(head, 0).items()])


cdef Py_ssize_t replaced_bytes(replica, bytes stored, Head head) except -1:
    """Return the size of the stored collection if a new head covers all its items, or else 0."""
    cdef Head before = head_in(replica.store.fetch_version(stored))
    if before is None or not before.spread or not is_within(before.adds, head.cover):
        return 0
    cdef ItemIndex index = (<Indexes>replica.indexes).if_stored(prefix_of(stored, before))
    return 0 if index is None else index.bytes + index.size * len(index.items)
