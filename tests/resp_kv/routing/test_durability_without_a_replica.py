"""While replicas are down, WAIT and WAITAOF count the others, after these have caught up with each other."""

from contextlib import closing

import pytest

from tests.cluster.commits.test_full_disks import Nodes as NodesWithDisks
from tests.resp_kv.faulty import STEP_MS, FaultyNodes, nodes
from tests.resp_kv.replicated import WAIT_TURN, parsed
from tests.resp_kv.rig import encode

__all__ = ["nodes"]


def wait(client, *words, patience_ms=10_000):
    """The reply, or None if it is still waiting after that time."""
    connection = client.connection
    connection.feed(encode(*words))
    for _ in range(patience_ms // STEP_MS):
        if text := connection.take_output():
            return parsed(text)[0]
        client.nodes.wait_ms(STEP_MS)
        if connection.waiting == WAIT_TURN:
            connection.resume()
    return None


def holders(nodes, key=b"a"):
    return [node.number for node in nodes if nodes.value(node.number, key) is not None]


def sessions(nodes):
    return sum(node.whole.repairer.sessions for node in nodes)


def write_without(nodes, client, missing, command="SET a 1"):
    """The write is acknowledged, and the frames to the `missing` nodes are lost."""
    nodes.lose_frames(lambda frame: frame.target in missing)
    assert nodes.ask(client, command) in (b"OK", 1)
    nodes.lose_frames()


@pytest.mark.sampled
@pytest.mark.parametrize("write", ["SET a 1", "INCR a", "HSET h f v", "MSET a 1 b 2", "MULTI|SET a 1|EXEC"])
@pytest.mark.parametrize("lost", [0, 2])
def test_two_of_three_replicas_count(nodes, write, lost):
    nodes.down(lost)
    nodes.ask(nodes.clients[1], *write.split("|"))
    assert wait(nodes.clients[1], "WAITAOF", 1, 1, 0) == [1, 1]
    assert wait(nodes.clients[1], "WAITAOF", 1, 2, 1000) == [1, 1]


@pytest.mark.parametrize("write", ["SET a 1", "INCR a"])
@pytest.mark.parametrize(("asked", "missing", "lost"), [(0, 1, 2), (0, 2, 1), (1, 2, 0)])
def test_a_replica_gets_the_write_before_its_sync_counts(nodes, write, asked, missing, lost):
    write_without(nodes, nodes.clients[asked], [missing], write)
    nodes.down(lost)
    assert missing not in holders(nodes)
    host, held_at_sync = nodes[missing].rig.node.host, []
    host.sync = lambda sync=host.sync: held_at_sync.append(missing in holders(nodes)) or sync()
    assert wait(nodes.clients[asked], "WAITAOF", 1, 1, 0) == [1, 1]
    assert held_at_sync[-1]


def test_a_later_write_is_compared_again_and_nothing_else_is(nodes):
    client = nodes.clients[0]
    nodes.down(2)
    nodes.ask(client, "SET b 1")
    assert wait(client, "WAITAOF", 1, 1, 0) == [1, 1]
    before = sessions(nodes)
    assert wait(client, "WAITAOF", 1, 1, 0) == [1, 1] and sessions(nodes) == before
    nodes.up(2)
    write_without(nodes, client, [1])
    nodes.down(2)
    assert wait(client, "WAITAOF", 1, 1, 0) == [1, 1] and 1 in holders(nodes)


def test_a_catch_up_says_nothing_about_the_replica_that_was_absent(nodes):
    client = nodes.clients[0]
    nodes.down(2)
    nodes.ask(client, "SET a 1")
    assert wait(client, "WAITAOF", 1, 1, 0) == [1, 1]
    nodes.up(2)
    nodes.down(1)
    assert holders(nodes) == [0, 1]
    assert wait(client, "WAITAOF", 1, 1, 0) == [1, 1] and 2 in holders(nodes)


def test_a_catch_up_outlasts_a_time_out(nodes):
    client = nodes.clients[0]
    nodes.down(2)
    nodes.ask(client, "SET a 1")
    nodes.lose_frames(lambda frame: frame.kind == "M")
    assert wait(client, "WAITAOF", 1, 1, 300) == [1, 0]
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    nodes.wait_ms(500)
    before = sessions(nodes)
    assert wait(client, "WAITAOF", 1, 1, 300) == [1, 1] and sessions(nodes) == before


def test_a_write_that_only_the_absent_replica_may_have_is_not_counted(nodes):
    client = nodes.clients[1]
    nodes.ask(client, "KV.CONSISTENCY WRITE ONE")
    nodes.lose_frames(lambda frame: frame.source == 0 and frame.kind == "W")
    nodes.ask(client, "SET a 1")
    nodes.down(0)
    assert wait(client, "WAITAOF", 0, 1, 2000) == [0, 0]


def test_a_replica_that_cannot_store_the_write_is_not_counted(tmp_path):
    with closing(NodesWithDisks(tmp_path)) as nodes:
        write_without(nodes, nodes.clients[0], [1], ("SET", "a", "x" * 5000))
        nodes[1].leave_room(0)
        nodes.down(2)
        assert wait(nodes.clients[0], "WAITAOF", 0, 1, 3000) == [0, 0] and 1 not in holders(nodes)
        nodes[1].empty_disk()
        assert wait(nodes.clients[0], "WAITAOF", 0, 1, 0) == [0, 1] and 1 in holders(nodes)


def test_a_replica_without_its_disk_is_not_counted(nodes):
    write_without(nodes, nodes.clients[0], [1])
    nodes.down(2)
    nodes.restart(1, wipe=True)
    nodes.down(2)
    assert wait(nodes.clients[0], "WAITAOF", 0, 1, 3000) == [0, 0]


def test_wait_counts_four_of_five_replicas(tmp_path):
    with closing(FaultyNodes(tmp_path, 5)) as nodes:
        write_without(nodes, nodes.clients[0], [1, 2])
        nodes.down(4)
        assert wait(nodes.clients[0], "WAIT", 3, 0) == 3 and holders(nodes) == [0, 1, 2, 3, 4]


def test_a_local_quorum_counts_without_the_other_data_centre(tmp_path):
    with closing(FaultyNodes(tmp_path, 6, dcs=["a"] * 3 + ["b"] * 3)) as nodes:
        nodes.down(3, 4, 5)
        nodes.ask(nodes.clients[0], "KV.CONSISTENCY WRITE LOCAL_QUORUM")
        write_without(nodes, nodes.clients[0], [2])
        assert wait(nodes.clients[0], "WAITAOF", 1, 2, 0) == [1, 2] and holders(nodes) == [0, 1, 2]


def test_a_write_in_the_hint_of_a_fallback_counts_once_it_is_handed_over(tmp_path):
    with closing(FaultyNodes(tmp_path, 4, replicas=[0, 1, 2])) as nodes:
        client, hints = nodes.clients[3], nodes[3].whole.hints
        hints.bytes_max, hints.window_ms = 1 << 20, 60_000
        for node in nodes:
            node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
        nodes.down(1, 2)
        assert nodes.ask(client, "SET a 1") == b"OK"
        hints.member_back = lambda member: None
        nodes.up(1, 2)
        nodes.down(0)
        assert wait(client, "WAITAOF", 0, 1, 2000) == [0, 0] and holders(nodes) == [0]
        del hints.member_back
        hints.retry()
        assert wait(client, "WAITAOF", 0, 1, 0) == [0, 1] and holders(nodes) == [0, 1, 2]


def test_a_silent_replica_does_not_use_up_the_time_out_and_counts_when_it_is_back(nodes):
    client = nodes.clients[0]
    nodes.lose_frames(lambda frame: frame.target == 2)
    nodes.ask(client, "SET a 1")
    nodes.wait_ms(250)
    assert wait(client, "WAITAOF", 1, 1, 500) == wait(client, "WAITAOF", 1, 2, 500) == [1, 1]
    nodes.lose_frames()
    assert wait(client, "WAITAOF", 1, 2, 0, patience_ms=20_000) == [1, 2] and 2 in holders(nodes)


def test_silent_replicas_are_waited_for_if_they_may_have_the_only_copies(nodes):
    client = nodes.clients[0]
    nodes.lose_frames(lambda frame: frame.target == 2)
    nodes.ask(client, "KV.CONSISTENCY WRITE ONE", "SET a 1")
    nodes.wait_ms(250)
    assert wait(client, "WAITAOF", 1, 0, 0, patience_ms=500) is None
