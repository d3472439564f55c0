from engine.entries.cursor cimport Cursor
from engine.entries.entry cimport Entry
from engine.envelopes cimport Envelope, Envelopes
from engine.log.patch cimport PatchWriter
from engine.log.writer cimport LogWriter
from engine.reading.records cimport RecordCache
from engine.reading.view cimport View
from engine.tables.cache cimport BlockCache
from engine.tables.loads cimport Loads
from libc.stdint cimport int32_t, uint8_t, uint32_t, uint64_t


cdef class Engine:
    # The door of the hot path: all of it on the event loop's thread.
    cdef int lookup(self, const char* key, uint32_t key_bytes, Entry* out) except -1
    cdef int lookup_from(self, const char* key, uint32_t key_bytes, uint64_t floor_hlc,
                         Entry* out) except -1
    cdef int add(self, const Entry* e) except -1
    cdef int add_envelope(self, Envelope envelope) except -1
    cdef int put_range_delete(self, const Entry* e, int32_t offset, uint8_t byte) except -1
    cpdef int commit(self) except -1
    cpdef bint dirty(self) noexcept
    cpdef int write_room(self) except -1
    cpdef double write_pressure(self) noexcept
    cpdef double write_delay_usec_per_kib(self) noexcept
    cdef public uint64_t written_position, synced_position
    cdef readonly uint64_t layout
    cdef readonly uint64_t greatest_hlc

    cdef readonly str path
    cdef readonly object options
    cdef readonly list reports         # what recovery had to cut off
    cdef readonly BlockCache cache
    cdef readonly RecordCache records
    cdef readonly View view            # what can be read now
    cdef readonly tuple losses         # of that view (files/losses.py)
    cdef public object reads_remains   # (key) -> whether the owner itself takes care of a lost range there
    cdef Loads loads                   # what lookups and pages have missed
    cdef readonly LogWriter log
    cdef public bint syncs_each_commit     # the owner does: then the log is prepared for cheap syncs
    cdef PatchWriter patch
    cdef readonly Envelopes envelopes
    cdef uint64_t first_base               # the sequence from which versions in the memtable may be bases
    cdef list unsynced                 # sealed LogWriters that are not known to be on the disk
    cdef uint64_t sequence             # of the last put
    cdef uint64_t frame_sequence       # of the first record of the pending frame
    cdef uint64_t sealed_sequence      # the last write before the last seal
    cdef uint64_t log_start            # where the active memtable's part of the log begins
    cdef uint64_t memtable_bytes, log_bytes_max
    cdef int level0_tables_slowdown, level0_tables_stop
    cdef double backlog_tables         # see steps/backlog.py
    cdef object refused                # the WriteRefused that a restart alone can lift
    cdef bint stalled                  # what write_room() said last
    cdef uint64_t stalls
    cdef object folder                 # None: closed
    cdef readonly object workplace
    cdef readonly object schedule
    cdef int check_open(self) except -1
    cdef int check_stall(self, bint memory_is_full) except -1
    cdef int check_lost(self, bytes key, uint64_t hlc) except -1
    cdef int show(self, View view) except -1
    cdef View view_from(self, bytes start)
