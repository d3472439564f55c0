"""Passwords that were given on the command line, out of the sight of `ps`.

Anybody on the machine may read the command line of any process. Linux shows the memory in which the
arguments were handed over, so writing over it there is enough; the program has its own copy.
"""

import contextlib
import ctypes
import re

from resp_kv.config.secrets import SECRET

ARG_START = 48 - 3               # fields of /proc/self/stat, see proc(5), behind the program's name
NAMES = frozenset(map(str.encode, SECRET | {"password"}))
INSIDE_A_WORD = re.compile(rb"(?<=://)(?:[^\0/]*:[^\0]*|[^\0/]+)(?=@)|(?<=[?&]password=)[^\0]+")


def hide_secrets() -> None:
    """Write stars over them. Where there is no /proc, nothing happens."""
    with contextlib.suppress(OSError, ValueError, IndexError):
        with open("/proc/self/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
        start, end = map(int, fields[ARG_START:ARG_START + 2])
        if start < end:
            memory = (ctypes.c_char * (end - start)).from_address(start)
            memory.raw = starred(memory.raw)


def starred(line: bytes) -> bytes:
    """`line` holds the arguments with a zero byte behind each; its length stays."""
    words, hidden = INSIDE_A_WORD.sub(lambda found: b"*" * len(found[0]), line).split(b"\0"), False
    lacks_value = False
    for at, word in enumerate(words):
        if hidden and (lacks_value or not word.startswith(b"--")):
            words[at], lacks_value = b"*" * len(word), False
            continue
        name, blank, value = re.split(rb"([ =]|\Z)", word.removeprefix(b"--set=").removeprefix(b"--"),
                                      maxsplit=1)
        hidden, lacks_value = word.startswith(b"--") and name.lower() in NAMES, not blank
        if blank and name.lower() in NAMES:          # --requirepass=x, or local --set "requirepass x"
            words[at] = word[:-len(value)] + b"*" * len(value) if value else word
    return b"\0".join(words)
