"""Random calls of every command with keys, for the same keys in a spread database and in a whole one."""

import hiredis

from resp_kv.commands.server.introspection import every_row
from resp_kv.resp.encoding import elements_of
from tests.e2e.differential.episodes import LIBRARY, ROWS, SCRIPT, keys_of, name_of
from tests.e2e.differential.other_commands import OWN_CONTEXT, Fetched
from tests.e2e.differential.replies import essence, readers_of
from tests.e2e.round_trips.drawing import RUNNERS, Calls
from tests.e2e.two_servers import Link
from tests.sim.costs.cluster import Client

# MIGRATE needs a second server.
KEYED = sorted((row for row in every_row(ROWS) if (row.first_key or row.movable_keys)
                and row.name != "migrate"), key=lambda row: row.name)
SIZES = {"small": (3, 20), "missing": None, "large": (68, 17_000)}     # items, and bytes of a string
# Their replies show a random choice, a cursor, a version or an encoding.
UNEQUAL = {"spop", "srandmember", "hrandfield", "zrandmember", "hscan", "sscan", "zscan", "kv.set", "kv.del",
           "kv.versions", "kv.conflicts", "kv.where", "dump"}


class RawClient(Client):
    """It has the methods of a Link, and so gives replies as they came."""

    def __init__(self, cluster, node, *first_commands):
        super().__init__(cluster, cluster.machines[node])
        self.reader = hiredis.Reader(notEnoughData=...)
        self.output, self.count, self.unanswered = b"", 0, 0
        if first_commands:
            assert not any(reply.startswith(b"-") for reply in self.ask_all(first_commands))

    def answered(self, output):
        self.output += output
        self.reader.feed(output)
        while self.reader.gets() is not ...:
            self.unanswered -= 1

    def send(self, commands):
        self.output, self.count, self.unanswered = b"", len(commands), len(commands)
        self.ask(commands, None)

    def replies(self):
        self.world.wait_until(lambda: not self.unanswered)
        return elements_of(b"*%d\r\n" % self.count + self.output)

    def ask_all(self, commands):
        self.send(commands)
        return self.replies()

    def value(self, *words):
        return Link.parse(self.ask_all([words])[0])


class RowCalls(Calls):
    def __init__(self, seed, row):
        super().__init__(seed, f"{seed} {row.name}", row, 0)

    def call(self):
        """Return a call that has keys, all of them its own."""
        if self.row.name.removesuffix("_ro") in RUNNERS and not self.row.is_write:
            self.kind = self.main_kind
            key = self.key()
            return [*self.name, RUNNERS[self.row.name[:-3]].replace(b"run", b"read"), b"1", key, b"TYPE", key]
        while True:
            words = super().call()
            if keys_of(words) and self.kinds.keys() >= set(keys_of(words)):
                return words

    def make_xadd(self):
        """An id must not depend on the time."""
        return [b"99-*" if word == b"*" else word for word in super().make_xadd()]

    def filling(self, words, size):
        """Return the commands that give the keys of a call their values."""
        keys = dict.fromkeys(keys_of(words) if SIZES[size] else ())
        return [command for key in keys for command in self.value_for(key, *SIZES[size])]


def load_scripts(client):
    client.ask_all([["SCRIPT", "LOAD", SCRIPT], ["FUNCTION", "LOAD", "REPLACE", LIBRARY]])


def resolved(client, words):
    """Replace the words that stand for a reply."""
    def text_of(word):
        if word is OWN_CONTEXT:
            reply = client.value(b"KV.GET", words[1])
            return reply[0] if isinstance(reply, list) else b""
        reply = client.value(*word.command) if isinstance(word, Fetched) else word
        return reply if isinstance(reply, bytes) else b""

    return list(map(text_of, words))


def compared(words, reply):
    """Return what must be equal of a reply in the two databases."""
    if reply.startswith(b"-"):
        return reply
    if name_of(words) == "kv.get":
        return [value for value in Link.parse(reply)[1] if value is not None]
    return reply[:1] if name_of(words) in UNEQUAL else essence(words, reply, None)


def readers(client, keys):
    """Return commands that show all that these keys hold. SPOP leaves a random rest."""
    commands = [[name, key] for key in keys for name in (b"TYPE", b"PEXPIRETIME", b"JSON.GET")]
    for key in keys:
        commands += [[b"SCARD", key]] if b" spop}" in key else readers_of(client, key)
    return commands


def differences(commands, found, expected):
    """Return a line for each command whose two replies differ."""
    return [f"{words!r:.300}: {one!r:.200} instead of {other!r:.200}"
            for words, one, other in zip(commands, found, expected, strict=True)
            if compared(words, one) != compared(words, other)]


def differences_in(spread, whole, keys):
    commands = readers(whole, keys)
    return differences(commands, spread.ask_all(commands), whole.ask_all(commands))
