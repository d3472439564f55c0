"""Commands that meet a held key in ways of their own: blocked clients, moves, scripts and diagnostics."""

import pytest

from resp_kv.routing.across.parts import Step
from resp_kv.routing.migrate import read_dot
from tests.resp_kv.routing.across.five_nodes import begin, five_nodes, multi, stop_before

pytestmark = pytest.mark.usefixtures("marked_reads")

NODES = range(5)
ENTRY = [[b"a", [[b"1-1", [b"f", b"x"]]]]]
WAITS = [
    ("BRPOP a %s", "LPUSH a x", [b"a", b"x"]),
    ("BRPOP c a d %s", "LPUSH a x", [b"a", b"x"]),
    ("BLMOVE a {a}2 LEFT LEFT %s", "LPUSH a x", b"x"),
    ("BZPOPMIN c a %s", "ZADD a 1 x", [b"a", b"x", b"1"]),
    ("XREAD BLOCK %s000 STREAMS a 0", "XADD a 1-1 f x", ENTRY),
    ("XREAD BLOCK %s000 STREAMS c a 0 0", "XADD a 1-1 f x", ENTRY),
]


@pytest.fixture(scope="module")
def shared():
    with five_nodes() as made:
        yield made


@pytest.fixture
def cluster(shared):
    shared.connect(0).call("FLUSHALL")
    yield shared
    for client in shared.calls:
        client.close()


class Held:
    """A transaction that has its keys, and is not decided."""

    def __init__(self, cluster, *commands, watched="w"):
        self.cluster, self.watched = cluster, watched
        self.stop, self.replies = stop_before(cluster, Step.CHECK, cluster.connect(0),
                                              [["WATCH", watched], *multi(*commands)])
        cluster.wait_ms(10)

    def commit(self):
        assert isinstance(self.end(), list)

    def abort(self):
        self.cluster.connect(1).call("SET", self.watched, 1)
        assert self.end() is None

    def end(self):
        self.stop.go_on()
        self.cluster.wait_until(lambda: self.replies)
        self.cluster.wait_ms(20)
        return self.replies[0]


def send(cluster, node, *commands):
    replies = begin(cluster.connect(node), [one.split() if isinstance(one, str) else one for one in commands])
    cluster.wait_ms(20)
    return replies


@pytest.mark.sampled
@pytest.mark.parametrize("comes_first", [True, False])
@pytest.mark.parametrize(("wait", "push", "reply"), WAITS)
def test_only_a_commit_serves_a_blocked_client(cluster, wait, push, reply, comes_first):
    for node in NODES:
        served = send(cluster, node, wait % 9) if comes_first else None
        held = Held(cluster, push)
        served = served if comes_first else send(cluster, node, wait % 9)
        if comes_first or node % 2:
            held.abort()
            held = Held(cluster, push)
        assert not served
        held.commit()
        assert served == [reply]
        assert cluster.connect(0).call("DEL", "a") == push.startswith("XADD")


@pytest.mark.parametrize(("wait", "push", "reply"), WAITS)
def test_a_blocked_client_keeps_its_time_out(cluster, wait, push, reply):
    served = [send(cluster, node, wait % 1) for node in NODES]
    held = Held(cluster, push)
    cluster.wait_ms(1050)
    in_time = [list(one) for one in served]
    held.commit()
    assert in_time == [[None]] * 5 and cluster.connect(0).call("EXISTS", "a")


@pytest.mark.parametrize("node", NODES)
def test_a_pop_goes_on_to_its_next_key(cluster, node):
    cluster.connect(0).call("LPUSH", "d", "x")
    held = Held(cluster, "DEL a c")
    served = send(cluster, node, "BRPOP a c d 0.001")
    held.commit()
    assert served == [[b"d", b"x"]]


@pytest.mark.parametrize("node", NODES)
def test_readers_of_new_entries(cluster, node):
    cluster.connect(0).call("XGROUP", "CREATE", "a", "g", 0, "MKSTREAM")
    consumed = send(cluster, node, "XREADGROUP GROUP g me BLOCK 0 STREAMS a >")
    held = Held(cluster, "XADD a 1-1 f x")
    read = send(cluster, node, "XREAD BLOCK 0 STREAMS a $")
    held.abort()
    assert not consumed and not read
    Held(cluster, "XADD a 1-1 f x").commit()
    assert consumed == read == [ENTRY]


def test_a_commit_does_not_wait_for_the_destination_of_a_blocked_move(cluster):
    served = send(cluster, 2, "BLMOVE a {a}2 LEFT LEFT 0")
    destination = Held(cluster, "LPUSH {a}2 first", watched="v")
    for element in "xy":
        Held(cluster, f"RPUSH a {element}").commit()
    assert not served
    destination.commit()
    assert served == [b"x"] and cluster.connect(0).call("LRANGE", "{a}2", 0, -1) == [b"x", b"first"]


