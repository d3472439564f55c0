"""The keys that commands use at their coordinator while they wait for other replicas or for the disk."""

from collections import deque

WAITERS_MAX = 10_000
OVERDUE_LOOK_MS = 100


cdef class Locks:
    """Keys in use, and who waits for them. An Execution gets all its keys or none."""

    def __init__(self, coordinator):
        self.env = coordinator.env
        self.held, self.waiting = {}, 0                     # key -> those who wait, None for nobody
        self.running = coordinator.remote.running           # partition -> executions that have had their keys

    cpdef bint acquire(self, dict keys) except -1:
        """Lock all keys, or return False if one of them is in use."""
        if self.held:
            for key in keys:
                if key in self.held:
                    return False
        for key in keys:
            self.held[key] = None
        return True

    cpdef bint wait(self, execution) except -1:
        """Call `execution.start` when the first of its keys that is in use is free. Return False instead if
        too many executions wait."""
        if self.waiting >= WAITERS_MAX:
            return False
        self.waiting += 1
        self.queue_of(next(filter(self.held.__contains__, execution.keys))).append(execution)
        self.set_timer()
        return True

    def queue_of(self, key):
        if self.held[key] is None:
            self.held[key] = deque()
        return self.held[key]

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

    cdef int count(self, partition, int change) except -1:
        """Count an execution of a partition that begins (1) or ends (-1)."""
        cdef Py_ssize_t count = <Py_ssize_t>self.running.get(partition, 0) + change
        if count:
            self.running[partition] = count
        else:
            del self.running[partition]
        return 0

    cpdef int release(self, dict keys) except -1:
        """Let the keys go; whoever waited for them tries again, in order, until somebody has the key."""
        if not self.waiting:
            for key in keys:
                del self.held[key]
            return 0
        for key, queue in [(key, self.held.pop(key)) for key in keys]:
            while queue:
                if key in self.held:
                    self.queue_of(key).extend(queue)
                    break
                self.waiting -= 1
                queue.popleft().start()
        return 0
