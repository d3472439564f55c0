from cluster.atomic.view cimport View
from resp_kv.commands.call cimport Call
from resp_kv.commands.messages.report cimport Report
from resp_kv.commands.row cimport Command
from resp_kv.node.traffic cimport Traffic


cdef class RunConditions:
    cdef object node, time_ns, number
    cdef long long draws               # seeds that this run has asked for
    cdef int scripts                   # that this run has begun
    cdef dict killed                   # their number -> the error of those that were killed; or None
    cdef dict logged                   # their number -> hashes of the lines that they have logged; or None
    cdef Py_ssize_t lines              # that the script under way has asked to log
    cdef object fault                  # the first that a command of this run has met, or None
    cdef public bint has_added         # a script has begun to write with a command that a full disk refuses
    cdef readonly bint may_leave_slot  # see Job
    cdef readonly object recorder      # takes the calls of its scripts (routing/recording); or None
    cdef int begin_script(self) except -1


cdef class CommandContext(Call):
    cdef object real, view, sent_user
    cdef Traffic traffic
    cdef readonly object home
    cdef readonly int resp
    cdef readonly RunConditions instant
    cdef Report report                 # None unless it runs the commands of a job
    cdef public object waits_with, filled_key
    cdef public bint may_wait          # not inside a transaction, where nothing does
    cdef int prepare(self, node, View view, int db, int resp, home, user) except -1
    cdef int begin_script(self) except -1
    cdef object run(self, Command row, list args)
    cpdef object call(self, Command row, list args)
