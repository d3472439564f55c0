from cluster.atomic.task cimport Levels
from cluster.versions.parcels cimport Buffer
from resp_kv.commands.row cimport Command
from resp_kv.resp.parser cimport Arg
from resp_kv.routing.execute.context cimport CommandContext
from resp_kv.routing.execute.job cimport Job


cdef struct Line:                      # one command of a batch
    void* row                          # its Command; NULL for the line that begins a transaction
    Py_ssize_t first_word, argc        # among the words of the batch
    Py_ssize_t queued                  # of that line: the commands that follow it


cdef class BatchJob(Job):
    cdef bytes text
    cdef list script_texts             # of its EVALs, or None
    cdef Py_ssize_t count              # of its replies: a transaction has one
    cdef bint writes                   # it may write or publish
    cdef bint is_parsed, has_keys, has_script
    cdef Buffer line_bytes, word_bytes     # hold the two arrays
    cdef Line* lines
    cdef Arg* words
    cdef Py_ssize_t line_count
    cdef list first_keys               # a stored key for each reply, once it `has_keys`

    cdef int parse(self) except -1
    cdef int check(self) except -1
    cdef int find_keys(self, list keyspaces) except -1
    cdef list arguments(self, const Line* line)
    cdef Py_ssize_t run_reply(self, CommandContext context, Py_ssize_t at) except -1
    cdef int run_command(self, CommandContext context, const Line* line) except -1
    cdef void prefetch(self, CommandContext context, Py_ssize_t first) noexcept
    cdef bint is_whole(self) except -1


cdef BatchJob make_batch_job(bytes text, bytes key, int db, int resp, home, Levels levels)
cdef int run_words(CommandContext context, Command row, Arg* words, Py_ssize_t count) except -1
