"""Finds the keys and the cost of each command, and gives them to the tallies.

A node has a KeyCounter, in `traffic.key_counter`, only while it has a tally. A command counts at the node of
its client, when its reply is known. So it counts once, however often it is sent, divided or run. Only the
short times that a leader does not report to that node (messages/report.pyx) count at the leader.

Where `args` is None, the words of a command are those in `argv`.
"""

from cpython.mem cimport PyMem_Free, PyMem_Malloc
from resp_kv.commands.hot_keys.sketch cimport CALLS, CPU, NET
from resp_kv.commands.hot_keys.tallies cimport Keys, Tally
from resp_kv.commands.messages.report cimport TIMED_NS_MIN
from resp_kv.commands.row cimport EXEC, MULTI
from resp_kv.node.traffic cimport monotonic_ns
from resp_kv.resp.encoding cimport behind_reply

from resp_kv.commands.connections.transactions import selected

cdef tuple NOT_SERVED = (b"-MOVED ", b"-CROSSSLOT ")
cdef enum:
    ERROR_CODE_BYTES = 16


def attach(node, Tally tally):
    """Count the node's commands in a tally from now on."""
    if node.traffic.key_counter is None:
        node.traffic.key_counter = KeyCounter(node)
    node.traffic.key_counter.tallies.append(tally)


def detach(node, Tally tally):
    cdef KeyCounter counter = node.traffic.key_counter
    counter.tallies.remove(tally)
    if not counter.tallies:
        node.traffic.key_counter = None


cdef class KeyCounter:
    def __init__(self, node):
        self.traffic = node.traffic
        self.tallies = []
        self.databases = len(node.keyspaces)
        self.transactions = {client: (client.transaction, client.db) for client in node.clients.values()
                             if client.transaction is not None}

    cdef int note_answered(self, Call client, Command row, list args, Py_ssize_t request_bytes,
                           const char* reply, Py_ssize_t reply_bytes) except -1:
        """Count a client's command that has just written its reply."""
        if row.route == EXEC:
            return self.note_started(client, row, args, request_bytes).end(reply, reply_bytes)
        if row.route == MULTI and (<object>client).transaction is not None:
            self.transactions[client] = (<object>client).transaction, client.db
        elif self.transactions and (<object>client).transaction is None:
            self.transactions.pop(client, None)
        if reply_bytes and reply[0] == c"-" and (
                reply[:min(reply_bytes, ERROR_CODE_BYTES)].startswith(NOT_SERVED)):
            return 0
        return count_command(self, client.db, row, args, client.argv, client.argc,
                             cost_of(1, own_time(self), request_bytes + reply_bytes))

    cdef KeyUse note_started(self, Call client, Command row, list args, Py_ssize_t request_bytes):
        """Return what counts a client's command when its reply has come."""
        cdef KeyUse use = KeyUse.__new__(KeyUse)
        use.counter = self
        use.db = client.db
        use.cost = cost_of(1, own_time(self), request_bytes)
        if row.route == EXEC and client in self.transactions:
            transaction, db = self.transactions.pop(client)
            use.queued = uses_in(transaction.queued, db, self.databases)
        else:
            use.keys = keys_of(row, args, client.argv, client.argc)
        return use

    cdef int note_in_job(self, int db, Command row, list args, const Arg* argv, Py_ssize_t argc,
                         uint64_t began_ns) except -1:
        """Count the time of a command that a job has just run, unless the job's report carries it."""
        cdef uint64_t nsec = monotonic_ns() - began_ns
        note_inner_time(self, nsec)
        if nsec < TIMED_NS_MIN:
            count_command(self, db, row, args, argv, argc, cost_of(0, nsec, 0))
        return 0

    def note_in_transaction(self, int db, Command row, list args, uint64_t nsec):
        """Count the time of a command that EXEC has just run at this node."""
        note_inner_time(self, nsec)
        self.note_time(db, row, args, nsec)

    def note_time(self, int db, Command row, list args not None, uint64_t nsec):
        count_command(self, db, row, args, NULL, 0, cost_of(0, nsec, 0))


