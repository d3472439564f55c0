"""Keys that a writing transaction only reads get no mark, and still have their place in its order."""

import pytest

from resp_kv.routing.across.parts import Step
from tests.resp_kv.routing.across.between_steps import outcome
from tests.resp_kv.routing.across.five_nodes import five_nodes, multi, stop_before

PAIRS = [number // 2 for number in range(400)]


def split(cluster, side, is_cut):
    for one in side:
        for other in set(range(5)) - set(side):
            cluster.network.cut[one][other] = cluster.network.cut[other][one] = is_cut


@pytest.mark.sampled
@pytest.mark.parametrize("reading", [multi("EXISTS k", "SET a 1"), [["WATCH", "k"], *multi("SET a 1")]])
@pytest.mark.parametrize("before, write, read, wanted", [
    ("PING", "SET k v", "GET k", b"v"),
    ("PING", "HSET k f v", "HGET k f", b"v"),
    ("PING", "INCR k", "GET k", b"1"),
    ("SET k v", "EXPIRE k 999", "PERSIST k", 1),
    ("SADD k m", "SET k v", "GET k", b"v"),
])
def test_reading_a_key_undoes_no_write_of_the_other_side_of_a_split(reading, before, write, read, wanted):
    with five_nodes(repair_interval_ms=3000) as cluster:
        leader, _, lone = cluster.replicas_of("k")
        majority, minority = cluster.connect(leader), cluster.connect(lone)
        majority.call(*before.split())
        minority.call("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
        cluster.wait_ms(50)
        split(cluster, [lone], True)
        cluster.wait_ms(8000)
        minority.call(*write.split())
        cluster.wait_ms(10)
        majority.pipeline(*reading)
        split(cluster, [lone], False)
        cluster.wait_ms(20_000)
        assert majority.call("GET", "a") == b"1"
        assert majority.call(*read.split()) == wanted


@pytest.mark.parametrize("read, written", ["ab", "ba"])        # either may lie in the home
def test_a_key_that_changes_before_the_check_is_read_again(read, written):
    with five_nodes() as cluster:
        client, other = cluster.connect(0), cluster.connect(1)
        stop, replies = stop_before(cluster, Step.CHECK, client, multi(f"GET {read}", f"INCR {written}"))
        assert other.call("INCR", read) == 1
        assert outcome(cluster, stop, replies) == [b"1", 1]


@pytest.mark.parametrize("read, written", ["ab", "ba"])
def test_a_watched_key_that_comes_and_goes_before_the_check_ends_the_watch(read, written):
    with five_nodes() as cluster:
        client, other = cluster.connect(0), cluster.connect(1)
        stop, replies = stop_before(cluster, Step.CHECK, client, [["WATCH", read], *multi(f"INCR {written}")])
        other.call("SET", read, 1)
        other.call("DEL", read)
        assert outcome(cluster, stop, replies) is None
        assert other.call("EXISTS", written) == 0


@pytest.mark.parametrize("read, written", ["ab", "ba"])
def test_a_watched_key_that_others_have_seen_expire_before_the_check_ends_the_watch(read, written):
    with five_nodes() as cluster:
        client, other = cluster.connect(0), cluster.connect(1)
        client.call("SET", read, "lock", "PX", 200)
        stop, replies = stop_before(cluster, Step.CHECK, client, [["WATCH", read], *multi(f"INCR {written}")])
        cluster.wait_ms(300)
        assert other.call("GET", read) is None
        assert outcome(cluster, stop, replies) is None


@pytest.mark.parametrize("create, change, read", [
    (["HSET", *PAIRS], "HSET b 1 x", "HGET b 1"),
    (["HSET", *PAIRS], "HEXPIRE b 999 FIELDS 1 1", "HEXPIRETIME b FIELDS 1 1"),
    (["SADD", *PAIRS], "SREM b 1", "SISMEMBER b 1"),
    (["ZADD", *PAIRS], "ZINCRBY b 1 1", "ZSCORE b 1"),
    (["RPUSH", *PAIRS], "LSET b 1 x", "LINDEX b 1"),
    (["XADD", "1-1", "f", 1], "XGROUP CREATE b g 0", "XINFO GROUPS b"),
    (["JSON.SET", "$", str(PAIRS)], "JSON.SET b $[1] 7", "JSON.GET b $[1]"),
])
def test_a_change_inside_a_large_value_fails_the_check(create, change, read):
    with five_nodes() as cluster:
        client, other = cluster.connect(0), cluster.connect(1)
        client.call(create[0], "b", *create[1:])
        before = other.call(*read.split())
        stop, replies = stop_before(cluster, Step.CHECK, client, multi("INCR a", read))
        other.call(*change.split())
        assert outcome(cluster, stop, replies) == [1, other.call(*read.split())] != [1, before]
