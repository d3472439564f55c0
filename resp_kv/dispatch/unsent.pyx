"""The commands that have ended here and whose replies wait for the log, in case the disk is slow.

They have run, and their words are gone by the time that the log is written or synced. So as much of the words
is copied as the slow log would show. With `appendfsync always` that is done for each command from a client's
first write on. Otherwise the log seldom takes long, and that write stands for the rest of its pipeline.
On a cluster these are only blocking and slow commands: see `SlowCalls.hold_up` for the others.

    record := Head | (length | the first bytes of the word)*
"""

from collections import deque

from cluster.bus.waits cimport FOR_FSYNC, FOR_LOG_WRITE, THIS_NODE, add_wait, subject_of
from libc.string cimport memcpy
from resp_kv.node.slow_calls cimport is_slow, name_of, waited_usec
from resp_kv.node.traffic cimport monotonic_ns

from resp_kv.node import slowlog

BATCHES_MAX = 256                          # that wait for one fsync; later ones have waited less
cdef Py_ssize_t WORDS_MAX = slowlog.ARGUMENTS_MAX, WORD_BYTES_MAX = slowlog.ARGUMENT_BYTES_MAX
cdef Py_ssize_t RECORD_BYTES_MAX = sizeof(Head) + WORDS_MAX * (sizeof(Py_ssize_t) + WORD_BYTES_MAX)


cdef struct Head:
    uint64_t client_id, run_usec
    uint64_t earlier_usec                  # of the batch's writes of the log before it ended
    Waits waits
    int level
    int64_t entry_id                       # if the command was slow by itself; else -1
    void* row                              # the command table keeps it alive
    Py_ssize_t argc


cdef class UnsentCommands:
    def __init__(self, SlowCalls calls):
        self.calls, self.unsynced = calls, deque()

    cdef int keep(self, Session client, Command row, list args, uint64_t run_usec, const Waits* waits,
                  int level, int64_t entry_id) except -1:
        """Keep a command that has just ended. Without `args`, its words are in the client's parser."""
        cdef Head head = Head(client.id, run_usec, self.write_usec, waits[0], level, entry_id, <void*>row,
                              client.argc if args is None else len(args))
        cdef Py_ssize_t i
        self.last_client = client.id
        if self.size + RECORD_BYTES_MAX > BATCH_BYTES_MAX:
            return 0
        cdef char* to = &self.records[self.size]
        memcpy(to, &head, sizeof(Head))
        to += sizeof(Head)
        for i in range(min(head.argc, WORDS_MAX)):
            if args is None:
                to = put_word(to, client.argv[i].text, client.argv[i].size)
            else:
                to = put_word(to, <bytes?>args[i], len(args[i]))
        self.size = to - &self.records[0]
        return 0

    cdef int end_batch(self, uint64_t awaited_position) except -1:
        """The log is written. The replies leave now, or when it is synced up to a position other than 0."""
        cdef Py_ssize_t size = self.size
        cdef uint64_t write_usec = self.write_usec
        self.size = self.last_client = self.write_usec = 0
        if self.calls.unsent_ids:
            del self.calls.unsent_ids[:]
        if self.calls.unsent_quick:
            del self.calls.unsent_quick[:]
        if not awaited_position or self.calls.traffic.replicated:
            return self.note(self.records[:size], write_usec, 0) if write_usec else 0
        if size and len(self.unsynced) < BATCHES_MAX:
            self.unsynced.append((awaited_position, monotonic_ns(), write_usec, self.records[:size]))
        return 0

    cdef int synced(self, uint64_t position) except -1:
        cdef uint64_t began_ns, write_usec, sync_usec
        while self.unsynced and self.unsynced[0][0] <= position:
            _, began_ns, write_usec, records = self.unsynced.popleft()
            sync_usec = (monotonic_ns() - began_ns) // 1000
            if write_usec + sync_usec >= 1000:
                self.note(records, write_usec, sync_usec)
        return 0

    cdef int note(self, bytes records, uint64_t write_usec, uint64_t sync_usec) except -1:
        cdef SlowCalls calls = self.calls
        cdef const char* at = records
        cdef const char* end = at + len(records)
        cdef uint64_t usec, now_ms = calls.node.monotonic_ms
        cdef Waits waits
        cdef Head head
        while at < end:
            memcpy(&head, at, sizeof(Head))
            at += sizeof(Head)
            waits, usec = Waits(0, [0, 0, 0], 0), write_usec - head.earlier_usec + sync_usec
            if head.entry_id < 0:
                waits = head.waits
                usec += head.run_usec + waited_usec(&waits)
            add_wait(&waits, subject_of(FOR_LOG_WRITE, THIS_NODE), (write_usec - head.earlier_usec) // 1000)
            add_wait(&waits, subject_of(FOR_FSYNC, THIS_NODE), sync_usec // 1000)
            if head.entry_id >= 0:
                calls.node.prolong_slow(head.entry_id, usec, calls.described(&waits))
            elif is_slow(calls.traffic, usec) and (
                    calls.admits(name_of(<object>head.row), &waits, usec, now_ms)):
                calls.node.note_slow(<object>head.row, usec, words_at(at, head.argc),
                                     calls.node.clients.get(head.client_id), head.run_usec,
                                     calls.described(&waits), head.level)
            at = behind_words(at, head.argc)
        return 0


cdef inline char* put_word(char* to, const char* text, Py_ssize_t size) noexcept:
    memcpy(to, &size, sizeof(size))
    memcpy(to + sizeof(size), text, min(size, WORD_BYTES_MAX))
    return to + sizeof(size) + min(size, WORD_BYTES_MAX)


cdef const char* behind_words(const char* at, Py_ssize_t argc) noexcept:
    cdef Py_ssize_t size, _i
    for _i in range(min(argc, WORDS_MAX)):
        memcpy(&size, at, sizeof(size))
        at += sizeof(size) + min(size, WORD_BYTES_MAX)
    return at


cdef object words_at(const char* at, Py_ssize_t argc):
    cdef list words = []
    cdef Py_ssize_t size, _i
    for _i in range(min(argc, WORDS_MAX)):
        memcpy(&size, at, sizeof(size))
        words.append(slowlog.shorten_word((at + sizeof(size))[:min(size, WORD_BYTES_MAX)], size))
        at = behind_words(at, 1)
    return slowlog.ShortWords(words, argc)
