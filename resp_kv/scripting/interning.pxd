from resp_kv.scripting.lua51 cimport Allocator, lua_State


cdef struct String:                # TString in lobject.h; its text follows it
    String* next
    unsigned char kind, color, reserved
    unsigned int hash
    size_t size


cdef struct Globals:               # how global_State in lstate.h begins
    String** buckets
    unsigned int string_count
    int bucket_count
    Allocator allocate
    void* allocator_argument
    unsigned char white, gc_phase
    int swept_buckets
    void* gc_lists[6]
    char* buffer
    size_t buffer_used, buffer_size
    size_t gc_threshold, total_bytes


cdef class Interner:
    cdef Globals* globals          # NULL: this Lua is laid out differently, and gets no help
    cdef String** buckets          # the string table that the index describes; NULL: it is empty
    cdef dict hashes               # address of a string -> hash of all its bytes
    cdef dict addresses            # the reverse: hash -> [address, ...]
    cdef readonly size_t visits    # of strings in chains, by `push`
    cdef unsigned int turn         # decides which strings `wants` samples
    cdef int attach(self, lua_State* lua, size_t used_bytes) except -1
    cdef int push(self, lua_State* lua, const char* text, size_t size, int crowded=*) except -1
    cdef bint wants(self) noexcept
    cdef bint is_crowded(self, String* string, int crowded) noexcept
    cdef int index_chain(self, String* string) except -1
    cdef int add(self, String* string, digest) except -1
    cdef void forget(self, void* block) noexcept


cdef void push_string(lua_State* lua, const char* text, size_t size) noexcept
cdef int tell_whether_crowded(lua_State* lua) noexcept
