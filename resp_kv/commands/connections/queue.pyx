"""The commands that a connection has queued between MULTI and EXEC (transactions.py).

While memory is short they wait in a spool (resp/buffered.pyx)."""

from resp_kv.commands.row cimport BY_SHA, KEYS, ONE_KEY, SCATTER
from resp_kv.commands.scripts.cache cimport Pins, new_pins
from resp_kv.node.traffic cimport Traffic
from resp_kv.resp.buffered cimport note_capacity

import marshal

from resp_kv.commands.scripts.shelf import shelf_of
from resp_kv.errors import CommandError
from resp_kv.resp.client_spool import ClientSpool

cdef enum:
    ARGUMENT_OVERHEAD_BYTES = 48
    PINNED_CACHES_MAX = 2                  # times the size of the script cache


cdef class Transaction:
    def __init__(self):
        self.commands, self.has_only_keys = [], True

    def __dealloc__(self):
        note_capacity(self.memory_bytes, 0)

    @property
    def queued(self):
        """[(row, args), ...], all in memory."""
        if self.spool is not None:
            self.commands = [command for group in self.spooled for command in read_group(self.spool, *group)
                             ] + self.commands
            self.spool = self.spooled = None
            note_capacity(self.memory_bytes, self.bytes)
            self.memory_bytes = self.bytes
        return self.commands

    cpdef int stow(self, Py_ssize_t kept_max) except -1:
        """Move the commands to the spool if they take more than `kept_max` bytes, and one can be had."""
        if self.memory_bytes <= kept_max:
            return 0
        try:
            if self.spool is None:
                self.spool, self.spooled = ClientSpool(), []
            text = marshal.dumps([args for _, args in self.commands])
            self.spool.append(text)
        except OSError:
            return 0
        self.spooled.append(([row for row, _ in self.commands], len(text)))
        note_capacity(self.memory_bytes, 0)
        self.commands, self.memory_bytes = [], 0
        return 0

    cpdef int queue(self, client, Command row, list args) except -1:
        """Add a command. Raises CommandError; over client-query-buffer-limit the connection closes, too."""
        if row.no_multi:
            row.rejected_calls += 1
            raise CommandError("ERR Command not allowed inside a transaction")
        if row.demand is not None and row.demand(args).named:
            raise CommandError("ERR LEVEL, R, W and TIMEOUT are not possible inside a transaction: it "
                               "has the levels of its connection (KV.CONSISTENCY)")
        if row.traits & BY_SHA and not self.broken:
            pin_script(self, client.node, args[1])
        self.commands.append((row, args))
        self.count += 1
        self.writes |= row.is_write
        self.selects |= row.name == "select"
        self.has_only_keys &= row.route in (ONE_KEY, KEYS, SCATTER) and row.first_key == 1
        cdef Py_ssize_t size = 0
        for word in args:
            size += len(word) + ARGUMENT_OVERHEAD_BYTES
        self.bytes, self.memory_bytes = self.bytes + size, self.memory_bytes + size
        note_capacity(self.memory_bytes - size, self.memory_bytes)
        if self.bytes > (<Traffic?>client.node.traffic).query_bytes_max:
            client.close_for_its_queries()
            raise CommandError("ERR the queued commands reach the client query buffer limit "
                               "(directive client-query-buffer-limit), closing the connection")
        return 0


cdef int pin_script(Transaction transaction, node, bytes sha) except -1:
    """Raises CommandError."""
    if transaction.pins is None:
        transaction.pins = new_pins(shelf_of(node).scripts)
    cdef Pins pins = transaction.pins
    pins.add(sha, len(sha))
    if pins.size > PINNED_CACHES_MAX * pins.cache.bytes_max:
        transaction.pins = None
        raise CommandError("ERR the scripts of a transaction may have at most "
                           f"{PINNED_CACHES_MAX * pins.cache.bytes_max >> 20} MB")
    return 0


def read_group(spool, list rows, Py_ssize_t size):
    text = bytearray(size)
    spool.read_into(text)
    spool.use(size)
    return zip(rows, marshal.loads(text))
