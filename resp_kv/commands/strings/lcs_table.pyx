"""Longest common subsequence in bits instead of numbers.

The usual table L[i][j] (length for the first i bytes of a and the first j of b) needs 400 MB for
two strings of 10,000 bytes and 0.2 s. But neighbours in a row differ by 0 or 1, so a row is kept
as one bit per column: bit j of row i is 0 where L[i][j+1] = L[i][j] + 1. A whole row follows from
the one above with a few operations per 64 columns (Crochemore, Iliopoulos, Pinzon, Reid, "A fast
and practical bit-vector algorithm for the LCS problem", 2001; Hyyrö 2004):

    V0 = all ones        V = (V + (V & M)) | (V & ~M)        M = where b holds the byte a[i]

The carry of the addition runs through the words. Nothing is lost: to walk back, Redis asks at a
mismatch whether L[i-1][j] is greater than L[i][j-1]. As L[i][j] is the greater of the two, that is
so just when L[i][j] - L[i][j-1] = 1, which is the bit. So the path, and with it every reply, is the
same. Of n rows only every sqrt(n)-th is kept; the walk back computes the rows between two of those
again. Two strings of 10,000 bytes take 0.6 MB and some milliseconds.
"""

from libc.math cimport sqrt
from libc.stdint cimport uint64_t
from libc.stdlib cimport calloc, free, malloc
from libc.string cimport memcpy, memset


cdef class Rows:
    """The bit rows of one pair of strings; row i is for the first i bytes of `a`.

    where   for each byte value of `a`, the columns of `b` that hold it; `place` says which row that is
    kept    rows 0, stride, 2 * stride, ...
    block   the `stride` rows from kept row number `loaded` on
    """

    cdef bytes a, b
    cdef Py_ssize_t words, stride, loaded
    cdef Py_ssize_t place[256]
    cdef uint64_t *where
    cdef uint64_t *kept
    cdef uint64_t *block
    cdef readonly Py_ssize_t length

    def __cinit__(self, bytes a, bytes b):
        cdef Py_ssize_t row_bytes, places = 1
        cdef unsigned char byte
        for byte in a:                     # other bytes share row 0: a row may have megabytes
            if self.place[byte] == 0:
                self.place[byte] = places
                places += 1
        self.a, self.b = a, b
        self.words = max(1, (len(b) + 63) >> 6)
        self.stride = <Py_ssize_t>sqrt(<double>len(a)) + 1
        self.loaded = -1
        row_bytes = self.words * sizeof(uint64_t)
        self.where = <uint64_t *>calloc(places, row_bytes)
        self.kept = <uint64_t *>malloc((len(a) // self.stride + 1) * row_bytes)
        self.block = <uint64_t *>malloc(self.stride * row_bytes)
        if self.where == NULL or self.kept == NULL or self.block == NULL:
            raise MemoryError()
        self._fill()

    def __dealloc__(self):
        free(self.where)
        free(self.kept)
        free(self.block)

    cdef _fill(self):
        cdef const unsigned char *a = self.a
        cdef const unsigned char *b = self.b
        cdef Py_ssize_t i, rows = len(self.a), columns = len(self.b), words = self.words
        cdef Py_ssize_t row_bytes = words * sizeof(uint64_t)
        for i in range(columns):
            self.where[self.place[b[i]] * words + (i >> 6)] |= <uint64_t>1 << (i & 63)
        memset(self.block, 0xff, row_bytes)
        for i in range(rows + 1):
            if i % self.stride == 0:
                memcpy(self.kept + i // self.stride * words, self.block, row_bytes)
            if i < rows:
                _step(self.block, self.where + self.place[a[i]] * words, words)
        for i in range(columns):
            self.length += not (self.block[i >> 6] >> (i & 63)) & 1

    cdef void _load(self, Py_ssize_t number) noexcept:
        """Compute the rows from kept row `number` on again."""
        cdef const unsigned char *a = self.a
        cdef Py_ssize_t i, words = self.words, first = number * self.stride
        cdef uint64_t *row = self.block
        memcpy(row, self.kept + number * words, words * sizeof(uint64_t))
        for i in range(first, min(first + self.stride - 1, len(self.a))):
            memcpy(row + words, row, words * sizeof(uint64_t))
            row += words
            _step(row, self.where + self.place[a[i]] * words, words)
        self.loaded = number

    cdef bint _grows(self, Py_ssize_t i, Py_ssize_t j) noexcept:
        """Whether L[i][j] = L[i][j-1] + 1."""
        if i // self.stride != self.loaded:
            self._load(i // self.stride)
        cdef Py_ssize_t row = (i - self.loaded * self.stride) * self.words
        return not (self.block[row + ((j - 1) >> 6)] >> ((j - 1) & 63)) & 1

    def path(self):
        """The common subsequence and its runs, last run first.

        A run is (start in a, end in a, start in b, end in b), both ends included: bytes that are
        neighbours in both strings.
        """
        cdef const unsigned char *a = self.a
        cdef const unsigned char *b = self.b
        cdef Py_ssize_t i = len(self.a), j = len(self.b), left = self.length, run = 0
        cdef bytearray common = bytearray(self.length)
        runs = []
        while i > 0 and j > 0:
            if a[i - 1] == b[j - 1]:
                left -= 1
                common[left] = a[i - 1]
                run += 1
                i -= 1
                j -= 1
                continue
            if run:
                runs.append((i, i + run - 1, j, j + run - 1))
                run = 0
            if self._grows(i, j):
                i -= 1
            else:
                j -= 1
        if run:
            runs.append((i, i + run - 1, j, j + run - 1))
        return bytes(common), runs


cdef void _step(uint64_t *row, const uint64_t *where, Py_ssize_t words) noexcept nogil:
    cdef uint64_t old, hits, total, carry = 0
    cdef Py_ssize_t w
    for w in range(words):
        old = row[w]
        hits = old & where[w]
        total = old + hits
        row[w] = (total + carry) | (old & ~where[w])
        carry = (total < old) | (total + carry < total)
