"""The interface between a compiled command and whoever runs it.

A compiled command has one body, `cdef int name(Call call) except -1`. The Call is a client's connection, the
context of a command at a leader, or a script; its `keyspace` hides where the keys are. A body

  * is complete: it handles all options, all errors and values of any size;
  * reads before it writes, because it is run again from the start after MUST_WAIT or NeedsDisk;
  * writes its reply to `call.reply` and returns DONE, or returns MUST_WAIT, or raises NeedsDisk, CommandError
    or StoreError. Unless it returns DONE, the caller drops what it has written of the reply;
  * counts its own hits and misses (`count_lookups`);
  * charges each element to a ReplyBudget (`new_budget`, `charge`) if its reply can be far larger than the
    data that it reads. The replies of all other reads are checked by the caller (`check_written`).

The module of a body exports `GET = compiled(get)`, and the row names it: `command("get", body=GET, ...)`.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from cpython.mem cimport PyMem_Free, PyMem_Malloc
from libc.string cimport memchr

from cluster.errors import NeedsDisk
from resp_kv.commands.reply_limit import ReplyTooLarge
from resp_kv.errors import CommandError, NotAnInteger
from resp_kv.resp.values import NULL_ARRAY, OK, Encoded, SetOf, Simple

cdef enum:
    WORDS_ON_STACK = 32

cdef ReplyBuffer spare_buffer = None       # None while a handler uses it


cdef class Call:
    """One command as its body sees it: its words, its database and the buffer for its reply."""

    cdef int refuse_integer(self) except -1:
        raise NotAnInteger

    cdef int extend_budget(self, ReplyBudget* budget) except -1:
        """Look up max-reply-bytes, which short replies never need. Raises ReplyTooLarge."""
        budget.allowed = self.node.config.get("max-reply-bytes")
        if budget.used > budget.allowed:
            raise ReplyTooLarge(budget.allowed)
        return 0


cdef CompiledHandler compiled(Body body, bint deferrable=False, bint is_opaque=False):
    """Return the handler for the row of a body. A `deferrable` body only reads keys, so a connection may run
    its next reads while this one waits for the disk. The reply of an opaque one may be any RESP, and the
    handler returns it as Encoded."""
    cdef CompiledHandler handler = CompiledHandler.__new__(CompiledHandler)
    handler.body, handler.deferrable, handler.is_opaque = body, deferrable, is_opaque
    return handler


@cython.final
cdef class CompiledHandler:
    """Runs a body for callers that have a list of words and want a reply value, as a Python handler does."""

    def __call__(self, client, list args not None):
        """Return the reply value. Raises NeedsDisk, CommandError, StoreError."""
        global spare_buffer
        cdef Call call = <Call>client if isinstance(client, Call) else ForeignCall(client)
        cdef ReplyBuffer reply = ReplyBuffer.__new__(ReplyBuffer) if spare_buffer is None else spare_buffer
        cdef const char* at
        spare_buffer = None
        try:
            reply.resp3 = client.resp == 3
            if run_with(self.body, call, args, reply) == MUST_WAIT:
                raise NeedsDisk
            at = reply.start
            return Encoded(at[:reply.size]) if self.is_opaque else take_value(&at, at + reply.size)
        finally:
            reply.release()
            spare_buffer = reply


cdef class ForeignCall(Call):
    """The Call of a client that is a plain Python object."""

    cdef object client

    def __init__(self, client):
        self.client, self.keyspace = client, client.keyspace
        self.node, self.db = getattr(client, "node", None), getattr(client, "db", 0)

    def __getattr__(self, name):
        return getattr(self.client, name)


cdef int run_with(Body body, Call call, list args, ReplyBuffer reply) except -1:
    """Run a body with other words and another buffer than those of the command that `call` has under way."""
    cdef Arg[WORDS_ON_STACK] few
    cdef Py_ssize_t i, count = len(args), outer_argc = call.argc
    cdef Arg* outer_argv = call.argv
    cdef ReplyBuffer outer_reply = call.reply
    cdef Arg* argv = &few[0] if count <= WORDS_ON_STACK else <Arg*>PyMem_Malloc(count * sizeof(Arg))
    if argv == NULL:
        raise MemoryError
    try:
        for i in range(count):
            text = <bytes?>args[i]
            argv[i] = Arg(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))
        call.argv, call.argc, call.reply = argv, count, reply
        return body(call)
    finally:
        call.argv, call.argc, call.reply = outer_argv, outer_argc, outer_reply
        if count > WORDS_ON_STACK:
            PyMem_Free(argv)


cdef object take_value(const char** at, const char* end):
    """Return the value of the reply that a body has written at `at`, and move `at` behind it."""
    cdef const char* line_end = <const char*>memchr(at[0], c"\r", end - at[0])
    cdef const char* text = at[0] + 1
    cdef int64_t number = 0
    assert line_end != NULL, "a body has written an incomplete reply"
    cdef char kind = at[0][0]
    at[0] = line_end + 2
    if kind == c"+":
        return OK if line_end - text == 2 and text[0] == c"O" and text[1] == c"K" else Simple(
            text[:line_end - text])
    if kind == c"_":
        return None
    if kind == c",":
        return float(text[:line_end - text])
    if kind == c"#":
        return text[0] == c"t"
    if kind == c"-":
        return CommandError(text[:line_end - text].decode("utf-8", "surrogateescape"))
    parse_integer(text, line_end - text, &number)
    if kind == c":":
        return number
    if number < 0:
        return None if kind == c"$" else NULL_ARRAY
    if kind == c"$":
        at[0] += number + 2
        return PyBytes_FromStringAndSize(line_end + 2, number)
    cdef list elements = [take_value(at, end) for _ in range(2 * number if kind == c"%" else number)]
    if kind == c"%":
        return dict(zip(elements[::2], elements[1::2]))
    return SetOf(elements) if kind == c"~" else elements
