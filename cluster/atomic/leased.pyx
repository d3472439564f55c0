"""This node's own replica as a Database, for reads that it answers at once and alone.

A key is shown only if the read lease proves that no acknowledged write of it is missing (leases/leases.pyx).
Any other key is PENDING, and the command then takes its usual route. So a read costs what it does on a single
node, and one look at the lease.

Where all commands have one order, only the leader answers this way. Followers apply an entry before it is
complete, so one of them could show a value that the leader would not show afterwards.
"""

from cluster.commits.log cimport group_of
from cluster.commits.logs cimport CommitLogs
from cluster.placement.keys cimport KEY_BYTES_MAX, encode_key
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.head cimport is_head, is_spread
from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint32_t

from cluster.errors import NeedsDisk


cdef LeasedKeyspace leased_keyspace(Coordinator coordinator, Shared shared):
    cdef LeasedKeyspace keyspace = LeasedKeyspace.__new__(LeasedKeyspace)
    keyspace.coordinator, keyspace.shared = coordinator, shared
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
        """The items of a large collection lie otherwise than on a single node, so that is PENDING."""
        if key_bytes > KEY_BYTES_MAX:
            return PENDING
        cdef const char* stored = <const char*>self.shared.stored
        cdef uint32_t size = encode_key(self.shared.stored, self.database, <const uint8_t*>key,
                                        <uint32_t>key_bytes)
        if self.leader is not None and self.leader.staged and stored[:size] in self.leader.staged:
            return PENDING
        cdef int answer = self.coordinator.reads.look(stored, size, self.level, self.steady_ms, row)
        if answer == FOUND and is_head(row) and is_spread(row) and self.lives(row):
            return PENDING
        return answer

    cdef int store_row(self, const char* key, Py_ssize_t key_bytes, const Row* row) except -1:
        """A read that wants to write something has to run at the leader."""
        raise NeedsDisk
