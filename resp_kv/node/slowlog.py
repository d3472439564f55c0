"""The latest slow commands of this node's clients, newest first, with their waits (docs/decisions/0087).

Arguments are shortened as they come in, so that the log stays small whatever clients send: at most
32 arguments of at most 128 bytes each, and the last one says how much is missing. Passwords do not
come in at all: SLOWLOG GET is for many eyes.
"""

from collections import Counter, deque
from itertools import islice
from typing import NamedTuple

from resp_kv.config.redaction import redacted
from resp_kv.node.causes import EXECUTION, UNKNOWN, Wait

ARGUMENTS_MAX = 32
ARGUMENT_BYTES_MAX = 128
RECENT_ENTRIES = 128
TRACE_USEC = 1000          # a lower threshold asks for every command, and for no EXEC beside its commands
SHOWN_SHARE = 10           # a part is not shown beside one that is so many times longer


class SlowCall(NamedTuple):
    id: int
    time_s: int
    usec: int
    args: list
    addr: str
    name: bytes
    key: bytes | None
    level: int             # 0: it involves no replicas
    run_usec: int
    waits: tuple[Wait, ...]

    def parts(self) -> list[Wait]:
        """Return where its time went, the longest part first."""
        rest_usec = self.usec - self.run_usec - sum(wait.usec for wait in self.waits)
        parts = [Wait(EXECUTION, "", self.run_usec), *self.waits]
        if 2 * rest_usec > self.usec:
            parts.append(Wait(UNKNOWN, "", rest_usec))
        parts.sort(key=lambda part: -part.usec)
        return parts[:1] + [part for part in parts[1:] if part.usec * SHOWN_SHARE > parts[0].usec]


class FormerClient(NamedTuple):
    """What an entry shows of a client that has left before its reply."""

    addr: str
    name: bytes


class SlowLog:
    """`config` gives slowlog-max-len; whether a call was slow is the caller's decision."""

    def __init__(self, config):
        self.config = config
        self.entries = deque()
        self.next_id = 0

    def note(self, ts, usec, args, client, *, key=None, level=0, run_usec=None, waits=()):
        """`ts` in seconds; `client` None for work that no client asked for."""
        if type(args) is ShortWords:
            shown = list(redacted(args))
        else:
            shown, key = shorten(redacted(args)), key and shorten_word(key, len(key))
        entry = SlowCall(self.next_id, int(ts), int(usec), shown,
                         client.addr if client is not None else "",
                         (client.name if client is not None else b"") or b"",
                         key, level, int(usec) if run_usec is None else run_usec, waits)
        self.next_id += 1
        self.entries.appendleft(entry)
        self.trim()

    def prolong(self, entry_id, usec, waits):
        """Add waits to an entry, unless it is gone. Return its time."""
        at = self.next_id - 1 - entry_id
        if at < len(self.entries):
            entry = self.entries[at]
            usec += entry.usec
            self.entries[at] = entry._replace(usec=usec, waits=added_up(entry.waits + waits))
        return usec

    def add_run(self, usec, args, client):
        """Give a command's time at its leader to the entry that a trace has made when it was sent. Return
        whether there is one."""
        shown = shorten(redacted(args))
        for at, entry in enumerate(islice(self.entries, RECENT_ENTRIES)):
            if entry.usec == 0 and entry.addr == client.addr and entry.args == shown:
                self.entries[at] = entry._replace(usec=usec, run_usec=usec)
                return True
        return False

    def trim(self):
        limit = self.config.get("slowlog-max-len")
        while len(self.entries) > limit:
            self.entries.pop()

    def reset(self):
        self.entries.clear()


class ShortWords(list):
    """The words of a command as the log shows them, made of the first of its `count` shortened words."""

    def __init__(self, words, count):
        super().__init__(words)
        if count > ARGUMENTS_MAX:
            self[-1] = b"... (%d more arguments)" % (count - ARGUMENTS_MAX + 1)


def added_up(waits):
    """Return one Wait for each cause and node."""
    usec = Counter()
    for wait in waits:
        usec[wait.cause, wait.node] += wait.usec
    return tuple(Wait(cause, node, total) for (cause, node), total in usec.items())


def shorten(args):
    return list(ShortWords([shorten_word(word, len(word)) for word in args[:ARGUMENTS_MAX]], len(args)))


def shorten_word(start, size):
    """Return what is shown of a word of `size` bytes that begins with `start`."""
    if size <= ARGUMENT_BYTES_MAX:
        return start
    return start[:ARGUMENT_BYTES_MAX] + b"... (%d more bytes)" % (size - ARGUMENT_BYTES_MAX)
