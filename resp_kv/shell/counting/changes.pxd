cimport cython
from engine.coding.buffer cimport Buffer, append
from libc.stdint cimport uint32_t, uint64_t
from resp_kv.shell.expiry.scan cimport is_user_key

cdef enum:
    ABSENT_MS = 1              # the deadline of a key that does not exist: long ago

cdef struct Change:
    uint64_t prefix            # of the key, for sorting
    const char* key
    uint32_t key_bytes
    uint64_t deadline_ms[2]    # before and after; 0: none


@cython.final
cdef class KeyJournal:
    cdef Buffer keys           # (length u32, stored key)*
    cdef size_t bytes_max
    cdef readonly uint64_t count
    cdef readonly bint is_open


cdef inline int note_key(KeyJournal journal, const char* key, uint32_t key_bytes) except -1:
    """Call this before each write."""
    if not journal.is_open or not is_user_key(key, key_bytes):
        return 0
    journal.is_open = False                # if there is no room, or no memory
    if journal.keys.used + 4 + key_bytes <= journal.bytes_max:
        append(&journal.keys, &key_bytes, 4)
        append(&journal.keys, key, key_bytes)
        journal.count += 1
        journal.is_open = True
    return 0


@cython.final
cdef class Changes:
    cdef bytes keys
    cdef Change* changes
    cdef readonly size_t count
