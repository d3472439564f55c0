from cluster.atomic.execution cimport Execution
from libc.stdint cimport uint32_t, uint64_t


cdef class LoggedExecution(Execution):
    cdef dict tied_keys                    # of the run that is about to be handed over: see ties.pyx
    cdef uint64_t term                 # in which it has read
    cdef uint64_t entry_id             # the number of the request of its first entry, or 0
    cdef list changes                  # that it has proposed
    cdef object timer
    cdef readonly uint64_t leader_due_ms
    cdef bint is_renewing_lease, has_asked_lease
    cdef int lease_trips               # for which it may still wait for the read lease
    cdef bint awaits_lease(self) except -1
    cdef bint waits_for_staged(self) except -1
    cdef bint are_free(self, dict keys) except -1
    cdef bint still_leads(self, Py_ssize_t size) except -1
    cdef int restart(self) except -1
    cdef int submit(self, list changes, uint32_t timeout_ms) except -1
    cdef int hand_over(self, list changes, uint32_t timeout_ms) except -1
    cdef int cancel_timer(self) except -1
