"""Nothing is applied twice, skipped, or expired too early, whatever breaks."""

import contextlib
import signal
import time

import pytest
import redis

from resp_kv.cli.transfer.follow.target.deadlines import AHEAD_MS_MIN, HELD_COUNT
from resp_kv.cli.transfer.follow.target.keys import HELD, WAITING
from tests.e2e.following.harness import (
    assert_same,
    real,
    three_nodes,
    url,
    wait_for_replica,
    writing,
)
from tests.e2e.moving_in.sources import SERVERS
from tests.e2e.server import eventually

LONG = pytest.mark.long


def counting(source):
    """Writes that show it if one is lost or repeated, in two databases and many slots."""
    clients = source, redis.Redis(port=source.port, db=2)

    def step(number):
        key = f"{{{number % 50}}}"
        clients[number // 7 % 2].pipeline().incr(key + "n").rpush(key + "list", number).expire(
            key + "list", 300).execute()

    return writing(step)


def wait_for_progress(tool, source, target_url=None):
    before = source.info("replication")["master_repl_offset"]
    tool.wait_for(lambda: source.info("replication")["master_repl_offset"] > before + 5000)
    tool.catch_up(source, target_url)


def is_attached(source):
    return source.info("replication")["connected_slaves"]


def test_a_broken_link_and_a_kill(source, node, follow):
    with counting(source):
        tool = follow(source.url, url(node)).wait_until_safe()
        source.client_kill_filter(_type="replica")
        wait_for_progress(tool, source)
        node.client().client_kill_filter(_type="normal")
        wait_for_progress(tool, source)
        tool.kill()
        tool = follow(source.url, url(node))
        wait_for_progress(tool, source)
    tool.switch()
    assert_same(source, node)
    assert source.info("stats")["sync_full"] == 1


@LONG
@pytest.mark.parametrize("kind", ["spread", "standalone"])
def test_a_cluster_loses_each_node_in_turn(kind, source, follow, tmp_path):
    with three_nodes(tmp_path, kind, "--cluster-unknown-outcome", "disconnect") as cluster:
        with counting(source):
            tool = follow(source.url, url(cluster[0])).wait_until_safe()
            for number in range(3):
                cluster.kill(number)
                wait_for_progress(tool, source, url(cluster[number - 1]))
                cluster.start(number)
            tool.kill()
            tool = follow(source.url, url(cluster[1]))
            wait_for_progress(tool, source)
        tool.switch()
        assert_same(source, cluster[2])
        assert source.info("stats")["sync_full"] == 1


@LONG
def test_a_frozen_import_is_replaced_and_then_writes_nothing(source, node, follow):
    with contextlib.ExitStack() as stack:
        with counting(source):
            first = follow(source.url, url(node)).wait_until_safe()
            stack.enter_context(first.frozen())
            second = follow(source.url, url(node)).wait_until_safe()
        second.switch()
    assert "record is gone" in first.failure()
    assert_same(source, node)


def test_keys_do_not_expire_while_the_stream_lags(node, follow, tmp_path):
    with real(tmp_path / "source", server="redis-7.4") as source:
        tool = follow(source.url, url(node)).wait_until_safe()
        # The import stops at the large value, and goes on only after the first deadlines have passed.
        node.client().config_set("max-pair-bytes", 2000)
        try:
            pipe = source.pipeline(transaction=False)
            for key in "persisted", "extended", "counter", "renamed", "expires":
                pipe.set(key, 1, px=200)
            pipe.hset("hash", mapping={"kept": 1, "expires": 2}).hpexpire("hash", 200, "kept", "expires")
            pipe.set("stops it", "x" * 3000)
            pipe.persist("persisted").expire("extended", 1000).incr("counter").persist("counter")
            pipe.rename("renamed", "new name").persist("new name").hpersist("hash", "kept").execute()
            tool.failure()
            eventually(lambda: not source.exists("expires"))
        finally:
            node.client().config_set("max-pair-bytes", "16mb")
        follow(source.url, url(node)).switch()
        assert_same(source, node)
        assert node.client().get("counter") == b"2" and source.info("stats")["sync_full"] == 1


