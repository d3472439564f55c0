from cluster.atomic.task cimport Levels
from cluster.atomic.view cimport View
from cluster.bus.deadline cimport Deadline
from cluster.bus.roster cimport Roster
from resp_kv.commands.messages.report cimport Report
from resp_kv.commands.row cimport Command
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.routing.access cimport Access
from resp_kv.routing.blocking.at_leader.wakeups cimport Wakeups
from resp_kv.routing.execute.context cimport CommandContext, RunConditions

cdef enum:                             # the numbers in the first line of an encoded job
    DB, READ_LEVEL, READ_TIMEOUT_MS, TRANSACTION, WATCHED, NUMBERS

cdef enum:
    OF_MANY = 2                        # in place of 1 for TRANSACTION: the commands are of several clients
    MAY_LEAVE_SLOT = 4                 # is added to TRANSACTION
    BATCH = 64                         # among the flags of its frame
    NO_TOUCH = 4                       # the same


cdef class Job:
    cdef public Command row            # with `args`, the command; None for a transaction or a batch
    cdef public list args
    cdef public list queued            # (row, args) of a transaction; else None
    cdef public object home            # its client; None at another node, or if there are several
    cdef public int db, resp
    cdef public Levels levels
    cdef public Deadline deadline      # if its commands have waited before; None: each run gets a new one
    cdef public list stored            # the stored keys that it locks
    cdef public dict watched           # (database, key) -> the dot that WATCH saw
    cdef public list messages          # what it publishes once it is done (messages/bundles.py)
    cdef public tuple taker            # the blocked client that it pops for (pending_pops.py)
    cdef readonly Wakeups wakeups      # of the clients that wait for its keys; None while nobody waits here
    cdef public object user            # of a script from another node, unless that user may do everything
    cdef public RunConditions instant
    cdef Report report                 # of its last run
    cdef object batch                  # the Batch that it was made of, at the node of its clients; or None
    cdef public bint anywhere          # any replica may coordinate it
    cdef public bint is_transaction    # it is one, or holds one
    cdef public bint must_lock         # it reads a large collection, or for a client that watches keys
    cdef public bint shows_any         # as a plain read it does not insist on settled versions
    cdef bint needs_coordinator        # even as a read at ONE, it shall not go to a nearer replica
    cdef bint is_read_nearby           # an attempt of it has gone to such a replica
    cdef bint is_batch                 # it is a BatchJob
    cdef bint of_many                  # they are of several clients, so it waits for no key
    cdef public bint is_all_blind      # of a batch
    cdef bint no_touch                 # its client has CLIENT NO-TOUCH
    cdef public bint may_leave_slot    # a script that tries to is undone, and recorded at its client's node
    cdef public bint needs_log         # it reads or writes a receipt

    cdef int begin(self, Command row, list args, int db, int resp, home, Levels job_levels) except -1
    cpdef prepare(self, node)
    cpdef list commands(self)
    cpdef int unpack(self, node, Roster roster) except -1
    cdef Access access(self) except *
    cdef bint is_single(self) except -1
    cdef bint is_read(self) except -1
    cdef bint may_run_script(self) except -1
    cdef bint has_effects(self) except -1
    cdef bint is_blind(self) except -1
    cdef bint is_serial(self) except -1
    cdef bint may_merge(self) except -1
    cdef int level(self) except -1
    cdef list reads(self, bint is_logged)
    cdef list further_reads(self, node)
    cpdef int flags(self) except -1
    cdef object run(self, node, View view)
    cpdef object run_for(self, CommandContext context, view)
    cpdef bytes encoded(self, scripts=*, bint with_texts=*)
    cdef int write_commands(self, ReplyBuffer out, scripts, bint with_texts) except -1


cdef Job make_job(Command row, list args, int db, int resp, home, Levels job_levels)
cdef int traits_of(Command row, list args) except -1
cdef bint only_overwrites(Command row, list args) except -1
cdef bint may_have_effects(Command row) except -1
cdef int database_after(Command row, args, int db, keyspaces) except -1
