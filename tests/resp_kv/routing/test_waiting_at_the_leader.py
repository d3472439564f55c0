"""Blocked clients of a whole database are served in the entry of the push. Node 0 is the leader."""

from contextlib import closing

import pytest

from cluster.bus.wire import BadFrame
from cluster.placement.databases import numbers_of
from cluster.placement.keys import stored_key
from resp_kv.routing.blocking.at_leader import leader_wait, service
from resp_kv.routing.blocking.messages import RENEW_MS, Message
from tests.resp_kv.faulty import FaultyNodes, nodes
from tests.resp_kv.replicated import parsed

__all__ = ["nodes"]
ONE = "SELECT 1"
LEADER_AND_FOLLOWER = (0, 1)
GROUP = "XREADGROUP GROUP g {} COUNT 1 BLOCK 0 STREAMS s >"
POPS = [("BLPOP q 0", "RPUSH q a", [b"q", b"a"], "LLEN q"),
        ("BZPOPMIN q 0", "ZADD q 1 a", [b"q", b"a", b"1"], "ZCARD q")]


def connect(nodes, number):
    client = nodes.new_client(number)
    client.run("SELECT", 1)
    return client


def block(nodes, through, line):
    client = connect(nodes, through) if isinstance(through, int) else through
    assert client.pipeline(line) == []
    nodes.wait_until(lambda: all(wait.job is None for wait in client.node.blocked.origin.waits.values()))
    return client


def heard(client):
    return parsed(client.output())


def hang_up(client):
    client.close()
    client.node.rig.node.waiting.remove(client.connection)


def restart(nodes, number):
    nodes.restart(number)
    nodes[number].rig.node.keyspaces[1].database = nodes[2].rig.node.keyspaces[1].database


def is_message(frame, message):
    return frame.kind == "Q" and frame.header["status"] == message


def assert_at_rest(nodes, numbers=range(3)):
    def is_clean(origin):
        return not (origin.waits or origin.pending_pops.pops or origin.pending_pops.own.stages
                    or origin.queues.waiters or origin.queues.awaited)

    nodes.wait_until(lambda: all(is_clean(nodes[number].blocked.origin) for number in numbers))


# -- one order ------------------------------------------------------------------------------------

@pytest.mark.parametrize("number", LEADER_AND_FOLLOWER)
def test_each_command_is_served_before_the_next_one_runs(nodes, number):
    nodes.ask(0, ONE, "XGROUP CREATE s g $ MKSTREAM")
    entry = [b"s", [[b"5-1", [b"f", b"v"]]]]
    for waits, gives, gets, looks, sees in [
            ("BLPOP q 0", "RPUSH q a", [b"q", b"a"], "RPOP q", None),
            ("BRPOP p q 0", "RPUSH q a b", [b"q", b"b"], "RPOP q 2", [b"a"]),
            ("BLMPOP 0 1 q LEFT COUNT 5", "RPUSH q a b", [b"q", [b"a", b"b"]], "EXISTS q", 0),
            ("BLMOVE q p LEFT RIGHT 0", "RPUSH q a", b"a", "LPOP p", b"a"),
            ("BRPOPLPUSH q q 0", "RPUSH q a b", b"b", "LPOP q 2", [b"b", b"a"]),
            ("BZPOPMAX q 0", "ZADD q 1 a", [b"q", b"a", b"1"], "ZPOPMIN q", []),
            ("BZMPOP 0 1 q MIN", "ZADD q 1 a", [b"q", [[b"a", b"1"]]], "EXISTS q", 0),
            (GROUP.format("c"), "XADD s 5-1 f v", [entry], "XREADGROUP GROUP g d STREAMS s >", None),
            ("XREAD BLOCK 0 STREAMS s $", "XADD s 6-1 f v", [[b"s", [[b"6-1", [b"f", b"v"]]]]], "DEL s", 1)]:
        client = block(nodes, number, waits)
        assert nodes.ask(2, ONE, gives, looks) == sees
        assert heard(client) == [gets]
    assert_at_rest(nodes)


def test_a_transaction_ends_before_anybody_is_served(nodes):
    workers = [block(nodes, number, "BLPOP high low 0") for number in (1, 2)]
    assert nodes.ask(0, ONE, "MULTI", "RPUSH high 1 2", "RPUSH low 3", "LLEN high", "EXEC") == [2, 1, 2]
    assert [heard(worker) for worker in workers] == [[[b"high", b"1"]], [[b"high", b"2"]]]


