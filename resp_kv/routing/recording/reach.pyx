"""Which scripts may use keys outside the slot of their KEYS.

A script whose KEYS share a slot goes to their leader. If it may leave that slot, it may use any key, so it
has to keep its order with all commands of its connection. One that has left is recorded at once next time.
"""

cimport cython
from libc.string cimport memcmp
from resp_kv.commands.row cimport BY_SHA, Command

from resp_kv.commands.scripts.named_keys import may_find_keys

cdef enum:
    SCRIPTS_MAX = 10_000
    KEPT_WORD_BYTES_MAX = 1 << 16


@cython.final
cdef class Reaches:
    """`shelf` has the node's scripts and libraries."""

    def __init__(self, shelf):
        self.shelf, self.by_hash = shelf, {}

    def of(self, row, list args):
        """Return the Reach of the script that a command runs."""
        return self.of_word(row, <bytes>args[1], len(args[1]))

    cdef Reach of_word(self, row, const char* word, Py_ssize_t size) except *:
        """The same for the first argument of the command."""
        cdef bint is_function = (<Command>row).name[0] == "f"
        if is_function and self.library_changes != self.shelf.changes:
            self.library_changes, self.last_word = self.shelf.changes, None
            self.by_hash.clear()
        if self.last_word is not None and len(self.last_word) == size and (
                not memcmp(<char*>self.last_word, word, size)):
            return self.last_reach
        cdef bytes text = word[:size]
        reach = self.by_hash.get(hash(text))
        if reach is None:
            if is_function:
                codes = [code for _, code in self.shelf.libraries.values() if code is not None]
            elif not (<Command>row).traits & BY_SHA:
                codes = [text]
            elif (script := self.shelf.scripts.peek(text)) is not None:
                codes = [script.text]
            else:
                return MAY_LEAVE
            reach = MAY_LEAVE if any([may_find_keys(code) for code in codes]) else STAYS
            self.keep(text, reach)
        if size <= KEPT_WORD_BYTES_MAX:
            self.last_word, self.last_reach = text, reach
        return reach

    def keep(self, bytes word, reach):
        if len(self.by_hash) >= SCRIPTS_MAX:
            self.by_hash.clear()
        self.by_hash[hash(word)], self.last_word = reach, None

    def note_run(self, list args, bint has_left):
        """A script whose KEYS share a slot has been recorded."""
        if has_left or self.by_hash.get(hash(args[1])) == LEAVES:
            self.keep(args[1], LEAVES if has_left else MAY_LEAVE)
