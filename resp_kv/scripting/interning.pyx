"""Giving Lua many similar long strings in linear time.

Lua keeps one copy of each string, in a hash table with chains. Version 5.1 hashes at most 32 bytes of a
string, so JSON values of one length that differ only in an id share a chain, and each new one is compared
with all earlier ones. Redis changed its own copy of Lua to hash every byte (redis/redis#9449). In lupa's
build that function is private and inlined, so it cannot be replaced.

Instead, chains that have become long get an index by a hash of all bytes. The index says whether Lua has a
string already. While Lua looks for itself, its chain holds only that string, or nothing; then it is put
back. Afterwards Lua's table is exactly as if it had searched the whole chain. The index stays true because

    - Lua adds strings only at the head of a chain, so whatever follows an indexed string is indexed
    - the allocator reports every freed string, and the old table when Lua resizes it and reorders chains
    - Lua neither collects garbage nor resizes the table while a chain is hidden

This covers what commands and clients give to a script, and what our compiled functions return to it
(`push_string`). The operator `..` and Lua's own functions still walk the chain, and tables still place their
keys by the sampled hash. The structures are those of Lua 5.1, which has been final since 2012; `attach`
checks them.

Source: lstring.c, lstate.h and lobject.h of Lua 5.1.5.
"""

from libc.stdint cimport SIZE_MAX
from libc.string cimport memcmp
from resp_kv.scripting.lua51 cimport (
    STRING, lua_getallocf, lua_gettop, lua_pushboolean, lua_pushlstring, lua_settop, lua_tolstring, lua_type)
from resp_kv.scripting.memory cimport Memory

cdef enum:
    SAMPLED_FROM_BYTES = 32        # shorter strings are hashed whole
    CROWDED = 16                   # strings in a chain from which it is indexed
    BUILT_CROWDED = 64             # the same for what a script builds, which is mostly short keys
    SAMPLE_BITS = 4                # one built string in 16 is checked while no chain is crowded

cdef bytes PROBE = b"A string that is long enough for Lua to hash only a sample of its bytes."


cdef struct Thread:                # how lua_State in lstate.h begins
    void* next
    unsigned char kind, color, status
    void* top
    void* base
    Globals* globals


cdef class Interner:
    def __cinit__(self):
        self.hashes, self.addresses = {}, {}

    cdef int attach(self, lua_State* lua, size_t used_bytes) except -1:
        """Work for this Lua, which has allocated so much, if it is laid out as expected."""
        cdef void* argument
        cdef Globals* found = (<Thread*>lua).globals
        if (found == NULL or found.allocate != lua_getallocf(lua, &argument)
                or found.allocator_argument != argument or found.total_bytes != used_bytes):
            return 0
        lua_pushlstring(lua, PROBE, len(PROBE))
        cdef String* probe = <String*>lua_tolstring(lua, -1, NULL) - 1
        if probe.size == <size_t>len(PROBE) and probe.hash == sampled_hash(PROBE, len(PROBE)):
            self.globals = found
        lua_settop(lua, -2)
        return 0

    cdef int push(self, lua_State* lua, const char* text, size_t size, int crowded=CROWDED) except -1:
        """Do what lua_pushlstring does. Lua's allocator must not refuse memory meanwhile."""
        cdef Globals* globals = self.globals
        if size < SAMPLED_FROM_BYTES or globals == NULL:
            lua_pushlstring(lua, text, size)
            return 0
        cdef unsigned int sample = sampled_hash(text, size)
        if not self.is_crowded(bucket_of(globals, sample)[0], crowded):
            lua_pushlstring(lua, text, size)
            return 0
        lua_pushlstring(lua, b"", 0)           # lets the garbage collector take the step that is due
        lua_settop(lua, -2)
        cdef String** bucket = bucket_of(globals, sample)
        cdef String* known = NULL
        cdef String* candidate
        self.buckets = globals.buckets
        self.index_chain(bucket[0])
        digest = hash(text[:size])
        for address in self.addresses.get(digest, ()):
            self.visits += 1
            candidate = <String*><size_t>address
            if candidate.size == size and memcmp(candidate + 1, text, size) == 0:
                known = candidate
        push_alone(lua, globals, bucket, known, text, size)
        return self.add(bucket[0], digest) if known == NULL else 0

    cdef bint wants(self) noexcept:
        """Return whether the next long string that a script builds should go through `push`. Until a chain
        is indexed a sample is enough to notice one, and ordinary scripts are spared the check. Steps of the
        golden ratio keep the sample from falling in step with a loop."""
        self.turn += <unsigned int>0x9E3779B9
        return self.buckets != NULL or self.turn >> 32 - SAMPLE_BITS == 0

    cdef bint is_crowded(self, String* string, int crowded) noexcept:
        cdef int count = 0
        while string != NULL and count < crowded:
            string, count = string.next, count + 1
        self.visits += count
        return count == crowded

    cdef int index_chain(self, String* string) except -1:
        """Index the long strings that have been added to a chain since the last time."""
        while string != NULL and <size_t>string not in self.hashes:
            self.visits += 1
            if string.size >= SAMPLED_FROM_BYTES:
                self.add(string, hash((<char*>(string + 1))[:string.size]))
            string = string.next
        return 0

    cdef int add(self, String* string, digest) except -1:
        address = <size_t>string
        self.hashes[address] = digest
        self.addresses.setdefault(digest, []).append(address)
        return 0

    cdef void forget(self, void* block) noexcept:
        """Lua frees this block. To be called for every one while `buckets` is not NULL."""
        if block == <void*>self.buckets:
            self.hashes.clear()
        elif (digest := self.hashes.pop(<size_t>block, None)) is not None:
            self.addresses[digest].remove(<size_t>block)
            if not self.addresses[digest]:
                del self.addresses[digest]
        if not self.hashes:
            self.hashes, self.addresses, self.buckets = {}, {}, NULL