@pytest.mark.parametrize("before", [["RPUSH low 0"], ["RPUSH low 0", "DEL high low"]])
@pytest.mark.parametrize("first", ["high", "low"])
def test_earlier_commands_of_a_batch_do_not_change_which_key_was_filled_first(nodes, before, first):
    workers = [block(nodes, number, "BLPOP high low 0") for number in (1, 2)]
    nodes.ask(0, ONE, *before, "MULTI", f"RPUSH {first} 1", "RPUSH low 2", "RPUSH high 3", "EXEC")
    assert [heard(worker) for worker in workers] == [[[b"low", b"0"]], [[first.encode(), b"1"]]]


def test_a_pop_behind_a_transaction_or_a_script_does_not_overtake(nodes):
    worker = block(nodes, 1, "BLPOP q 0")
    assert nodes.ask(2, ONE, "MULTI", "RPUSH q a", "EXEC", "RPOP q") is None
    assert heard(worker) == [[b"q", b"a"]]
    block(nodes, worker, "BLPOP q 0")
    assert nodes.ask(2, ONE, ("EVAL", "redis.call('RPUSH', 'q', 'b') return error('x')", 0), "RPOP q") is None
    assert heard(worker) == [[b"q", b"b"]]


def test_clients_of_all_nodes_are_served_in_order_and_in_one_entry(nodes):
    lines = ["BLPOP q 0", "BLPOP other q 0", "BLMOVE q next LEFT LEFT 0"] * 2
    workers = [block(nodes, number * 2 % 3, line) for number, line in enumerate(lines)]
    second = block(nodes, 1, "BLPOP next 0")
    [leader] = nodes[0].blocked.origin.queues.terms
    complete = leader.complete
    nodes.ask(0, ONE, "RPUSH q 0 1 2 3 4")
    assert [heard(worker) for worker in workers] == [
        [[b"q", b"0"]], [[b"q", b"1"]], [b"2"], [[b"q", b"3"]], [[b"q", b"4"]], []]
    assert heard(second) == [[b"next", b"2"]] and leader.complete == complete + 1


def test_a_large_stream_serves_after_each_entry(nodes):
    nodes.ask(0, ONE, *["XADD s * f v"] * 100, "XGROUP CREATE s g $")
    workers = [block(nodes, number, GROUP.format(number)) for number in range(3)]
    assert nodes.ask(0, ONE, "XADD s * f 0", "XADD s * f 1", "XREADGROUP GROUP g d STREAMS s >") is None
    assert [[reply[0][1][0][1] for reply in heard(one)] for one in workers] == [
        [[b"f", b"0"]], [[b"f", b"1"]], []]
    nodes.ask(1, ONE, "XGROUP DESTROY s g")
    assert str(heard(workers[2])[0]).startswith("NOGROUP")


@pytest.mark.parametrize("number", LEADER_AND_FOLLOWER)
def test_a_worker_waits_again_without_a_job_only_while_its_keys_are_empty(nodes, number, monkeypatch):
    nodes.wait_ms(50)
    worker = block(nodes, number, "BLPOP p q 1")
    with monkeypatch.context() as patch:
        patch.setattr(leader_wait, "WaitJob", None)
        nodes.wait_ms(1000)
        assert heard(worker) == [None]
        assert worker.pipeline("BLPOP q p 1") == []
    nodes.ask(2, ONE, "RPUSH q a b")
    assert heard(worker) == [[b"q", b"a"]]
    assert worker.pipeline("BLPOP p q 1") == [[b"q", b"b"]]
    nodes.ask(2, ONE, "SET p text")
    assert str(worker.pipeline("BLPOP p q 1")[0]).startswith("WRONGTYPE")


def test_the_pops_of_busy_workers_share_entries(nodes):
    nodes.wait_ms(50)
    workers = [block(nodes, 1, "BLPOP q 0") for _ in range(10)]
    nodes.ask(0, ONE, ("RPUSH", "q", *range(20)))
    assert [len(heard(worker)) for worker in workers] == [1] * 10
    [leader] = nodes[0].blocked.origin.queues.terms
    complete = leader.complete
    for worker in workers:
        worker.send("BLPOP", "q", 0, go=False)
    assert [heard(worker) for worker in workers] == [[[b"q", b"%d" % number]] for number in range(10, 20)]
    assert leader.complete <= complete + 2
    nodes.ask(0, ONE, "RPUSH q a")
    nodes.ask(0, ONE, "SET q text")
    assert str(workers[0].pipeline("BLPOP q 0")[0]).startswith("WRONGTYPE")


