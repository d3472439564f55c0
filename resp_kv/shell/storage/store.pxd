from cluster.storage.store cimport Store
from cluster.versions.row cimport Row
from engine.engine cimport Engine
from engine.log.patch cimport PatchWriter
from libc.stdint cimport uint32_t, uint64_t
from resp_kv.shell.counting.changes cimport KeyJournal
from resp_kv.shell.counting.sparse_ranges cimport SparseRanges
from resp_kv.shell.expiry.tracker cimport ExpiryTracker
from resp_kv.shell.storage.overlay cimport Overlay
from resp_kv.shell.storage.unsynced_keys cimport UnsyncedKeys


cdef class EngineStore(Store):
    cdef readonly Engine engine
    cdef readonly ExpiryTracker expiry
    cdef public object space       # the DiskSpace, which sets `is_full`; None where no reserve is kept
    cdef readonly object damage    # see damage.py
    cdef readonly object counter   # the KeyCounter
    cdef KeyJournal journal        # that of the counter
    cdef readonly SparseRanges sparse
    cdef readonly bytearray field_slots    # not 0 for each slot that may have a hash with field deadlines
    cdef dict counts
    cdef object misses             # the Misses of pages and of bundles of writes
    cdef object ranges             # the RangeReader
    cdef list callbacks            # see `before_commit`
    cdef list counting
    cdef PatchWriter patch
    cdef public bint braked        # see brake.pyx
    cdef public list watches       # WriteWatches
    cdef object first              # what must have succeeded before the first write
    cdef readonly Overlay overlay
    cdef readonly bint is_holding  # writes go to the overlay
    cdef object table              # into which a large overlay was merged, or None
    cdef public object flush_now   # empties the memtables, or returns False
    cdef public bint is_alone      # no code of a cluster holds borrowed items
    cdef public uint32_t largest_value_bytes   # that was read or written since somebody set this to 0
    cdef readonly uint64_t part_writes         # of transactions across slots, since the start
    cdef bint is_retrying          # `load` has just brought what the next read needs
    cdef bint tracks_unsynced      # replies of this node wait for its syncs
    cdef UnsyncedKeys unsynced
    cdef int room_when_braked(self) except -1
