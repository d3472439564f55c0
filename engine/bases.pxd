from engine.entries.entry cimport Entry
from engine.log.patch cimport PatchWriter
from engine.memory.memtable cimport Memtable
from engine.memory.nodes cimport Node
from libc.stdint cimport uint64_t

cdef struct Sequences:
    uint64_t first             # from which versions in the memtable may be bases
    uint64_t next              # of the record that is written

cdef bint make_patch(PatchWriter patch, Memtable active, Sequences sequences, const Entry* e,
                     Node* node) except -1
cdef const char* change_in_place(PatchWriter patch, Memtable active, Node* node) except? NULL
