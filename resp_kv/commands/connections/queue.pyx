"""The commands that a connection has queued between MULTI and EXEC (transactions.py)."""

from resp_kv.commands.row cimport GATED, KEYS, ONE_KEY, SCATTER
from resp_kv.node.traffic cimport Traffic

from resp_kv.commands.version_gate import check_command
from resp_kv.errors import CommandError

cdef enum:
    ARGUMENT_OVERHEAD_BYTES = 48


cdef class Transaction:
    def __init__(self):
        self.queued, self.has_only_keys = [], True

    cpdef int queue(self, client, Command row, list args) except -1:
        """Add a command. Raises CommandError; over client-query-buffer-limit the connection closes, too."""
        if row.no_multi:
            row.rejected_calls += 1
            raise CommandError("ERR Command not allowed inside a transaction")
        if row.demand is not None and row.demand(args).named:
            raise CommandError("ERR LEVEL, R, W and TIMEOUT are not possible inside a transaction: it "
                               "has the levels of its connection (KV.CONSISTENCY)")
        if row.traits & GATED:
            check_command(client, row.name, args)
        self.queued.append((row, args))
        self.writes |= row.is_write
        self.selects |= row.name == "select"
        self.has_only_keys &= row.route in (ONE_KEY, KEYS, SCATTER) and row.first_key == 1
        for word in args:
            self.bytes += len(word) + ARGUMENT_OVERHEAD_BYTES
        if self.bytes > (<Traffic?>client.node.traffic).query_bytes_max:
            client.close_after_reply()
            client.node.stats.client_query_buffer_limit_disconnections += 1
            raise CommandError("ERR the queued commands reach the client query buffer limit "
                               "(directive client-query-buffer-limit), closing the connection")
        return 0
