"""Blocking commands on a cluster: clients of all nodes wait for the same keys; each element reaches one."""

import random

import pytest

from cluster.bus.wire import BadFrame
from cluster.placement.keys import stored_key
from cluster.timing import timers
from resp_kv.commands.table import row_of
from resp_kv.routing.blocking import key_queues as queues
from resp_kv.routing.blocking.messages import HELD_MS
from resp_kv.routing.blocking.waiters import RENEW_MS
from tests.resp_kv.large import repair
from tests.resp_kv.replicated import Replicated, nodes, parsed
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.test_two_sides import cut
from tests.sizes import seeds

__all__ = ["nodes"]
NUMBERS = range(3)
ELSEWHERE = [b"%d" % number for number in range(40)]        # keys of many slots


@pytest.fixture
def spread(tmp_path):
    """Each node runs the commands of a third of the keys."""
    made = Replicated(tmp_path, 3, [[(partition + i) % 3 for i in NUMBERS] for partition in range(16)])
    yield made
    made.close()


def heard(client):
    """The replies that have come since the last time."""
    return parsed(client.output())


# -- one client -----------------------------------------------------------------------------------

@pytest.mark.sampled
@pytest.mark.parametrize("number", NUMBERS)
@pytest.mark.parametrize(("waits", "gives", "gets", "leaves"), [
    ("BLPOP q 0", "RPUSH q 1 2", [b"q", b"1"], 1),
    ("BRPOP q 0", "RPUSH q 1 2", [b"q", b"2"], 1),
    ("BLMPOP 0 1 q LEFT COUNT 5", "RPUSH q 1 2", [b"q", [b"1", b"2"]], 0),
    ("BLMOVE q p LEFT RIGHT 0", "RPUSH q 1 2", b"1", 1),
    ("BRPOPLPUSH q p 0", "RPUSH q 1 2", b"2", 1),
    ("BZPOPMIN q 0", "ZADD q 1 a 2 b", [b"q", b"a", b"1"], 1),
    ("BZPOPMAX q 0", "ZADD q 1 a 2 b", [b"q", b"b", b"2"], 1),
    ("BZMPOP 0 1 q MAX", "ZADD q 1 a 2 b", [b"q", [[b"b", b"2"]]], 1),
    ("XREAD BLOCK 0 STREAMS q $", "XADD q 5-1 f v", [[b"q", [[b"5-1", [b"f", b"v"]]]]], 1),
])
def test_it_waits_until_somebody_gives(nodes, number, waits, gives, gets, leaves):
    waits, gives = waits.replace(" q", " {k}q").replace(" p ", " {k}p "), gives.replace(" q", " {k}q")
    client, giver = nodes.clients[number], nodes.clients[(number + 1) % 3]
    assert client.send(*waits.split()) == b""
    nodes.pass_ms(100)
    giver.run(*gives.split())
    expected = str(gets).replace("b'q'", "b'{k}q'")
    assert str(heard(client)[0]) == expected
    size = {"L": "LLEN", "R": "LLEN", "Z": "ZCARD", "X": "XLEN"}[gives[0]]
    assert giver.run(size, "{k}q") == leaves
    assert client.run("PING") == b"PONG" and nodes[0].blocked.queues.keys == {}


@pytest.mark.parametrize("number", NUMBERS)
def test_what_is_there_is_taken_at_once(nodes, number):
    client = nodes.clients[number]
    assert client.pipeline("RPUSH l 1 2", "BLPOP l 0", "BRPOP none l 0", "EXISTS l") == [
        2, [b"l", b"1"], [b"l", b"2"], 0]
    client.run("XADD", "s", "1-1", "f", "v")
    assert client.run("XREAD", "BLOCK", "0", "STREAMS", "s", "0") == [[b"s", [[b"1-1", [b"f", b"v"]]]]]
    assert client.run("XGROUP", "CREATE", "s", "g", "0") == b"OK"
    assert client.run("XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s", ">") == [
        [b"s", [[b"1-1", [b"f", b"v"]]]]]


