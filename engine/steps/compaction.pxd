from engine.entries.entry cimport Entry
from engine.garbage.filter cimport Filter
from engine.reading.merge cimport MergeCursor
from engine.tables.writer cimport TableWriter
from libc.stdint cimport uint32_t, uint64_t

cdef struct Bystander:
    const char* least_key
    const char* greatest_key
    uint32_t least_bytes, greatest_bytes
    uint64_t least_hlc, least_actor

cdef struct Underneath:
    const char* greatest_key
    uint32_t greatest_bytes
    uint64_t file_bytes


cdef class Compaction:
    cdef readonly object choice
    cdef readonly list outputs             # of TableProperties, ascending by key
    cdef readonly list merged              # the tables of the choice that the outputs replace
    cdef readonly list unread              # inputs that hold nothing worth reading
    cdef readonly uint64_t entries_read, entries_written, bytes_written
    cdef public bint aborted               # set it from any thread
    cdef object _disk, _directory, _options, _take_number
    cdef bint _lowest          # nothing lies below the target
    cdef object _dictionary_bytes
    cdef uint64_t _now_ms, _drop_below_hlc, _cleared_sequence, _table_bytes_max
    cdef Filter _filter                    # None: there is none
    cdef MergeCursor _merge
    cdef TableWriter _writer
    cdef list _writers
    cdef Bystander* _bystanders
    cdef uint32_t _bystander_count
    cdef list _keys                        # what the bystanders point into
    cdef Underneath* _underneath           # tables of the level after the target, ascending
    cdef uint32_t _underneath_count, _passed
    cdef list _underneath_keys
    cdef uint64_t _overlap_bytes, _overlap_bytes_max
    cdef list _spared_keys                 # the least keys of the spared tables ahead, descending
    cdef const char* _spared_key           # the last of these, or NULL
    cdef uint32_t _spared_key_bytes
    cdef uint64_t _spared_bytes_min
    cdef uint64_t _new_hlc                 # entries from here on count as coming from above
    cdef bint _has_new                     # the output has one
    cdef uint64_t _new_at                  # its size behind the last of them
    cdef object _range_deletes
    cdef bint _started
    cdef int _watch(self, list tables) except -1
    cdef bint _is_superfluous(self, const Entry* e) noexcept nogil
    cdef int _note_underneath(self, version) except -1
    cdef bint _overlaps_too_much(self, const Entry* e) noexcept nogil
    cdef int _pass_spared(self, bytes key) except -1
    cdef bint _ends_before(self, const Entry* e) noexcept nogil
    cdef int _merge_some(self, uint64_t budget_bytes) except -1 nogil
    cdef int _start_table(self) except -1
    cdef int _end_table(self) except -1
