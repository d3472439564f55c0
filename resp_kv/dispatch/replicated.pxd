from resp_kv.commands.row cimport Command

cdef enum:
    SMALL_COMMAND_BYTES = 512          # it takes no turns
    LARGE_COMMAND_BYTES = 64 * 1024    # a longer one takes turns at every level

cdef enum:                             # what `take_turn` returns
    NO_TURN, LARGE_TURN, DISTANT_TURN, NOT_YET


cdef int start_at_replicas(object connection, Command row) except -1
cdef int take_turn(object connection, Command row, Py_ssize_t size) except -1
cdef int note_turn(object connection, int turn, Py_ssize_t size) except -1
