"""Without a read lease, the clients of one key share their quorum reads, and miss no acknowledged write."""

import pytest

from resp_kv.scripting.lua import Lua
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated
from tests.sim.search import reaching

pytestmark = pytest.mark.slow

CLIENTS, ROUND_TRIPS = 20, 10
SCRIPT = "redis.call('INCR', KEYS[2]) redis.call('INCR', '{k}found') return redis.call('INCR', KEYS[1])"
LOADS = {                      # each reply counts the commands of its load
    "counter": lambda client: [("INCR", "{k}counter")],
    "list": lambda client: [("RPUSH", "{k}list", "x")],
    "large hash": lambda client: [("HINCRBY", "{k}hash", "count", 1)],
    "script": lambda client: [("EVAL", SCRIPT, 2, "{k}script", f"{{k}}own{client.number}")],
    "transaction": lambda client: [("MULTI",), ("SET", f"{{k}}last{client.number}", 1), ("INCR", "{k}multi"),
                                   ("EXEC",)],
}


def connect(cluster, node, read, write, database=0):
    client = cluster.connect(node, database)
    client.call("KV.CONSISTENCY", "READ", read, "WRITE", write)
    return client


def clients_of(cluster, read, write, database=0):
    clients = [connect(cluster, number % len(cluster.machines), read, write, database)
               for number in range(CLIENTS)]
    clients[0].call("HSET", "{k}hash", *range(400))
    return clients


def served_per_round_trip(cluster, clients, load):
    """Run a load, and demand that each of its commands takes effect once."""
    round_trip_ms, began_ms = 2 * cluster.options.distance_ms, cluster.loop.now_ms
    with reaching("a command shares a read"):
        replies = cluster.load(clients, LOADS[load], ROUND_TRIPS * round_trip_ms)
    assert not [reply for reply in replies if isinstance(reply, ReplyError)], load
    counts = sorted(reply[-1] if isinstance(reply, list) else reply for reply in replies)
    assert counts == list(range(counts[0], counts[0] + len(counts))), load
    return len(replies) * round_trip_ms / (cluster.loop.now_ms - began_ms)


@pytest.mark.parametrize(("dcs", "level"), [("aaabbbccc", "QUORUM"), ("aaabbb", "EACH_QUORUM")])
def test_twenty_clients_of_one_key_take_at_most_five_round_trips_each(dcs, level):
    with simulated(dcs, 70) as cluster:
        clients = clients_of(cluster, level, level)
        for load in ("counter", "list"):
            assert served_per_round_trip(cluster, clients, load) >= CLIENTS / 5


@pytest.mark.parametrize(("dcs", "round_trip_ms", "levels", "database", "changes"), [
    ("aaabbb", 300, ("EACH_QUORUM", "EACH_QUORUM"), 1, {}),
    ("abc", 200, ("ALL", "ALL"), 0, {}),
    ("abc", 300, ("QUORUM", "QUORUM"), 0, {"lease_reads": False}),
    ("abc", 200, ("QUORUM", "ONE"), 0, {"lease_reads": False}),
    *[pytest.param("aaabbbccc", round_trip_ms, ("QUORUM", "QUORUM"), database, {}, marks=pytest.mark.long)
      for round_trip_ms, database in ((200, 0), (300, 1), (300, 0))]])
def test_no_command_fails_on_long_links(dcs, round_trip_ms, levels, database, changes):
    with simulated(dcs, round_trip_ms, jitter=0.3, **changes) as cluster:
        clients = clients_of(cluster, *levels, database)
        for load in LOADS:
            assert served_per_round_trip(cluster, clients, load) > 2, load


@pytest.mark.parametrize("round_trip_ms", [70, 300])
def test_no_command_fails_while_its_key_moves(round_trip_ms):
    with simulated("abca", round_trip_ms, replication=3, jitter=0.2, seed=2) as cluster:
        clients, old = clients_of(cluster, "QUORUM", "QUORUM"), cluster.replicas_of("k")
        new = (*old[:2], *set(range(4)) - set(old))
        cluster.moves.wish((new,) * cluster.partitions)
        replies = []
        with reaching("a command shares a read"):
            while cluster.replicas_of("k") != new:
                assert cluster.loop.now_ms < 120_000, "the move does not end"
                replies += cluster.load(clients, LOADS["counter"], ROUND_TRIPS * round_trip_ms)
        assert set(replies) == set(range(1, len(replies) + 1))


def test_keys_on_the_disk_cost_no_round_trip_of_their_own():
    with simulated("abc", 200, lease_reads=False, cold_disks=True, load_ms=1, seal_chance=0.3) as cluster:
        assert served_per_round_trip(cluster, clients_of(cluster, "QUORUM", "QUORUM"), "transaction") > 3


def test_blocking_pops_do_not_time_out_between_pushes():
    with simulated("aaabbb", 300, jitter=0.3) as cluster:
        clients = clients_of(cluster, "EACH_QUORUM", "EACH_QUORUM")
        length = clients[0].call("RPUSH", "k", *range(CLIENTS))        # so that no pop finds it empty
        replies = cluster.load(
            clients, lambda client: [("RPUSH", "k", "x") if client.number % 2 else ("BLPOP", "k", 9)], 3600)
        assert not [reply for reply in replies if isinstance(reply, ReplyError)]
        pushed, popped = (sum(isinstance(reply, kind) for reply in replies) for kind in (int, list))
        assert None not in replies and clients[0].call("LLEN", "k") == length + pushed - popped


