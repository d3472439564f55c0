"""Arrays of numbers with less than a double's precision, as the option FPHA asks for and Redis 8.8 saves.

Redis packs such an array, and prints each number with the fewest digits that give the same bits. A document
here is text, so it holds those digits, which takes less space as well.
"""

import math
import struct
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from resp_kv.documents.values import Budget
from resp_kv.errors import CommandError

FLOAT_STEPS = 8                  # that finding the digits of one number takes


class Precision(NamedTuple):
    """`nearest` gives the closest number of this precision, and may raise OverflowError. `digits` are the
    numbers of digits to try: any shorter decimal is printed the same with the first."""

    nearest: Callable[[float], float]
    digits: range

    def shortest(self, exact: float) -> float:
        """Return the double with the fewest digits that stands for a number of this precision."""
        for digits in self.digits if math.isfinite(exact) else ():
            candidate = float(f"{exact:.{digits}g}")
            if self.rounded(candidate) == exact:
                return candidate
        return exact

    def rounded(self, number: float) -> float:
        try:
            return self.nearest(number)
        except OverflowError:
            return math.inf


def _through(form: struct.Struct, number: float) -> float:
    result: float = form.unpack(form.pack(number))[0]
    return result


def _nearest_bfloat(number: float) -> float:
    """A bfloat16 is the upper half of a float of 32 bits. A tie goes to the even one."""
    bits = int.from_bytes(struct.pack("<f", number), "little")
    return bfloat(bits + 0x7FFF + (bits >> 16 & 1) >> 16)


def bfloat(bits: int) -> float:
    result: float = struct.unpack("<f", struct.pack("<HH", 0, bits))[0]
    return result


PRECISIONS = {
    b"BF16": Precision(_nearest_bfloat, range(2, 5)),
    b"FP16": Precision(partial(_through, struct.Struct("<e")), range(3, 6)),
    b"FP32": Precision(partial(_through, struct.Struct("<f")), range(6, 10)),
    b"FP64": Precision(float, range(0)),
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