@pytest.mark.parametrize("number", NUMBERS)
def test_the_time_has_an_end(nodes, number):
    client = nodes.clients[number]
    assert client.send("BLPOP", "a", "1") == b""
    nodes.pass_ms(500)
    assert heard(client) == []
    nodes.pass_ms(600)
    assert heard(client) == [None]
    assert nodes.clients[0].run("RPUSH", "a", "1") == 1 and nodes.clients[0].run("LLEN", "a") == 1
    nodes.pass_ms(200)
    assert [len(node.blocked.groups) for node in nodes] == [0] * 3


def test_somebody_ends_it(nodes):
    client, other = nodes.clients[1], nodes.new_client(1)
    client.send("BLPOP", "a", "0")
    assert other.run("CLIENT", "UNBLOCK", client.connection.id, "ERROR") == 1
    assert str(heard(client)[0]).startswith("UNBLOCKED ")
    client.send("BLPOP", "a", "0")
    assert other.run("CLIENT", "UNBLOCK", client.connection.id) == 1 and heard(client) == [None]


def test_words_that_make_no_sense_are_refused_at_once(nodes):
    client = nodes.clients[0]
    assert "timeout is negative" in str(client.run("BLPOP", "a", "-1"))
    assert "timeout is not a float" in str(client.run("BLPOP", "a", "x"))
    client.run("SET", "a", "1")
    assert str(client.run("BLPOP", "a", "0")).startswith("WRONGTYPE")


def test_in_a_transaction_nothing_waits(nodes):
    client = nodes.clients[1]
    assert client.pipeline("MULTI", "BLPOP a 0", "EXEC")[-1] == [None]


# -- several --------------------------------------------------------------------------------------

def test_who_has_waited_longest_is_first(nodes):
    clients = [nodes.new_client(number % 3) for number in range(6)]
    for client in clients:
        client.send("BLPOP", "q", "0")
        nodes.pass_ms(10)
    for number, client in enumerate(clients):
        assert nodes.clients[(number + 1) % 3].run("RPUSH", "q", number) == 1
        assert heard(client) == [[b"q", b"%d" % number]]
    assert nodes.clients[0].run("EXISTS", "q") == 0


def test_one_push_serves_many(nodes):
    clients = [nodes.new_client(number % 3) for number in range(6)]
    for client in clients:
        client.send("BLPOP", "q", "0")
    nodes.clients[0].run("RPUSH", "q", *range(8))
    nodes.pass_ms(100)
    assert sorted(int(heard(client)[0][1]) for client in clients) == list(range(6))
    assert nodes.clients[1].run("LRANGE", "q", 0, -1) == [b"6", b"7"]


def test_all_who_read_are_told(nodes):
    clients = [nodes.new_client(number % 3) for number in range(6)]
    for client in clients:
        client.send("XREAD", "BLOCK", "0", "STREAMS", "s", "$")
    nodes.clients[0].run("XADD", "s", "5-1", "f", "v")
    nodes.pass_ms(100)
    assert [heard(client) for client in clients] == [[[[b"s", [[b"5-1", [b"f", b"v"]]]]]]] * 6


