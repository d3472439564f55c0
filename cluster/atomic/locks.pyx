"""The keys that commands use at their coordinator while they wait for other replicas or for the disk."""

from collections import deque

from cluster.atomic.known import Known
from cluster.errors import StoreError

WAITERS_MAX = 10_000
OVERDUE_LOOK_MS = 100
IN_USE = "ERR others use some of these keys; nothing was done"


cdef class Locks:
    """Keys in use, and who waits for them. An Execution gets all its keys or none. `known`: large collections
    that belong to such keys."""

    def __init__(self, coordinator):
        self.env, self.known = coordinator.env, Known()
        self.held, self.waiting = {}, 0                     # key -> those who wait, None for nobody
        self.running = coordinator.remote.running           # partition -> executions that have had their keys

    cpdef bint acquire(self, execution) except -1:
        """True: it has its keys. False: it waits, `start` is called later. Raises StoreError."""
        keys = execution.keys
        for key in keys:
            if key in self.held:
                if not execution.waits:
                    raise StoreError(IN_USE)
                if self.waiting >= WAITERS_MAX:
                    raise StoreError("BUSY too many commands wait for keys that are in use")
                self.waiting += 1
                self.queue_of(key).append(execution)
                self.set_timer()
                return False
        for key in keys:
            self.held[key] = None
        return True

    def queue_of(self, key):
        if self.held[key] is None:
            self.held[key] = deque()
        return self.held[key]

    def acquire_more(self, keys):
        """The same for an execution that has some already: it never waits, and gets all of these or none."""
        if any(key in self.held for key in keys):
            return False
        self.held.update(dict.fromkeys(keys))
        return True

    def set_timer(self):
        if self.waiting and not self.has_timer:
            self.has_timer = True
            self.env.call_later(OVERDUE_LOOK_MS, self.end_overdue)

    def end_overdue(self):
        """End the commands that have waited too long. Otherwise each would take a time-out of its own, one
        after the other."""
        self.has_timer = False
        for execution in [execution for queue in self.held.values() for execution in queue or ()]:
            execution.end_if_overdue()
        self.set_timer()

    cdef begin(self, partition):
        self.running[partition] = self.running.get(partition, 0) + 1

    cdef end(self, partition):
        self.running[partition] -= 1
        if not self.running[partition]:
            del self.running[partition]

    cpdef release(self, keys):
        """Let the keys go; whoever waited for them tries again, in order, until somebody has the key."""
        for key, queue in [(key, self.held.pop(key)) for key in keys]:
            while queue:
                if key in self.held:
                    self.queue_of(key).extend(queue)
                    break
                self.waiting -= 1
                queue.popleft().start()
