from resp_kv.commands.row cimport Body, Command


cdef int attach(dict rows, bytes name, Body handler, bint deferrable=*) except -1
cdef Body body_of(Command row) noexcept
