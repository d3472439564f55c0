from cluster.atomic.task cimport Levels
from cluster.atomic.view cimport View
from resp_kv.commands.row cimport Command
from resp_kv.routing.blocking.at_leader.wakeups cimport Wakeups
from resp_kv.routing.execute.context cimport CommandContext, RunConditions

cdef enum:                             # the numbers in the first line of an encoded job
    DB, READ_LEVEL, READ_TIMEOUT_MS, TRANSACTION, WATCHED, NUMBERS

cdef enum:
    OF_MANY = 2                        # in place of 1 for TRANSACTION: the commands are of several clients
    BATCH = 64                         # among the flags of its frame


cdef class Job:
    cdef public Command row            # with `args`, the command, unless there are `queued` ones
    cdef public list args
    cdef public list queued            # (row, args) of a transaction or a batch; else None
    cdef public object home            # its client; None at another node, or if there are several
    cdef public int db, resp
    cdef public Levels levels
    cdef public list stored            # the stored keys that it locks
    cdef public dict watched           # (database, key) -> the dot that WATCH saw
    cdef public list messages          # callbacks that publish its messages, once it is done
    cdef public tuple taker            # the blocked client that it pops for (pending_pops.py)
    cdef readonly Wakeups wakeups      # of the clients that wait for its keys; None while nobody waits here
    cdef public object user            # of a script from another node, unless that user may do everything
    cdef public RunConditions instant
    cdef public bint anywhere          # any replica may coordinate it
    cdef public bint is_transaction    # it is one, or holds one
    cdef public bint must_lock         # it reads a large collection, or for a client that watches keys
    cdef bint is_batch                 # its commands could also run one by one
    cdef bint of_many                  # they are of several clients, so it waits for no key
    cdef public bint is_all_blind      # of a batch
    cdef public bint needs_log         # it reads or writes a receipt
    cdef bytes text                    # its commands as their clients' node has gathered them, or None
    cdef list script_texts             # of the EVALs among those
    cdef bint is_packed                # it has only that, and the first stored key: see decoding.unpack
    cdef bint has_one_key_each         # `stored` and `queued` go side by side
    cpdef prepare(self, node)
    cpdef list commands(self)
    cdef bint needs_leader(self) except -1
    cdef bint has_effects(self) except -1
    cdef bint is_blind(self) except -1
    cdef bint is_serial(self) except -1
    cdef bint may_merge(self) except -1
    cdef int level(self) except -1
    cdef list reads(self, bint is_logged)
    cpdef int flags(self) except -1
    cdef object run(self, node, View view)
    cpdef object run_for(self, CommandContext context, view)
    cdef list run_batch(self, CommandContext context)
    cpdef bytes encoded(self, scripts=*, bint with_texts=*)


cdef Job make_job(Command row, list args, int db, int resp, home, Levels job_levels)
cdef int traits_of(Command row, list args) except -1
cdef int database_after(Command row, args, int db, keyspaces) except -1
