"""What a script's state knows of the compiled handlers of commands (dispatch/called.pyx)."""


cdef class Shortcut:
    """`call` runs a command, if it is one that needs no more than its words: 1, and `reply` has what it says
    in RESP2; 0, and nothing was done."""

    cdef int begin(self, run, client) except -1:
        return 0

    cdef bint is_ready(self) except -1:
        """Return whether `call` may be tried for the script's next command."""
        return False

    cdef int call(self, Arg* words, Py_ssize_t count) except -1:
        return 0
