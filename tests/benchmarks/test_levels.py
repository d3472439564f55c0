"""The benchmark of the levels counts what happened, and its relay loses nothing."""

import shutil
import socket

import pytest

from benchmarks.levels import words
from benchmarks.levels.probes import Staleness, count_stale_reads
from benchmarks.levels.relay import running_relay
from tests.e2e.two_servers import free_port


class Replica:
    """Copies each write to its `followers` before it acknowledges it. Other replicas never get it."""

    def __init__(self, values=()):
        self.values = dict(values)
        self.followers = []

    def ask(self, command):
        name, key, *value = command.split()
        if name == "GET":
            return self.values.get(key)
        for replica in (self, *self.followers):
            replica.values[key] = value[0]
        return "OK"


def probe(replicas, reads):
    remaining = iter(range(reads - 1, -1, -1))
    return count_stale_reads(replicas, "", lambda: next(remaining) == 0)


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", free_port())) as listener:
        listener.settimeout(10)
        yield listener


@pytest.mark.parametrize("values", [{}, {str(key): "old" for key in range(1000)}], ids=["nil", "old value"])
def test_reads_at_a_replica_that_lags_are_stale(values):
    first, second, lagging = Replica(), Replica(), Replica(values)
    first.followers, second.followers, lagging.followers = [second], [first], [first, second]
    assert probe([first, second, lagging], 60) == Staleness(stale=20, reads=60)


def test_no_read_is_stale_if_all_replicas_have_each_write():
    replicas = [Replica(), Replica(), Replica()]
    for replica in replicas:
        replica.followers = replicas
    assert probe(replicas, 60) == Staleness(stale=0, reads=60)


def test_no_read_goes_through_the_node_that_took_the_write():
    assert probe([Replica(), Replica(), Replica()], 60) == Staleness(stale=60, reads=60)


def test_only_plain_commands_get_their_level_from_the_nodes():
    plain, named = (words.Load(words.Row(words.SPREAD, "GET", "ONE", 1), each) for each in (False, True))
    assert (plain.words("7"), plain.configured_level) == (["GET", "plain:7"], "ONE")
    assert (named.words("7"), named.configured_level) == (["KV.GET", "named:7", "LEVEL", "ONE"], "QUORUM")


@pytest.mark.skipif(shutil.which("cc") is None, reason="there is no C compiler")
def test_the_relay_carries_more_than_sockets_buffer_and_then_the_end(listener):
    port = free_port()
    sent = bytes(range(251)) * 50_000
    with (running_relay({port: listener.getsockname()[1]}, 2),
          socket.create_connection(("127.0.0.1", port), 10) as caller, listener.accept()[0] as callee):
        callee.sendall(b"back")
        assert caller.recv(4, socket.MSG_WAITALL) == b"back"
        caller.sendall(sent)
        caller.close()
        callee.settimeout(10)
        with callee.makefile("rb") as received:
            assert received.read() == sent
