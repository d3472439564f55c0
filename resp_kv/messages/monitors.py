"""MONITOR: clients that are shown every command, as Redis prints it.

    1700000000.123456 [0 127.0.0.1:5000] "set" "key" "value"
"""

from resp_kv.config.redaction import redacted

SECRET = frozenset(("auth", "hello"))
PRINTED = {ord('"'): b'\\"', ord("\\"): b"\\\\", 10: b"\\n", 13: b"\\r", 9: b"\\t", 7: b"\\a", 8: b"\\b"}
PRINTED.update({byte: b"\\x%02x" % byte for byte in range(256) if byte not in PRINTED and not 32 <= byte <
127})


class Monitors:
    def __init__(self):
        self.clients = {}

    def show(self, now_ns, db, source, args):
        """`source`: the client's address, or lua."""
        words, usec = b" ".join(map(quoted, redacted(args))), now_ns // 1000 % 10**6
        line = b"+%d.%06d [%d %b] %b\r\n" % (now_ns // 10**9, usec, db, source.encode(), words)
        for client in self.clients:
            client.tell(line)


def quoted(word):
    if word.isalnum():
        return b'"%b"' % word
    return b'"%b"' % b"".join([PRINTED.get(byte) or b"%c" % byte for byte in word])
