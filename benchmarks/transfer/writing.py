"""The pairs of scale/filling.py, written as a client writes them."""

import socket

from benchmarks.scale.filling import DISTINCT_VALUES, NAME, VALUE_BYTES, make_values
from benchmarks.server.load import expect

PAIRS_AT_ONCE, COMMANDS_AT_ONCE = 200, 20


def write_keys(port: int, start: int, stop: int) -> None:
    """Write the keys with these numbers. Raises if a command is refused."""
    pair = b"$%d\r\n%b\r\n$%d\r\n%%b\r\n" % (len(NAME % 0), NAME, VALUE_BYTES)
    values, step = make_values(), PAIRS_AT_ONCE * COMMANDS_AT_ONCE
    with socket.create_connection(("127.0.0.1", port), timeout=60) as sock:
        for first in range(start, stop, step):
            parts = [range(at, min(at + PAIRS_AT_ONCE, stop))
                     for at in range(first, min(first + step, stop), PAIRS_AT_ONCE)]
            sock.sendall(b"".join([b"*%d\r\n$4\r\nMSET\r\n" % (1 + 2 * len(part)) + b"".join(
                [pair % (key, values[key % DISTINCT_VALUES]) for key in part]) for part in parts]))
            expect(sock, b"+OK\r\n" * len(parts))
