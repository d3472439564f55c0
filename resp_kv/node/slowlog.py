"""The latest slow commands of this node's clients, newest first, with their waits (docs/decisions/0087).

Arguments are shortened as they come in, so that the log stays small whatever clients send: at most
32 arguments of at most 128 bytes each, and the last one says how much is missing. Passwords do not
come in at all: SLOWLOG GET is for many eyes.

One long command can make hundreds of others slow, and their entries would push out the one that explains
them. So while the log shows commands that have waited, a long command stays when its turn to go has come.
Such entries lie at the old end, so the order is still that of the ids, and they fill at most half of the log.
"""

from collections import Counter, deque
from itertools import islice
from typing import NamedTuple

from cluster.bus.waits import Awaited
from resp_kv.config.redaction import redacted
from resp_kv.node.causes import CAUSES, EXECUTION, UNKNOWN, Wait

ARGUMENTS_MAX = 32
ARGUMENT_BYTES_MAX = 128
RECENT_ENTRIES = 128
TRACE_USEC = 1000          # a lower threshold asks for every command, and for no EXEC beside its commands
SHOWN_SHARE = 10           # a part is not shown beside one that is so many times longer
LONG_USEC = 10_000         # of its own work, with which a command holds up others
WAIT_DISCOUNT = 10         # a wait counts as work that is so many times shorter
KEPT_MAX, KEPT_S = 64, 3600        # long commands that stay beyond their turn, and until which age
DISK_READ = CAUSES[Awaited.FOR_DISK_READ]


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

    @property
    def own_usec(self) -> int:
        """The time of its own work. While it reads from the disk, it may hold its keys or the event loop."""
        return self.run_usec + sum(wait.usec for wait in self.waits if wait.cause is DISK_READ)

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
        self.kept = 0                      # so many of the oldest entries have stayed beyond their turn
        self.last_waiter_id = -1           # of the newest entry that is mostly a wait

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
        if entry.usec > 2 * entry.run_usec:
            self.last_waiter_id = entry.id
        self.trim()

    def prolong(self, entry_id, usec, waits):
        """Add waits to an entry, unless it is gone. Return its time."""
        at = self.next_id - 1 - entry_id
        if at < len(self.entries) - self.kept:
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
            self.drop_one(min(limit // 2, KEPT_MAX))

    def drop_one(self, kept_max):
        """Remove the entry whose turn it is, or decide that it stays."""
        entries, now_s = self.entries, self.entries[0].time_s
        turn = len(entries) - 1 - self.kept
        if self.kept and now_s > entries[-1].time_s + KEPT_S:
            entries.pop()
            self.kept -= 1
        elif self.kept > kept_max or (self.kept and self.last_waiter_id < entries[turn].id):
            del entries[min(range(turn + 1, len(entries)), key=lambda at: weight(entries[at], now_s))]
            self.kept -= 1
        elif entries[turn].id < self.last_waiter_id and self.may_be_cause(entries[turn]):
            self.kept += 1
        else:
            del entries[turn]

    def may_be_cause(self, entry):
        """Return whether others may have waited for an entry. The work of many short steps at other nodes,
        as in a large transaction, looks like a wait. So a very slow one counts if none like it is kept,
        unless the log is a trace of all commands."""
        if entry.own_usec >= LONG_USEC:
            return True
        if entry.usec < WAIT_DISCOUNT * LONG_USEC or self.config.get("slowlog-log-slower-than") < TRACE_USEC:
            return False
        return not any(kept.args[0] == entry.args[0] and 2 * kept.usec > entry.usec
                       for kept in islice(reversed(self.entries), self.kept))

    def reset(self):
        self.entries.clear()
        self.kept = 0


class ShortWords(list):
    """The words of a command as the log shows them, made of the first of its `count` shortened words."""

    def __init__(self, words, count):
        super().__init__(words)
        if count > ARGUMENTS_MAX:
            self[-1] = b"... (%d more arguments)" % (count - ARGUMENTS_MAX + 1)


def weight(entry, now_s):
    """Return a long command's claim to stay. It fades, so that old ones make room for a shorter new one."""
    return max(entry.own_usec, entry.usec / WAIT_DISCOUNT) / (1 + max(0, now_s - entry.time_s))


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
