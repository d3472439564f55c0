"""KEYS and DBSIZE at all masters of a map cover each key once, whichever map a program of an origin has."""

from contextlib import closing
from itertools import permutations

import pytest

from resp_kv.member.returns import RETURN_MS_MAX
from resp_kv.routing.scan.map_readers import GRACE_MS
from resp_kv.routing.scan.totals import UNSEEN_MS, Report, joined_reports
from tests.resp_kv.restarting import Restarting
from tests.resp_kv.routing.test_cluster_scans import NAMES, scanned
from tests.resp_kv.routing.test_shares import Program, fill

STEPS = ("refresh", "start", "reconnect", "use keys")


@pytest.fixture
def nodes(tmp_path):
    with closing(Restarting(tmp_path)) as made:
        fill(made)
        yield made


def are_exact(*programs):
    return all((one.keys(), one.size(), sorted(set(one.scan()))) == (NAMES, len(NAMES), NAMES)
               for one in programs)


def programs_without(nodes, member, count):
    """Return programs that have read the map while a node was down. It has its slots again."""
    nodes.fail(member)
    programs = [Program(nodes) for _ in range(count)]
    nodes.restart(member)
    assert are_exact(*programs)
    nodes.pass_ms(RETURN_MS_MAX)
    return programs


def test_one_program_refreshes_over_a_connection_of_its_own_and_another_does_not(nodes):
    """valkey-glide has a second connection to each node for that."""
    old, new = programs_without(nodes, 0, 2)
    new.read_map(nodes.cluster_client(2))
    assert (len(old.clients), len(new.clients)) == (3, 4) and are_exact(old, new)


@pytest.mark.parametrize("steps", list(permutations(STEPS, 2)), ids=" ".join)
def test_whatever_the_other_programs_of_the_origin_do(nodes, steps):
    programs = programs_without(nodes, 0, 2)
    other = programs[1]
    actions = {"refresh": lambda: other.read_map(other.clients[2]), "reconnect": other.reconnect,
               "start": lambda: programs.append(Program(nodes)),
               "use keys": lambda: other.clients[1].run("GET", nodes.key_of(1))}
    for step in steps:
        actions[step]()
        nodes.pass_ms(GRACE_MS + 1)
        assert [(one.keys(), one.size()) for one in programs] == [(NAMES, len(NAMES))] * len(programs)


def test_an_old_program_is_known_by_an_idle_connection_at_any_node(nodes):
    [old] = programs_without(nodes, 0, 1)
    nodes[3].rig.node.clients.clear()
    old.clients[3] = nodes.cluster_client(3)
    new = Program(nodes)
    assert old.keys() == new.keys() == NAMES


def test_a_program_that_uses_keys_before_moved_names_the_node_still_has_the_old_map(nodes):
    nodes.fail(0)
    old = Program(nodes)
    nodes.restart(0)
    while nodes.masters()[0] != 0:
        nodes.pass_ms(1000)
    new = Program(nodes)
    for number, client in old.clients.items():
        assert client.run("EXISTS", nodes.key_of(0 if number == 1 else number)) in (0, 1)
    assert are_exact(old, new)


def test_the_node_lists_its_own_slots_for_other_origins_and_once_the_old_program_has_ended(nodes):
    [old] = programs_without(nodes, 0, 1)
    new, elsewhere = Program(nodes), Program(nodes, "10.1.0.2")
    assert new.clients[0].run("DBSIZE") == 0 < elsewhere.clients[0].run("DBSIZE")
    for client in old.seed, *old.clients.values():
        del client.node.rig.node.clients[client.connection.id]
    assert new.clients[0].run("DBSIZE") == elsewhere.clients[0].run("DBSIZE") and are_exact(new, elsewhere)


def connected(nodes, *numbers):
    """Return new connections of a library that sends its name."""
    clients = [nodes.cluster_client(number) for number in numbers]
    for client in clients:
        client.run("CLIENT", "SETINFO", "LIB-NAME", "redis-py")
    return clients


def read_map_and_disconnect(nodes, number):
    connected(nodes, number)[0].run("CLUSTER", "SLOTS")
    nodes[number].rig.node.clients.clear()


def test_programs_that_have_ended_during_a_rolling_restart_make_no_key_count_twice(nodes):
    for member in range(4):
        nodes.fail(member)
        nodes.restart(member)
        read_map_and_disconnect(nodes, 0)
        nodes.pass_ms(RETURN_MS_MAX)
    connected(nodes, 0)[0].run("CLUSTER", "SLOTS")
    assert sum(client.run("DBSIZE") for client in connected(nodes, 0, 1, 2, 3)) == len(NAMES)


def test_a_library_may_hold_the_old_map_without_any_connection(nodes):
    def sizes(*numbers):
        return [client.run("DBSIZE") for client in connected(nodes, *numbers)]

    nodes.fail(0)
    read_map_and_disconnect(nodes, 3)
    nodes.restart(0)
    nodes.pass_ms(RETURN_MS_MAX)
    connected(nodes, 3)[0].run("CLUSTER", "SLOTS")
    assert sum(sizes(1, 2, 3)) == sum(sizes(0, 1, 2, 3)) == len(NAMES)
    assert sorted(name for client in connected(nodes, 1, 2, 3) for name in scanned([client])) == NAMES
    nodes.pass_ms(UNSEEN_MS)
    assert all(sizes(0, 1, 2, 3)) and sum(sizes(0, 1, 2, 3)) == len(NAMES)


def test_the_master_of_a_hash_tag_always_lists_its_keys(nodes):
    [old], tag = programs_without(nodes, 0, 1), nodes.key_of(0)
    nodes.clients[1].run("SET", f"{{{tag}}}a", "v")
    for client in Program(nodes).clients[0], old.clients[1]:
        assert client.run("KEYS", f"{{{tag}}}*") == [f"{{{tag}}}a".encode()]


def test_maps_from_each_step_of_a_rolling_restart_of_five_nodes(tmp_path):
    with closing(Restarting(tmp_path, 5, 8)) as nodes:
        fill(nodes)
        programs = [Program(nodes)]
        for member in 0, 1, 2, 4:
            nodes.fail(member)
            programs.append(Program(nodes))
            nodes.restart(member)
            for program in programs:
                if member in program.clients:
                    program.clients[member] = nodes.cluster_client(member)
            nodes.pass_ms(RETURN_MS_MAX)
            assert [(one.keys(), one.size()) for one in programs] == [(NAMES, len(NAMES))] * len(programs)


def test_no_key_is_left_out_if_the_maps_have_no_master_in_common(nodes):
    programs = []
    for member in range(4):
        nodes.take_for_down(member)
        programs.append(Program(nodes))
        nodes.take_for_up(member)
    assert all(sorted(set(program.keys())) == NAMES for program in programs)


@pytest.mark.parametrize("reply", [None, b"", b":1\r\n", b"-ERR no\r\n", b"+01 [[1]]\r\n"])
def test_a_damaged_answer_says_nothing(reply):
    assert joined_reports([reply]) == Report([], False)
