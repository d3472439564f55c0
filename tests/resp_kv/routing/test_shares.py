"""Cluster clients list every key, also if a node has appeared that their map of slots does not have."""

import pytest

from resp_kv.routing.scan.map_readers import GRACE_MS, decoded_readings
from tests.resp_kv.mapped import nodes
from tests.resp_kv.routing.test_cluster_scans import NAMES, scanned

__all__ = ["nodes"]


class Program:
    """A cluster client that has read the map at the ordinary port of node 3, and connects to each master."""

    def __init__(self, nodes, host="10.1.0.1"):
        self.nodes, self.host, self.clients = nodes, host, {}
        self.seed = nodes.new_client(3)
        self.seed.connection.addr = f"{host}:1"
        self.read_map(self.seed)

    def read_map(self, client):
        for number in {row[2][1] % 1000 for row in client.run("CLUSTER", "SLOTS")} - self.clients.keys():
            self.clients[number] = self.nodes.cluster_client(number, self.host)

    def reconnect(self):
        self.clients = {number: self.nodes.cluster_client(number, self.host) for number in self.clients}

    def scan(self):
        return sorted([name for client in self.clients.values() for name in scanned([client], "COUNT", "7")])

    def keys(self):
        return sorted([name for client in self.clients.values() for name in client.run("KEYS", "*")])

    def size(self):
        return sum([client.run("DBSIZE") for client in self.clients.values()])

    def lists_each_key_once(self):
        return (self.scan(), self.keys(), self.size()) == (NAMES, NAMES, len(NAMES))


def fill(nodes):
    nodes.clients[0].pipeline(*[f"SET {name.decode()} v" for name in NAMES])


def program_without(nodes, *absent):
    """Return a program that has read the map while these nodes were down. They are back now."""
    fill(nodes)
    for number in absent:
        nodes.take_for_down(number)
    program = Program(nodes)
    assert program.lists_each_key_once()
    nodes.pass_ms(1)
    for number in absent:
        nodes.take_for_up(number)
    return program


def test_the_ordinary_port_shows_all_keys_beside_a_cluster_client(nodes):
    fill(nodes)
    program = Program(nodes)
    assert program.lists_each_key_once() and scanned([program.seed]) == NAMES


def test_the_directive_holds_on_both_ports(nodes):
    fill(nodes)
    plain, client = nodes.clients[0], nodes.cluster_client(0)
    share = client.run("DBSIZE")
    plain.run("CONFIG", "SET", "cluster-scan", "all")
    assert plain.run("DBSIZE") == client.run("DBSIZE") == len(NAMES)
    plain.run("CONFIG", "SET", "cluster-scan", "share")
    assert plain.run("DBSIZE") == client.run("DBSIZE") == share < len(NAMES)


@pytest.mark.sampled
@pytest.mark.parametrize("absent", [[0], [0, 1], [0, 2]], ids=str)
def test_a_program_that_only_scans_lists_the_keys_of_nodes_that_have_returned(nodes, absent):
    program = program_without(nodes, *absent)
    assert program.lists_each_key_once()
    nodes.pass_ms(GRACE_MS + 1)
    program.reconnect()
    assert program.lists_each_key_once()
    assert Program(nodes, "10.1.0.2").lists_each_key_once() and program.lists_each_key_once()


def test_an_old_and_a_new_program_on_one_host(nodes):
    old = program_without(nodes, 0)
    nodes.pass_ms(1)
    new = Program(nodes)
    new.read_map(new.clients[2])
    assert old.scan() == old.keys() == new.keys() == NAMES and new.size() == len(NAMES)
    old.reconnect()
    assert old.scan() == NAMES and set(new.scan()) == set(NAMES)
    nodes.pass_ms(GRACE_MS + 1)
    nodes[3].rig.node.clients.clear()                      # no connection is left from the old one's time
    assert new.lists_each_key_once()


