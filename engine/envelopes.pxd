cimport cython
from engine.bases cimport Sequences
from engine.entries.entry cimport Entry
from engine.log.patch cimport PatchWriter
from engine.memory.memtable cimport Memtable
from engine.memory.nodes cimport Node
from libc.stdint cimport uint32_t, uint64_t


@cython.final
cdef class Enclosure:
    # Set by whoever adds the envelope:
    cdef Entry entry                       # the version; it borrows from `owner` or from the envelope
    cdef object owner
    cdef size_t start                      # of its value in the envelope
    cdef bytes patch                       # against the key's version before, or None
    cdef Enclosure base                    # that version, if it is enclosed, too
    cdef uint64_t base_sequence            # or else of its record; 0 if that is not known
    # Set by the engine:
    cdef Envelope envelope                 # None once that is released
    cdef object name
    cdef uint32_t checksum
    cdef uint64_t sequence                 # of its own record; 0 until it has one


@cython.final
cdef class Envelope:
    cdef bytes key, value
    cdef uint64_t hlc
    cdef list enclosures                   # ascending
    cdef uint64_t hash, sequence           # of its key and its record
    cdef Entry entry(self) except *
    cdef Node* node_in(self, Memtable active) except? NULL


@cython.final
cdef class Envelopes:
    cdef dict by_key, by_name              # the Envelopes, and their Enclosures
    cdef readonly uint64_t held_bytes      # of their values
    cdef PatchWriter finder
    cdef Enclosure find(self, const Entry* e)
    cdef bint describe(self, Envelope envelope, PatchWriter out, Memtable active,
                       Sequences sequences) except -1
    cdef bint describe_value(self, Enclosure enclosure, PatchWriter out, Memtable active, Node* node,
                             Sequences sequences) except -1
    cdef int hold(self, Envelope envelope) except -1
    cdef int release(self, bytes key) except -1
    cdef int move_into(self, Memtable active) except -1


cdef uint64_t sequence_of_loan(Memtable active, const Entry* lent) noexcept