cdef void push_string(lua_State* lua, const char* text, size_t size) noexcept:
    """Do what lua_pushlstring does, in a function that Lua has called. Lua's error for lack of memory is
    raised only outside the Interner, which holds Python objects."""
    if size < SAMPLED_FROM_BYTES or not try_interner(lua, text, size):
        lua_pushlstring(lua, text, size)


cdef bint try_interner(lua_State* lua, const char* text, size_t size) noexcept:
    """Push a string through the Interner, unless that is not needed or Lua is at its limit on memory."""
    cdef Memory* memory
    lua_getallocf(lua, <void**>&memory)
    if not (<Interner>memory.interner).wants() or memory.used + sizeof(String) + size >= memory.bytes_max:
        return False
    cdef bint unlimited = memory.unlimited
    cdef int top = lua_gettop(lua)
    memory.unlimited = True
    try:
        (<Interner>memory.interner).push(lua, text, size, BUILT_CROWDED)
    except MemoryError:
        lua_settop(lua, top)
    memory.unlimited = unlimited
    return lua_gettop(lua) > top


cdef int tell_whether_crowded(lua_State* lua) noexcept:
    """(value) -> whether it is a long string that shares its chain with many others."""
    cdef size_t size = 0
    cdef const char* text = lua_tolstring(lua, 1, &size) if lua_type(lua, 1) == STRING else NULL
    cdef Memory* memory
    lua_getallocf(lua, <void**>&memory)
    cdef Globals* globals = (<Interner>memory.interner).globals
    cdef bint crowded = size >= SAMPLED_FROM_BYTES and globals != NULL and (
        (<Interner>memory.interner).is_crowded(
            bucket_of(globals, (<String*>text - 1).hash)[0], BUILT_CROWDED))
    lua_pushboolean(lua, crowded)
    return 1


cdef void push_alone(lua_State* lua, Globals* globals, String** bucket, String* known, const char* text,
                     size_t size) noexcept:
    """Push a string while its chain begins with `known`, its equal, or is empty if it has none."""
    cdef String* chain = bucket[0]
    cdef size_t gc_threshold = globals.gc_threshold
    cdef unsigned int string_count = globals.string_count
    bucket[0], globals.gc_threshold, globals.string_count = known, SIZE_MAX, 0
    lua_pushlstring(lua, text, size)
    globals.gc_threshold = gc_threshold
    globals.string_count += string_count
    if known == NULL:
        bucket[0].next = chain
    else:
        bucket[0] = chain


cdef inline String** bucket_of(Globals* globals, unsigned int sample) noexcept:
    return globals.buckets + (sample & <unsigned int>(globals.bucket_count - 1))


cdef unsigned int sampled_hash(const char* text, size_t size) noexcept:
    """Return the hash that Lua 5.1 gives a string."""
    cdef unsigned int value = <unsigned int>size
    cdef size_t step = size // 32 + 1, end = size
    while end >= step:
        value ^= (value << 5) + (value >> 2) + <unsigned char>text[end - 1]
        end -= step
    return value
