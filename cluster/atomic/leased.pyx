"""This node's own replica as a Database, for reads that it answers at once and alone.

A key is shown only if the read lease proves that no acknowledged write of it is missing (leases/holder.pyx).
Any other key is PENDING, and the command then takes its usual route. So a read costs what it does on a single
node, and one look at the lease.

Where all commands have one order, only the leader answers this way. Followers apply an entry before it is
complete, so one of them could show a value that the leader would not show afterwards.
"""

cimport cython
from cluster.collections.collection cimport Collection
from cluster.collections.fields cimport FEW
from cluster.collections.named cimport Named
from cluster.commits.log cimport group_of
from cluster.commits.logs cimport CommitLogs
from cluster.items.index cimport ItemIndex, is_within
from cluster.items.layout cimport LOOSE, has_witness, prefix_of
from cluster.items.replica cimport IndexedReplica
from cluster.items.working cimport WorkingCopy
from cluster.placement.keys cimport KEY_BYTES_MAX, PREFIX_BYTES, SLOTS, encode_key
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.expiry cimport has_passed
from cluster.versions.head cimport Head, is_head, is_spread, items_in, read_head
from cluster.versions.joining cimport item_cover
from cluster.versions.row cimport Row
from cluster.versions.summary cimport is_summarized
from libc.stdint cimport uint8_t, uint32_t
from libc.string cimport memcmp

from cluster.errors import NeedsDisk
from cluster.storage.residents import KINDS

cdef enum:
    LARGE_VALUES_MAX = 1024        # that are kept open; they hold no items of their own


cdef LeasedKeyspace leased_keyspace(Coordinator coordinator, Shared shared):
    cdef LeasedKeyspace keyspace = LeasedKeyspace.__new__(LeasedKeyspace)
    keyspace.coordinator, keyspace.shared = coordinator, shared
    keyspace.large_values = {}
    return keyspace


cdef class LeasedKeyspace(Keyspace):
    cdef int open(self, int database, int level, uint64_t steady_ms) except -1:
        """Begin a read of a physical database at a level. It had arrived by `steady_ms`."""
        self.database, self.level, self.steady_ms, self.leader = database, level, steady_ms, None
        return 0

    cdef bint is_leader(self, const char* key) except -1:
        """Return whether this node certainly leads the log of a stored key. The read then leaves out the
        keys of entries in flight, since followers may have told their clients of those."""
        cdef CommitLogs logs = <CommitLogs>self.coordinator.logs
        cdef int partition = self.coordinator.roster.plan_of(key).partition
        cdef Leader leader = <Leader>logs.by_group[group_of(partition, False)]
        if leader is None or leader.is_recovering or leader.flush is not None or (
                self.steady_ms >= leader.lease_ms):
            return False
        self.leader = leader
        return True

    cdef int find_any(self, const char* key, Py_ssize_t key_bytes, Row* row) except -1:
        """The items of a large collection lie otherwise than on a single node, so that is PENDING. Compiled
        bodies then get it from `recent_large`."""
        cdef int answer = self.find_record(key, key_bytes, row)
        if answer == FOUND and is_head(row) and is_spread(row) and self.lives(row):
            self.large_key = key[:key_bytes]
            return PENDING
        return answer

    cdef int find_record(self, const char* key, Py_ssize_t key_bytes, Row* row) except -1:
        """Leaves the stored key in `shared.stored`."""
        if key_bytes > KEY_BYTES_MAX:
            return PENDING
        cdef const char* stored = <const char*>self.shared.stored
        cdef uint32_t size = encode_key(self.shared.stored, self.database, <const uint8_t*>key,
                                        <uint32_t>key_bytes)
        if self.leader is not None and self.leader.staged and stored[:size] in self.leader.staged:
            return PENDING
        return self.coordinator.reads.look(stored, size, self.level, self.steady_ms, row)

    cdef Collection recent_large(self, const char* key, Py_ssize_t key_bytes, uint8_t tag):
        """Return a value over this replica's index, if that has just the items of the stored head."""
        cdef Row row
        if self.large_key is None or len(self.large_key) != key_bytes or (
                memcmp(<char*>self.large_key, key, key_bytes) != 0):
            return None
        if not (self.find_record(key, key_bytes, &row) == FOUND and is_head(&row) and is_spread(&row)
                and self.lives(&row) and row.value[2] == tag and not is_summarized(&row)):
            self.large_key = None
            return None
        cdef bytes stored = (<char*>self.shared.stored)[:PREFIX_BYTES + key_bytes]
        cdef IndexedReplica replica = <IndexedReplica>self.coordinator.replica
        if replica.refilling[SLOTS] and replica.has_lost_items(stored, prefix_of(stored, read_head(&row))):
            return None
        cdef IndexedValue opened = self.large_values.get(stored)
        if opened is None or not opened.belongs_to(&row):
            if len(self.large_values) >= LARGE_VALUES_MAX:
                self.large_values.clear()
            opened = self.large_values[stored] = open_value(replica, stored, &row)
        return None if opened is None else opened.current(self.shared.clock.now_ms)

    cdef int check_level(self, const char* key, Py_ssize_t key_bytes, int level, bint writing) except -1:
        """It was opened at the level of the command."""
        return 0

    cdef int store_row(self, const char* key, Py_ssize_t key_bytes, const Row* row) except -1:
        """A read that wants to write something has to run at the leader."""
        raise NeedsDisk


