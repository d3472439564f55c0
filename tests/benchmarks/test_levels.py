"""The benchmark of the levels counts what happened, and its tables and plot show what was counted."""

import shutil
import socket
from xml.etree import ElementTree

import pytest

from benchmarks.levels import words
from benchmarks.levels.choices import CHOICES
from benchmarks.levels.connection import Connection, ErrorReply
from benchmarks.levels.nodes import check_free
from benchmarks.levels.outage import Availability
from benchmarks.levels.plot import plot
from benchmarks.levels.probes import Latency, Staleness, count_stale_reads
from benchmarks.levels.relay import running_relay
from benchmarks.levels.table import figure, table
from benchmarks.levels.trade import Delay, Network, Outcome, Turn, summarize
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


def turn(rate=20_000, stale=0):
    return Turn(Latency(0.25, 1.5), Latency(2, 12.4), rate, Staleness(stale, 200))


def network(delay=None, stale=0):
    availability = [Availability(16, 16), Availability(0, 3)]
    return Network(delay, [Outcome(CHOICES[0], turn(stale=stale), availability)])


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


def test_percentiles_are_measured_times():
    assert Latency.of(range(200, 0, -1)) == (100, 198)
    assert Latency.of([7]) == (7, 7)


def test_a_summary_has_medians_but_keeps_rare_stale_reads():
    summary = summarize([turn(1000), turn(90_000, stale=3), turn(2000)])
    assert (summary.rate, summary.staleness) == (2000, Staleness(3, 600))


def test_the_table_tells_partial_availability_and_the_measured_round_trip():
    lines = list(table([network(), network(Delay(2, 2.25, 0.1), stale=3)]))
    assert lines[2:4] == [
        "| loopback | 1/1 | 0.25/1.5 | 2.0/12 | 20 | 0 of 200 | reads, writes | 3 of 16 writes |",
        "| 2 ms round trip | 1/1 | 0.25/1.5 | 2.0/12 | 20 | 1.5 % of 200 | reads, writes | 3 of 16 writes |"]
    assert "1 ms in each direction" in lines[-1] and "2.25 ms" in lines[-1]


def test_figures_have_no_exponent_or_bare_point():
    assert [figure(value) for value in (0.0291, 9.94, 9.96, 1234.5)] == ["0.029", "9.9", "10", "1,234"]


def test_the_plot_is_valid_even_without_stale_reads():
    texts = set(ElementTree.fromstring(plot([network()])).itertext())
    assert {"1/1", "2.0/12", "0 of 200", "3 of 16 writes"} <= texts


def test_only_plain_commands_get_their_level_from_the_nodes():
    plain, named = (words.Load(words.Row(words.SPREAD, "GET", "ONE", 1), each) for each in (False, True))
    assert (plain.words("7"), plain.configured_level) == (["GET", "plain:7"], "ONE")
    assert (named.words("7"), named.configured_level) == (["KV.GET", "named:7", "LEVEL", "ONE"], "QUORUM")


@pytest.mark.parametrize(("named_us", "ending"), [(15, "| 1.50 | met |"), (16, "| 1.60 | missed |")])
def test_the_goal_follows_the_ratio_of_the_medians(named_us, ending):
    row = words.Row(words.SPREAD, "SET", "ALL", 16)
    lines = words.table({words.Load(row, False): [9, 10, 50], words.Load(row, True): [1, named_us, 99]})
    assert list(lines)[-1].endswith(ending)


def test_a_connection_raises_errors_and_reads_any_bytes(listener):
    with Connection(listener.getsockname()[1]) as connection, listener.accept()[0] as node:
        node.sendall(b"$3\r\n\xff\r\n\r\n$-1\r\n-NOQUORUM too few\r\n")
        assert [connection.ask("GET a"), connection.ask("GET b")] == ["\xff\r\n", None]
        with pytest.raises(ErrorReply, match="NOQUORUM"):
            connection.ask("GET c")


def test_a_port_that_is_taken_is_refused(listener):
    port = listener.getsockname()[1]
    with pytest.raises(RuntimeError, match="not free"):
        check_free(range(port, port + 1))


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
