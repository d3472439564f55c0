"""Which of the cached scripts stay compiled. The others are compiled again when they run.

Most generated scripts run once. So a script that is compiled for the first time joins a short queue, and only
one that had to be compiled again joins the long one. The oldest of a queue goes first, and the newest stays.
"""

cimport cython
from resp_kv.commands.scripts.cache cimport Script

from collections import OrderedDict

NEW_BYTES_MAX = 256 << 10
REPEATED_DIVISOR = 4               # of the memory of scripts


@cython.final
cdef class Queue:
    cdef object sizes              # Script -> its bytes in Lua
    cdef Py_ssize_t total_bytes

    def __init__(self):
        self.sizes = OrderedDict()


@cython.final
cdef class CompiledScripts:
    cdef object lua
    cdef Queue once, repeated

    def __init__(self, lua):
        self.lua = lua
        self.once = Queue()
        self.repeated = Queue()

    def add(self, Script script, function, Py_ssize_t size, bint is_new):
        self.drop(script)
        cdef Queue queue = self.once if is_new else self.repeated
        script.function = function
        queue.sizes[script] = size
        queue.total_bytes += size
        self.lua.note_cached(size)
        self.trim()

    cpdef drop(self, Script script):
        cdef Queue queue
        if script.function is None:
            return
        script.function = None
        for queue in (self.once, self.repeated):
            if (size := queue.sizes.pop(script, None)) is not None:
                queue.total_bytes -= size
                self.lua.note_dropped(size)

    cpdef trim(self):
        self.shorten(self.once, NEW_BYTES_MAX)
        self.shorten(self.repeated, self.lua.bytes_max // REPEATED_DIVISOR)
        self.lua.collect_if_due()

    cdef shorten(self, Queue queue, Py_ssize_t bytes_max):
        while queue.total_bytes > bytes_max and len(queue.sizes) > 1:
            self.drop(next(iter(queue.sizes)))

    def clear(self):
        for script in [*self.once.sizes, *self.repeated.sizes]:
            self.drop(script)
        self.lua.collect_if_due()