@cython.final
cdef class IndexedValue:
    """A large collection for reading, as one head shows it. A stream is without its groups."""

    cdef bytes record                      # the value of the head's record
    cdef Head head
    cdef ItemIndex index
    cdef list trees                        # these two are what the index had when it matched the head
    cdef dict cover
    cdef Collection value

    cdef bint belongs_to(self, const Row* row) except -1:
        return self.index.trees is self.trees and self.index.cover is self.cover and (
            len(self.record) == row.value_bytes and row.hlc == self.head.hlc
            and memcmp(<char*>self.record, row.value, row.value_bytes) == 0)

    cdef Collection current(self, uint64_t now_ms):
        """Return the value, or None if the index has other items than the head, or the deadline has come."""
        cdef ItemIndex index = self.index
        if index.checksum != self.head.checksum or index.cursor is not None or index.is_damaged or (
                has_passed(self.head.expiry, now_ms)):
            return None
        index.must_not_wait, index.is_used, index.used_ms = False, True, now_ms
        if self.value is None:
            value = KINDS[self.head.tag]()
            value.attach(self.trees)
            if self.head.tag == c"x" and (state := index.read_item(LOOSE, 0, b"i")) is not None:
                value.take([(b"i", state)])
            self.value = value
        return self.value if self.head.tag not in b"hs" or index.size > FEW or self.take_order() else None

    cdef bint take_order(self) except -1:
        """A short hash or set has its order only in a leader's working copy. Return False if there is none
        that shows just the items of the index."""
        cdef WorkingCopy copy = <WorkingCopy>self.index.watcher
        if copy is None or copy.name is None or not copy.is_current(copy.name, False):
            return False
        (<Named>self.value).fields.arrival = copy.arrival
        return True


cdef IndexedValue open_value(IndexedReplica replica, bytes stored, const Row* row):
    """Return None unless the index is open already."""
    cdef Head head = read_head(row)
    cdef ItemIndex index = replica.indexes.held.get(prefix_of(stored, head))
    if index is None or not has_witness(head) or items_in(head):
        return None
    if not is_within(item_cover(head, head.cover), index.cover):
        return None
    cdef IndexedValue opened = IndexedValue.__new__(IndexedValue)
    opened.record, opened.head = row.value[:row.value_bytes], head
    opened.index, opened.trees, opened.cover = index, index.trees, index.cover
    return opened
