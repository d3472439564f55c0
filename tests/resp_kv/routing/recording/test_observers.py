"""What other clients see of a recorded job, and what its scans see."""

from itertools import chain

import pytest

from tests.resp_kv.routing.across.five_nodes import begin, multi
from tests.resp_kv.routing.across.test_observers import listener

DELETE_ALL = """local cursor, count = '0', 0 repeat
    local page = redis.call('SCAN', cursor, 'MATCH', 'key:*', 'COUNT', 5)
    for _, key in ipairs(page[2]) do count = count + redis.call('DEL', key) end
    cursor = page[1] until cursor == '0' return count"""


def events_of(cluster, words):
    client = listener(cluster, 3, "CONFIG SET notify-keyspace-events KAmn", "PSUBSCRIBE *")
    cluster.connect(0).call(*words)
    cluster.wait_ms(50)
    by_key = {}
    for *_, channel, event in client.messages:
        by_key.setdefault(channel.decode().rpartition(":")[2], []).append(event.decode())
    return {key: " ".join(events) for key, events in by_key.items()}


@pytest.mark.parametrize(("words", "events"), [
    (["RENAME", "a", "b"], {"a": "rename_from", "b": "new rename_to"}),
    (["SUNIONSTORE", "b", "a", "c"], {"c": "keymiss", "b": "new sunionstore"}),
    (["SINTER", "c", "a"], {"c": "keymiss"}),
    (["SMOVE", "a", "b", "x"], {"a": "srem del", "b": "new sadd"}),
    (["EVAL", "redis.call('SET', 'b', redis.call('SPOP', 'a')) redis.call('PUBLISH', 'news', 'hello')", 0],
     {"a": "spop del", "b": "new set", "news": "hello"}),
    (["EVAL", "local call = redis.call call('PUBLISH', 'news', 'hello')", 0], {"news": "hello"})])
def test_events_are_those_of_the_command(cluster, client, words, events):
    client.call("SADD", "a", "x")
    assert events_of(cluster, words) == events


def test_a_monitor_sees_each_call_once(cluster, client):
    monitor = cluster.connect(0)
    monitor.call("MONITOR")
    seen = []
    monitor.answered = seen.append
    client.call("SET", "a", 1)
    client.call("EVAL", "redis.call('SET', 'b', redis.call('GET', 'a'))", 1, "a")
    cluster.wait_ms(50)
    lines = b"".join(seen).splitlines()
    assert [line.split(b"] ")[1].split()[0] for line in lines] == [b'"SET"', b'"EVAL"', b'"GET"', b'"SET"']


def test_a_tracking_client_hears_of_a_key_that_its_script_has_found(cluster):
    client = listener(cluster, 0, "CLIENT TRACKING on")
    for turn in range(3):
        client.call("EVAL_RO", "return redis.call('MGET', 'a', 'b')", 1, "a")
        cluster.wait_ms(50)
        stale, client.messages[:] = list(client.messages), []
        cluster.connect(1).call("EVAL", "redis.call('INCR', 'b') redis.call('INCR', 'c')", 0)
        cluster.wait_ms(50)
        assert [b"invalidate", [b"b"]] in (client.messages if turn else stale + client.messages)
        client.messages.clear()


def test_blocked_moves_are_served_once_and_do_not_wake_each_other(cluster, client):
    workers = [begin(cluster.connect(node), [["BLMOVE", "a", "b", "LEFT", "RIGHT", 0]]) for node in range(4)]
    cluster.wait_ms(500)
    client.call("EVAL", "redis.call('RPUSH', 'a', 1, 2, 3) redis.call('INCR', 'c')", 0)
    cluster.wait_until(lambda: sum(map(len, workers)) == 3)
    cluster.wait_ms(500)
    counts = [dict(machine.node.router.across.counts) for machine in cluster.machines]
    cluster.wait_ms(1000)
    assert counts == [machine.node.router.across.counts for machine in cluster.machines]
    assert sorted(chain(*workers)) == client.call("LRANGE", "b", 0, -1) == [b"1", b"2", b"3"]


def test_scans_cover_all_nodes_and_the_writes_before_them(client):
    client.call("MSET", *[word for n in range(300) for word in (f"key:{n}", 1)])
    for keys in [], ["x"]:
        assert client.call("EVAL", "return #redis.call('KEYS', 'key:*')", len(keys), *keys) == 300
    replies = client.pipeline(*multi("SET x 1", "DBSIZE", "DEL key:0 key:1 none", "SET key:new 1",
                                     "KEYS key:*", "DBSIZE", "SET x 2"))
    assert (replies[1], len(replies[4]), replies[5]) == (301, 299, 300)
    assert len(client.pipeline(*multi("SET x 1", "KEYS key:*", "SET x 2"))[1]) == 299
    assert client.call("EVAL", f"redis.call('SET', 'key:own', 1) {DELETE_ALL}", 0) == 300
    assert client.call("EVAL", "redis.call('RENAME', 'x', 'y') return redis.call('RANDOMKEY')", 0) == b"y"


def test_each_random_key_is_drawn_anew(client):
    client.call("MSET", *[word for n in range(100) for word in (n, 1)])
    script = "local first = redis.call('RANDOMKEY') repeat until redis.call('RANDOMKEY') ~= first return 1"
    assert client.call("EVAL", script, 0) == 1
