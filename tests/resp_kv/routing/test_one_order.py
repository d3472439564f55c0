"""A whole database is one Redis: its commands have one order, and a script runs once. Node 0 leads."""

import pytest

from resp_kv.commands import load
from tests.resp_kv.faulty import STEP_MS
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import encode
from tests.resp_kv.routing.test_fence import made_of, warm_up

WHOLE = "SELECT 1"
DRAIN = """
redis.call('echo', '')
for _, id in ipairs(redis.call('lrange', KEYS[1], 0, -1)) do redis.call('del', 'job:' .. id) end
return redis.call('del', KEYS[1])
"""


@pytest.fixture
def nodes(tmp_path):
    made = made_of(tmp_path, 4, 3)
    yield made
    made.close()


def client_at(nodes, number):
    client = nodes.new_client(number)
    client.run("SELECT", "1")
    return client


@pytest.mark.sampled
@pytest.mark.parametrize("through", range(4))
@pytest.mark.parametrize("first", ["HSET h f 1", "SET h 1", "SORT l ALPHA STORE h", "COPY l h", "KV.SET h 1"])
def test_no_write_of_a_pipeline_shows_before_an_earlier_one(nodes, through, first):
    nodes.ask(0, WHOLE, "RPUSH l x")
    nodes.repair()
    keyspaces, seen = [node.rig.node.keyspaces[1] for node in nodes][:3], set()

    def look(frame):
        seen.add((any(one.exists(b"h") for one in keyspaces), any(one.exists(b"done") for one in keyspaces)))

    nodes.lose_frames(look)
    assert nodes.ask(through, WHOLE, first, "SET done 1") == b"OK"
    assert (True, True) in seen and (False, True) not in seen


@pytest.mark.parametrize("read", ["GET n", "MGET n other", "STRLEN n", "EXISTS n n"])
def test_a_follower_shows_no_entry_that_the_leader_could_hide_again(nodes, read):
    warm_up(nodes, "DEL n", 1)
    for _ in range(20):
        for number in range(3):
            old = nodes.ask(number, WHOLE, *[read] * 20)
        nodes.wait_ms(STEP_MS)
    nodes.lose_frames(lambda frame: frame.target == 0 or frame[:2] == (0, 2))
    nodes.begin(0, WHOLE, "SET n 12")
    assert nodes[1].rig.node.keyspaces[1].exists(b"n")
    shown = [nodes.ask(number, WHOLE, read) for number in (1, 2, 3, 1)]
    assert old not in shown and shown == shown[:1] * 4


def test_the_leader_answers_reads_without_a_frame(nodes):
    warm_up(nodes, "MSET n 1 m 2", 1)
    nodes.repair()
    warm_up(nodes, "HSET h f 3", 1)
    nodes.ask(0, WHOLE, "INCR other")
    client = client_at(nodes, 0)
    text = client.raw(encode("MGET", "n", "m") + encode("HGET", "h", "f") + encode("TYPE", "h"), go=False)
    assert parsed(text) == [[b"1", b"2"], b"3", b"hash"]


@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("idle_ms", [0, 5000])
def test_a_slow_script_on_cold_keys_runs_once(nodes, monkeypatch, through, idle_ms):
    runs = []

    def take_long(client, args):
        runs.append(args)
        nodes[0].monotonic_ms += 450
        return b""

    ids = [str(number) for number in range(300)]
    nodes.ask(0, WHOLE, *[f"HSET job:{id} state waiting" for id in ids], ("RPUSH", "queue", *ids[:60]))
    nodes.repair()
    warm_up(nodes, "SET n 1", 1)
    nodes.wait_ms(idle_ms)
    nodes[0].rig.flush_to_tables()
    monkeypatch.setattr(load()[b"echo"], "handler", take_long)
    assert nodes.ask(through, WHOLE, ("EVAL", DRAIN, 1, "queue")) == 1
    assert len(runs) == 1
    assert nodes.ask(2, WHOLE, "EXISTS job:0 job:59 job:60") == 1


@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("through", [0, 1])
def test_a_script_that_names_its_keys_runs_once_without_the_read_lease(nodes, monkeypatch, through, database):
    runs = []
    for node in nodes:
        node.whole.coordinator.leases.holder.wanted = False
    monkeypatch.setattr(load()[b"echo"], "handler", lambda client, args: runs.append(args) or b"")
    script = "redis.call('echo', '') return redis.call('incr', KEYS[1]) + redis.call('incr', KEYS[2])"
    for count in (1, 2):
        assert nodes.ask(through, f"SELECT {database}", ("EVAL", script, 2, "{k}a", "{k}b")) == 2 * count
        assert len(runs) == count