cdef class KeyUse:
    """A command or a transaction whose reply is still to come. It keeps no values."""

    cdef int end(self, const char* reply, Py_ssize_t reply_bytes) except -1:
        """Count it. `reply` is needed only for an array, and may be NULL otherwise."""
        if self.queued is None:
            self.cost.of[<int>NET] += reply_bytes
            return count_keys(self.counter, self.db, self.keys, self.cost)
        cdef const char* at = NULL
        cdef const char* start
        if reply != NULL and reply_bytes > 1 and reply[0] == c"*" and reply[1] != c"-":
            at = reply + line_bytes(len(self.queued))
        elif reply_bytes:
            return 0                       # the transaction has not run
        for db, keys, request_bytes in self.queued:
            start = at
            if at != NULL:
                at = behind_reply(at, reply + reply_bytes)
            count_keys(self.counter, db, keys, cost_of(1, self.cost.of[<int>CPU] // len(self.queued),
                                                       request_bytes + (0 if at == NULL else at - start)))
        return 0


cdef list uses_in(list queued, db, databases):
    cdef list uses = []
    for row, args in queued:
        db = selected(row, args, db, databases)
        uses.append((db, keys_of(row, args, NULL, 0), command_bytes(args)))
    return uses


cdef inline Cost cost_of(uint64_t calls, uint64_t nsec, uint64_t net_bytes) noexcept:
    cdef Cost cost
    cost.of[<int>CALLS] = calls
    cost.of[<int>CPU] = nsec
    cost.of[<int>NET] = net_bytes
    return cost


cdef void note_inner_time(KeyCounter counter, uint64_t nsec) noexcept:
    if counter.inner_turn_ns != counter.traffic.turn_ns:
        counter.inner_turn_ns = counter.traffic.turn_ns
        counter.inner_ns = 0
    counter.inner_ns += nsec


cdef uint64_t own_time(KeyCounter counter) noexcept:
    """Return the time of the client's command, without that of the commands that have run inside it."""
    cdef uint64_t nsec = monotonic_ns() - counter.traffic.turn_ns
    return nsec - min(nsec, counter.inner_ns) if counter.inner_turn_ns == counter.traffic.turn_ns else nsec


cdef inline Keys keys_in_place(int db, Command row, const Arg* argv, Py_ssize_t argc) noexcept:
    """Return the keys of a command without `movable_keys`, which may be none."""
    cdef Py_ssize_t last = min(row.last_key, argc - 1) if row.last_key >= 0 else argc + row.last_key
    if not 0 < row.first_key <= last:
        return Keys(db, argv, 0, 1)
    cdef Py_ssize_t count = 1 if last == row.first_key else (last - row.first_key) // row.key_step + 1
    return Keys(db, argv + row.first_key, count, row.key_step)


cdef list keys_of(Command row, list args, const Arg* argv, Py_ssize_t argc):
    cdef Keys keys
    cdef Py_ssize_t at
    if args is None and not row.movable_keys:
        keys = keys_in_place(0, row, argv, argc)
        return [text_of(keys.first + at * keys.step) for at in range(keys.count)]
    if args is None:
        args = [text_of(argv + at) for at in range(argc)]
    return row.keys_of(args)


cdef inline bytes text_of(const Arg* word):
    return word.text[:word.size]


cdef int count_command(KeyCounter counter, int db, Command row, list args, const Arg* argv, Py_ssize_t argc,
                       Cost cost) except -1:
    if args is not None or row.movable_keys:
        return count_keys(counter, db, keys_of(row, args, argv, argc), cost)
    return add_to_tallies(counter, keys_in_place(db, row, argv, argc), cost)


cdef int count_keys(KeyCounter counter, int db, list keys, Cost cost) except -1:
    cdef Arg* words = <Arg*>PyMem_Malloc(len(keys) * sizeof(Arg))
    cdef Py_ssize_t at
    cdef bytes key
    if words == NULL:
        raise MemoryError
    try:
        for at, key in enumerate(keys):
            words[at] = Arg(key, len(key))
        return add_to_tallies(counter, Keys(db, words, len(keys), 1), cost)
    finally:
        PyMem_Free(words)


cdef inline int add_to_tallies(KeyCounter counter, Keys keys, Cost cost) except -1:
    if keys.count:
        for tally in counter.tallies:
            (<Tally>tally).add(&keys, &cost)
    return 0
