from cluster.collections.collection cimport Collection
from cluster.items.index cimport ItemIndex, Watcher
from cluster.items.staged_tree cimport StagedTree
from cluster.versions.head cimport Head
from libc.stdint cimport uint8_t, uint32_t, uint64_t


cdef class WorkingCopy(Watcher):
    cdef readonly ItemIndex index          # None for a new collection, until its first write is proposed
    cdef readonly object name              # of the head that it belongs to; None: it belongs to none
    cdef uint8_t tag
    cdef dict cover
    cdef uint64_t checksum
    cdef readonly dict pending             # key -> Version that is staged and not applied here yet
    cdef uint64_t unborn_hlc               # the index counts for nothing until this head is stored
    cdef Collection value                  # None: it has to be made again
    cdef StagedTree tree, order
    cdef uint64_t kept_edits
    cdef dict arrival                      # the order of a small hash, as of the last proposal
    cdef bint is_writing, is_vouched, is_merged
    cdef uint32_t asked, since             # the replicas whose items it has fetched, and their Plan's epoch
    cdef bint is_current(self, object name, bint is_staged) except -1
    cdef bint has_unkept_changes(self) except -1
    cdef int keep(self) except -1
    cdef Collection current(self, dict changes)
    cdef Collection make_value(self, dict changes)
    cdef dict staged_changes(self, dict changes)
    cdef dict loose_items(self, dict changes)
    cdef list items(self, dict changes)
    cdef int propose(self, object name, Head head, dict changes, list versions) except -1
    cdef bint lacks(self, bytes subkey) except -1
    cdef bint has_missed_entries(self) except -1
