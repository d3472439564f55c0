"""The lines of CLIENT LIST and CLIENT INFO.

They have Redis's fields in Redis's order, because monitoring tools cut them apart. Such tools ask every few
seconds for thousands of connections, so the lines are written straight into one buffer.
"""

cimport cython
from libc.stdint cimport int64_t
from libc.string cimport strlen
from resp_kv.resp.numbers cimport write_number
from resp_kv.resp.writer cimport ReplyBuffer

from cluster.quorum.levels import text_of
from resp_kv.messages.channels import PATTERN, PLAIN, SHARD
from resp_kv.node.consistency import consistency_of
from resp_kv.printable import printable

cdef enum:
    DIGITS_MAX = 20


def line_of(client):
    """Return the fields of a connection, without a line break."""
    cdef Lines lines = Lines(client.node)
    lines.write_fields(client)
    return lines.written()


def lines_with_levels(node, clients):
    """Return the lines of CLIENT LIST for those of the clients that are open. CLIENT INFO lacks the levels,
    since some releases of go-redis refuse a line with a field that they do not know."""
    cdef Lines lines = Lines(node)
    for client in clients:
        if not client.closed:
            lines.write_fields(client)
            lines.write_levels(client)
    return lines.written()


@cython.final
cdef class Lines:
    """It serves one moment: what all lines share is read once."""

    cdef ReplyBuffer out
    cdef object trackers, monitors
    cdef int64_t now_ms, plain_bytes, tls_bytes
    cdef dict levels                   # (user, choices of the connection) -> the end of its line

    def __init__(self, node):
        self.out, self.levels = ReplyBuffer(), {}
        self.trackers, self.monitors = node.observers.tracking.trackers, node.observers.monitors.clients
        self.now_ms = node.monotonic_ms
        self.plain_bytes = node.client_totals.bytes_of_one(False)
        self.tls_bytes = node.client_totals.bytes_of_one(True)

    cdef bytes written(self):
        return self.out.start[:self.out.size] if self.out.size else b""

    cdef int write_fields(self, client) except -1:
        transaction, subscriptions = client.transaction, client.subscriptions
        tracker = self.trackers.get(client)
        self.number(b"id=", client.id)
        self.text(b" addr=", client.addr)
        self.text(b" laddr=", client.laddr)
        self.number(b" fd=", client.fd)
        self.text(b" name=", client.name)
        self.number(b" age=", max(0, self.now_ms - <int64_t>client.created_ms) // 1000)
        self.number(b" idle=", max(0, self.now_ms - <int64_t>client.last_used_ms) // 1000)
        self.write_flags(client, tracker)
        self.number(b" db=", client.db)
        self.number(b" sub=", count_of(subscriptions, PLAIN))
        self.number(b" psub=", count_of(subscriptions, PATTERN))
        self.number(b" ssub=", count_of(subscriptions, SHARD))
        self.number(b" multi=", -1 if transaction is None else transaction.count)
        self.number(b" watch=", len(client.watched))
        self.write_buffers(client)
        self.text(b" cmd=", client.last_command or b"NULL")
        self.text(b" user=", client.user.name)
        self.number(b" redir=", -1 if tracker is None else tracker.redirect)
        self.number(b" resp=", client.resp)
        self.text(b" lib-name=", client.lib_name)
        return self.text(b" lib-ver=", client.lib_ver)

    cdef int write_flags(self, client, tracker) except -1:
        """Redis's letters for the state of a connection."""
        self.put(b" flags=")
        cdef Py_ssize_t start = self.out.size
        self.flag(b"O", client in self.monitors)
        self.flag(b"P", client.subscriptions)
        self.flag(b"x", client.transaction is not None)
        self.flag(b"b", client.blocked)
        self.flag(b"t", tracker is not None)
        self.flag(b"R", tracker is not None and tracker.broken)
        self.flag(b"B", tracker is not None and tracker.broadcast)
        self.flag(b"r", client.readonly)
        self.flag(b"e", client.no_evict)
        self.flag(b"T", client.no_touch)
        self.flag(b"U", (<str?>client.addr).endswith(":0"))
        return self.flag(b"N", self.out.size == start)

    cdef int write_buffers(self, client) except -1:
        cdef int64_t input_bytes = client.query_buffer_bytes, output_bytes = client.output_bytes
        cdef int64_t fixed_bytes = self.tls_bytes if client.has_tls else self.plain_bytes
        self.number(b" qbuf=", input_bytes)
        self.number(b" qbuf-free=", max(0, <int64_t>client.query_buffer_capacity - input_bytes))
        self.number(b" argv-mem=", client.argument_bytes)
        self.number(b" multi-mem=", client.multi_bytes)
        self.number(b" rbs=", client.output_capacity)
        self.number(b" rbp=", output_bytes)
        self.number(b" obl=", output_bytes)
        self.number(b" oll=0 omem=0 tot-mem=", fixed_bytes + <int64_t>client.buffer_bytes)
        return self.put(b" events=rw" if output_bytes else b" events=r")

    cdef int write_levels(self, client) except -1:
        key = client.user, client.choices
        end = self.levels.get(key)
        if end is None:
            applying = consistency_of(client)
            end = self.levels[key] = (f" read-level={text_of(applying.read_level)}"
                                      f" write-level={text_of(applying.write_level)}\n").encode()
        return self.text(b"", end)

    cdef int put(self, const char* text) except -1:
        return self.out.raw(text, strlen(text))

    cdef int flag(self, const char* letter, bint holds) except -1:
        return self.out.raw(letter, 1) if holds else 0

    cdef int number(self, const char* label, int64_t value) except -1:
        cdef char[DIGITS_MAX] digits
        self.put(label)
        return self.out.raw(digits, write_number(digits, value))

    cdef int text(self, const char* label, value) except -1:
        """Bytes have been checked when they were set. A str is escaped where it needs that."""
        cdef bytes shown = value if type(value) is bytes else as_word(value)
        self.put(label)
        return self.out.raw(shown, len(shown))


cdef bytes as_word(str text):
    cdef Py_UCS4 letter
    for letter in text:
        if not 32 < letter < 127:
            return printable(text, " ").encode()
    return text.encode("ascii")


cdef Py_ssize_t count_of(subscriptions, kind) except -1:
    return 0 if subscriptions is None else len(subscriptions.names.get(kind, ()))