@pytest.mark.parametrize("node", NODES)
def test_a_pop_for_a_client_that_has_left_is_undone_on_a_held_key(cluster, node):
    held, worker = Held(cluster, "RPUSH a x"), cluster.connect(node)
    begin(worker, [["BLPOP", "a", 0]])
    cluster.wait_ms(10)
    worker.close()
    held.stop.go_on()
    Held(cluster, "RPUSH a y").commit()
    cluster.wait_ms(100)
    assert cluster.connect(0).call("LRANGE", "a", 0, -1) == [b"x", b"y"]


@pytest.mark.parametrize("keys", [["a"], ["c", "a"]])
def test_workers_keep_up_with_a_queue_that_is_nearly_always_held(cluster, keys):
    producers, workers = ([cluster.connect(node) for node in NODES] for _ in range(2))
    jobs = []

    def commands_of(client):
        if client in workers:
            return [["BRPOP", *keys, 0.2]]
        jobs.append(b"%d" % len(jobs))
        return multi("SADD queues a", ["LPUSH", "a", jobs[-1]])

    replies = cluster.load(producers + workers, commands_of, 150)
    assert not any(isinstance(reply, Exception) for reply in replies)
    done = [reply[1] for reply in replies if reply and reply[0] == b"a"]
    left = producers[0].call("LRANGE", "a", 0, -1)
    assert sorted(done + left) == sorted(jobs) and len(left) <= 10 < len(done)


@pytest.mark.parametrize("size", [1, 100])
def test_a_held_key_goes_to_another_database_with_its_deadline(cluster, size):
    spread, whole = cluster.connect(0), cluster.connect(0, database=1)
    spread.pipeline(["RPUSH", "a", *range(size)], ["EXPIRE", "a", 100])
    held = Held(cluster, "RPUSH a x")
    moved = send(cluster, 3, "COPY a a DB 1")
    assert not moved
    held.commit()
    cluster.wait_until(lambda: moved)
    assert moved == [1] and whole.call("LLEN", "a") == size + 1 and 90 < whole.call("TTL", "a") <= 100


def test_a_copy_waits_for_its_destination(cluster):
    held = Held(cluster, "SET a mine")
    moved = send(cluster, 3, "SELECT 1", "SET a other", "COPY a a DB 0")
    held.commit()
    assert moved == [0] and cluster.connect(0).call("GET", "a") == b"mine"


@pytest.mark.parametrize("node", NODES)
def test_migrate_reads_the_version_of_a_held_key_at_its_own_node(cluster, node):
    client, dots = cluster.connect(node), []
    client.call("SET", "a", 1)
    held = Held(cluster, "INCR a")
    job = client.node.router.job_of(client.node.sockets[client], None, None)
    client.node.deliver(read_dot, client.node.router, job, b"a", lambda dot, error: dots.append(dot))
    cluster.wait_ms(10)
    held.commit()
    assert dots[0] is not None


@pytest.mark.parametrize("declared", [["a"], ["{a}2"], ["c"], []])
@pytest.mark.parametrize("call", ["redis.pcall('TTL', 'a')", "select(2, pcall(redis.call, 'TTL', 'a'))"])
def test_a_script_cannot_catch_its_wait(cluster, call, declared):
    script = ["EVAL", f"return {call}", len(declared), *declared]
    held = Held(cluster, "SET a 1 EX 100")
    during = [send(cluster, node, script) for node in NODES]
    held.commit()
    cluster.wait_until(lambda: all(during))
    assert repr(during) == repr([send(cluster, node, script) for node in NODES])


def test_diagnostics_show_no_mark(cluster):
    client = cluster.connect(2)
    client.pipeline(["HELLO", 3], ["SET", "a", 1, "EX", 100])
    held = Held(cluster, "INCR a", "INCR c")
    replicas = client.call("KV.WHERE", "c")[b"replicas"]
    listed = client.call("KEYS", "*")
    versions = send(cluster, 3, "HELLO 3", "KV.VERSIONS a")
    held.commit()
    assert listed == [b"a"] and {replica[b"deleted"] for replica in replicas} == {b"yes"}
    ((version,),) = versions
    assert version[b"value"] == b"2" and 90_000 < version[b"ttl"] <= 100_000 and version[b"replicas"]
    _, _, (version,) = client.pipeline(*multi("INCR c", "INCR a", "KV.VERSIONS a"))
    assert 90_000 < version[b"ttl"] <= 100_000


@pytest.mark.parametrize("is_inside", [False, True])
@pytest.mark.parametrize(("first", "between", "siblings"), [
    ("PING", "PING", [b"3"]), ("SET %s 1", "PING", [b"3"]), ("INCR %s", "PING", [b"3"]),
    ("DEL %s", "PING", [b"3"]), ("SET %s 1", "GETDEL %s", [b"3", None])])
def test_a_mark_is_no_conflict_for_a_write_with_a_context(cluster, first, between, siblings, is_inside):
    for node in NODES:
        client, key = cluster.connect(node), f"{{a}}{len(cluster.calls)}"
        context, _ = client.pipeline(first.replace("%s", key).split(), ["KV.GET", key])
        client.call(*between.replace("%s", key).split())
        Held(cluster, f"SET {key} 2").abort()
        write = ["KV.SET", key, 3, "CONTEXT", context]
        client.pipeline(*multi(write, "INCR c") if is_inside else [write])
        assert client.call("KV.GET", key)[1] == siblings
