"""The replies and messages of a single node that wait for a sync.

What a batch has added to a client's output is held with the position up to which the log was then written,
and leaves with the first sync that covers it. Later output is held by itself, so a client that never pauses
gets its replies as soon as any other.

    the unsent bytes of a Stream:   | cleared | held, batch after batch | of the running batch |
"""

from collections import deque

cimport cython
from resp_kv.shell.sockets.stream cimport Stream


@cython.final
cdef class HeldOutput:
    def __cinit__(self):
        self.batches = deque()

    cdef int hold(self, Connection connection, uint64_t position) except -1:
        """Hold the output that a connection has got in this batch."""
        cdef Stream stream = connection.stream
        cdef Py_ssize_t count = stream.out.unsent() - stream.cleared - stream.held
        if count <= 0:
            return 0
        if not self.batches or position != self.position:
            self.position, self.newest = position, []
            self.batches.append((position, self.newest))
        self.newest.append(connection)
        self.newest.append(count)
        stream.held += count
        self.waiter_count += 1
        return 0

    cdef list release(self, uint64_t synced_position):
        """Clear what is synced, and return its connections. One may be among them several times."""
        cdef list connections = [], batch
        cdef Stream stream
        cdef Py_ssize_t at, count
        while self.batches and <uint64_t>self.batches[0][0] <= synced_position:
            batch = self.batches.popleft()[1]
            for at in range(0, len(batch), 2):
                stream = (<Connection>batch[at]).stream
                count = min(<Py_ssize_t>batch[at + 1], stream.held)    # a reset drops all output
                stream.held -= count
                stream.cleared += count
                connections.append(batch[at])
        if not self.batches:
            self.newest = None
        return connections

    cdef set drop(self):
        """Forget all that is held, and return its connections."""
        cdef set connections = self.connections()
        self.batches.clear()
        self.newest = None
        return connections

    cdef set connections(self):
        return {connection for _, batch in self.batches for connection in batch[::2]}
