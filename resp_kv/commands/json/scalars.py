"""The JSON commands on numbers, booleans and strings."""

import math
import operator
from collections.abc import Callable
from functools import partial
from typing import Any

from resp_kv.commands.json.access import (
    OPTIONAL_PATH,
    PATH,
    VALUE,
    Request,
    json_command,
    read_lengths,
    reply_of,
    update_each,
    wrong_type,
)
from resp_kv.commands.json.replies import resp_number
from resp_kv.commands.parsing import INT64_MAX, INT64_MIN
from resp_kv.commands.table import KEY, arg
from resp_kv.documents.comparisons import NUMBERS
from resp_kv.documents.paths import ROOTS
from resp_kv.documents.text import canonical, parsed, printed, scalar
from resp_kv.documents.values import Value
from resp_kv.errors import CommandError

OVERFLOW = "ERR numeric overflow"
UINT64_MAX = (1 << 64) - 1
EXPONENT_MAX = 63                # beyond it, only the powers of -1, 0 and 1 are integers of 64 bits

Number = int | float
Operation = Callable[[Any, Any], Number]


def _power(base: Number, exponent: Number) -> Number:
    if isinstance(base, float):
        return math.pow(base, exponent)
    if exponent < 0 or (exponent > EXPONENT_MAX and abs(base) > 1):
        raise CommandError(OVERFLOW)
    return int(base ** exponent)


def calculate(operation: Operation, request: Request) -> object:
    path, operand = request.path(), parsed(request.args[3], request.budget)
    if type(operand) not in (int, float):
        raise CommandError("ERR bad input number")

    def change(value: Value) -> tuple[bytes, Number]:
        result = _calculated(operation, scalar(value.text), operand)
        return printed(result), result

    if request.client.resp == 3:           # where even a legacy path gets a result for each match
        path = path._replace(is_legacy=False)
    results = update_each(request, path, NUMBERS, change, "does not contains a number")
    return list(map(resp_number, results)) if request.client.resp == 3 else printed(reply_of(path, results))


def _calculated(operation: Operation, number: Number, operand: Number) -> Number:
    """Two integers give another of 64 bits, which is unsigned only if one of them is. Anything else is
    calculated in doubles."""
    if type(number) is type(operand) is int:
        result = operation(number, operand)
        if not INT64_MIN <= result <= (INT64_MAX if max(number, operand) <= INT64_MAX else UINT64_MAX):
            raise CommandError(OVERFLOW)
        return result
    try:
        result = operation(float(number), float(operand))
    except (OverflowError, ValueError):
        result = math.nan
    if not math.isfinite(result):
        raise CommandError("ERR result is not a number")
    return result


for _name, _operation, _summary in (
        ("numincrby", operator.add, "Adds a number to the numbers at a path."),
        ("nummultby", operator.mul, "Multiplies the numbers at a path by a number."),
        ("numpowby", _power, "Raises the numbers at a path to a power.")):
    json_command(_name, arity=4, flags="write", args=[KEY, PATH, arg("number", "double")],
                 summary=_summary)(partial(calculate, _operation))


@json_command("toggle", arity=3, flags="write", since="2.0.0", args=[KEY, PATH],
              summary="Turns the booleans at a path into their opposites.")
def toggle(request: Request) -> object:
    path = request.path()

    def change(value: Value) -> tuple[bytes, bytes | int]:
        text = b"true" if value.text == b"false" else b"false"
        return text, text if path.is_legacy else int(text == b"true")

    return reply_of(path, update_each(request, path, ["boolean"], change, "not a bool"))


@json_command("strappend", arity=-3, flags="write denyoom", args=[KEY, OPTIONAL_PATH, VALUE],
              summary="Appends a JSON string to the strings at a path, and gives their lengths in bytes.")
def strappend(request: Request) -> object:
    has_path = len(request.args) > 3
    path = request.path() if has_path else ROOTS[b"."]
    suffix = canonical(request.args[2 + has_path], request.budget)
    if not suffix.startswith(b'"'):
        raise wrong_type("string")

    def change(value: Value) -> tuple[bytes, int]:
        text = value.text[:-1] + suffix[1:]
        return text, _length(text)

    return reply_of(path, update_each(request, path, ["string"], change, "not a string"))


@json_command("strlen", arity=-2, flags="readonly", args=[KEY, OPTIONAL_PATH],
              summary="Gives the lengths in bytes of the strings at a path.")
def strlen(request: Request) -> object:
    return read_lengths(request, "string", lambda value: _length(value.text), wrong_type("string"))


def _length(text: bytes) -> int:
    return len(scalar(text).encode()) if b"\\" in text else len(text) - 2
