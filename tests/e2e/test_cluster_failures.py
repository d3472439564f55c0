"""Three real nodes of which one dies, freezes, or comes back.

What is checked: clients at the other nodes see no error, what was acknowledged is found again by
everybody, and nothing old comes back. In a whole database node 2, which most tests strike, is the leader.
"""

import itertools
import os
import time
from functools import partial

import pytest
import redis

from cluster.placement.document import from_json
from cluster.placement.keys import slot_of
from tests.cluster.topology import changed
from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted
from tests.e2e.conftest import in_databases
from tests.e2e.load import Load
from tests.e2e.server import eventually

SLOWEST_S = 30              # of one command while a node freezes; a busy machine has its own pauses


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), "--sloppy-quorum", "no", *FEW_PARTITIONS) as cluster:
        yield cluster


@pytest.fixture
def cluster(nodes, placement):
    """All three run, and are empty."""
    nodes.mend()
    nodes.flush()
    nodes.use_database(nodes.whole_database_of(2) if placement == "whole" else 0)
    yield nodes
    nodes.mend()
    for client in nodes.clients():
        client.config_set("read-consistency", "QUORUM")
        client.config_set("write-consistency", "QUORUM")


def master_key(cluster, number):
    """A key that a node is preferred coordinator of. One that was down has no slots at first."""
    link = cluster[0].link()
    mine = eventually(lambda: [(first, last) for first, last, (_, port, *_) in link.value(
        b"CLUSTER", b"SLOTS") if port == cluster[number].cluster_client_port])
    return next(key for key in (b"key:%d" % count for count in itertools.count())
                if any(first <= slot_of(key) <= last for first, last in mine))


# -- kill -9 --------------------------------------------------------------------------------------

@in_databases(long="whole")
def test_a_node_dies_under_load_and_comes_back(cluster):
    with Load(cluster, writers=[0, 1], readers=[1, 0]) as load:
        cluster.kill(2)
        load.go_on(100)
        cluster.wait_for_loss(2)
        load.go_on(100)
        cluster.start(2)
        load.go_on(100)
    assert load.errors == [], cluster.logs
    for node in cluster.nodes:
        load.check(node.client())
    cluster.kill(1)
    for number in (0, 2):
        load.check(cluster[number].client())
    cluster.start(1)
    load.check(cluster[1].client())


def test_a_client_that_leaves_while_it_waits_for_a_dead_replica_is_closed(cluster):
    cluster.kill(2)
    cluster.wait_for_loss(2)
    waiting, other = cluster[0].link(), cluster[0].link()
    waiting.ask_all([[b"CLIENT", b"SETNAME", b"waiting"], [b"SET", b"a", b"1"]])
    waiting.socket.sendall(b"WAIT 2 0\r\n")
    assert b"name=waiting" in other.ask(b"CLIENT", b"LIST")
    waiting.close()
    eventually(lambda: b"name=waiting" not in other.ask(b"CLIENT", b"LIST"), 10)


def test_a_client_that_leaves_takes_no_element_although_its_input_was_held_back(cluster):
    popping, other = cluster[0].link(), cluster[0].link()
    other.ask(b"CLIENT", b"PAUSE", b"60000", b"WRITE")
    for lines in b"INCR n\r\nBLPOP q 0\r\n", b"PING\r\n":
        popping.socket.sendall(lines)
        for _ in range(2):                 # the node has seen the lines after these
            other.ask(b"PING")
    other.ask(b"CLIENT", b"UNPAUSE")
    assert popping.reply() == b":1\r\n"
    eventually(lambda: b"cmd=blpop" in other.ask(b"CLIENT", b"LIST"))
    eventually(lambda: b"total_blocking_keys:1" in other.ask(b"INFO", b"clients"))    # its pop has ended
    popping.close()
    eventually(lambda: b"cmd=blpop" not in other.ask(b"CLIENT", b"LIST"), 10)
    assert other.value(b"RPUSH", b"q", b"job") == other.value(b"LLEN", b"q") == 1


