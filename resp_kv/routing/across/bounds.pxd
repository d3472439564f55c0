from cluster.atomic.view cimport View
from resp_kv.routing.across.parts cimport Share
from resp_kv.routing.execute.context cimport CommandContext


cdef enum:
    KEY_WEIGHT = 512                   # for its alias, its receipts and the headers of its records
    JOB_WEIGHT_MAX = 512 << 10         # from which on a job takes no further partition


cdef inline Py_ssize_t weight_of_name(bytes key) except -1:
    return KEY_WEIGHT + 3 * len(key)


cdef Py_ssize_t weight_of_trial(View view, Share share) except -1
cpdef object refusal_of_sizes(config, Py_ssize_t weight, Py_ssize_t reply_bytes)
cdef tuple limits_of(CommandContext context)
cdef int use_limits(CommandContext context, tuple limits) except -1
