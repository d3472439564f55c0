"""The JSON commands that have the same result in every version of the source's module, and here.

The modules replicate each command as it is, and their versions differ in much:

    paths         filters on scalars, indexes out of range, the order in which nested matches change, quoting
    removing      RedisJSON 2 keeps a root that has become empty; the last member takes a removed one's place
    arithmetic    integers beyond 63 bits wrap, become doubles or are refused; packed arrays round
    arrays        Redis 8.8 prints packed floats with fewer digits, until another element unpacks them
    parsing       a double with many digits may be read a bit off, and text behind the value may be ignored

So this names the few forms that are safe. The result of any other is copied from the source (repairs.py).
"""

import re

from resp_kv.cli.transfer.values import canonical_text
from resp_kv.documents.paths import ROOTS
from resp_kv.documents.text import count_values
from resp_kv.errors import CommandError

MEMBER_PATH = re.compile(rb"(\$?\.)?[A-Za-z_]\w*(\.[A-Za-z_]\w*)*")
STRING = re.compile(rb'"(?:[^"\\]++|\\.)*+"')
# Up to 15 digits and a power of ten are exact doubles, so every parser gets the same quotient from them.
UNSAFE_NUMBER = re.compile(rb"""
    \d[eE] | \d{19} | (?=\d+\.)[\d.]{17}
    | -0[.0]*+(?!\d)             # a negative zero
    | [\[,]\s*+-?\d++\.          # a float in an array
""", re.VERBOSE)


def is_exact(name: bytes, words: list[bytes]) -> bool:
    """Return whether a replay of this JSON command on the same document surely gives the source's result."""
    match name, words[2:]:
        case b"json.set", [path, value, *options]:
            is_plain = b"".join(options).upper() in (b"", b"NX", b"XX")
            return is_plain and is_plain_path(path) and is_plain_value(value)
        case b"json.mset", _:
            keys, paths, values = words[1::3], words[2::3], words[3::3]
            is_plain = len(set(keys)) == len(keys) == len(values) and all(path in ROOTS for path in paths)
            return is_plain and all(map(is_plain_value, values))
        case b"json.strappend", [path, value]:
            return is_plain_path(path) and value.startswith(b'"') and is_plain_value(value)
        case b"json.toggle", [path]:
            return is_plain_path(path)
        case b"json.del" | b"json.forget", paths:
            return all(path in ROOTS for path in paths)
    return False


def is_plain_path(path: bytes) -> bool:
    return path in ROOTS or MEMBER_PATH.fullmatch(path) is not None


def is_plain_value(text: bytes) -> bool:
    """It is valid, has no name twice, and only numbers that every version keeps as they are."""
    try:
        has_all = count_values(canonical_text(text)) == count_values(text)
    except CommandError:
        return False
    return has_all and UNSAFE_NUMBER.search(STRING.sub(b"", text)) is None