def test_waiters_send_one_read_and_leave_nothing_behind():
    with simulated("abc", 70) as cluster:
        leader = cluster.replicas_of("k")[0]
        clients, replies = [connect(cluster, leader, "ALL", "ALL") for _ in range(6)], []
        clients[0].call("INCR", "k")
        with cluster.counting() as traffic:
            for client in clients:
                client.ask([("INCR", "k")], replies.append)
                cluster.wait_ms(1)
            cluster.wait_ms(1000)
        assert replies == [2, 3, 4, 5, 6, 7]
        assert traffic.frame_count(kinds="R") == 2 + 2, "the first command's read, and one for all the others"
        shared = cluster.machines[leader].node.whole.locks.shared_reads
        assert not (shared.reads or shared.waiters or shared.newcomers or shared.is_reviewing)


def test_a_forwarded_command_reads_its_key_together_with_its_receipt():
    with simulated("abc", 70, lease_reads=False) as cluster:
        client = cluster.connect(cluster.replicas_of("k")[1])
        for _ in range(2):
            client.call("INCR", "k")
        assert client.round_trips == 3


@pytest.mark.parametrize("earlier_level", ["ALL", "QUORUM"])
def test_a_waiter_sees_a_write_that_earlier_and_weaker_reads_have_missed(earlier_level):
    """Only the third replica has the SET. It comes after the reads of other commands have passed there."""
    with simulated("aab", 200, lease_reads=False) as cluster:
        key = next(key for key in map(str, range(100)) if cluster.replicas_of(key)[0] != 2)
        leader, replies = cluster.replicas_of(key)[0], []
        first, second, last = (connect(cluster, leader, level, "QUORUM")
                               for level in ("ALL", earlier_level, "ALL"))
        writer, read = connect(cluster, 2, "ONE", "ONE"), [("MULTI",), ("GET", key), ("EXEC",)]
        first.pipeline(*read)
        for client in (first, second):
            client.ask(read, replies.append)
            cluster.wait_ms(1)
        cluster.wait_ms(150)
        writer.call("SET", key, "new")
        assert not replies
        last.ask(read, replies.append)
        connect(cluster, leader, "QUORUM", "QUORUM").ask(read, lambda _: None)
        cluster.wait_until(lambda: len(replies) == 3)
        assert replies == [[None], [None], [b"new"]]


@pytest.mark.parametrize(("dcs", "level"), [("abc", "ALL"), ("aaabbb", "EACH_QUORUM")])
def test_plain_sets_of_a_busy_counter_succeed_far_from_its_leader(dcs, level):
    with simulated(dcs, 70) as cluster:
        clients = clients_of(cluster, level, level)
        far = next(client for client in clients
                   if dcs[client.machine.number] != dcs[cluster.replicas_of("k")[0]])
        replies = cluster.load(
            clients, lambda client: [("SET", "k", 0) if client is far else ("INCR", "k")], 1000)
        assert not [reply for reply in replies if isinstance(reply, ReplyError)]


@pytest.mark.parametrize("dcs", ["aaa", "abc"])
def test_a_waiter_sees_a_set_that_a_busy_leader_has_let_pass(dcs, monkeypatch):
    """The waiter's second key is read ahead without its lock, so the busy signal does not name it."""
    with simulated(dcs, 70, delay_ms=20 if dcs == "aaa" else 0.1) as cluster:
        leader, *others = [cluster.machines[node] for node in cluster.replicas_of("k")]
        busy, waiter = (connect(cluster, leader.number, "ALL", "QUORUM") for _ in range(2))
        writer, work = cluster.connect(others[0].number), leader.node.coordinator.roster.work
        promises, replies = [], []
        monkeypatch.setattr(Lua, "write_log", lambda *_: promises.append((work.slot | work.flags, work.keys)))
        busy.call("INCR", "{k}b")
        cluster.load([busy], lambda _: [("EVAL", "return 1", 1, "{k}a")], 1000)
        busy.ask([("EVAL", "redis.call('GET', KEYS[1]) redis.log(redis.LOG_WARNING, '')", 1, "{k}a")], id)
        cluster.wait_ms(15)
        waiter.ask([("EVAL", "return redis.call('INCR', KEYS[2])", 2, "{k}a", "{k}b")], replies.append)
        cluster.wait_until(lambda: promises)
        leader.pause(1700)
        for stalled_ms in range(0, 1600, 100):
            is_promised = stalled_ms >= work.promise_after_ms
            work.signals += 2 * is_promised
            for node in (machine.node for machine in others):
                node.deliver(node.coordinator.roster.hear_busy, leader.number,
                             *(promises[0] if is_promised else (work.slot, 0)))
            if stalled_ms == 700:
                writer.ask([("SET", "{k}b", 100)], replies.append)
            cluster.wait_ms(100)
        assert len(replies) == 1 and not isinstance(replies[0], ReplyError)
        cluster.wait_until(lambda: len(replies) == 2)
        assert (replies[1], writer.call("GET", "{k}b")) == (101, b"101")
