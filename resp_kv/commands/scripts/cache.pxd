cimport cython


@cython.final
cdef class Pool:
    cdef object scripts                # an OrderedDict by SHA-1, the least recently used first
    cdef Py_ssize_t size               # in bytes


@cython.final
cdef class Script:
    cdef readonly bytes text, sha
    cdef readonly int origin
    cdef public object function        # None while it is not compiled
    cdef str name                      # None until it is first compiled
    cdef object flags                  # of its shebang; None without one
    cdef bint read_only
    cdef bint may_find_keys            # see named_keys.py


@cython.final
cdef class ScriptCache:
    cdef object stats
    cdef public object on_evicted      # is called with the Script; or None
    cdef readonly Py_ssize_t bytes_max
    cdef tuple pools                   # by origin
    cdef dict by_sha, by_text          # the Scripts of all pools
    cdef readonly dict pin_counts      # by SHA-1
    cdef dict retained                 # SHA-1 -> a Script that has been evicted, but is pinned
    cdef Script latest                 # the one that was used last, or None
    cdef Script use(self, const char* word, Py_ssize_t size, bint is_sha)
    cpdef Script peek(self, bytes sha)
    cpdef Script add(self, bytes text, int origin)
    cdef int insert(self, Script script) except -1
    cdef int remove(self, Script script) except -1
    cdef int trim(self) except -1
    cdef int evict_from(self, Pool pool) except -1


@cython.final
cdef class Pins:
    cdef ScriptCache cache
    cdef dict pin_counts, retained     # those of the cache, which the garbage collector may clear first
    cdef dict shas
    cdef readonly Py_ssize_t size      # in bytes, of the scripts that were known when they were pinned
    cdef int add(self, const char* sha, Py_ssize_t size) except -1


cdef Pins new_pins(ScriptCache cache)