@pytest.mark.parametrize("fill", [
    ("RPUSH p a", "RENAME p q"), ("RPUSH p a", "COPY p q"), ("SELECT 0", "RPUSH q a", "COPY q q DB 1"),
    ("KV.CONSISTENCY WRITE ONE", "RPUSH q a"), ("SET q text", "FLUSHDB", "RPUSH q a")])
def test_whatever_fills_the_key_wakes(nodes, fill):
    worker = block(nodes, 1, "BLPOP q 0")
    nodes.ask(2, ONE, *fill)
    nodes.wait_ms(100)
    assert heard(worker) == [[b"q", b"a"]]


def test_a_flush_ends_the_wait_of_a_consumer(nodes):
    nodes.ask(0, ONE, "XGROUP CREATE s g $ MKSTREAM")
    worker = block(nodes, 1, GROUP.format("c"))
    nodes.ask(2, ONE, "FLUSHDB")
    nodes.wait_ms(100)
    assert str(heard(worker)[0]).startswith("NOGROUP")


def test_a_destination_of_another_type_fails_only_its_own_client(nodes):
    nodes.ask(0, ONE, "SET text v")
    first, second = block(nodes, 1, "BRPOPLPUSH q text 0"), block(nodes, 2, "BRPOPLPUSH q list 0")
    assert nodes.ask(0, ONE, "RPUSH q a") == 1
    assert str(heard(first)[0]).startswith("WRONGTYPE") and heard(second) == [b"a"]
    assert_at_rest(nodes)


def test_long_replies_are_spread_over_entries(nodes, monkeypatch):
    monkeypatch.setattr(service, "REPLY_BYTES_MAX", 10)
    workers = [block(nodes, number, "BLPOP q 0") for number in range(3)]
    nodes.ask(0, ONE, "RPUSH q 0 1 2")
    nodes.wait_ms(100)
    assert [heard(worker) for worker in workers] == [[[b"q", b"%d" % number]] for number in range(3)]


# -- other ends -----------------------------------------------------------------------------------

@pytest.mark.parametrize("number", LEADER_AND_FOLLOWER)
@pytest.mark.parametrize("line", ["BLPOP q {}", "BLMOVE q p LEFT LEFT {}"])
def test_a_client_that_has_stopped_waiting_takes_nothing(nodes, number, line):
    timed, unblocked, gone, denied = [connect(nodes, number) for _ in range(4)]
    users = nodes[number].rig.node.users
    users.change(b"worker", [b"on", b"nopass", b"~*", b"+@all"])
    denied.run("AUTH", "worker", "any")
    block(nodes, timed, line.format(0.1))
    for client in unblocked, gone, denied:
        block(nodes, client, line.format(0))
    nodes.wait_ms(100)
    assert nodes.ask(number, f"CLIENT UNBLOCK {unblocked.connection.id} ERROR") == 1
    hang_up(gone)
    users.change(b"worker", [b"resetkeys"])
    assert heard(timed) == [None] and str(heard(unblocked)[0]).startswith("UNBLOCKED")
    assert nodes.ask(0, ONE, "RPUSH q a", "LLEN q") == 1
    assert denied.output().startswith(b"-NOPERM")
    assert_at_rest(nodes)


@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize(("waits", "gives", "shows", "left"), [
    ("BLMPOP 0 1 q RIGHT COUNT 2", "RPUSH q a b c", "LRANGE q 0 -1", [b"a", b"b", b"c"]),
    ("BZMPOP 0 1 q MIN COUNT 2", "ZADD q 1.5 a inf b", "ZMSCORE q a b", [b"1.5", b"inf"])])
def test_what_was_popped_for_a_client_that_has_just_left_comes_back(nodes, resp, waits, gives, shows, left):
    worker = connect(nodes, 1)
    worker.send("HELLO", resp)
    block(nodes, worker, waits)
    nodes.lose_frames(lambda frame: is_message(frame, Message.SERVED))
    nodes.ask(0, ONE, gives)
    hang_up(worker)
    assert_at_rest(nodes)
    assert nodes.ask(0, ONE, shows) == left


# -- faults ---------------------------------------------------------------------------------------

@pytest.mark.parametrize(("waits", "gives", "gets", "counts"), [
    *POPS, ("BLMOVE q p LEFT LEFT 0", "RPUSH q a", b"a", "LLEN q")])
