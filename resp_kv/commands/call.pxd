cimport cython
from cluster.storage.database cimport Database, count_found
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport int64_t
from libc.string cimport strlen
from posix.strings cimport strncasecmp
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.resp.parser cimport Arg
from resp_kv.resp.writer cimport ReplyBuffer

cdef enum:
    DONE = 0                       # the reply is written
    MUST_WAIT = 1                  # nothing is changed; run the body again when its keys are in memory

cdef enum:
    ELEMENT_BYTES = 16             # what each element of a reply counts beside its text (resp/sizes.pyx)
    SHORT_REPLY_BYTES = 1 << 20    # the least max-reply-bytes

cdef struct ReplyBudget:
    Py_ssize_t used, allowed


cdef class Call:
    cdef Arg* argv                 # the words of the command, name first; the arity has been checked
    cdef Py_ssize_t argc
    cdef ReplyBuffer reply         # where the command writes; `reply.resp3` is the client's protocol
    cdef public Database keyspace
    cdef readonly int db
    cdef readonly object node
    cdef readonly bint listening   # the client is a subscriber on RESP2, where it can do little else
    cdef public bint no_touch      # its commands are no use of their keys: uses.pyx
    cdef int refuse_integer(self) except -1
    cdef int extend_budget(self, ReplyBudget* budget) except -1


ctypedef int (*Body)(Call call) except -1


@cython.final
cdef class CompiledHandler:
    cdef Body body
    cdef readonly bint deferrable
    cdef bint is_opaque


cdef CompiledHandler compiled(Body body, bint deferrable=*, bint is_opaque=*)


cdef inline bytes word(Call call, Py_ssize_t index):
    return PyBytes_FromStringAndSize(call.argv[index].text, call.argv[index].size)


cdef inline list words(Call call, Py_ssize_t start, Py_ssize_t end):
    cdef Py_ssize_t i
    return [word(call, i) for i in range(start, end)]


cdef inline bint is_option(Call call, Py_ssize_t index, const char* name) noexcept:
    """Return whether a word is `name`, in any case."""
    return (call.argv[index].size == <Py_ssize_t>strlen(name)
            and strncasecmp(call.argv[index].text, name, strlen(name)) == 0)


cdef inline int64_t integer_at(Call call, Py_ssize_t index) except? -1:
    """Return a word as a 64-bit integer. Raises NotAnInteger."""
    cdef int64_t number = 0
    if not parse_integer(call.argv[index].text, call.argv[index].size, &number):
        call.refuse_integer()
    return number


cdef inline void count_lookups(Call call, Py_ssize_t found, Py_ssize_t count) noexcept:
    """Count the hits and misses of a command that has read `count` keys and will not be run again."""
    count_found(call.keyspace, found, count)


cdef inline ReplyBudget new_budget() noexcept:
    return ReplyBudget(ELEMENT_BYTES, SHORT_REPLY_BYTES)


cdef inline int charge(Call call, ReplyBudget* budget, Py_ssize_t text_bytes) except -1:
    """Count one element of the reply, before it is written. Raises ReplyTooLarge."""
    budget.used += ELEMENT_BYTES + text_bytes
    return call.extend_budget(budget) if budget.used > budget.allowed else 0


cdef inline int check_written(Call call, Py_ssize_t start) except -1:
    """Raise ReplyTooLarge if what a read has written from `start` on is too long, unless it is one string."""
    cdef ReplyBudget budget = ReplyBudget(call.reply.size - start, SHORT_REPLY_BYTES)
    if budget.used > budget.allowed and call.reply.start[start] != c"$":
        call.extend_budget(&budget)
    return 0
