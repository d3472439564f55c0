"""Pops of a spread database are undone by their receipt, or plainly where they have none. Node 0 leads."""

from contextlib import closing

import pytest

from cluster.bus.wire import BadFrame
from cluster.placement.keys import stored_key
from cluster.timing import timers
from resp_kv.routing.blocking import pop_job
from resp_kv.routing.blocking.messages import Message, ticket_in
from resp_kv.routing.blocking.pop_log import PopLog
from resp_kv.shell.migration.own_records import migrate_own_records
from tests.resp_kv.faulty import FaultyNodes, nodes
from tests.resp_kv.routing.test_waiting_at_the_leader import assert_at_rest, hang_up, is_message

__all__ = ["nodes"]
QUEUES = [("RPUSH {t}q a b", "BLPOP {t}q 0", "LRANGE {t}q 0 -1"),
          ("RPUSH {t}q a b", "BLMPOP 0 2 {t}none {t}q RIGHT COUNT 2", "LRANGE {t}q 0 -1"),
          ("ZADD {t}q 1 a 2 b", "BZPOPMIN {t}q 0", "ZRANGE {t}q 0 -1")]
OLD_KEY = b"\x40\x04" + bytes(4)
# A pending pop as release 0.3.0 has sent and stored it. It is undone by `LPUSH list element`.
OLD_POP = bytes.fromhex(
    "2a340d0a24310d0a500d0a2436320d0ac25899f65cc085080000000000000000000000000000000000000000000000000000"
    "0000000000000000000000000000d0070000000000006400000000000d0a2431300d0a3003bf0000046c6973740d0a243832"
    "0d0a2a350d0a24310d0a300d0a24330d0a3130300d0a24340d0a353030300d0a24310d0a300d0a24310d0a300d0a2a330d0a"
    "24350d0a4c505553480d0a24340d0a6c6973740d0a24370d0a656c656d656e740d0a0d0a")


def record_frames(nodes, is_lost=lambda frame: False):
    frames = []
    nodes.lose_frames(lambda frame: frames.append(frame) or is_lost(frame))
    return frames


def held_in(frames):
    """Return whether each pop that was announced has a receipt."""
    return {ticket_in(frame.header).has_receipt for frame in frames if is_message(frame, Message.HELD)}


def read_receipts(nodes, pop, lanes):
    """Let the muted leader run so many pops at once, so that its lease covers the receipts of their lanes."""
    is_lost = nodes.is_lost
    popping = [nodes.begin(0, pop) for _ in range(lanes)]
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    for one in popping:
        nodes.finish(one)
    nodes.lost.clear()
    nodes.lose_frames(is_lost)


def is_reply(frame):
    return frame.kind == "Y" and frame.body.startswith((b"*", b"|"))


@pytest.mark.parametrize("push, pop, show", QUEUES)
def test_a_pop_whose_entry_is_dropped_is_not_put_back(nodes, push, pop, show):
    nodes.open_accounts("RPUSH {t}other x")
    nodes.ask(0, push)
    nodes.mute_leader("{t}q", "{t}none")
    read_receipts(nodes, "BLPOP {t}other 0", 1)
    popping = nodes.begin(0, pop)
    assert nodes[0].blocked.pending_pops.pops
    nodes.split([0], [1, 2])
    hang_up(popping.client)
    assert nodes.ask(1, show, "MULTI", show, "DEL {t}q", "EXEC") == [[b"a", b"b"], 1]
    nodes.wait_ms(12_000)
    nodes.heal()
    assert_at_rest(nodes)
    assert nodes.ask(1, show) == []


@pytest.mark.parametrize("push, pop, show", QUEUES)
def test_replicas_that_do_not_hear_each_other_put_a_pop_back_once(nodes, push, pop, show):
    nodes.ask(0, push)
    nodes.lose_frames(lambda frame: is_reply(frame) and frame.target == 1)
    assert not nodes.begin(1, pop).is_done()
    assert nodes.ask(0, show) != [b"a", b"b"]
    nodes.lose_frames(lambda frame: is_message(frame, Message.DELIVERED))
    nodes.lose(1)
    assert_at_rest(nodes, (0, 2))
    assert nodes.ask(0, show) == [b"a", b"b"]


def test_a_witness_remembers_a_delivery_when_the_node_of_the_client_has_died(nodes):
    nodes.ask(0, "RPUSH q a b")
    nodes.lose_frames(lambda frame: is_message(frame, Message.DELIVERED) and frame.target == 2)
    assert nodes.ask(1, "BLPOP q 0") == [b"q", b"a"]
    assert nodes[2].blocked.pending_pops.pops
    nodes.lose_frames()
    nodes.lose(1)
    assert_at_rest(nodes, (0, 2))
    assert nodes.ask(0, "LRANGE q 0 -1") == [b"b"]