def test_the_reply_outlives_its_leader_and_is_given_once(nodes, waits, gives, gets, counts):
    worker = block(nodes, 1, waits)
    nodes.lose_frames(lambda frame: is_message(frame, Message.SERVED))
    nodes.ask(0, ONE, gives)
    nodes.split([0], [1, 2])
    nodes.wait_ms(2000)
    assert heard(worker) == [gets]
    restart(nodes, 0)
    nodes.heal()
    assert_at_rest(nodes)
    assert nodes.ask(2, ONE, counts) == 0


def test_clients_keep_their_order_under_the_next_leader(nodes):
    workers = []
    for number in (2, 1, 2, 1):
        workers.append(block(nodes, number, "BLPOP q 0"))
        nodes.wait_ms(50)
    nodes.split([0], [1, 2])
    nodes.wait_ms(2000)
    assert nodes.ask(1, ONE, "RPUSH q 0 1 2 3", "LLEN q") == 0
    assert [heard(worker) for worker in workers] == [[[b"q", b"%d" % number]] for number in range(4)]


@pytest.mark.parametrize("number", LEADER_AND_FOLLOWER)
def test_nothing_of_a_dropped_entry_is_delivered_or_put_back(nodes, number):
    worker = block(nodes, number, "BLPOP q 0")
    nodes.ask(0, ONE, "SET paid 0")
    nodes.lose_frames(lambda frame: frame.source == 0 and frame.kind == "a")
    paying = nodes.begin(0, ONE, "MULTI", "SET paid 1", "RPUSH q a", "EXEC")
    nodes.split([0], [1, 2])
    assert nodes.ask(1, ONE, "INCR other") == 1
    nodes.finish(paying)
    nodes.heal()
    nodes.wait_ms(2000)
    assert heard(worker) == []
    hang_up(worker)
    assert_at_rest(nodes)
    assert nodes.ask(1, ONE, "MULTI", "GET paid", "LLEN q", "EXEC") == [b"0", 0]


@pytest.mark.parametrize("has_restarted", [False, True])
@pytest.mark.parametrize(("waits", "gives", "gets", "counts"), POPS)
def test_an_element_returns_if_the_node_of_its_client_dies(nodes, has_restarted, waits, gives, gets, counts):
    block(nodes, 1, waits)
    nodes.wait_ms(50)
    following = block(nodes, 2, waits)
    nodes.lose_frames(lambda frame: is_message(frame, Message.SERVED) and frame.target == 1)
    nodes.ask(0, ONE, gives)
    if has_restarted:
        restart(nodes, 1)
    else:
        nodes.lose(1)
    assert_at_rest(nodes, (0, 2))
    assert heard(following) == [gets] and nodes.ask(0, ONE, counts) == 0


@pytest.fixture
def five(tmp_path):
    """Nodes 0 to 2 hold the data, and the others may stand in."""
    with closing(FaultyNodes(tmp_path, 5, (0, 1, 2))) as made:
        for node in made:
            node.rig.node.keyspaces[1].database = numbers_of([1], 1)[1]
            node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_whole = True
            node.coordinator.defaults.sloppy_spread = True
            node.whole.hints.bytes_max, node.whole.hints.window_ms = 1 << 20, 60_000
        yield made


def test_a_client_follows_its_database_to_other_nodes(five):
    workers = [block(five, number, "BLPOP q 0") for number in (0, 4)]
    five.move((3, 1, 2))
    five.wait_ms(200)
    assert five.ask(1, ONE, "RPUSH q a b", "LLEN q") == 0
    assert sorted(heard(worker)[0][1] for worker in workers) == [b"a", b"b"]


def test_a_push_through_fallbacks_wakes(five):
    worker = block(five, 3, "BLPOP q 0")
    five.split([0, 3, 4], [1, 2])
    five.wait_ms(200)
    assert five.ask(4, ONE, "RPUSH q a") == 1
    five.wait_ms(200)
    assert heard(worker) == [[b"q", b"a"]]
    five.heal()
    assert_at_rest(five, range(5))


def test_a_client_waits_through_a_lost_quorum(nodes):
    pop, timed = block(nodes, 1, "BLPOP q 0"), block(nodes, 1, "BLPOP q 1")
    move = block(nodes, 1, "BLMOVE q p LEFT LEFT 1")
    nodes.split([0], [1], [2])
    nodes.wait_ms(4000)
    assert heard(timed) == [None] and str(heard(move)[0]).startswith("TIMEOUT")
    assert str(nodes.ask(1, ONE, "BLPOP q 0")).startswith("NOQUORUM")
    nodes.heal()
    nodes.wait_ms(1000)
    assert nodes.ask(0, ONE, "RPUSH q a b", "LLEN q") == 1 and heard(pop) == [[b"q", b"a"]]
    assert_at_rest(nodes)


