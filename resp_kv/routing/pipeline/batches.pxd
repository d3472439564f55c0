from resp_kv.commands.row cimport Command
from resp_kv.node.traffic cimport Traffic
from resp_kv.resp.parser cimport Arg
from resp_kv.routing.execute.job cimport Job
from resp_kv.routing.pipeline.pipeline cimport Pipeline
from resp_kv.routing.recording.reach cimport Reach, Reaches

cdef struct Words:                     # a command as its connection has parsed it
    const Arg* argv
    Py_ssize_t argc
    int db, resp
    Reach reach                        # of a script in a spread database; STAYS for any other command
    bint readonly                      # its client has sent READONLY


cdef class Batches:
    cdef readonly object router
    cdef Traffic traffic
    cdef Reaches reaches
    cdef tuple shared                  # two dicts: scope -> the Batch that takes more clients; the blind one
    cdef int flush(self) except -1

cdef bint may_join(Job job) except -1
cdef bint enqueue(Pipeline pipeline, Job job, bint touches_others, bint silent) except -1
cdef bint enqueue_message(Pipeline pipeline, list args) except -1
cdef bint enqueue_words(Pipeline pipeline, Command row, const Words* words, keys) except -1