@pytest.mark.parametrize("database", [0, 1])
def test_a_replica_stores_a_pop_whose_end_is_overdue(nodes, database):
    """The leader forgets the pop, as after a loss of power. Then the other two nodes restart."""
    select = f"SELECT {database}"
    nodes.ask(0, select, "RPUSH q a b")
    nodes.lose_frames(lambda frame: frame.target == 1 and (
        frame.kind == "Y" or is_message(frame, Message.SERVED)))
    popping = nodes.begin(1, select, "BLPOP q 0")
    [ticket] = nodes[2].blocked.pending_pops.pops
    assert nodes[2].blocked.pending_pops.pops[ticket].stored is None
    nodes[0].blocked.pending_pops.forget(ticket)
    nodes.wait_ms(2 * timers.POP_STORE.near_ms)
    assert not popping.is_done() and nodes.ask(0, select, "LRANGE q 0 -1") == [b"b"]
    nodes.restart(1)
    nodes.restart(2)
    nodes.lose_frames()
    nodes.wait_ms(timers.POP_STORE.near_ms)
    assert_at_rest(nodes)
    assert nodes.ask(0, select, "LRANGE q 0 -1") == [b"a", b"b"]
    env = nodes[2].coordinator.env
    assert not PopLog(env.store, env.clock).recovered


def test_a_pop_that_comes_after_its_ticket_was_given_back_takes_nothing(nodes):
    nodes.ask(0, "RPUSH q a")
    node, words, errors = nodes[0], [b"BLPOP", b"q", b"0"], []
    job = node.router.job_of(nodes.clients[0].connection, node.rig.node.commands[b"blpop"], words)
    job = node.blocked.pending_pops.with_ticket(job, wants_receipt=True)
    node.blocked.pending_pops.abandon(job, None)
    assert_at_rest(nodes)
    node.router.run(job, lambda _, error: errors.append(error))
    nodes.wait_until(lambda: errors)
    assert errors[0].definite and nodes.ask(0, "LRANGE q 0 -1") == [b"a"]


@pytest.mark.sampled
@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("dcs, level, has_receipt", [
    (None, "QUORUM", True), (None, "LOCAL_QUORUM", True), (None, "ALL", True), (None, "SERIAL", True),
    (None, "ONE", False), ("aab", "QUORUM", True), ("aab", "LOCAL_QUORUM", False)])
def test_a_pop_has_a_receipt_if_all_replicas_share_its_log(tmp_path, through, dcs, level, has_receipt):
    with closing(FaultyNodes(tmp_path, dcs=dcs)) as nodes:
        nodes.ask(0, "RPUSH q a b c")
        frames = record_frames(nodes)
        assert nodes.ask(through, f"KV.CONSISTENCY WRITE {level}", "BLPOP q 0") == [b"q", b"a"]
        client = nodes.new_client(through)
        client.run("KV.CONSISTENCY", "WRITE", level)
        client.send("BLPOP", "q", 0, go=False)
        hang_up(client)
        assert_at_rest(nodes)
        assert held_in(frames) == {has_receipt} and all(frame.kind != "P" for frame in frames)
        assert nodes.ask(0, "LRANGE q 0 -1") == [b"b", b"c"]


@pytest.mark.parametrize("through", [0, 1])
def test_a_reply_that_is_too_long_for_a_receipt_goes_without_one(nodes, monkeypatch, through):
    monkeypatch.setattr(pop_job, "RECEIPT_BYTES_MAX", 10)
    nodes.ask(0, "RPUSH q a b")
    frames = record_frames(nodes)
    assert nodes.ask(through, "BLPOP q 0") == [b"q", b"a"]
    assert_at_rest(nodes)
    assert held_in(frames) == {False} and nodes.ask(0, "LRANGE q 0 -1") == [b"b"]


def test_a_pop_goes_without_a_receipt_if_only_its_coordinator_has_lost_the_majority(tmp_path):
    with closing(FaultyNodes(tmp_path, 5, (0, 1, 2))) as nodes:
        for node in nodes:
            node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
            node.whole.hints.bytes_max, node.whole.hints.window_ms = 1 << 20, 60_000
        nodes.ask(0, "RPUSH q a b")
        nodes.split([0, 3, 4], [1, 2, 3, 4])
        assert nodes.ask(3, "BLPOP q 0") == [b"q", b"a"]
        assert not nodes[3].blocked.pending_pops.own.stages


def test_damaged_pops_are_refused(nodes):
    class Command:
        key, flags, level, timeout_ms = stored_key(0, b"q"), 0, 1, 1000

    def encoded(*words):
        row = nodes[0].rig.node.commands[words[0]]
        return nodes[0].router.job_of(nodes.clients[0].connection, row, list(words)).encoded()

    pop, head = encoded(b"blpop", b"q", b"0"), pop_job.HEAD.pack
    for Command.body in (b"p", head(b"p", 1, 1, 1) + encoded(b"lpop", b"q"), head(b"p", 9, 1, 1) + pop,
                         head(b"p", 1, 0, 1) + pop):
        with pytest.raises(BadFrame):
            pop_job.PopJob.decoded(nodes[0].router, Command)


# -- release 0.3.0 --------------------------------------------------------------------------------


def test_a_pop_that_release_0_3_0_has_stored_is_put_back_and_leaves_its_log(nodes):
    env = nodes[0].coordinator.env
    env.store.keep(OLD_KEY, env.clock.stamp(), OLD_POP)
    migrate_own_records(env.store)
    nodes.restart(0)
    nodes.wait_until(lambda: nodes[0].blocked.pending_pops.pops)
    [pop] = nodes[0].blocked.pending_pops.pops.values()
    _, name, *elements = pop.undo.job.args
    assert_at_rest(nodes)
    assert nodes.ask(0, f"SELECT {pop.undo.job.db}", ("LRANGE", name, 0, -1)) == elements
    env = nodes[0].coordinator.env
    assert env.store.fetch(OLD_KEY) == b"" and not PopLog(env.store, env.clock).recovered
