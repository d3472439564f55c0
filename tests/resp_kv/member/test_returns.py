"""A node that returns costs cluster clients nothing, and has its slots again in the end."""

from contextlib import closing

import pytest

from cluster.bus.wire import BadFrame
from cluster.members.detector import DOWN, UP
from cluster.placement.keys import SLOTS, slot_of
from cluster.placement.member import GONE
from resp_kv.member.returns import CONNECT_MS, ENTRY, NOTICE_MS, RETURN_MS_MAX
from resp_kv.node.node import Node
from tests.backing_off import Lettuce, Redisson
from tests.cluster.topology import changed
from tests.resp_kv.mapped import FIRST_CLUSTER_PORT, moved
from tests.resp_kv.restarting import DETECTION_MS, Restarting

STEP_MS = 500
WAIT_MS = DETECTION_MS + CONNECT_MS                # of a node that is back as soon as it is down


@pytest.fixture
def nodes(tmp_path):
    with closing(Restarting(tmp_path)) as made:
        yield made


class Application:
    """Reads a key of each partition at every step."""

    def __init__(self, nodes, kind):
        self.nodes, self.client, self.now_ms = nodes, kind(nodes.open, FIRST_CLUSTER_PORT + 1), 0
        count = len(nodes.masters())
        self.keys = {slot_of(b"%d" % n) * count // SLOTS: str(n) for n in range(100)}.values()

    def outage_within(self, duration_ms):
        outage_ms = 0
        for _ in range(duration_ms // STEP_MS):
            self.client.tick(self.now_ms)
            outage_ms += 0 if all(map(self.client.get, self.keys)) else STEP_MS
            self.nodes.pass_ms(STEP_MS)
            self.now_ms += STEP_MS
            self.nodes.masters()
        return outage_ms

    def lose(self, member, absence_ms):
        self.nodes.kill(member)
        self.outage_within(DETECTION_MS)
        self.nodes.notice(member, DOWN)
        self.outage_within(absence_ms - DETECTION_MS - STEP_MS)
        assert self.outage_within(STEP_MS) == 0


@pytest.mark.parametrize("absence_ms", [11_000, 20_500, 36_000, 67_000])
@pytest.mark.parametrize("kind", [Lettuce, Redisson])
def test_a_return_causes_no_outage(nodes, kind, absence_ms):
    application, before = Application(nodes, kind), nodes.masters()
    application.lose(0, absence_ms)
    nodes.restart(0)
    assert application.outage_within(RETURN_MS_MAX + STEP_MS) == 0
    assert nodes.masters() == before and application.client.master_of(nodes.key_of(0)) == FIRST_CLUSTER_PORT


@pytest.mark.parametrize("kind", [Lettuce, Redisson])
def test_five_nodes_are_restarted_one_after_the_other(tmp_path, kind):
    with closing(Restarting(tmp_path, 5, 8)) as nodes:
        application, before = Application(nodes, kind), nodes.masters()
        for member in range(5):
            application.lose(member, 11_000)
            nodes.restart(member)
            assert application.outage_within(3000) == 0
        assert application.outage_within(RETURN_MS_MAX) == 0 and nodes.masters() == before


def test_it_is_a_master_without_slots_first_and_is_named_by_moved_last(nodes):
    key, stand_in = nodes.key_of(0), nodes.cluster_client(1)
    nodes.fail(0)
    nodes.restart(0)
    nodes.pass_ms(WAIT_MS - 1)
    for client in stand_in, nodes.cluster_client(0):
        flags, *_, last = client.run("CLUSTER", "NODES").splitlines()[0].split()[2:]
        assert (flags.removeprefix(b"myself,"), last) == (b"master", b"connected")
        assert [row[2][1] for row in client.run("CLUSTER", "SLOTS")] == [12001, 12002, 12003]
        assert client.run("CLUSTER", "SHARDS")[0][1] == [] and client.run("ROLE")[0] == b"master"
    assert str(nodes.cluster_client(0).run("GET", key)) == moved(key, 12001)
    assert nodes.new_client(0).run("INCR", key) == 1
    nodes.pass_ms(1)
    assert nodes.masters() == [0, 1, 2, 3]
    nodes.pass_ms(NOTICE_MS - 1)
    assert [stand_in.run("INCR", key), nodes.cluster_client(0).run("INCR", key)] == [2, 3]
    nodes.pass_ms(1)
    assert str(stand_in.run("GET", key)) == moved(key, 12000)


def test_a_restart_that_has_changed_no_map_changes_none(nodes):
    nodes.kill(0)
    nodes.restart(0)
    assert nodes.masters() == [0, 1, 2, 3]


def test_a_node_that_was_only_silent_has_its_slots_at_once(nodes):
    nodes.notice(0, DOWN)
    nodes.notice(0, UP)
    assert nodes.masters() == [0, 1, 2, 3] and nodes.cluster_client(1).run("GET", nodes.key_of(0)) is None


def test_it_takes_the_slots_that_have_no_other_replica(nodes):
    nodes.fail(0)
    nodes.pass_ms(60_000)
    nodes.restart(0)
    nodes.fail(1)
    assert nodes.masters() == [2, 2, 2, 3]
    nodes.fail(2)
    assert nodes.masters() == [0, 3, 3, 3]


def test_it_gets_no_slots_if_it_dies_while_it_waits(nodes):
    nodes.fail(0)
    nodes.restart(0)
    nodes.pass_ms(WAIT_MS - 1)
    nodes.kill(0)
    nodes.pass_ms(1000)
    assert nodes.masters() == [1, 1, 2, 3]
    nodes.restart(0)
    nodes.pass_ms(WAIT_MS)
    assert nodes.masters() == [1, 1, 2, 3]
    nodes.pass_ms(RETURN_MS_MAX)
    assert nodes.masters() == [0, 1, 2, 3]


def test_a_node_that_starts_meanwhile_is_told(nodes):
    nodes.fail(0)
    nodes.restart(0)
    nodes.kill(2)
    nodes.restart(2)
    nodes.pass_ms(WAIT_MS - 1)
    assert nodes.masters() == [1, 1, 2, 3]
    nodes.pass_ms(1)
    assert nodes.masters() == [0, 1, 2, 3]


def test_nobody_waits_without_cluster_clients(nodes, monkeypatch):
    monkeypatch.setattr(Node, "mode", "standalone")
    nodes.fail(1)
    nodes.restart(1)
    assert nodes.masters() == [0, 1, 2, 3]


@pytest.mark.parametrize("is_subscribed_there", [False, True])
def test_each_event_of_its_slots_is_sent_once(nodes, is_subscribed_there):
    key = nodes.key_of(0)
    nodes.fail(0)
    nodes.restart(0)
    listeners = [nodes.cluster_client(number) for number in range(0 if is_subscribed_there else 1, 4)]
    for node in nodes:
        nodes.new_client(node.number).run("CONFIG", "SET", "notify-keyspace-events", "K$")
    for listener in listeners:
        listener.send("SUBSCRIBE", f"__keyspace@0__:{key}")
    for duration_ms in 0, WAIT_MS, NOTICE_MS:
        nodes.pass_ms(duration_ms)
        nodes.new_client(3).run("INCR", key)
        assert sum(listener.output().count(b"incrby") for listener in listeners) == 1


def test_what_another_node_says_is_checked(nodes):
    returns = nodes[1].member.returns
    with pytest.raises(BadFrame):
        returns.heard(b"\0")
    returns.heard(ENTRY.pack(9, 1000) + ENTRY.pack(0, 2**32 - 1))
    assert nodes[1].rig.node.cluster.waiting == {0}
    nodes.pass_ms(RETURN_MS_MAX)
    assert nodes.masters() == [0, 1, 2, 3]


def test_a_member_that_is_removed_while_it_is_down_is_forgotten(nodes):
    nodes.fail(0)
    view, returns = nodes[1].rig.node.cluster, nodes[1].member.returns
    assert view.waiting == {0}
    first, *others = view.document.standings
    view.membership.document = changed(view.document, standings=(first._replace(state=GONE), *others))
    returns.update()
    assert not view.waiting and not returns.absences
