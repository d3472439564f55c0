"""Arrays of numbers with less than a double's precision, as the option FPHA asks for and Redis 8.8 saves.

Redis packs such an array, also without FPHA where that loses nothing, and prints most numbers with the fewest
digits that give the same bits. A document here is text, so it holds the numbers that Redis prints. The rules
are those of ser.rs in ijson, the library of RedisJSON 8.8.0.
"""

import math
import struct
from collections.abc import Callable
from decimal import Decimal
from functools import cache, partial
from typing import Any, NamedTuple

from resp_kv.documents.values import Budget
from resp_kv.errors import CommandError

FLOAT_STEPS = 8                  # that finding the digits of one number takes
HALF_DIGITS_MAX = 5
SINGLE_BITS, SINGLE_EXPONENT_MIN = 24, -125        # the exponent is that of math.frexp
SINGLE_DIGITS, SINGLE_DIGITS_MAX = 6, 9            # any shorter decimal is printed the same with the first


class Precision(NamedTuple):
    """`nearest` gives the closest number of this precision, and may raise OverflowError."""

    nearest: Callable[[float], float]
    bits: int

    def shortest(self, exact: float) -> float:
        """Return the double whose digits Redis prints for a number of this precision."""
        if self.bits == 64 or exact == 0 or not math.isfinite(exact):
            return exact
        size = _shortest_single(abs(exact)) if self.bits == 32 else _shortest_half(abs(exact), self.rounded)
        return math.copysign(size, exact)

    def rounded(self, number: float) -> float:
        try:
            return self.nearest(number)
        except OverflowError:
            return math.inf


def _shortest_half(exact: float, rounded: Callable[[float], float]) -> float:
    """A whole number stays as it is. Others are rounded in the arithmetic of doubles, and a tie goes up."""
    if exact.is_integer():
        return exact
    first = -math.floor(math.log10(exact))
    for places in range(max(first, 1), first + HALF_DIGITS_MAX):
        scale = _power_of_ten(places)
        candidate = math.floor(exact * scale + 0.5) / scale
        if rounded(candidate) == exact:
            return candidate
    return exact


@cache
def _power_of_ten(exponent: int) -> float:
    """Rust multiplies repeated squares. Beyond 1e22 that rounds, which shows in the digits of tiny floats."""
    result, square = 1.0, 10.0
    for bit in range(exponent.bit_length()):
        if exponent >> bit & 1:
            result *= square
        square *= square
    return result


def _shortest_single(exact: float) -> float:
    """Return the closest of the shortest decimals between the midpoints to both neighbours, as Ryu does.

    The midpoints themselves count for an even number. Below a power of two the neighbour is nearer, so the
    closest decimal may be too low while the next one fits."""
    fraction, exponent = math.frexp(exact)
    step = math.ldexp(1, max(exponent, SINGLE_EXPONENT_MIN) - SINGLE_BITS)
    is_power = fraction == 0.5 and exponent > SINGLE_EXPONENT_MIN
    low, high = exact - step / (4 if is_power else 2), exact + step / 2
    for digits in range(1 if exponent < SINGLE_EXPONENT_MIN else SINGLE_DIGITS, SINGLE_DIGITS_MAX):
        for middle in (exact, (low + high) / 2) if is_power else (exact,):
            text = f"{middle:.{digits}g}"
            candidate = float(text)
            precise = Decimal(text) if candidate in (low, high) else candidate
            if low < precise < high or (precise in (low, high) and exact / step % 2 == 0):
                return candidate
    return float(f"{exact:.{SINGLE_DIGITS_MAX}g}")


def _through(form: struct.Struct, number: float) -> float:
    result: float = form.unpack(form.pack(number))[0]
    return result


def _nearest_bfloat(number: float) -> float:
    """A bfloat16 is the upper half of a float of 32 bits. A tie goes to the even one. As in Redis, the lower
    half of the double is ignored."""
    [upper] = struct.unpack("<d", bytes(4) + struct.pack("<d", number)[4:])
    bits = int.from_bytes(struct.pack("<f", upper), "little")
    return bfloat(bits + 0x7FFF + (bits >> 16 & 1) >> 16)


def bfloat(bits: int) -> float:
    result: float = struct.unpack("<f", struct.pack("<HH", 0, bits))[0]
    return result


PRECISIONS = {
    b"BF16": Precision(_nearest_bfloat, 16),
    b"FP16": Precision(partial(_through, struct.Struct("<e")), 16),
    b"FP32": Precision(partial(_through, struct.Struct("<f")), 32),
    b"FP64": Precision(float, 64),
}


def round_arrays(value: Any, name: bytes, budget: Budget) -> None:
    """Give the numbers with which each array in a parsed value begins the precision of that name. Raises
    CommandError for a number beyond its range."""
    budget.spend(1)
    if isinstance(value, list):
        precision = PRECISIONS[name]
        for index, number in enumerate(value):
            if type(number) not in (int, float):
                break
            budget.spend(FLOAT_STEPS)
            value[index] = precision.shortest(precision.rounded(float(number)))
            if math.isinf(value[index]):
                raise CommandError(f"ERR value out of range for {name.decode()}")
    for child in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        round_arrays(child, name, budget)
