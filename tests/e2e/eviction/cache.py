"""Fills a cache through raw sockets, and watches the size of its nodes' folders meanwhile."""

import contextlib
import os
import threading
import time
from itertools import count

from benchmarks.eviction.hits import value_of
from resp_kv.resp.encoding import encoded_commands

MIB = 1 << 20
BOUND = 64 * MIB
PIPELINE_BYTES = 64 << 10
NUMBERS = count()


def evicting(databases="0", policy="allkeys-lru", bound=BOUND):
    """Nodes that only cache may do without synced writes. A later directive overrides that."""
    return ("--eviction-databases", databases, "--eviction-disk-bytes", str(bound),
            "--eviction-policy", policy, "--appendfsync", "everysec")


def command(*words):
    return encoded_commands([list(words)])


def strings(size, *options, prefix=b"key"):
    """Return a function that makes the command for a key's number."""
    head, tail = b"*%d\r\n$3\r\nSET\r\n" % (3 + len(options)), command(*options).partition(b"\r\n")[2]

    def make(number):
        key = b"%b:%d" % (prefix, number)
        return b"%b$%d\r\n%b\r\n$%d\r\n%b\r\n%b" % (head, len(key), key, size, value_of(number, size), tail)

    return make


def hashes(fields, size):
    def make(number):
        pairs = [(b"f%d" % field, value_of(number * fields + field, size)) for field in range(fields)]
        return command(b"HSET", b"key:%d" % number, *[word for pair in pairs for word in pair])

    return make


def fill(nodes, make, total_bytes, database=0, until=lambda: False):
    """Write new keys through all nodes in turn. Return their numbers, and the first error or None."""
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(node.socket()) for node in nodes]
        readers = [stack.enter_context(sock.makefile("rb")) for sock in sockets]
        for sock, reader in zip(sockets, readers):
            sock.settimeout(60)
            sock.sendall(command(b"SELECT", b"%d" % database))
            assert reader.readline() == b"+OK\r\n"
        first, batch = next(NUMBERS) << 24, max(1, PIPELINE_BYTES // len(make(0)))
        number = first
        while total_bytes > 0 and not until():
            for sock in sockets:
                text = b"".join(map(make, range(number, number + batch)))
                sock.sendall(text)
                number += batch
                total_bytes -= len(text)
            replies = [reader.readline() for reader in readers for _ in range(batch)]
            if errors := [reply for reply in replies if reply[:1] not in (b"+", b":")]:
                return range(first, number), errors[0].decode()
        return range(first, number), None


def folder_bytes(folder):
    """Return the space that the files directly in a folder take. A file that goes meanwhile counts only if
    it is still there afterwards, or the inputs of a merge would count beside its successor's outputs."""
    sizes = {}
    for entry in os.scandir(folder):
        with contextlib.suppress(FileNotFoundError):
            if entry.is_file():
                sizes[entry.name] = entry.stat().st_blocks * 512
    return sum(sizes[name] for name in os.listdir(folder) if name in sizes)


@contextlib.contextmanager
def watching(nodes):
    """Yield a list that gets the greatest size of each node's folder."""
    def watch():
        while not ended.wait(0.02):
            for at, node in enumerate(nodes):
                with contextlib.suppress(FileNotFoundError):
                    peaks[at] = max(peaks[at], folder_bytes(node.data))

    peaks, ended = [0] * len(nodes), threading.Event()
    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield peaks
    finally:
        time.sleep(0.05)
        ended.set()
        thread.join()


def key_count(node, database=0):
    with node.client(db=database) as client:
        return client.dbsize()
