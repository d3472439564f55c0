from libc.stdint cimport int64_t, uint64_t
from resp_kv.commands.call cimport Call

cdef enum Condition:
    ALWAYS, IF_UNTIMED, IF_TIMED, IF_LATER, IF_EARLIER, IF_NO_FIELD, IF_ALL_FIELDS

cdef enum Timing:
    NO_OPTION
    TIMELESS                       # PERSIST or KEEPTTL
    TIMED

cdef struct Unit:                  # of a time in a command
    int64_t ms
    bint is_absolute

cdef struct Options:
    Py_ssize_t first, end          # of the words that follow `FIELDS numfields`; 0 before they are found
    Condition condition
    Timing timing
    uint64_t deadline_ms           # if it is TIMED; it may have passed


cdef int take_trailing_fields(Call call, Options* options) except -1
cdef int take_expire_options(Call call, str name, Unit unit, Options* options) except -1
cdef int take_access_options(Call call, bint sets, Options* options) except -1
