"""The texts of the scripts that a node knows, and which of them are evicted (decision 0085).

Each *origin* has a pool, from which the least recently used script goes first:

    EVALUATED      came with EVAL, here or at another node. These give way to the loaded ones
    LOADED         came with SCRIPT LOAD. These go only when they alone exceed the limits

A script only ever moves down this list. The newest of a pool stays, whatever its size.

Whoever has accepted an EVALSHA that has not run yet holds Pins. An evicted script is *retained* for as long
as it is pinned, and returns to its pool if it is used. SCRIPT FLUSH removes pinned scripts too, as in Redis.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.string cimport memcmp

from collections import OrderedDict

from resp_kv.scripting.lua import sha1

EVALUATED, LOADED = range(2)
SCRIPTS_MAX = 10_000

cdef enum:
    SHA_BYTES = 40
    OVERHEAD_BYTES = 300               # of a Script and its entries
    UNLOADED_DIVISOR = 4               # of `bytes_max`, for the first pool
    RESERVE_DIVISOR = 20               # of each limit, for the first pool when the last one is full
    MANY_EVALUATED = 500               # as many as Redis keeps
    MANY_EVALUATED_BYTES_MAX = 4 << 20     # of a pool that has more


@cython.final
cdef class Pool:
    def __init__(self):
        self.scripts = OrderedDict()


@cython.final
cdef class Script:
    def __init__(self, bytes text, int origin):
        self.text = text
        self.sha = sha1(text)
        self.origin = origin


@cython.final
cdef class ScriptCache:
    """`stats` count the evictions."""

    def __init__(self, stats, Py_ssize_t bytes_max):
        self.stats = stats
        self.bytes_max = bytes_max
        self.pin_counts = {}
        self.retained = {}
        self.clear()

    def __len__(self):
        return len(self.by_sha) + len(self.retained)

    @property
    def bytes_used(self):
        return (sum([(<Pool>pool).size for pool in self.pools])
                + sum([size_of(script) for script in list(self.retained.values())]))

    def clear(self):
        self.pools = Pool(), Pool()
        self.by_sha = {}
        self.by_text = {}
        self.latest = None
        self.retained.clear()

    def resize(self, Py_ssize_t bytes_max):
        self.bytes_max = bytes_max
        self.trim()

    def in_order(self):
        """Return the Scripts, with the one that would be evicted last at the end."""
        return [script for pool in self.pools for script in (<Pool>pool).scripts.values()]

    cdef Script use(self, const char* word, Py_ssize_t size, bint is_sha):
        """Return the Script of a SHA-1 or a text, which is the most recently used one now; or None."""
        cdef bytes name
        if self.latest is not None:
            name = self.latest.sha if is_sha else self.latest.text
            if PyBytes_GET_SIZE(name) == size and memcmp(PyBytes_AS_STRING(name), word, size) == 0:
                return self.latest
        cdef Script script = self.peek(word[:size]) if is_sha else self.by_text.get(word[:size])
        if script is None:
            return None
        if script.sha in self.by_sha:
            (<Pool>self.pools[script.origin]).scripts.move_to_end(script.sha)
            self.latest = script
        else:
            self.insert(script)
        return script

    cpdef Script peek(self, bytes sha):
        """Return the Script of a SHA-1 in either case, or None."""
        return self.by_sha.get(sha) or self.by_sha.get(sha.lower()) or self.retained.get(sha.lower())

    cpdef Script add(self, bytes text, int origin):
        """Return the Script of a text, which may be known already."""
        cdef Script script = self.by_text.get(text)
        if script is None:
            script = Script(text, origin)
            script = self.retained.get(script.sha, script)
        elif origin <= script.origin:
            return self.use(script.sha, SHA_BYTES, True)
        if script.sha in self.by_sha:      # with a lower origin, or with another text of the same SHA-1
            self.remove(self.by_sha[script.sha])
        script.origin = max(script.origin, origin)
        self.insert(script)
        return script

    cdef int insert(self, Script script) except -1:
        cdef Pool pool = self.pools[script.origin]
        self.retained.pop(script.sha, None)
        self.by_sha[script.sha] = script
        self.by_text[script.text] = script
        pool.scripts[script.sha] = script
        pool.size += size_of(script)
        self.latest = script
        return self.trim()

    cdef int remove(self, Script script) except -1:
        cdef Pool pool = self.pools[script.origin]
        del self.by_sha[script.sha], self.by_text[script.text], pool.scripts[script.sha]
        pool.size -= size_of(script)
        return 0

    cdef int trim(self) except -1:
        cdef Pool evaluated, loaded
        evaluated, loaded = self.pools
        cdef Py_ssize_t unloaded_bytes_max = self.bytes_max // UNLOADED_DIVISOR
        while exceeds(loaded, SCRIPTS_MAX, self.bytes_max):
            self.evict_from(loaded)
        while exceeds(evaluated, room_beside(len(loaded.scripts), SCRIPTS_MAX),
                      min(unloaded_bytes_max, room_beside(loaded.size, self.bytes_max))):
            self.evict_from(evaluated)
        while len(evaluated.scripts) > MANY_EVALUATED and evaluated.size > MANY_EVALUATED_BYTES_MAX:
            self.evict_from(evaluated)
        return 0

    cdef int evict_from(self, Pool pool) except -1:
        cdef Script script = next(iter(pool.scripts.values()))
        self.remove(script)
        if script.sha in self.pin_counts:
            self.retained[script.sha] = script
        self.stats.evicted_scripts += 1
        if self.on_evicted is not None:
            self.on_evicted(script)
        return 0


@cython.final
@cython.no_gc_clear
cdef class Pins:
    """Keeps scripts for as long as it is referenced, also those that become known only later."""

    cdef int add(self, const char* sha, Py_ssize_t size) except -1:
        """Pin a script. That counts as a use, since it may run only at another node."""
        if size != SHA_BYTES:
            return 0
        cdef Script script = self.cache.use(sha, size, True)
        name = sha[:size].lower() if script is None else script.sha
        if name not in self.shas:
            self.shas[name] = None
            self.pin_counts[name] = self.pin_counts.get(name, 0) + 1
            self.size += 0 if script is None else size_of(script)
        return 0

    def __dealloc__(self):
        for sha in self.shas or ():
            if self.pin_counts.get(sha, 0) > 1:
                self.pin_counts[sha] -= 1
            else:
                self.pin_counts.pop(sha, None)
                self.retained.pop(sha, None)


cdef Pins new_pins(ScriptCache cache):
    cdef Pins pins = Pins.__new__(Pins)
    pins.cache = cache
    pins.pin_counts = cache.pin_counts
    pins.retained = cache.retained
    pins.shas = {}
    return pins


cdef inline bint exceeds(Pool pool, Py_ssize_t count_max, Py_ssize_t bytes_max) except -1:
    return len(pool.scripts) > 1 and (len(pool.scripts) > count_max or pool.size > bytes_max)


cdef inline Py_ssize_t room_beside(Py_ssize_t loaded, Py_ssize_t limit) except -1:
    """Return how much of a limit the scripts of EVAL have. Loaded ones may fill it for good, and clients
    such as ioredis rely on EVALSHA after one EVAL, so there is a reserve beyond it."""
    return max(limit - loaded, limit // RESERVE_DIVISOR)


cdef inline Py_ssize_t size_of(Script script) except -1:
    return len(script.text) + OVERHEAD_BYTES
