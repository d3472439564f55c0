"""Thompson's simulation of a nondeterministic automaton, over code points.

All threads advance together, and each instruction runs at most once for a position. So nothing backtracks,
and the memory depends only on the program.

An instruction is `argument << 3 | operation`. A thread that runs off the end has found a match.

    LETTER code      consume that character
    CLASS number     consume a character of that class
    FORK distance    go on both with the next instruction and at that distance
    JUMP distance    go on at that distance
    LOOK pairs       go on if the bit `NEIGHBOURS * before + after` is set, for the two Neighbours here
"""

cimport cython
from cpython.mem cimport PyMem_Free, PyMem_Malloc
from libc.stdint cimport int32_t, int64_t
from libc.string cimport memcpy

from resp_kv.documents.values cimport Budget, charge

cpdef enum Operation:
    LETTER, CLASS, FORK, JUMP, LOOK

cpdef enum Neighbour:
    EDGE, NEWLINE, RETURN, ASCII_WORD, WORD, OTHER

cdef enum:
    NEIGHBOURS = 6
    ASCII = 128
    REMEMBERED = 256               # answers of a class for other characters
    THREAD_WORK = 6                # of running one instruction
    LOOKUP_WORK = 384              # of asking the library about one character

cdef struct Instruction:
    Operation operation
    int64_t argument
    int64_t visit                  # the last in which it ran


@cython.final
cdef class CharacterClass:
    """The characters for which `test` is true. `has_ascii` has its answers for the first 128. All code
    points beyond `last_code` get the answer of that one."""

    cdef object test
    cdef int32_t last_code
    cdef char has_ascii[ASCII]
    cdef int32_t codes[REMEMBERED]
    cdef char answers[REMEMBERED]

    def __init__(self, test, bytes has_ascii not None, int32_t last_code):
        assert len(has_ascii) == ASCII
        self.test, self.last_code = test, last_code
        memcpy(self.has_ascii, <const char*>has_ascii, ASCII)

    cdef inline bint has(self, int32_t code, Budget budget) except -1:
        if code < ASCII:
            return self.has_ascii[code]
        code = min(code, self.last_code)
        cdef Py_ssize_t slot = code % REMEMBERED
        if self.codes[slot] != code:
            charge(budget, LOOKUP_WORK)
            self.answers[slot] = self.test(chr(code))
            self.codes[slot] = code
        return self.answers[slot]


@cython.final
cdef class Automaton:
    """`word` is the class that word boundaries go by, or None if the program has none."""

    cdef Instruction* program
    cdef int32_t* pending          # the instructions that are to run at this position
    cdef int32_t* waiting          # those that wait for its character
    cdef Py_ssize_t size, pending_count, waiting_count
    cdef int64_t visit
    cdef tuple classes
    cdef CharacterClass word
    cdef char may_begin[ASCII]     # whether a match behind the first position may begin with a character
    cdef bint is_anchored          # no match begins behind the first position

    def __init__(self, program, tuple classes not None, CharacterClass word, Budget budget not None):
        self.size, self.classes, self.word = len(program), classes, word
        self.program = <Instruction*>PyMem_Malloc(self.size * sizeof(Instruction))
        self.pending = <int32_t*>PyMem_Malloc((2 * self.size + 1) * sizeof(int32_t))
        self.waiting = <int32_t*>PyMem_Malloc(self.size * sizeof(int32_t))
        if self.program == NULL or self.pending == NULL or self.waiting == NULL:
            raise MemoryError
        cdef Py_ssize_t at
        cdef int64_t packed
        for at, packed in enumerate(program):
            self.program[at] = Instruction(<Operation>(packed & 7), packed >> 3, 0)
        self.find_beginnings(budget)

    def __dealloc__(self):
        PyMem_Free(self.program)
        PyMem_Free(self.pending)
        PyMem_Free(self.waiting)

    def finds(self, str text not None, Budget budget not None):
        """Return whether any part of the text matches."""
        cdef Py_ssize_t at = 0, start, end = len(text)
        cdef int before = EDGE, after
        self.pending_count = 0
        while True:
            after = self.neighbour(ord(text[at]), budget) if at < end else EDGE
            if self.expand(<int64_t>1 << (NEIGHBOURS * before + after), budget):
                return True
            if at == end:
                return False
            self.consume(ord(text[at]), budget)
            at, before = at + 1, after
            if self.pending_count:
                continue
            if self.is_anchored:
                return False
            start = at
            while at < end and ord(text[at]) < ASCII and not self.may_begin[ord(text[at])]:
                at += 1
            charge(budget, at - start)
            before = self.neighbour(ord(text[at - 1]), budget)

    cdef int find_beginnings(self, Budget budget) except -1:
        cdef int64_t behind_edge = (1 << NEIGHBOURS) - 1
        cdef bint may_be_empty = self.expand(~behind_edge, budget)
        cdef int32_t code
        self.is_anchored = not (may_be_empty or self.waiting_count)
        for code in range(ASCII):
            self.consume(code, budget)
            self.may_begin[code] = may_be_empty or self.pending_count > 0
        return 0

    cdef bint expand(self, int64_t pairs, Budget budget) except -1:
        """Start a thread, and run all until they wait. Return whether one has reached the end."""
        cdef Py_ssize_t at = 0, runs = 1
        cdef Instruction* instruction
        self.visit += 1
        self.waiting_count = 0
        while at != self.size:
            instruction = &self.program[at]
            runs += 1
            if instruction.visit != self.visit:
                instruction.visit = self.visit
                if instruction.operation == JUMP:
                    at += instruction.argument
                    continue
                if instruction.operation == FORK:
                    self.schedule(at + instruction.argument)
                    at += 1
                    continue
                if instruction.operation != LOOK:
                    self.waiting[self.waiting_count] = at
                    self.waiting_count += 1
                elif instruction.argument & pairs:
                    at += 1
                    continue
            if not self.pending_count:
                break
            self.pending_count -= 1
            at = self.pending[self.pending_count]
        charge(budget, THREAD_WORK * runs)
        return at == self.size

    cdef int consume(self, int32_t code, Budget budget) except -1:
        """Let the waiting threads that take a character go on."""
        cdef Instruction* instruction
        cdef int32_t at
        self.pending_count = 0
        for at in self.waiting[:self.waiting_count]:
            instruction = &self.program[at]
            if (instruction.argument == code if instruction.operation == LETTER
                    else (<CharacterClass>self.classes[instruction.argument]).has(code, budget)):
                self.schedule(at + 1)
        return 0

    cdef inline void schedule(self, Py_ssize_t at) noexcept:
        self.pending[self.pending_count] = at
        self.pending_count += 1

    cdef inline int neighbour(self, int32_t code, Budget budget) except -1:
        if self.word is not None and self.word.has(code, budget):
            return ASCII_WORD if code < ASCII else WORD
        return NEWLINE if code == c"\n" else RETURN if code == c"\r" else OTHER