@pytest.mark.parametrize("number", LEADER_AND_FOLLOWER)
def test_a_run_that_has_to_read_more_serves_its_clients_once(nodes, number):
    nodes.ask(0, ONE, "RPUSH cold old")
    first, second = block(nodes, number, "BLPOP q 0"), block(nodes, number, "BLMOVE q cold LEFT LEFT 0")
    nodes.wait_ms(3000)                  # the read lease ends
    nodes[0].engine.flush()
    nodes[0].engine.run_steps(*nodes[0].whole.garbage())
    assert nodes.ask(2, ONE, "RPUSH q a b c", "LRANGE cold 0 -1") == [b"b", b"old"]
    assert (heard(first), heard(second)) == ([[b"q", b"a"]], [b"b"])
    assert_at_rest(nodes)


def test_events_of_the_pop_follow_those_of_the_push(nodes):
    listener = nodes.new_client(0)
    nodes[0].rig.node.observers.choose_events("Klg")
    listener.send("PSUBSCRIBE", "__keyspace@1__:*")
    block(nodes, 1, "BLPOP q 0")
    nodes.ask(0, ONE, "RPUSH q a")
    assert [message[-1] for message in heard(listener)] == [b"rpush", b"lpop", b"del"]


@pytest.mark.parametrize("lost", [Message.JOIN, Message.SERVED, Message.DELIVERED])
def test_a_lost_message_costs_only_time(nodes, lost):
    nodes.wait_ms(50)
    block(nodes, 1, "BLPOP q 0.05")
    nodes.wait_ms(50)
    nodes.lose_frames(lambda frame: is_message(frame, lost))
    worker = block(nodes, 1, "BLPOP q 0")
    nodes.ask(0, ONE, "RPUSH q a")
    nodes.wait_ms(RENEW_MS)
    assert nodes.lost and heard(worker) == [[b"q", b"a"]]
    nodes.lose_frames()
    assert_at_rest(nodes)
    assert nodes.ask(0, ONE, "LLEN q") == 0


def test_a_join_that_comes_twice_is_not_refused_after_it_was_served(nodes):
    """Its node would take the ticket for unused, and not give back what a client that has gone has popped."""
    nodes.wait_ms(50)
    block(nodes, 1, "BLPOP q 0.05")
    nodes.wait_ms(50)
    nodes.lose_frames(lambda frame: is_message(frame, Message.JOIN) or is_message(frame, Message.SERVED))
    worker = block(nodes, 1, "BLPOP q 0")
    nodes.deliver_late(joins := list(nodes.lost))
    nodes.ask(0, ONE, "RPUSH q a")
    assert joins and nodes.ask(0, ONE, "LLEN q") == 0
    nodes.lose_frames(lambda frame: is_message(frame, Message.WITHDRAW))
    hang_up(worker)
    nodes.deliver_late(joins)
    nodes.lose_frames()
    assert_at_rest(nodes)
    assert nodes.ask(0, ONE, "LRANGE q 0 -1") == [b"a"]


@pytest.mark.parametrize(("status", "member", "body"), [
    (99, 1, b""), (Message.ASK, 9, b""), (Message.RENEW, 1, b"odd"), (Message.JOIN, 1, b"junk"),
    (Message.JOIN, 1, b"*2\r\n$3\r\nDEL\r\n$1\r\nq\r\n")])
def test_damaged_messages_are_refused(nodes, status, member, body):
    header = {"status": status, "member": member, "actor": 1, "request": 1}
    with pytest.raises(BadFrame):
        nodes[0].blocked.receive(1, "Q", header, stored_key(0, b"q"), body)


def test_a_command_that_others_follow_is_attempted(nodes):
    """Otherwise they would be dropped if its client left now, even though there is an element."""
    block(nodes, 1, "BLPOP q 0")
    waiting = nodes[1].rig.node.waiting
    for behind, is_attempted in (b"", False), (b"INCR n\r\n", True):
        client = connect(nodes, 1)
        client.raw(b"BLPOP q 0\r\n" + behind, go=False)
        assert waiting.is_first_attempt(client.connection) == is_attempted
