"""The rules of an attempt, each with the one case that needs it."""

import pytest

from cluster.placement.keys import stored_key
from resp_kv.routing.across.parts import Step
from tests.resp_kv.routing.across.five_nodes import begin, five_nodes, multi, stop_before

pytestmark = pytest.mark.usefixtures("both_reads")

TRANSFER = multi("DECRBY a 3", "INCRBY b 3")


@pytest.fixture
def cluster():
    with five_nodes() as made:
        made.connect(0).call("MSET", "a", 10, "b", 10)
        yield made


def finish(cluster, stop, replies):
    stop.go_on()
    cluster.wait_until(lambda: replies)
    return replies[0]


def test_it_answers_as_a_whole_database_does(cluster):
    commands = multi("MSET c 1 d 2 e 3", "INCR c", "PING", "HSET h f 1", "EXPIRE h 100", "TTL h", "INCR h",
                     ["RPUSH", "l", *range(200)], "LPOP l", "MGET c x h c", "DEL d e d x", "EXISTS c c d",
                     "MSET c 1 d", "PUBLISH news 1", "CLIENT SETNAME me", "SET t 1 PX 5000", "LLEN l")
    spread, whole = cluster.connect(1), cluster.connect(1, database=1)
    for _ in range(3):
        assert repr(spread.pipeline(*commands)) == repr(whole.pipeline(*commands))


@pytest.mark.parametrize("read", ["GET a", "MGET a b", "STRLEN a", "TTL a", "INCR a", "KV.GET a", "DEL a"])
def test_a_reader_of_a_held_key_waits(cluster, read):
    stop, replies = stop_before(cluster, Step.DECIDE, cluster.connect(0), TRANSFER)
    reads = [begin(cluster.connect(node), [read.split()]) for node in range(5)]
    cluster.wait_ms(1000)
    assert not any(reads)
    assert finish(cluster, stop, replies) == [7, 13]
    cluster.wait_ms(20)
    assert all(reads) and not any(isinstance(reply, Exception) for (reply,) in reads)


@pytest.mark.parametrize("key", "ab")
def test_a_set_before_the_check_comes_first(cluster, key):
    stop, replies = stop_before(cluster, Step.CHECK, cluster.connect(0), TRANSFER)
    cluster.connect(1).call("SET", key, 100)
    assert finish(cluster, stop, replies) == ([97, 13] if key == "a" else [7, 103])


def test_a_set_after_the_decision_comes_last(cluster):
    stop, replies = stop_before(cluster, Step.COMMIT, cluster.connect(0), TRANSFER)
    other = cluster.connect(1)
    other.call("MSET", "a", 100, "b", 100)
    assert finish(cluster, stop, replies) == [7, 13]
    assert other.call("MGET", "a", "b") == [b"100", b"100"]


@pytest.mark.sampled
@pytest.mark.parametrize("node", range(5))
@pytest.mark.parametrize(("step", "values"), [(Step.DECIDE, [b"10", b"10"]), (Step.COMMIT, [b"7", b"13"])])
def test_others_end_the_attempt_of_a_dead_node(cluster, node, step, values):
    stop_before(cluster, step, cluster.connect(node), TRANSFER)
    cluster.machines[node].crash(powerless=False)
    other = cluster.connect((node + 1) % 5)
    assert other.call("MGET", "a", "b") == values
    assert other.took_ms < 2000


@pytest.mark.parametrize("create", ["SET w 1", "INCR w", "HSET w f 1", "DEL w", "PING"])
def test_a_mark_ends_no_watch_but_a_change_does(cluster, create):
    one, other = cluster.connect(0), cluster.connect(1)
    one.call(*create.split())
    for commands in (TRANSFER, multi("EXISTS w")):
        one.call("WATCH", "w", *(["c"] if commands is TRANSFER else []))
        for _ in range(2):
            other.pipeline(*multi("EXISTS w", "INCR d"))
        assert one.pipeline(*commands) is not None
    one.call("WATCH", "w", "c")
    other.pipeline(*multi("SET w 2", "DEL w", "INCR d"))
    other.pipeline(*multi("EXISTS w", "INCR d"))
    assert one.pipeline(*TRANSFER) is None


@pytest.mark.parametrize("size", [1, 200])
def test_a_collection_that_expires_while_it_is_held_does_not_stay(cluster, size):
    client = cluster.connect(0)
    client.call("SADD", "s", *range(size))
    client.call("PEXPIRE", "s", 100)
    stop, replies = stop_before(cluster, Step.DECIDE, client, multi("SADD s new", "SCARD s", "INCR a"))
    cluster.wait_ms(200)
    assert finish(cluster, stop, replies) == [1, size + 1, 11]
    cluster.wait_ms(5)
    assert client.call("EXISTS", "s") == 0


@pytest.mark.parametrize("is_watched", [False, True])
def test_keys_with_one_deadline_expire_together(cluster, is_watched):
    client = cluster.connect(0)
    client.pipeline(*multi("PEXPIRE a 100", "PEXPIRE b 100"))
    client.call(*(["WATCH", "a"] if is_watched else ["PING"]))
    cluster.machines[0].node.router.across.contended[stored_key(0, b"a")] = 1      # so it is held first
    stop, replies = stop_before(cluster, Step.HOLD, client, multi("GET a", "GET b", "INCR c"))
    cluster.wait_ms(200)
    assert finish(cluster, stop, replies) == (None if is_watched else [None, None, 1])


def test_clients_at_all_nodes_share_a_key(cluster):
    clients = [cluster.connect(number % 5) for number in range(20)]
    replies = cluster.load(clients, lambda one: multi("INCR shared", f"INCR own{clients.index(one)}"), 100)
    assert sorted(shared for shared, _ in replies) == list(range(1, len(replies) + 1))


@pytest.mark.parametrize("nodes", [5, 4], ids=["together", "in turn"])
def test_a_command_gets_two_keys_that_transactions_take_all_the_time(cluster, nodes):
    def commands_of(client):
        number = clients.index(client)
        if number == 0:
            return multi("INCR {t}0", "INCR {t}1", "ECHO both")
        return multi(f"INCR {{t}}{number % 2}", f"INCR own{number}")

    clients = [cluster.connect(number % nodes) for number in range(11)]
    assert sum(reply[-1] == b"both" for reply in cluster.load(clients, commands_of, 150)) > 5


@pytest.mark.parametrize("commands", [multi("GET a", "GET b"), multi("INCR a", "INCR b")])
def test_one_key_may_be_set_all_the_time(cluster, commands):
    clients = [cluster.connect(number) for number in range(3)]
    replies = cluster.load(clients, lambda one: commands if one is clients[0] else [["SET", "a", 1]], 100)
    assert sum(isinstance(reply, list) for reply in replies) > 5