@pytest.mark.long
def test_a_new_topology_comes_under_load(cluster):
    """One member has it, the others hear of it: partitions have other coordinators from then on."""
    cluster.kill(2)
    file = cluster[2].data / "cluster.json"
    older = from_json(file.read_bytes())
    turned = changed(older, placement=tuple([row[1:] + row[:1] for row in older.placement]))
    newer = changed(changed(turned))           # as if it had missed the stages between
    file.write_bytes(newer.json)
    with Load(cluster, writers=[0, 1], readers=[1, 0]) as load:
        cluster.start(2)
        for client in cluster.clients():
            eventually(lambda client=client: int(
                client.cluster("INFO")["cluster_current_epoch"]) == newer.epoch)
        load.go_on(100)
    assert load.errors == [], cluster.logs
    for node in cluster.nodes:
        load.check(node.client())
        eventually(lambda node=node: from_json((node.data / "cluster.json").read_bytes()) == newer)


@in_databases()
def test_levels_that_need_the_dead_one_are_refused_in_words(cluster):
    client = cluster[0].client()
    client.set("a", "1")
    cluster.kill(2)
    cluster.wait_for_loss(2)
    for command in (["SET", "a", "2"], ["APPEND", "a", "2"], ["DEL", "a"]):
        client.config_set("write-consistency", "ALL")
        with pytest.raises(redis.ResponseError) as caught:
            client.execute_command(*command)
        assert str(caught.value).startswith("NOQUORUM 3 responses "), command
        assert "only 2 replicas " in str(caught.value), command
        client.config_set("write-consistency", "QUORUM")
    client.config_set("read-consistency", "ALL")
    with pytest.raises(redis.ResponseError, match="NOQUORUM 3 responses are required but only 2 replicas"):
        client.get("a")
    client.config_set("read-consistency", "QUORUM")
    assert client.flushall()                   # a majority of the copies of every key will do
    cluster.start(2)


@in_databases()
def test_all_die_and_come_back(cluster):
    """Acknowledged means in the log of two of them."""
    client = cluster[0].client()
    for number in range(300):
        assert client.set(f"k{number}", number)
    for number in range(3):
        cluster.kill(number)
    for node in cluster.nodes:
        node.start(wait=False)
    cluster.wait_for("ok")
    for node in cluster.nodes:
        assert node.client().mget([f"k{number}" for number in range(300)]) == [
            b"%d" % number for number in range(300)]


# -- SIGSTOP --------------------------------------------------------------------------------------

@in_databases(long="whole")
def test_a_node_freezes_under_load(cluster):
    with Load(cluster, writers=[0, 1], readers=[1, 0]) as load:
        cluster.freeze(2)
        load.go_on(50)
        cluster.wait_for_loss(2)
        load.go_on(150)
        cluster.thaw(2)
        cluster.wait_for("ok")
        load.go_on(100)
    assert load.errors == [], cluster.logs
    assert load.slowest_s < SLOWEST_S
    for node in cluster.nodes:
        load.check(node.client())
    cluster.kill(0)
    load.check(cluster[2].client())
    cluster.start(0)


@in_databases()
def test_blind_commands_go_round_a_node_that_froze(cluster):
    """Long before it is declared down."""
    keys = [f"k{number}" for number in range(60)]
    client = cluster[0].client()
    assert client.mset(dict.fromkeys(keys, "old"))
    cluster.freeze(2)
    for number in range(300):                  # until this node has noticed who owes it answers
        client.set(f"other{number}", "x")
    time.sleep(0.3)
    for key in keys[:20]:
        assert client.delete(key) == 1
    assert client.unlink(*keys[20:40]) == 20
    assert client.mset(dict.fromkeys(keys[40:], "new"))
    assert client.execute_command("SETEX", "k40", 100, "newer")
    assert client.set("k41", "newer", ex=100)
    cluster.thaw(2)
    cluster.wait_for("ok")
    for node in cluster.nodes:
        assert node.client().mget(keys) == [None] * 40 + [b"newer"] * 2 + [b"new"] * 18