def test_consumers_of_a_group_share(nodes):
    nodes.clients[0].run("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
    clients = [nodes.new_client(number % 3) for number in range(3)]
    for number, client in enumerate(clients):
        client.send("XREADGROUP", "GROUP", "g", number, "BLOCK", "0", "COUNT", "1", "STREAMS", "s", ">")
    for number in range(3):
        nodes.clients[number].run("XADD", "s", f"{number + 1}-1", "f", "v")
        nodes.pass_ms(100)
    assert sorted(heard(client)[0][0][1][0][0] for client in clients) == [b"1-1", b"2-1", b"3-1"]


def test_consumers_hear_that_their_group_is_gone(nodes):
    nodes.clients[0].run("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
    client = nodes.clients[1]
    client.send("XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s", ">")
    nodes.clients[0].run("DEL", "s")
    nodes.pass_ms(100)
    assert isinstance(heard(client)[0], ReplyError)


@pytest.mark.slow
@pytest.mark.parametrize("number", NUMBERS)
def test_keys_of_many_slots(spread, number):
    client, giver = spread.clients[number], spread.clients[number - 1]
    for key in ELSEWHERE[:10]:
        client.send("BLPOP", *ELSEWHERE, "0")
        giver.run("RPUSH", key, "x")
        spread.pass_ms(100)
        assert heard(client) == [[key, b"x"]] and giver.run("EXISTS", key) == 0
    assert giver.run("MSET", *[word for key in ELSEWHERE for word in (key, "1")]) == b"OK"
    assert client.run("DEL", *ELSEWHERE) == len(ELSEWHERE)
    giver.run("RPUSH", ELSEWHERE[7], "7")
    giver.run("RPUSH", ELSEWHERE[3], "3")
    assert client.run("BLPOP", *ELSEWHERE, "0") == [ELSEWHERE[3], b"3"]
    assert client.run("BLMOVE", ELSEWHERE[7], ELSEWHERE[3], "LEFT", "LEFT", "0") == b"7"


def test_streams_of_many_slots(spread):
    client = spread.clients[0]
    client.send("XREAD", "BLOCK", "0", "STREAMS", *ELSEWHERE, *["$"] * len(ELSEWHERE))
    spread.clients[1].run("XADD", ELSEWHERE[9], "5-1", "f", "v")
    spread.pass_ms(100)
    assert heard(client) == [[[ELSEWHERE[9], [[b"5-1", [b"f", b"v"]]]]]]


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(3))
def test_every_element_reaches_one_client(spread, seed):
    rng = random.Random(seed)
    names = [b"a", b"b", b"c"]
    clients = [spread.new_client(number % 3) for number in range(9)]
    got, given, waiting = [], 0, set()
    for _ in range(400):
        client = rng.choice(clients)
        if client not in waiting and rng.random() < 0.5:
            text = client.send(rng.choice(["BLPOP", "BRPOP"]), *rng.sample(names, rng.randint(1, 3)), "0",
                               go=rng.random() < 0.5)
            got += [int(reply[1]) for reply in parsed(text)]
            waiting.update([] if text else [client])
        elif rng.random() < 0.7:
            count = rng.randint(1, 3)
            spread.clients[rng.randrange(3)].run("RPUSH", rng.choice(names), *range(given, given + count))
            given += count
        else:
            spread.pass_ms(rng.randint(1, 300))
        for client in list(waiting):
            replies = heard(client)
            waiting.difference_update([client] if replies else [])
            got += [int(reply[1]) for reply in replies]
    spread.pass_ms(500)
    for client in waiting:
        got += [int(reply[1]) for reply in heard(client)]
    left = [int(value) for name in names for value in spread.clients[0].run("LRANGE", name, 0, -1)]
    assert sorted(got + left) == list(range(given))
    assert not left or all(client not in waiting or heard(client) for client in clients)


# -- faults ---------------------------------------------------------------------------------------

def test_what_is_popped_for_a_client_that_is_gone_comes_back(nodes):
    client = nodes.clients[1]
    client.send("BLPOP", "q", "0")
    nodes.hold(0, 1)
    nodes.clients[2].send("RPUSH", "q", "1")
    nodes.pass_ms(50)
    nodes.let_go()
    nodes.hold(0, 1)
    client.close()
    nodes[1].rig.node.waiting.remove(client.connection)
    nodes.let_go()
    nodes.pass_ms(2000)
    assert heard(nodes.clients[2]) == [1]
    assert nodes.clients[2].run("LRANGE", "q", 0, -1) in ([b"1"], [])
    assert nodes.clients[2].run("LLEN", "q") + len(heard(client)) == 1


def test_the_node_of_the_client_dies_with_the_pop_under_way(nodes):
    client, other = nodes.clients[1], nodes.clients[2]
    client.send("BLPOP", "q", "0")
    nodes.hold(0, 1)                               # the reply never gets there
    client.node.blocked.notify(1, next(iter(client.node.blocked.groups)), stored_key(0, b"q"), 1)
    other.send("RPUSH", "q", "1")
    nodes.pass_ms(50)
    nodes.lose_held()
    nodes.lose(1)
    for _ in range(40):
        nodes.pass_ms(500)
    assert heard(other) == [1]
    assert other.run("LRANGE", "q", 0, -1) == [b"1"]


def test_a_pop_is_not_undone_because_a_long_command_holds_its_reply_up(nodes):
    client = nodes.clients[1]
    client.run("RPUSH", "q", "first", "second")
    nodes.pass_ms(100)
    nodes.hold(0, 1)
    assert client.send("BLPOP", "q", "0") == b""
    for _ in range(2 * HELD_MS // 100):
        nodes[0].coordinator.roster.was_busy()
        for node in nodes.nodes[1:]:
            node.coordinator.roster.hear_busy(0, 0)
        nodes.pass_ms(100)
    nodes.let_go()
    assert heard(client) == [[b"q", b"first"]]
    assert client.run_patiently("LRANGE", "q", 0, -1) == [b"second"]


def test_a_replica_that_was_cut_off_does_not_undo_a_pop_that_was_delivered(nodes):
    client = nodes.clients[1]
    client.run("RPUSH", "q", "first", "second")
    nodes.pass_ms(100)
    nodes.hold(1, 2)                               # DELIVERED never gets there
    assert client.run("BLPOP", "q", "0") == [b"q", b"first"]
    nodes.pass_ms(100)
    assert nodes[2].blocked.pending_pops.pops
    nodes.lose_held()
    for is_alive in False, True:
        for other in 0, 1:
            for one, two in (2, other), (other, 2):
                nodes[one].coordinator.set_alive(two, is_alive)
                if not is_alive:
                    nodes[one].blocked.member_lost(two)
        for _ in range(50):
            nodes.pass_ms(100)
    assert client.run_patiently("LRANGE", "q", 0, -1) == [b"second"]


def test_the_coordinator_dies_while_clients_wait(nodes):
    client = nodes.clients[1]
    client.send("BLPOP", "q", "0")
    nodes.lose(0)
    nodes.pass_ms(100)
    nodes.clients[2].run_patiently("RPUSH", "q", "1")
    for _ in range(60):
        nodes.pass_ms(100)
    assert heard(client) == [[b"q", b"1"]]


def test_a_lost_call_costs_time_and_nothing_else(nodes):
    client = nodes.clients[1]
    client.send("BLPOP", "q", "0")
    nodes.hold(0, 1)
    nodes.clients[2].send("RPUSH", "q", "1")
    nodes.lose_held()
    for _ in range(60):
        nodes.pass_ms(100)
    assert heard(client) == [[b"q", b"1"]]


def test_a_lost_call_for_something_older_than_what_the_client_has_seen(nodes):
    """Repair brings such elements, and the key is no newer for them."""
    client = nodes.clients[1]
    client.send("BLPOP", "q", "0")
    nodes[0].blocked.notify(1, next(iter(nodes[1].blocked.groups)), stored_key(0, b"q"), 1 << 63)
    assert heard(client) == []
    push_unheard(nodes)
    assert heard(client) == [[b"q", b"1"]]


def test_one_whose_leaving_was_lost_holds_nobody_up(nodes):
    client = nodes.clients[1]
    nodes[0].blocked.queues.receive((1, 7), queues.REGISTER, stored_key(0, b"q"), b"list", 0, 1)
    client.send("BLPOP", "q", "0")
    push_unheard(nodes)
    assert heard(client) == [[b"q", b"1"]]


def push_unheard(nodes):
    """No call reaches node 1, whose clients renew themselves some time later."""
    nodes.pass_ms(100)
    nodes.hold(0, 1)
    nodes.clients[2].send("RPUSH", "q", "1")
    for _ in range(5):
        nodes.pass_ms(timers.NOTIFIED.near_ms)
    nodes.lose_held()
    nodes.pass_ms(RENEW_MS)
    nodes.pass_ms(400)                     # node 0 has seemed unresponsive


@pytest.mark.parametrize("number", NUMBERS)
def test_one_node_alone_puts_back_what_is_returned(nodes, number):
    return_pop(nodes, number, "BLPOP q 0", [b"q", b"1"])
    assert nodes.clients[0].run("LRANGE", "q", 0, -1) == [b"1"]


def test_a_member_that_is_put_back_outlives_a_pop_that_arrives_later(nodes):
    client = nodes.clients[0]
    client.run("ZADD", "q", 1, "a", 5, "b")
    with cut(nodes) as (_, far):
        far.run("ZPOPMIN", "q", 2)
        return_pop(nodes, 1, "BZMPOP 0 1 q MIN COUNT 2", [b"q", [[b"a", 1.0], [b"b", 2.0]]])
    repair(nodes, 2)
    assert client.run("ZRANGE", "q", 0, -1, "WITHSCORES") == [b"a", b"1", b"b", b"5"]


def return_pop(nodes, number, line, taken):
    """As if node 0 had popped that for a client of node `number`, which has not heard the reply."""
    nodes[number].blocked.pending_pops.abandon(record_pop(nodes, number, line, taken), None)
    nodes.run()


def record_pop(nodes, number, line, taken):
    """Return the job of a pop without a receipt."""
    words = line.encode().split()
    job = nodes[0].router.job_of(nodes.clients[0].connection, row_of(words), words)
    job = nodes[number].blocked.pending_pops.with_ticket(job, wants_receipt=False)
    nodes[0].blocked.pending_pops.record(job, taken)
    return job


@pytest.mark.parametrize(("status", "key", "turn"), [
    (9, stored_key(0, b"a"), b"list"), (0, b"no stored key", b"list"), (0, stored_key(0, b"a"), b"x" * 17)])
def test_damaged_places_are_refused(nodes, status, key, turn):
    with pytest.raises(BadFrame):
        nodes[0].blocked.receive(1, "Q", {"status": status, "request": 1, "hlc": 0, "annotation": 0},
                                 key, turn)
    with pytest.raises(BadFrame):
        nodes[0].blocked.receive(1, "S", {"request": 1, "hlc": 0}, b"no stored key", b"")


def test_one_node_cannot_fill_the_tables_of_another(nodes, monkeypatch):
    monkeypatch.setattr(queues, "ENTRIES_MAX", 10)
    made = nodes[0].blocked.queues
    for number in range(100):
        made.receive((1, number), queues.REGISTER, stored_key(0, b"%d" % number), b"list", 0, 1)
    assert len(made.entries[1]) == 10 and len(made.keys) == 10
    client = nodes.clients[2]
    client.send("BLPOP", "q", "0")
    nodes.clients[0].run("RPUSH", "q", "1")
    assert heard(client) == [[b"q", b"1"]]
    made.forget(1)
    assert made.keys == {} and nodes[0].coordinator.replica.changed == {}


@pytest.mark.parametrize("number", NUMBERS)
def test_who_cannot_put_it_anywhere_is_told_and_the_next_gets_it(nodes, number):
    first, second, giver = nodes.new_client(number), nodes.new_client(number), nodes.clients[0]
    giver.run("SET", "{q}text", "v")
    assert first.pipeline("BRPOPLPUSH q {q}text 0") == second.pipeline("BRPOPLPUSH q {q}list 0") == []
    giver.run("SET", "q", "nothing to move")
    assert heard(first) == []
    giver.run("DEL", "q")
    giver.run("RPUSH", "q", "1")
    assert str(heard(first)[0]).startswith("WRONGTYPE") and heard(second) == [b"1"]


@pytest.mark.parametrize("number", NUMBERS)
def test_a_consumer_is_told_when_its_stream_becomes_a_string(nodes, number):
    consumer = nodes.new_client(number)
    assert consumer.pipeline("XGROUP CREATE q g $ MKSTREAM", "XREADGROUP GROUP g c BLOCK 0 STREAMS q >") == [
        b"OK"]
    nodes.clients[0].run("SET", "q", "v")
    assert str(heard(consumer)[0]).startswith("WRONGTYPE")
