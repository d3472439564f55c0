"""Clients that wait for the same keys share a registration, and are still served as on one server."""

import pytest

from cluster.bus.wire import split_frame
from cluster.quorum.outcome import LEADER_CHANGES
from resp_kv.routing.blocking.wait_group import EMPTY_POPS
from tests.resp_kv.replicated import nodes, parsed
from tests.resp_kv.routing.test_blocking import heard

__all__ = ["nodes"]
QUEUES = [f"queue:{number}" for number in range(20)]


def block(nodes, number, *words):
    client = nodes.new_client(number)
    assert client.send(*words) == b""
    nodes.pass_ms(2)
    return client


def idle_workers(nodes, number, keys=QUEUES, timeout=0):
    nodes.pass_ms(2)                               # the first tick notes the live members
    return [block(nodes, number, "BRPOP", *keys, timeout) for _ in range(EMPTY_POPS)]


def test_idle_workers_come_and_go_without_a_message(nodes, monkeypatch):
    workers, frames, deliver = idle_workers(nodes, 1, timeout=1), [], nodes.deliver
    monkeypatch.setattr(nodes, "deliver", lambda *sent: (frames.append(split_frame(sent[2])), deliver(*sent)))
    activity = nodes[1].rig.node.activity
    for _ in range(3):
        nodes.pass_ms(1000)
        for worker in workers:
            assert heard(worker) == [None] and worker.send("BRPOP", *reversed(QUEUES), 1) == b""
    kinds = ["probe" if kind == "X" and not body else kind for _, kind, _, _, body in frames]
    assert kinds.count("probe") == 3               # one for each tick, however many workers and keys
    assert not set(kinds) & {"Q", "R", "X"} and nodes[1].rig.node.activity == activity
    nodes.clients[0].run("RPUSH", QUEUES[7], "job")
    assert [heard(worker) for worker in workers] == [[[b"queue:7", b"job"]], [], []]


def test_a_served_worker_waits_again_without_a_pop_and_a_backlog_reaches_all(nodes):
    workers = idle_workers(nodes, 1, ["q"])
    nodes.clients[0].run("RPUSH", "q", "job")
    assert heard(workers[0]) == [[b"q", b"job"]] and workers[0].send("BRPOP", "q", 0, go=False) == b""
    assert not nodes.queue
    nodes.clients[0].run("LPUSH", "q", *range(5))
    assert [heard(worker)[0][1] for worker in workers] == [b"2", b"0", b"1"]
    assert workers[0].run("BRPOP", "q", 0) == [b"q", b"3"]


def test_a_new_command_is_refused_while_others_wait_for_a_key_of_another_type(nodes):
    idle_workers(nodes, 1, ["q"])
    nodes.clients[0].run("SET", "q", "text")
    assert str(nodes.new_client(1).run("BRPOP", "q", 0)).startswith("WRONGTYPE")


def test_the_order_between_nodes_holds_after_time_outs(nodes):
    early = block(nodes, 1, "BLPOP", "q", 1)
    clients = [block(nodes, number, "BLPOP", "q", 0) for number in (2, 2, 1, 0, 0, 1)]
    nodes.pass_ms(1000)
    assert heard(early) == [None]
    for number, client in enumerate(clients):
        nodes.clients[0].run("RPUSH", "q", number)
        assert heard(client) == [[b"q", b"%d" % number]]


@pytest.mark.parametrize(("writes", "reply"), [
    (["RPUSH {q}low 1", "RPUSH {q}high 2"], "[b'{q}high', b'2']"), (["SET {q}high text"], "WRONGTYPE")])
def test_a_command_that_skips_its_pop_sees_what_was_written_before(nodes, monkeypatch, writes, reply):
    keys = ["{q}high", "{q}low"]
    idle_workers(nodes, 1, keys, timeout=1)
    nodes.pass_ms(1000)
    slow, receive = [], nodes[1].blocked.receive   # notifications are slower than the command
    for letter in "QS":
        monkeypatch.setitem(nodes[1].member.handlers, letter, lambda *frame: slow.append(frame))
    assert len(nodes.clients[0].pipeline(*writes)) == len(writes)
    late = block(nodes, 1, "BRPOP", *keys, 0)
    monkeypatch.undo()
    assert slow and heard(late) == []
    for frame in slow:
        receive(*frame)
    assert str(heard(late)[0]).startswith(reply)


def test_a_later_write_of_another_type_leaves_it_waiting(nodes):
    idle_workers(nodes, 1, ["q"], timeout=1)
    client = block(nodes, 1, "BRPOP", "q", 0)
    nodes.pass_ms(1000)
    assert nodes.clients[0].pipeline("SET q text") == [b"OK"] and heard(client) == []
    assert nodes.clients[0].pipeline("DEL q", "RPUSH q 1") == [1, 1] and heard(client) == [[b"q", b"1"]]


def test_a_command_that_others_follow_tries_its_keys(nodes):
    """Otherwise they would be dropped if its client left now, even though there is an element."""
    idle_workers(nodes, 1, ["q"])
    waiting = nodes[1].rig.node.waiting
    for behind, is_tried in (b"", False), (b"INCR n\r\n", True):
        client = nodes.new_client(1)
        client.raw(b"BRPOP q 0\r\n" + behind, go=False)
        assert waiting.is_first_attempt(client.connection) == is_tried


def test_a_short_wait_asks_the_coordinator(nodes):
    idle_workers(nodes, 1, ["q"])
    client = nodes.new_client(1)
    client.send("BRPOP", "q", "0.5", go=False)
    assert not client.node.rig.node.waiting.waiters[client.connection].blocked.skipped_pop


def test_a_node_without_a_quorum_says_so_to_idle_workers(nodes):
    idle_workers(nodes, 1, ["q"])
    nodes.lose(0)
    nodes.lose(2)
    nodes.pass_ms(100)
    assert isinstance(nodes.new_client(1).run_patiently("BRPOP", "q", 0), Exception)


def test_a_new_command_waits_for_a_change_of_leader(nodes):
    client, router = nodes.clients[1], nodes[1].router
    client.run("RPUSH", "q", "job")

    def refuse_once(job, then):
        del router.run, router.run_unlocked
        then(None, LEADER_CHANGES)

    router.run = router.run_unlocked = refuse_once
    client.send("BRPOP", "q", "0")
    for _ in range(10):
        nodes.pass_ms(200)
    assert parsed(client.output()) == [[b"q", b"job"]] and "run" not in vars(router)


@pytest.mark.parametrize("end", ["DEL s", "FLUSHDB"])
def test_the_consumers_of_a_group_wait_as_one(nodes, end):
    giver = nodes.clients[0]
    giver.run("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
    clients = [nodes.new_client(1) for _ in range(5)]
    for number, client in enumerate(clients):
        client.send("XREADGROUP", "GROUP", "g", number, "COUNT", 1, "BLOCK", 0, "STREAMS", "s", ">")
    assert len(nodes[1].blocked.groups) == 1
    giver.pipeline("MULTI", "XADD s 1-1 f v", "XADD s 2-1 f v", "EXEC")
    assert [b"-1" in client.output() for client in clients] == [True, True, False, False, False]
    giver.run(*end.split())
    assert all(client.output().startswith(b"-NOGROUP") for client in clients[2:])
