"""The order of two scalars, read from their canonical texts. It is inlined in queries.pyx."""

from cpython.conversion cimport PyOS_string_to_double
from libc.math cimport fabs
from libc.string cimport memchr, memcmp

from resp_kv.documents.values cimport BYTES_PER_STEP, Budget, charge

cdef enum:                         # an operator is the set of the orders for which it holds
    LESS = 1
    EQUAL = 2
    GREATER = 4
    UNDECIDED = 8                  # only the parsed values tell

cdef enum:
    EXACT_DIGITS = 15              # an integer of so many digits is a double

cdef struct Operand:
    const char* text
    Py_ssize_t size


cdef inline char kind_of(char first) noexcept:
    """Return one letter for all the values that compare with one that begins so."""
    if first == c"-" or c"0" <= first <= c"9":
        return c"0"
    return c"t" if first == c"f" else first


cdef inline int order_of(double one, double other) noexcept:
    return LESS if one < other else GREATER if one > other else EQUAL


cdef inline int order_of_strings(Operand one, Operand other) noexcept:
    """UTF-8 has the order of code points, but escapes do not."""
    if memchr(one.text, c"\\", one.size) or memchr(other.text, c"\\", other.size):
        return UNDECIDED
    cdef int difference = memcmp(one.text, other.text, min(one.size, other.size) - 1)
    return order_of(difference, 0) if difference else order_of(one.size, other.size)


cdef inline int order_of_numbers(Operand one, Operand other, Budget budget) except -1:
    """Rounding keeps the order, but may make two long integers equal."""
    cdef double number = number_in(one, budget)
    cdef int order = order_of(number, number_in(other, budget))
    return UNDECIDED if order == EQUAL and fabs(number) >= 9e15 else order


cdef inline double number_in(Operand operand, Budget budget) except? -1:
    """Return the nearest double. The quotient of two exact doubles is that."""
    cdef bint is_negative = operand.text[0] == c"-"
    cdef double digits = 0, scale = 0
    cdef Py_ssize_t at
    cdef char* end
    for at in range(is_negative, operand.size):
        if at == EXACT_DIGITS or operand.text[at] == c"e":
            charge(budget, BYTES_PER_STEP)
            return PyOS_string_to_double(operand.text, &end, NULL)
        if operand.text[at] == c".":
            scale = 1
        else:
            digits = 10 * digits + (operand.text[at] - c"0")
            scale *= 10
    return (-digits if is_negative else digits) / (scale or 1)