def test_a_program_that_starts_beside_one_with_the_old_map_lists_each_key_once(nodes):
    old = program_without(nodes, 0)
    nodes.pass_ms(200)
    assert Program(nodes).lists_each_key_once() and old.scan() == old.keys() == NAMES
    assert old.size() == len(NAMES)


def test_the_old_map_of_a_connection_that_has_read_the_new_one_is_forgotten(nodes):
    program = program_without(nodes, 0)
    program.read_map(program.seed)
    assert program.lists_each_key_once()


def test_a_second_reader_keeps_the_old_map_alive(nodes):
    fill(nodes)
    nodes.take_for_down(0)
    one, other = Program(nodes), Program(nodes)
    nodes.pass_ms(1)
    nodes.take_for_up(0)
    one.read_map(one.seed)
    assert other.scan() == other.keys() == NAMES


def test_only_connections_that_may_go_by_the_old_map_keep_it_alive(nodes):
    old, plain = program_without(nodes, 0), nodes.new_client(3)
    plain.connection.addr = old.seed.connection.addr
    del nodes[3].rig.node.clients[old.seed.connection.id]
    nodes.pass_ms(GRACE_MS + 1)
    new = Program(nodes)
    new.reconnect()
    assert len(new.scan()) > len(NAMES)
    old.clients[3].run("GET", nodes.key_of(3))
    assert new.lists_each_key_once()


def test_a_program_that_has_learnt_of_the_node_lists_each_key_once(nodes):
    program = program_without(nodes, 0)
    nodes.pass_ms(1)
    program.read_map(program.clients[2])
    assert program.size() == len(NAMES) and set(program.scan()) == set(program.keys()) == set(NAMES)
    program.clients[1].run("GET", nodes.key_of(1))
    assert program.lists_each_key_once()


def test_a_program_lists_each_key_once_before_and_after_it_learns_of_a_new_master(nodes):
    fill(nodes)
    nodes.move(0, to=1)
    program = Program(nodes)
    nodes.pass_ms(1)
    nodes.move(0, to=0)
    assert program.lists_each_key_once() and 0 not in program.clients
    program.read_map(program.clients[2])
    assert program.lists_each_key_once() and 0 in program.clients


def test_moved_counts_as_learning_of_the_node(nodes):
    program = program_without(nodes, 0)
    nodes.pass_ms(1)
    assert str(program.clients[1].run("GET", nodes.key_of(0))).startswith("MOVED")
    program.clients[0] = nodes.cluster_client(0)
    assert program.lists_each_key_once()


@pytest.mark.parametrize("is_forgotten", [False, True])
def test_a_scan_keeps_its_slots_when_the_map_changes(nodes, is_forgotten):
    fill(nodes)
    nodes.take_for_down(2)
    client = nodes.cluster_client(3)
    expected = sorted(client.run("KEYS", "*"))
    cursor, found = client.run("SCAN", "0", "COUNT", "1")
    nodes.take_for_up(2)
    if is_forgotten:
        nodes[3].router.scans.shares.by_tag.clear()
    assert sorted(found + nodes.cluster_client(3).run("SCAN", cursor, "COUNT", "1000")[1]) == expected
    assert client.pipeline("MULTI", f"SCAN {cursor.decode()} COUNT 1000", "EXEC")[-1][0][1]


def test_a_node_without_slots_lists_nothing(nodes):
    fill(nodes)
    nodes.take_for_down(0)
    assert nodes.cluster_client(0).pipeline("SCAN 0", "KEYS *", "DBSIZE", "RANDOMKEY") == [
        [b"0", []], [], 0, None]


@pytest.mark.parametrize("reply", [None, b":1\r\n", b"-ERR no\r\n", b"+[[1]]\r\n", b"+[[1, 2, 3, 4]]\r\n"])
def test_a_damaged_answer_names_no_map(reply):
    assert decoded_readings(reply) == []
