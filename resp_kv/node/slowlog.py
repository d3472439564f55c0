"""The latest slow commands, newest first. Only execution counts, not the time spent in queues.

Arguments are shortened as they come in, so that the log stays small whatever clients send: at most
32 arguments of at most 128 bytes each, and the last one says how much is missing. Passwords do not
come in at all: SLOWLOG GET is for many eyes.

On a cluster it has the commands of this node's clients, with the time that they took wherever they ran.
"""

from collections import deque
from itertools import islice
from typing import NamedTuple

from resp_kv.config.redaction import redacted

ARGUMENTS_MAX = 32
ARGUMENT_BYTES_MAX = 128
RECENT_ENTRIES = 128


class SlowCall(NamedTuple):
    id: int
    time_s: int
    usec: int
    args: list
    addr: str
    name: bytes


class SlowLog:
    """`config` gives slowlog-max-len; whether a call was slow is the caller's decision."""

    def __init__(self, config):
        self.config = config
        self.entries = deque()
        self.next_id = 0
        self.prolonged = deque(maxlen=RECENT_ENTRIES)      # the ids of entries that have a leader's time

    def note(self, ts, usec, args, client):
        """`ts` in seconds; `client` None for work that no client asked for."""
        entry = SlowCall(self.next_id, int(ts), int(usec), shorten(redacted(args)),
                         client.addr if client is not None else "",
                         (client.name if client is not None else b"") or b"")
        self.next_id += 1
        self.entries.appendleft(entry)
        self.trim()

    def note_or_prolong(self, ts, usec, args, client):
        """Note the time that a command took at its leader. With a low threshold it has an entry already, for
        the time that it took to send it."""
        shown, addr = shorten(redacted(args)), client.addr if client is not None else ""
        found = [(at, entry) for at, entry in enumerate(islice(self.entries, RECENT_ENTRIES))
                 if entry.addr == addr and entry.args == shown and entry.id not in self.prolonged]
        if found:
            at, entry = found[0]
            self.entries[at] = entry._replace(usec=entry.usec + usec)
            self.prolonged.append(entry.id)
        else:
            self.prolonged.append(self.next_id)
            self.note(ts, usec, args, client)

    def trim(self):
        limit = self.config.get("slowlog-max-len")
        while len(self.entries) > limit:
            self.entries.pop()

    def reset(self):
        self.entries.clear()


def shorten(args):
    kept = args if len(args) <= ARGUMENTS_MAX else args[:ARGUMENTS_MAX - 1]
    shown = [argument if len(argument) <= ARGUMENT_BYTES_MAX else
             argument[:ARGUMENT_BYTES_MAX]
             + b"... (%d more bytes)" % (len(argument) - ARGUMENT_BYTES_MAX)
             for argument in kept]
    if len(kept) < len(args):
        shown.append(b"... (%d more arguments)" % (len(args) - len(kept)))
    return shown