def test_a_script_behind_a_slow_one_runs_once(nodes, monkeypatch):
    runs = []

    def take_long(client, args):
        runs.append(args)
        for node in nodes:
            node.monotonic_ms += 450
        return b""

    nodes.ask(0, WHOLE, "MSET job:1 a job:2 b", "RPUSH first 1", "RPUSH second 2")
    nodes.repair()
    warm_up(nodes, "SET n 1", 1)
    monkeypatch.setattr(load()[b"echo"], "handler", take_long)
    script = "redis.call('echo', '') return redis.call('get', 'job:' .. redis.call('lpop', KEYS[1]))"
    assert [nodes.ask(0, WHOLE, ("EVAL", script, 1, key)) for key in ("first", "second")] == [b"a", b"b"]
    assert len(runs) == 2


@pytest.mark.parametrize("misses_a_write", [False, True])
def test_a_new_leader_does_not_repeat_a_script_for_each_large_collection(nodes, monkeypatch, misses_a_write):
    runs, fields = [], [word for number in range(70) for word in (number, "v")]
    nodes.ask(0, WHOLE, *[("HSET", f"h{number}", *fields) for number in range(12)])
    if misses_a_write:
        nodes.split([0, 2, 3], [1])
    nodes.ask(0, WHOLE, "HSET h5 n 100")
    nodes.split([1, 2, 3], [0])
    monkeypatch.setattr(load()[b"echo"], "handler", lambda client, args: runs.append(args) or b"")
    script = """redis.call('echo', '') local sum = 0
                for i = 0, 11 do sum = sum + redis.call('hincrby', 'h' .. i, 'n', 1) end return sum"""
    assert nodes.ask(1, WHOLE, ("EVAL", script, 1, "key")) == 112
    assert len(runs) <= 3
    assert nodes.ask(2, WHOLE, "HMGET h5 n 69") == [b"101", b"v"]


@pytest.mark.parametrize("misses_a_write", [False, True])
def test_a_script_runs_once_while_the_former_leader_stays_down(nodes, monkeypatch, misses_a_write):
    """Each key names the next one, so no guess finds them."""
    runs = []
    nodes.ask(0, WHOLE, *[f"SET link:{number} {number + 1}" for number in range(200)])
    if misses_a_write:
        nodes.split([0, 2, 3], [1])
    nodes.ask(0, WHOLE, "SET link:200 end")
    nodes.split([1, 2, 3], [0])
    for number in range(80):
        assert nodes.ask(1, WHOLE, f"EXISTS other:{number}") == 0
        for node in nodes:
            node.whole.standings.tick()
        nodes.wait_ms(100)
    monkeypatch.setattr(load()[b"echo"], "handler", lambda client, args: runs.append(args) or b"")
    script = """redis.call('echo', '') local at = 0
                while tonumber(at) do at = redis.call('get', 'link:' .. at) end return at"""
    assert nodes.ask(1, WHOLE, ("EVAL", script, 1, "key")) == b"end"
    assert len(runs) == 1


@pytest.mark.parametrize("through", [0, 1, 3])
def test_long_replies_come_in_order_although_their_batch_ends_early(nodes, through):
    value = b"x" * 9000
    nodes.ask(0, WHOLE, ("SET", "long", value))
    commands = [encode("GET", "long") + encode("INCR", "n")] * 200
    clients = [client_at(nodes, through) for _ in range(2)]
    clients[0].raw(b"".join(commands), go=False)
    clients[1].raw(encode("INCR", "m") * 3, go=False)
    replies = parsed(clients[0].output())
    assert replies[::2] == [value] * 200 and replies[1::2] == list(range(1, 201))
    assert parsed(clients[1].output()) == [1, 2, 3]


@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("database", [0, 1])
def test_errors_count_once_at_the_node_of_their_client(nodes, through, database):
    rows = [load()[name] for name in (b"incr", b"get", b"lpush")]
    nodes.ask(0, f"SELECT {database}", "HSET h f 1")
    before = [row.failed_calls for row in rows]
    nodes.ask(through, f"SELECT {database}", "INCR n", "INCR h", "INCR n", "INCR h")
    nodes.ask(through, f"SELECT {database}", "GET h")
    nodes.ask(through, f"SELECT {database}", "MULTI", "LPUSH h x", "EXEC")
    nodes.ask(through, f"SELECT {database}", "WATCH h", "MULTI", "LPUSH h x", "EXEC")
    assert [row.failed_calls - count for row, count in zip(rows, before, strict=True)] == [2, 1, 2]
    assert [node.rig.node.traffic.errors for node in nodes] == [5 * (one == through) for one in range(4)]


def test_no_read_overtakes_a_write_whose_outcome_is_unknown(nodes):
    """The followers have the entry, and will commit it, while the read lease of node 0 still runs."""
    for _ in range(4):
        nodes.ask(0, WHOLE, "INCR n")
        nodes.wait_ms(100)
    nodes.lose_frames(lambda frame: frame.target == 0)
    pending = nodes.begin(0, WHOLE, "KV.CONSISTENCY READ QUORUM WRITE QUORUM", "INCR n")
    nodes.split([0], [1, 2, 3])
    assert str(nodes.finish(pending)).endswith("may still take effect")
    assert str(nodes.ask(0, WHOLE, "GET n")).startswith("NOQUORUM ")
