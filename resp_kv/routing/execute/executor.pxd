from libc.stdint cimport int64_t
from resp_kv.commands.row cimport Command

cdef enum:                 # the numbers in the first line of a job
    DB, READ_LEVEL, READ_TIMEOUT_MS, TRANSACTION, WATCHED, NUMBERS

cdef enum:
    OF_MANY = 2            # in place of 1 for a transaction: commands of several clients

cdef list decoded_lines(bytes body, int64_t* numbers)
cdef int check_row(Command row, list words, bint in_transaction, keyspace) except -1
cpdef int check_keys(list stored, key) except -1
