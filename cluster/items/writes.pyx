"""Turning the changes that a run has made to a large collection into Versions of its items (layout.pyx)."""

from cluster.items.layout cimport add_digest, is_too_long, put_version, stored_at
from cluster.placement.keys cimport KIND_BYTES
from cluster.storage.store cimport FOUND
from cluster.versions.count cimport count_after
from cluster.versions.row cimport newest_in
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State, put, state_of, to_record

cdef enum:
    SIBLINGS_MAX = 1 << 20


cdef class ItemWrites:
    """The writes of one run, all with one dot. What an item was is taken from the `pending` Versions,
    by key, and else from the store."""

    def __init__(self, ItemIndex index, dict pending, dict cover, uint64_t hlc, uint64_t actor):
        self.index, self.pending, self.cover, self.hlc, self.actor = index, pending, cover, hlc, actor
        self.is_score, self.versions = index.items[len(index.items) - KIND_BYTES] == c"z", []

    cdef int write(self, bytes subkey, bytes value, bint adds, bint is_new) except -1:
        """Set an item, or remove it with None. It `adds` if it is a number that was added to. One that
        `is_new` is known not to live in the store. Waits for the disk."""
        cdef Version version = put_version(self.index.items, subkey, value or b"", self.hlc, self.actor)
        cdef Version staged = self.pending.get(version.key) if self.pending else None
        cdef Row found, row
        cdef const Row* there = NULL
        if staged is not None:
            staged.lend(&found)
            there = &found
        elif (adds or not is_new) and self.index.fetch(stored_at(version.key), &found) == FOUND:
            there = &found
        cdef bint is_live = there != NULL and add_digest(&self.removed, version.key, there, self.cover)
        if value is None:
            if not is_live:
                return 0
            version = self.removal(version, there)
        elif adds and not is_too_long(len(self.index.items), subkey) and (
                there == NULL or there.hlc < self.hlc):
            version = self.counted(version.key, value, there, is_live)
        if value is not None:
            version.lend(&row)
            add_digest(&self.added, version.key, &row, None)
        version.subkey = subkey
        self.versions.append(version)
        return 0

    cdef Version counted(self, bytes key, bytes value, const Row* there, bint is_live):
        """A dead number has to be named, or replicas would add the two up (versions/count.pyx)."""
        cdef State state = State() if there == NULL else state_of(there)
        cdef Sibling seen = None
        cdef bytes count
        for seen in state.siblings:
            if not seen.tombstone:
                break
        if is_live:
            count = count_after(seen.value, seen.count, seen.hlc, seen.actor, value, self.actor,
                                self.is_score)
        elif there != NULL:
            count = count_after(None, b"", newest_in(there), there.actor, value, self.actor, self.is_score)
        else:
            count = count_after(None, b"", 0, 0, value, self.actor, self.is_score)
        return version_of(key, put(state, state.seen, self.hlc, self.actor | 1, value, False, 0, SIBLINGS_MAX,
                                   count))

    cdef Version removal(self, Version version, const Row* there):
        if not there.actor & 1:
            version.hlc, version.actor, version.tombstone, version.value = there.hlc, there.actor, True, b""
            version.annotation = max(self.hlc, there.annotation + 1)
            return version
        cdef State state = state_of(there)
        cdef uint64_t hlc = max(self.hlc, there.hlc + 1)
        return version_of(version.key, put(state, state.seen, hlc, self.actor | 1, b"", True))


cdef Version version_of(bytes key, State state):
    hlc, actor, _, tombstone, value = to_record(state)
    return Version(key, hlc, actor, 0, 0, tombstone, value)
