"""A command is a row: its name, shape, documentation, handler and counters.

COMMAND, COMMAND DOCS, COMMAND GETKEYS, the dispatcher, CROSSSLOT checks and the tests all read the
same row, so what is documented is what runs.
"""

from inspect import isgeneratorfunction

from cpython.object cimport PyObject_GenericSetAttr
from resp_kv.commands.call cimport CompiledHandler


cdef int rows = 0
cdef dict PLAIN_FORMS = {"get": PLAIN_GET, "set": PLAIN_SET, "setex": PLAIN_SET, "psetex": PLAIN_SET,
                         "kv.get": VERSIONED_GET, "kv.set": VERSIONED_SET}


cdef class Command:
    """See `resp_kv.commands.table.command` for the meaning of each field.

    arity   as in Redis: the exact number of words with the name, or -n for at least n
    keys    (first, last, step) positions of keys, last negative from the end; (0, 0, 0): none
    number  of this row among all, for the rights of users
    key_specs, accesses, channels, need, uses_keys     what it does with keys and channels: key_access.py
    may_add  data, by Redis's flag denyoom: a full cache or disk refuses it (full_disk.py)
    route, traits   where it runs on a cluster: see routes.py
    nsec    wall nanoseconds spent in the handler, summed over `calls`
    demand  args -> Demand (versions/version_words.pyx): levels and a time-out in the words of one
            command; None: it has those of its connection
    at_coordinator  runs at the preferred coordinator of its key although it only reads
    """

    def __init__(self, str name, *, handler=None, int arity=0, flags=(), keys=(0, 0, 0),
                 str group="generic", str since="1.0.0", str complexity="O(1)", str summary="",
                 arguments=(), acl_categories=(), tips=(), history=(), str parent="",
                 str deprecated_since="", str replaced_by="", doc_flags=(), demand=None,
                 bint at_coordinator=False):
        global rows
        self.number, rows = rows, rows + 1
        self.name, self.group, self.since = name, group, since
        self.complexity, self.summary, self.parent = complexity, summary, parent
        self.deprecated_since, self.replaced_by = deprecated_since, replaced_by
        self.arity = arity
        self.demand, self.at_coordinator = demand, at_coordinator
        self.arguments, self.tips, self.history = tuple(arguments), tuple(tips), tuple(history)
        self.flags, self.acl_categories = tuple(flags), tuple(acl_categories)
        self.doc_flags = tuple(doc_flags)
        self.first_key, self.last_key, self.key_step = keys
        self.is_write, self.blocks = "write" in self.flags, "blocking" in self.flags
        self.no_auth = "no_auth" in self.flags
        self.may_add = "denyoom" in self.flags
        self.no_multi, self.no_script = "no_multi" in self.flags, "noscript" in self.flags
        self.movable_keys = "movablekeys" in self.flags
        self.is_generator = handler is not None and isgeneratorfunction(handler)
        self.shows_only_its_keys = name == "ping" or (
            "readonly" in self.flags and self.first_key > 0 and not (self.movable_keys or self.blocks))
        self.key_specs, self.accesses, self.channels, self.need = (), None, None, -1
        self.subcommands = {}
        self.is_container = False
        self.plain = PLAIN_FORMS.get(name, NOT_PLAIN)
        use_handler(self, handler)

    def __setattr__(self, name, value):
        """A new `handler` also replaces the compiled body, which many callers run directly."""
        if name == "handler":
            use_handler(self, value)
        else:
            PyObject_GenericSetAttr(self, name, value)

    cpdef bint arity_fits(self, Py_ssize_t count):
        return count == self.arity if self.arity >= 0 else count >= -self.arity

    cpdef list keys_of(self, list args):
        """The keys among `args` (the whole command, name first). Assumes that the arity fits."""
        if self.movable_keys:
            return [key for spec in self.key_specs for key in spec.keys_of(args)]
        if self.first_key == 0:
            return []
        cdef Py_ssize_t last = self.last_key if self.last_key >= 0 else len(args) + self.last_key
        cdef list keys = args[self.first_key:max(0, last + 1)]
        return keys if self.key_step == 1 else keys[::self.key_step]

    cdef void note(self, uint64_t nsec) noexcept:
        """Count one call that took `nsec` nanoseconds."""
        cdef int bucket = 0
        cdef uint64_t usec = nsec // 1000
        self.calls += 1
        self.nsec += nsec
        while usec and bucket < LATENCY_BUCKETS - 1:
            usec >>= 1
            bucket += 1
        self.buckets[bucket] += 1

    def count(self, uint64_t nsec):
        """`note`, for Python."""
        self.note(nsec)

    @property
    def usec(self):
        """Whole microseconds spent in the handler."""
        return self.nsec // 1000

    @property
    def usec_buckets(self):
        """Calls by duration: item i counts those below 2**i microseconds (and not below 2**(i-1))."""
        return [self.buckets[i] for i in range(LATENCY_BUCKETS)]

    def reset_stats(self):
        self.calls = self.nsec = self.rejected_calls = self.failed_calls = 0
        for i in range(LATENCY_BUCKETS):
            self.buckets[i] = 0


cdef int use_handler(Command row, handler) except -1:
    row.handler, row.body, row.deferrable = handler, NULL, False
    if type(handler) is CompiledHandler:
        row.body, row.deferrable = <Body>(<CompiledHandler>handler).body, handler.deferrable
    return 0
