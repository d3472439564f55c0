"""CLIENT TRACKING on three nodes: a copy that a client keeps is never older than it has been told."""

import threading
import time
from functools import partial

import pytest

from tests.e2e.server import eventually
from tests.e2e.two_servers import Link, encoded

KEYS = [b"key:%d" % number for number in range(8)]


class Cache:
    """What a client on RESP3 has read, less what it was told to forget."""

    def __init__(self, node, *options):
        self.link, self.copies, self.told = node.link(), {}, []
        self.link.ask(b"HELLO", b"3")
        self.link.socket.settimeout(60)
        assert self.link.ask(b"CLIENT", b"TRACKING", b"on", *options) == b"+OK\r\n"

    def ask(self, *words):
        self.link.socket.sendall(encoded(words))
        while True:
            reply = self.link.reply()
            if not reply.startswith(b">"):
                return Link.parse(reply)
            _, keys = Link.parse(reply)
            self.told.append(keys)
            for key in list(self.copies) if keys is None else keys:
                self.copies.pop(key, None)

    def get(self, key):
        if key not in self.copies:
            value = self.ask(b"GET", key)
            self.copies[key] = value
        return self.copies[key]

    def is_told(self, keys):
        """It hears something of these keys, or of all."""
        self.ask(b"PING")
        return any(told is None or set(keys) & set(told) for told in self.told)


def test_a_copy_follows_its_key(cluster):
    """While many write, too: what is told during a read stands behind its reply."""
    caches, stopping = [Cache(node) for node in cluster.nodes], threading.Event()

    def write(node):
        with node.client() as client:
            while not stopping.is_set():
                client.incr(KEYS[0])
                for key in KEYS[1:]:
                    client.set(key, time.monotonic_ns())

    writers = [threading.Thread(target=write, args=(node,)) for node in cluster.nodes]
    for writer in writers:
        writer.start()
    for _ in range(150):
        for cache in caches:
            for key in KEYS:
                cache.get(key)
            cache.ask(b"PING")
    stopping.set()
    for writer in writers:
        writer.join()
    cluster.catch_up()
    with cluster[0].client() as client:
        values = client.mget(KEYS)

    def follow():
        for cache in caches:
            cache.ask(b"PING")
        return all([cache.get(key) for key in KEYS] == values for cache in caches)

    eventually(follow)


@pytest.mark.parametrize("change", [
    [b"SET", b"k", b"2"], [b"DEL", b"k"], [b"EXPIRE", b"k", b"100"], [b"APPEND", b"k", b"2"], [b"FLUSHALL"],
    [b"PEXPIRE", b"k", b"300"], [b"EVAL", b"return redis.call('incr', KEYS[1])", b"1", b"k"],
], ids=lambda words: words[0].decode())
def test_each_change_is_told_at_every_node(cluster, change):
    with cluster[0].client() as client:
        client.set("k", "1")
        cluster.catch_up()
        caches = [Cache(node) for node in cluster.nodes]
        for cache in caches:
            assert cache.get(b"k") == b"1"
        client.execute_command(*change)
    for cache in caches:
        eventually(lambda cache=cache: cache.is_told([b"k"]))


def test_prefixes_and_what_a_transaction_reads(cluster):
    cluster.catch_up()
    of_a, reader = Cache(cluster[1], b"BCAST", b"PREFIX", b"a"), Cache(cluster[2])
    for words in ([b"MULTI"], [b"GET", b"b"], [b"EXEC"]):
        reader.ask(*words)
    with cluster[0].client() as client:
        client.mset({"b": 1})
        client.mset({"a": 1})
    eventually(lambda: of_a.is_told([b"a"]))
    eventually(lambda: reader.is_told([b"b"]))
    assert not of_a.is_told([b"b"])


def test_who_has_missed_something_is_told_that_all_has_changed(cluster):
    """The last test of this cluster: a later one might still be told so."""
    cache = Cache(cluster[0])
    cache.get(b"k")
    cluster.kill(1)
    eventually(lambda: cache.is_told([]))
    cache.told.clear()
    cluster.start(1)
    eventually(lambda: cache.is_told([]))


def test_a_key_that_is_read_while_it_expires(cluster):
    """Another client finds it gone before the timer does."""
    def is_read_in_time(client, cache):
        client.set("brief", "1", px=500)
        return cache.ask(b"GET", b"brief") == b"1"

    cluster.catch_up()
    for node in cluster.nodes:
        cache, other = Cache(node), Cache(node)
        with node.client() as client:
            eventually(partial(is_read_in_time, client, cache))
        while other.ask(b"GET", b"brief") is not None:
            if cache.is_told([b"brief"]):          # by a replica that has stored it late
                cache.told.clear()
                if cache.ask(b"GET", b"brief") is None:
                    break
        else:
            eventually(lambda cache=cache: cache.is_told([b"brief"]), 10)