@in_databases()
def test_what_a_frozen_node_finds_when_it_wakes_up_is_too_late(cluster):
    """Its clients have got their answers without it, and somebody has written since."""
    tag, client = master_key(cluster, 2), cluster[0].client()
    commands = [[name, b"{%b}%b" % (tag, name), *words] for name, *words in (
        [b"GETSET", b"old"], [b"APPEND", b"old"], [b"SETRANGE", b"0", b"old"], [b"SET", b"old"])]
    keys, links = [command[1] for command in commands], [cluster[0].link() for _ in commands]
    for key in keys:
        client.set(key, "first")
    cluster.freeze(2)
    for link, command in zip(links, commands):
        link.send([command])
    for link in links:
        assert not (reply := link.reply()).startswith(b"-") or reply.startswith(b"-TIMEOUT the outcome")
    cluster.wait_for_loss(2)
    assert all(client.set(key, "new") for key in keys)
    cluster.thaw(2)
    cluster.wait_for("ok")
    # What follows goes the way of the old frames, so it has been through when this is answered.
    assert [(client.strlen(key), client.append(key, "er")) for key in keys] == [(3, 5)] * len(keys)
    for node in cluster.nodes:
        assert [node.client().get(key) for key in keys] == [b"newer"] * len(keys)


@pytest.mark.long
@in_databases(long="spread")
def test_clients_of_the_frozen_node_itself(cluster):
    """Their commands are answered when it goes on, and they see what was written meanwhile."""
    frozen, other = cluster[2].client(), cluster[0].client()
    other.set("a", "1")
    cluster.freeze(2)
    cluster.wait_for_loss(2)
    assert other.set("a", "2")
    cluster.thaw(2)
    assert eventually(lambda: answer(frozen, "a")) == b"2"
    cluster.wait_for("ok")


def answer(client, key):
    try:
        return client.get(key)
    except redis.ResponseError as error:
        assert str(error).startswith(("NOQUORUM", "TIMEOUT")), error
        return None


# -- limits ---------------------------------------------------------------------------------------

def test_a_client_that_sends_and_never_reads(cluster):
    node, count = cluster[0], 100_000
    before = node.rss_bytes
    sock = node.socket()
    sock.setblocking(False)
    stream, sent = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$5\r\nvalue\r\n" * count, 0

    def send_more():
        nonlocal sent
        try:
            sent += sock.send(stream[sent:sent + 1_000_000])
        except BlockingIOError:
            pass
        return sent == len(stream)

    eventually(send_more)
    assert node.client().set("b", "1")                       # others are served meanwhile
    assert node.rss_bytes - before < 100 << 20
    sock.setblocking(True)
    assert len(read_exactly(sock, 5 * count)) == 5 * count


def read_exactly(sock, size):
    parts = bytearray()
    while len(parts) < size:
        piece = sock.recv(65536)
        assert piece, "the server closed the connection"
        parts += piece
    return parts


@pytest.mark.long
def test_a_command_that_is_more_than_links_take_at_once(cluster):
    """It takes its time, and no connection is given up for it."""
    client, value = cluster[0].client(), os.urandom(9000)
    client.execute_command("KV.CONSISTENCY", "TIMEOUT", 60_000)
    assert client.mset({f"k{number}": value for number in range(18_000)})
    assert client.mget("k0", "k17999") == [value] * 2


@pytest.mark.long
def test_a_frozen_peer_costs_bounded_memory(cluster):
    """More is written than may wait for it, and afterwards it is one of them again. Each write needs both of
    the others: while the disk of one is behind for seconds there is no quorum, and it is sent again."""
    client = cluster[0].client()
    client.execute_command("KV.CONSISTENCY", "TIMEOUT", 60_000)        # slow disks hold writers up
    cluster.freeze(2)
    before = [cluster[number].rss_bytes for number in (0, 1)]
    value = os.urandom(9000)

    def write(first):
        with client.pipeline(transaction=False) as pipe:
            for number in range(first, first + 100):
                pipe.set(b"k%d" % number, value)
            return accepted(pipe.execute)

    for first in range(0, 18_000, 100):
        eventually(partial(write, first))
    for number, size in zip((0, 1), before):
        assert cluster[number].rss_bytes - size < (64 + 64 + 100) << 20
    cluster.thaw(2)
    cluster.wait_for("ok")
    there = cluster[2].client()
    there.execute_command("KV.CONSISTENCY", "TIMEOUT", 60_000)
    assert eventually(lambda: accepted(partial(there.get, "k0"))) == value
    assert all(there.get(b"k%d" % number) == value for number in range(0, 18_000, 500))
    eventually(lambda: accepted(partial(there.set, "from the frozen one", "1")))
    assert client.get("from the frozen one") == b"1"
