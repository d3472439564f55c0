"""No undo of a blocking pop puts back an element that was never committed. Node 0 is the leader."""

import pytest

from resp_kv.routing.blocking import pending_pops
from resp_kv.routing.blocking.messages import Message
from tests.resp_kv.faulty import FaultyNodes
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.test_undoing_pops import read_receipts

OLD = " ".join(f"{number} old{number}" for number in range(2, 100))
QUEUES = {
    "list": ("DEL {t}q", "LPUSH {t}q paid", "BLPOP {t}q 1", "LPOS {t}q paid"),
    "large list": ("RPUSH {t}q " + OLD, "LPUSH {t}q paid", "BLMPOP 1 2 {t}none {t}q LEFT", "LPOS {t}q paid"),
    "sorted set": ("DEL {t}q", "ZADD {t}q 1 paid", "BZPOPMIN {t}q 1", "ZRANK {t}q paid"),
    "large sorted set": ("ZADD {t}q " + OLD, "ZADD {t}q 1 paid", "BZPOPMIN {t}q 1", "ZRANK {t}q paid")}


@pytest.fixture(params=[False, True], ids=["plain", "receipts"])
def nodes(tmp_path, request, monkeypatch):
    if not request.param:
        monkeypatch.setattr(pending_pops, "may_leave_receipt", lambda *_: False)
    made = FaultyNodes(tmp_path)
    made.open_accounts()
    yield made
    made.close()


def mute_leader(nodes, first):
    nodes.ask(0, first)
    nodes.mute_leader("{t}q", "{t}none")


def unmute_leader(nodes):
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)


@pytest.mark.parametrize("first, push, pop, find", QUEUES.values(), ids=QUEUES)
def test_no_half_of_a_dropped_transaction_is_put_back(nodes, first, push, pop, find):
    mute_leader(nodes, first)
    paying = nodes.begin(0, "MULTI", "DECRBY {t}a 10", push, "EXEC")
    popping = nodes.begin(0, pop)
    nodes.split([0], [1, 2])
    assert nodes.ask(1, "INCR {t}c") == 101
    assert isinstance(nodes.finish(paying), ReplyError)
    nodes.finish(popping)
    nodes.heal()
    nodes.wait_ms(20_000)
    assert nodes.ask(1, "MULTI", "GET {t}a", find, "EXEC") == [b"100", None]


def test_a_pop_gets_the_element_once_that_is_committed(nodes):
    mute_leader(nodes, "DEL {t}q")
    nodes.begin(0, "RPUSH {t}q one")
    popping = nodes.begin(0, "BLPOP {t}q 1")
    pushing = nodes.begin(0, "LPUSH {t}q two")
    unmute_leader(nodes)
    assert nodes.finish(popping) == [b"{t}q", b"one"]
    assert nodes.finish(pushing) == 1


def test_pops_do_not_wait_for_each_other(nodes):
    mute_leader(nodes, "RPUSH {t}q x x x one two three")
    read_receipts(nodes, "BLPOP {t}q 1", 3)
    nodes.begin(0, "INCR {t}c")
    popping = [nodes.begin(0, "BLPOP {t}q 1") for _ in range(3)]
    assert len(nodes[0].blocked.pending_pops.pops) == 3
    unmute_leader(nodes)
    assert [nodes.finish(one)[1] for one in popping] == [b"one", b"two", b"three"]


def test_a_pop_that_has_waited_beyond_the_lease_finds_the_next_leader(nodes):
    mute_leader(nodes, "DEL {t}q")
    nodes.lose_frames(lambda frame: frame.target == 0)
    nodes.begin(0, "RPUSH {t}q one two")
    popping = nodes.begin(0, "BLPOP {t}q 5")
    answers = list(nodes.lost)
    nodes.wait_ms(600)
    for number in (1, 2):
        nodes[number].coordinator.set_alive(0, False)
    assert nodes.ask(1, "LPOP {t}q") == b"one"
    nodes.heal()
    nodes.deliver_late(answers)
    assert nodes.finish(popping) == [b"{t}q", b"two"]


@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("pop, push, count", [
    ("BLPOP {t}q 0", "RPUSH {t}q job", "LLEN {t}q"), ("BZPOPMIN {t}q 0", "ZADD {t}q 1 job", "ZCARD {t}q")])
def test_a_pop_keeps_its_place_during_an_election(nodes, through, pop, push, count):
    """So it does not take what was pushed after its client had left."""
    nodes.wait_ms(3000)                  # the log has no tail then, so the new leader begins without a lease
    nodes.restart(0)
    popping = nodes.begin(through, pop)
    assert not popping.is_done()
    popping.client.close()
    nodes[through].rig.node.waiting.remove(popping.client.connection)
    pushing = nodes.begin(through, push)
    assert nodes.finish(pushing) == 1
    assert nodes.ask(through, count) == 1
    for pending in [node.blocked.pending_pops for node in nodes]:
        assert not pending.log.stamps


@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("has_restarted", [False, True], ids=["idle", "elected"])
def test_pops_keep_their_order_while_the_leader_renews_its_lease(nodes, has_restarted, through):
    nodes.ask(0, "RPUSH {t}q one two three")
    nodes.wait_ms(3000)
    if has_restarted:
        nodes.restart(0)
    else:
        nodes.lose_frames(lambda frame: frame.source == 0)
    popping = [nodes.begin(through, "BLPOP {t}q 0") for _ in range(3)]
    unmute_leader(nodes)
    assert [nodes.finish(one)[1] for one in popping] == [b"one", b"two", b"three"]


def test_a_new_pop_at_a_leader_that_is_cut_off_gets_an_error(nodes):
    nodes.ask(0, "RPUSH {t}q one")
    nodes.wait_ms(3000)
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    popping = nodes.begin(0, "BLPOP {t}q 0")
    nodes.wait_ms(4000)
    assert popping.is_done()
    assert str(nodes.finish(popping)).startswith("NOQUORUM")


@pytest.mark.parametrize("level", ["ONE", "QUORUM"])
def test_a_node_that_restarts_waits_for_its_connections_before_it_undoes_a_pop(nodes, level):
    nodes.ask(0, "RPUSH {t}q first second")
    nodes.lose_frames(lambda frame: frame.target == 0 and (
        frame.kind == "P" or (frame.kind == "Q" and frame.header["status"] >= Message.HELD)))
    assert nodes.ask(1, f"KV.CONSISTENCY WRITE {level}", "BLPOP {t}q 0") == [b"{t}q", b"first"]
    assert nodes[0].blocked.pending_pops.pops
    nodes.restart(0)
    nodes.split([0], [1, 2])
    nodes.wait_ms(500)
    nodes.heal()
    nodes.wait_ms(3000)
    assert not nodes[0].blocked.pending_pops.pops
    assert nodes.ask(0, "LRANGE {t}q 0 -1") == [b"second"]
