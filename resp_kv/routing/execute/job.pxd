from cluster.atomic.execution cimport Levels
from resp_kv.commands.row cimport Command
from resp_kv.routing.execute.context cimport CommandContext, FixedTimeAndSeed


cdef class Job:
    cdef public Command row
    cdef public object home
    cdef public list args
    cdef public int db, resp
    cdef public Levels levels
    cdef public list queued, stored
    cdef public dict watched
    cdef public list messages          # what it publishes, if it is done
    cdef public tuple taker            # for which client that waits it pops: pending_pops.py
    cdef public object user            # of a script that came from another node, if it has not all rights
    cdef public FixedTimeAndSeed instant        # from its first run on
    cdef public bint anywhere          # any replica may be the coordinator
    cdef public bint of_many           # clients: it does not wait for keys (batches.pyx)
    cdef bint is_batch                 # of commands that go one by one if their replies are large
    cdef public bint replaces          # of several: whether all are blind
    cdef public bint is_transaction    # or holds one
    cdef public bint must_lock         # it reads a large collection
    cpdef prepare(self, node)
    cdef bint needs_coordinator(self) except -1
    cdef bint is_walk(self) except -1
    cdef bint is_blind(self) except -1
    cdef bint is_serial(self) except -1
    cdef bint may_merge(self) except -1
    cdef int level(self) except -1
    cdef list reads(self, bint is_logged)
    cpdef list commands(self)
    cpdef int flags(self) except -1
    cdef object run(self, node, view)
    cpdef object run_for(self, CommandContext guest, view)
    cpdef bytes encoded(self)
    cdef bytes user_to_send(self)


cpdef Job decoded_job(node, bytes body, dict header)
