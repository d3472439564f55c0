"""Telling whether a script keeps to the keys that it is given, and a command to their slot.

A busy leader lets plain writes pass whose keys the running command has not named (cluster/bus/work.pyx), and
a connection's commands on other slots do not wait for a script (routing/recording/reach.pyx). Both hold only
for scripts whose text shows that they need no other keys. If one does even so, it runs again, or is refused.
"""

import re
from collections import Counter
from collections.abc import Collection
from typing import Any

from cluster.placement.keys import slot_of
from resp_kv.commands.keys.sorting import stays_in_slot
from resp_kv.commands.routes import Route
from resp_kv.commands.scan_words import ScanOptions
from resp_kv.commands.table import COMMANDS
from resp_kv.errors import CommandError

# A use of `redis.call` or `pcall`. If its command is spelled out, the groups are that name, the variables or
# their elements that follow it, and the character after these.
CALL = re.compile(rb"""\.p?call\b(?:\s*\(\s*['"]([\w.]+)['"]((?:\s*,\s*\w+(?:\[\w+\])?(?=\s*[,)]))*)"""
                  rb"""\s*([,)]))?|\b(?:redis|server)\s*\[""")
# What gives variables their values: an assignment, a loop, or the head of a function.
BINDING = re.compile(rb"(?<![\w.])((?:\w+\s*,\s*){0,9}\w+)(?:\[\w+\])?\s*(?:=(?!=)|\sin\s)"
                     rb"|\bfunction\b[\w\s.:]{0,99}\(([\w\s,]*)\)")
ALIAS = re.compile(rb"\blocal\s+(\w+)\s*=\s*(\w+)\[\w+\]\s*(?=[\w;]|--)(?!or\b|and\b)"
                   rb"|\bfor\s+\w+\s*,\s*(\w+)\s+in\s+i?pairs\((\w+)\)")
FIRST_PARAMETER = re.compile(rb"\bfunction\b[\w\s.:]{0,99}\(\s*(keys|KEYS)\b")
DECLARATION = re.compile(rb"^[ \t]{0,99}-- uses only KEYS[ \t\r]*$", re.MULTILINE)
WILDCARD = re.compile(rb"[*?\[\\]")
HASH_TAG = re.compile(rb"[^{]*\{[^}]+\}")


def may_find_keys(text: bytes) -> bool:
    """Return whether a script or a library may use keys that its caller has not named."""
    if DECLARATION.search(text):
        return False
    bindings = Counter(name.strip() for match in BINDING.finditer(text)
                       for name in (match[1] or match[2] or b"").split(b","))
    if b"register_function" in text:
        bindings.subtract(FIRST_PARAMETER.findall(text))
        tables = {name for name in (b"keys", b"KEYS") if not bindings[name]}
    else:
        tables = set() if bindings[b"KEYS"] else {b"KEYS"}
    aliases = Counter(one or other for one, table, other, walked in ALIAS.findall(text)
                      if (table or walked) in tables)
    named = {name for name, count in aliases.items() if count == bindings[name]}
    return not all(names_its_keys(call[1], call[2], call[3], tables, named) for call in CALL.finditer(text))


def names_its_keys(name: bytes | None, words: bytes, after: bytes | None, tables: set[bytes],
                   aliases: set[bytes]) -> bool:
    """`tables` are the variables that hold the named keys, and `aliases` those that hold one of them."""
    row = None if name is None else COMMANDS.get(name.lower())
    if row is None or row.subcommands or "movablekeys" in row.flags or row.route == Route.SCAN:
        return False
    if not row.first_key:
        return True
    args = [b"", *[word.strip() for word in words.split(b",")[1:]]]
    if after != b")" and not 0 < row.last_key < len(args):
        return False
    return all(key in aliases or (key.endswith(b"]") and key.partition(b"[")[0] in tables)
               for key in args[row.first_key:row.last_key + 1 or None:row.key_step])


def finds_keys_beyond(slots: Collection[int], row: Any, args: list[bytes]) -> bool:
    """Return whether a scan, or the pattern of a SORT, may meet keys outside these slots."""
    if row.route == Route.SORT:
        return any(b"*" in word and not any(stays_in_slot(word, slot) for slot in slots) for word in args[2:])
    return row.route == Route.SCAN and slot_of_pattern(pattern_of(row, args)) not in slots


def pattern_of(row: Any, args: list[bytes]) -> bytes:
    """Return the pattern that the keys of a scan must match."""
    if row.name == "keys":
        return args[1]
    try:
        return (ScanOptions(args[2:]).pattern if row.name == "scan" else None) or b"*"
    except CommandError:
        return b"*"


def slot_of_pattern(pattern: bytes) -> int | None:
    """Return the slot of all keys that can match a pattern, or None if they may have several."""
    prefix = WILDCARD.split(pattern, maxsplit=1)[0]
    return int(slot_of(prefix)) if prefix == pattern or HASH_TAG.match(prefix) else None