@LONG
def test_few_deadlines_are_held_and_an_outage_beyond_them_costs_a_snapshot(source, node, follow):
    life_ms, client = AHEAD_MS_MIN + 8000, node.client()
    tool = follow(source.url, url(node)).wait_until_safe()
    pipe, end_s = source.pipeline(transaction=False), time.time() + life_ms / 1000
    for number in range(4 * HELD_COUNT):
        pipe.set(number, 1, pxat=int(1000 * end_s) + number // 100)
    pipe.execute()
    tool.catch_up(source)
    tool.wait_for(lambda: client.zcard(HELD) <= 2 * HELD_COUNT <= client.zcard(WAITING))
    tool.kill()
    source.persist(4 * HELD_COUNT - 1)
    eventually(lambda: time.time() > end_s + 1)
    tool = follow(source.url, url(node))
    tool.switch()
    assert "keys have expired at the target" in str(tool.lines())
    assert client.keys() == [b"%d" % (4 * HELD_COUNT - 1)]


@LONG
def test_deadlines_are_held_as_they_come_near_and_released_when_they_have_passed(source, node, follow):
    client, pipe = node.client(), source.pipeline(transaction=False)
    source.config_set("hz", 1)
    tool = follow(source.url, url(node)).wait_until_safe()
    for number in range(3 * HELD_COUNT):
        pipe.set(number, 1, px=AHEAD_MS_MIN + 3000)
    pipe.execute()
    tool.catch_up(source)
    tool.wait_for(lambda: not client.exists(WAITING))
    with tool.frozen():
        assert source.persist(3 * HELD_COUNT - 1), "the key has expired at the source before the freeze"
        eventually(lambda: not source.exists(3 * HELD_COUNT - 2))
    tool.wait_for(lambda: not client.exists(HELD))
    tool.switch()
    assert client.keys() == [b"%d" % (3 * HELD_COUNT - 1)] and "starting over" not in tool.states()


def test_a_new_snapshot_deletes_what_the_source_no_longer_has(source, node, follow):
    source.config_set("repl-backlog-size", "16kb")
    source.mset({"finished": 1, "kept": 2})
    tool = follow(source.url, url(node)).wait_until_safe()
    tool.process.send_signal(signal.SIGTERM)
    assert tool.process.wait(120) == 128 + signal.SIGTERM and "not ready" in tool.errors.read_text()
    eventually(lambda: not is_attached(source))
    source.delete("finished")
    for number in range(200):
        source.set("filler", b"%1000d" % number)
    tool = follow(source.url, url(node))
    tool.switch()
    assert "backlog does not reach back" in str(tool.lines())
    assert_same(source, node)


@LONG
def test_the_stream_is_spooled_while_the_target_is_frozen(source, node, follow):
    source.config_set("client-output-buffer-limit", "replica 4mb 0 0")
    source.config_set("repl-backlog-size", "1mb")
    tool = follow(source.url, url(node)).wait_until_safe()
    node.process.send_signal(signal.SIGSTOP)
    try:
        for number in range(700):
            source.set(number % 10, b"%100000d" % number)
            if number % 10 == 0:
                eventually(lambda: int(source.client_list("replica")[0]["omem"]) < 200_000)
    finally:
        node.process.send_signal(signal.SIGCONT)
    tool.catch_up(source)
    tool.switch()
    assert_same(source, node)
    assert (source.info("stats")["sync_full"], source.info("stats")["sync_partial_ok"]) == (1, 0)


@LONG
@pytest.mark.parametrize("server", [SERVERS[0], SERVERS[-1]])
def test_a_replica_that_becomes_the_master(server, node, follow, tmp_path):
    """A replica passes on its master's stream, so no SELECT follows its snapshot."""
    with (real(tmp_path / "master", server=server) as master,
          real(tmp_path / "replica", "--replicaof", "127.0.0.1", str(master.port), server=server) as replica):
        eventually(lambda: replica.info("replication")["master_link_status"] == "up")
        writer = redis.Redis(port=master.port, db=2, protocol=2)
        writer.incr("n")
        eventually(lambda: writer.wait(1, 100))
        tool = follow(replica.url, url(node)).wait_until_safe()
        writer.incr("n")
        eventually(lambda: writer.wait(1, 100))
        replica.replicaof("NO", "ONE")
        redis.Redis(port=replica.port, db=2, protocol=2).incr("n")
        tool.catch_up(replica)
        tool.kill()
        follow(replica.url, url(node)).switch()
        assert node.client(db=2).get("n") == b"3" and replica.info("stats")["sync_full"] == 1


@LONG
def test_a_new_master_that_lacks_writes_beyond_the_checkpoint(source, node, configure, follow, tmp_path):
    configure("max-pair-bytes", 2000)
    with real(tmp_path / "replica", "--replicaof", "127.0.0.1", str(source.port)) as replica:
        eventually(lambda: replica.info("replication")["master_link_status"] == "up")
        source.config_set("repl-ping-replica-period", 3600)
        tool = follow(source.url, url(node)).wait_until_safe()
        source.set("kept", 1)
        tool.catch_up(source)
        wait_for_replica(source, replica)
        replica.replicaof("NO", "ONE")
        source.pipeline(transaction=False).set("lost", "x" * 100).set("stops it", "x" * 3000).execute()
        tool.failure()
        replica.set("new", 1)
        follow(replica.url, url(node), "--delete").switch()
        assert sorted(node.client().keys()) == [b"kept", b"new"]


@LONG
def test_a_relative_deadline_from_the_backlog_is_not_prolonged(node, follow, tmp_path):
    with real(tmp_path / "source", server="redis-6.2") as source:
        follow(source.url, url(node)).wait_until_safe().kill()
        source.set("a", 1, ex=100)
        eventually(lambda: source.ttl("a") < 96)
        follow(source.url, url(node)).switch()
        assert_same(source, node)


@LONG
def test_a_redis_cluster(node, follow, tmp_path):
    with contextlib.ExitStack() as stack:
        masters = [stack.enter_context(real(tmp_path / name, "--cluster-enabled", "yes", server="redis-7.4"))
                   for name in "ab"]
        for master, slots in zip(masters, [(0, 8191), (8192, 16383)], strict=True):
            master.execute_command("CLUSTER", "ADDSLOTSRANGE", *slots)
        masters[0].execute_command("CLUSTER", "MEET", "127.0.0.1", masters[1].port)
        eventually(lambda: all(b"state:ok" in each.execute_command("CLUSTER", "INFO") for each in masters))

        def count():
            masters[0].incr("b")
            masters[1].incrby("a", 10)

        count()
        tool = follow(masters[0].url, url(node)).wait_until_safe()
        count()
        tool.kill()
        count()
        tool = follow(masters[0].url, url(node))
        tool.wait_for(lambda: node.client().mget("a", "b") == [b"30", b"3"])
        masters[0].flushall()
        count()
        tool.wait_for(lambda: node.client().mget("a", "b") == [b"40", b"1"])
        tool.switch()
        assert sorted(node.client().keys()) == [b"a", b"b"]
