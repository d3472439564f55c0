from libc.stdint cimport uint64_t

cdef enum:
    LATENCY_BUCKETS = 32

cdef enum Plain:
    NOT_PLAIN = 0
    PLAIN_GET = 1
    PLAIN_SET = 2
    VERSIONED_GET = 3
    VERSIONED_SET = 4

cpdef enum Route:          # on a cluster: see routes.py
    NO_KEYS, ONE_KEY, KEYS, SCATTER, SCRIPT, SORT, BLOCKING, VERSIONED, TWO_DATABASES, MIGRATE, MULTI, WATCH,
    EXEC, SCAN, LISTENERS, FLUSH

cpdef enum Trait:
    BLIND = 1              # replaces whatever is there, so any replica may coordinate it
    DECIDES = 2            # its effect depends on what is there, so two sides of a split cannot both run it
    CONDITIONAL = 4        # its options say which of these two holds
    QUICK = 8              # takes little time whatever its keys hold
    KEY_BY_KEY = 16        # reads each of its keys by itself
    KEYLESS = 32           # names no key, and may stand in a transaction that another node runs
    BY_SHA = 64            # names a script by its digest

# Its argument is a Call. Naming that type here would make all who know rows depend on the storage classes.
ctypedef int (*Body)(object call) except -1


cdef class Command:
    cdef public str name, group, since, complexity, summary, deprecated_since, replaced_by, parent
    cdef public object handler, arguments, flags, acl_categories, tips, history, subcommands, doc_flags
    cdef public object demand, key_specs, accesses, channels
    cdef public int number, need, route, traits
    cdef public int arity, first_key, last_key, key_step
    cdef public bint is_write, is_generator, no_auth, no_multi, no_script, movable_keys, is_container
    cdef public bint at_coordinator, blocks, uses_keys, may_add
    cdef public uint64_t calls, nsec, rejected_calls, failed_calls
    cdef uint64_t[LATENCY_BUCKETS] buckets    # calls by the power of two of their microseconds
    cdef Body body                 # NULL if the command is written in Python: see call.pyx
    cdef int plain                 # has a compiled way to the replicas: see connection.pyx
    cdef bint shows_only_its_keys  # its reply tells nothing of other data
    cdef bint deferrable           # a compiled read whose reply may come out of turn from disk
    cdef void note(self, uint64_t nsec) noexcept
    cpdef list keys_of(self, list args)
    cpdef bint arity_fits(self, Py_ssize_t count)
