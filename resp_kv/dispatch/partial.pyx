"""Compiled handlers of the plain forms of commands whose body is in Python. They may answer USE_HANDLER."""

cdef enum:
    ROWS_MAX = 2048

cdef Body[ROWS_MAX] handlers


cdef int attach(dict rows, bytes name, Body handler, bint deferrable=False) except -1:
    cdef Command row = rows[name]
    if row.body == NULL:
        handlers[row.number], row.deferrable = handler, deferrable
    return 0


cdef Body body_of(Command row) noexcept:
    return row.body if row.body != NULL or row.number >= ROWS_MAX else handlers[row.number]
