"""Telling from its text whether a script keeps to the keys that it is given.

A busy leader lets plain writes pass whose keys the running command has not named (cluster/bus/work.pyx). A
script that then uses such a key has to run again. So that promise is made only for scripts that evidently
need no other keys. A wrong answer costs a wait or a run, but never a write.
"""

import re

from resp_kv.commands.table import COMMANDS

# A use of `redis.call` or `pcall`. If its command is spelled out, the groups are that name, the elements of
# KEYS that follow it, and the character after these. A function's parameter is usually called `keys`.
CALL = re.compile(rb"""\.p?call\b(?:\s*\(\s*['"]([\w.]+)['"]((?:\s*,\s*keys\[\w+\])*)\s*([,)]))?""", re.I)


def may_find_keys(text: bytes) -> bool:
    """Return whether a script or a library may use keys that its caller has not named."""
    return not all(names_its_keys(*call.groups()) for call in CALL.finditer(text))


def names_its_keys(name: bytes | None, keys: bytes | None, after: bytes | None) -> bool:
    row = None if name is None else COMMANDS.get(name.lower())
    if row is None or row.subcommands or "movablekeys" in row.flags:
        return False
    return after == b")" or not row.first_key or (bool(keys) and row.first_key == row.last_key == 1)
