from resp_kv.commands.row cimport Command


cdef inline bint names_one_key(Command row):
    """The word behind its name, whatever else it has."""
    return row.first_key == 1 and row.last_key == 1 and not row.movable_keys


cpdef list named_by(keyspaces, db, Command row, list args)
cpdef bint are_together(stored) except -1
cpdef bint is_crossing(Command row, list stored) except -1
cpdef list locked_by(Command row, list stored)
cpdef bint is_in_whole(bytes stored) except -1
cdef bint has_pattern(list args) except -1
cdef bint is_on_the_map(list stored) except -1
cpdef Command known_row(list words)
cpdef bint may_go_without_keys(Command row)
