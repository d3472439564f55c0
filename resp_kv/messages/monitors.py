"""MONITOR: clients that are shown every command, as Redis prints it.

    1700000000.123456 [0 127.0.0.1:5000] "set" "key" "value"

On a cluster it shows the clients of its own node. A command is shown when it leaves for its leader. A script,
a transaction with one and a transaction that watches keys are *postponed* until it is known what they have
run (reports.py).
"""

from resp_kv.config.redaction import redacted

SCRIPTS = frozenset(("eval", "evalsha", "eval_ro", "evalsha_ro", "fcall", "fcall_ro"))
SECRET = frozenset(("auth", "hello"))
PRINTED = {ord('"'): b'\\"', ord("\\"): b"\\\\", 10: b"\\n", 13: b"\\r", 9: b"\\t", 7: b"\\a", 8: b"\\b"}
PRINTED.update({byte: b"\\x%02x" % byte for byte in range(256) if byte not in PRINTED and not 32 <= byte <
127})


class Monitors:
    def __init__(self, node):
        self.node, self.clients = node, {}
        self.unshown = {}                # client -> [(database, row, args), ...] that are postponed

    def show_sent(self, client, commands, called=()):
        """Show [(database, row, args), ...] of a client, except where `row` is None. `called` has
        [(database, args), ...] for each."""
        for at, (db, row, args) in enumerate(commands):
            if row is not None and is_shown(row):
                self.show(db, client.source, args)
            for inner_db, words in called[at] if at < len(called) else ():
                self.show(inner_db, "lua", words)

    def show_postponed(self, client, called, is_aborted=False):
        """Of an aborted transaction only EXEC is shown. A script that was not postponed has been shown."""
        commands = self.unshown.pop(client, None) or [(0, None, None)] * len(called)
        self.show_sent(client, commands[-1:] if is_aborted else commands, called)

    def show(self, db, source, args):
        """`source`: the client's address, or lua."""
        now_ns = self.node.wall_ns()
        words, usec = b" ".join(map(quoted, redacted(args))), now_ns // 1000 % 10**6
        line = b"+%d.%06d [%d %b] %b\r\n" % (now_ns // 10**9, usec, db, source.encode(), words)
        for client in self.clients:
            client.tell_behind(line)


def is_shown(row):
    return "admin" not in row.flags and row.name not in SECRET


def quoted(word):
    if word.isalnum():
        return b'"%b"' % word
    return b'"%b"' % b"".join([PRINTED.get(byte) or b"%c" % byte for byte in word])
