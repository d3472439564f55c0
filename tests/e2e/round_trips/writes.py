"""Runs every write command of the table until a call of it has succeeded and has changed data.

Each gets keys of its own, so that no later command hides what it has stored.
"""

import reprlib

from resp_kv.commands.server.introspection import every_row
from resp_kv.rdb.content import PORTION_ITEMS
from tests.e2e.differential.episodes import ROWS, SCRIPT, keys_of
from tests.e2e.differential.other_commands import OWN_CONTEXT, Fetched
from tests.e2e.round_trips import thresholds
from tests.e2e.round_trips.drawing import Calls, library
from tests.e2e.round_trips.observing import ask, ask_all, read, without_times

WRITES = sorted((row for row in every_row(ROWS) if row.is_write), key=lambda row: row.name)
KEYLESS = [row for row in WRITES if not row.first_key and not row.movable_keys]
KEYED = [row for row in WRITES if row not in KEYLESS]
KEY_SETS, CALLS_PER_KEY_SET = 100, 15

# Commands that cannot change data, with the start of the reply that shows it. No call of them may change any.
EXCUSED = {
    "pfdebug": b"-ERR PFDEBUG is not supported",
    "kv.hpurge": b":",                     # it frees only fields that have expired, which no command shows
    "kv.evict": b":",                      # it needs the stamp of a version; tests/e2e/eviction/ has those
}
EXCUSED_ON_CLUSTERS = {"swapdb": b"-ERR SWAPDB is not allowed in cluster mode",
                       "move": b"-ERR MOVE is not allowed in cluster mode"}


class Writer:
    """`effective` has the names of the commands that have changed data."""

    def __init__(self, deployment, seed, spare_port, is_brief):
        self.deployment, self.seed, self.spare_port = deployment, seed, spare_port
        self.link, self.effective = deployment.link(), set()
        self.excused = EXCUSED | (EXCUSED_ON_CLUSTERS if deployment.cluster else {})
        items_max, bytes_max = thresholds.packed_limits(self.link)
        self.sizes = {"small": (3, 20), "large": (items_max + 4, bytes_max + 1)}
        self.staged_share = 0 if is_brief else 0.1         # of large values that tools write in portions

    def run(self, row, form="small"):
        """`form` is that of the values that the command finds."""
        for number in range(KEY_SETS):
            calls = Calls(self.seed, f"{row.name} {form} {number}", row, self.spare_port)
            outcomes = self.keyless_calls(calls) if row in KEYLESS else self.keyed_calls(calls, form)
            for words, reply, has_changed in outcomes:
                if row.name in self.excused:
                    assert not has_changed, f"{row.name} is excused, but has changed data"
                    if reply.startswith(self.excused[row.name]):
                        return
                elif has_changed and not reply.startswith(b"-"):
                    self.effective.add(row.name)
                    return
                last = f"{reprlib.repr(words)}: {reply[:200]}"
        raise AssertionError(f"no call of {row.name} has done what was expected. The last was {last}")

    def keyed_calls(self, calls, form):
        """Yield (words, reply, whether data has changed). Then delete the keys, which were of no use."""
        link, named = self.link, set()
        ask(link, "SELECT", calls.pick([0, 1]))
        count, size = self.sizes[form]
        if form == "large" and calls.chance(self.staged_share):
            count += PORTION_ITEMS
        for _ in range(CALLS_PER_KEY_SET):
            words = calls.call()
            keys = [key for key in keys_of(words) if key in calls.kinds]
            sources = [key for word in words if isinstance(word, Fetched) for key in keys_of(word.command)]
            for key in keys + sources:
                if key not in named and calls.chance(0.85):
                    ask_all(link, calls.value_for(key, count, size))
                named.add(key)
            before = data_of(link, keys)
            reply = self.send(calls, self.resolved(words))
            yield words, reply, data_of(link, keys) != before
        ask_all(link, [("DEL", key) for key in sorted(named)])

    def keyless_calls(self, calls):
        """The same for commands on whole databases and on the libraries."""
        for database in 0, 1:
            ask_all(self.link, [("SELECT", database), ("RPUSH", calls.tag, *range(100 + database))])
        ask_all(self.link, [("FUNCTION", "FLUSH"), ("FUNCTION", "LOAD", library(b"first"))])
        drawn = [self.resolved(calls.call()) for _ in range(CALLS_PER_KEY_SET)]
        ask(self.link, "FUNCTION", "LOAD", library(b"second"))
        before = self.deployment.snapshot()
        for words in drawn:
            yield words, self.link.ask(*words), self.deployment.snapshot() != before

    def resolved(self, words):
        """Replace the words that stand for a reply."""
        def text_of(word):
            if word is OWN_CONTEXT:
                reply = self.link.value(b"KV.GET", words[1])
                return reply[0] if isinstance(reply, list) else b""
            return self.link.value(*word.command) if isinstance(word, Fetched) else word

        return [text_of(word) or b"" for word in words]

    def send(self, calls, words):
        """Return the raw reply to a call, which is sent by itself, in a script, or in a transaction."""
        way, keys = calls.random.random(), keys_of(words)
        if way < 0.15 and not calls.row.no_script:
            return self.link.ask(b"EVAL", SCRIPT, b"%d" % len(keys), *keys, *words)
        if way >= 0.6 and not calls.row.no_multi and (reply := self.send_across(calls, words)) is not None:
            return reply
        if way < 0.3 and not calls.row.no_multi:
            return self.link.ask_all([[b"MULTI"], words, [b"EXEC"]])[-1].removeprefix(b"*1\r\n")
        return self.link.ask(*words)

    def send_across(self, calls, words):
        """Send it in a transaction that writes a key of another slot, and holds a missing one. Return None if
        the command cannot be part of that."""
        others = [[b"SET", b"{across}" + calls.tag.encode(), b"1"], [b"EXISTS", b"never written"]]
        reply = self.link.ask_all([[b"MULTI"], *others, words, [b"EXEC"]])[-1]
        return None if reply.startswith(b"-") else reply.removeprefix(b"*3\r\n+OK\r\n:0\r\n")


def data_of(link, keys):
    """A command that only notes when a consumer was seen has not changed data."""
    return {key: without_times(held, lambda stream: [b"seen-time"]) for key, held in read(link, keys).items()}
