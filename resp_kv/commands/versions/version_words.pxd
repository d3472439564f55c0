from libc.stdint cimport uint32_t
from resp_kv.resp.parser cimport Arg

cdef enum Verb:
    READING                        # KV.GET
    SETTING                        # KV.SET
    DELETING                       # KV.DEL

cdef struct VersionWords:          # a field is 0 where the command lacks that word
    int level
    uint32_t timeout_ms
    Py_ssize_t context_at          # the position of the context among the command's words
    Py_ssize_t expiry_at           # that of EX, PX, EXAT or PXAT
    bint keeps_deadline

cdef int parse_words(const Arg* argv, Py_ssize_t argc, Verb verb, VersionWords* found) except -1
cdef int parse_list(list args, Verb verb, VersionWords* found) except -1
