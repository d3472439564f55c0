"""Scripts on three nodes: they run at the coordinator of their keys, all or nothing, whoever asks."""

from unittest.mock import patch

import pytest

from tests.resp_kv.replicated import nodes, parsed  # noqa: F401 (a fixture)
from tests.resp_kv.rig import encode

RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"
MOVE = ("local value = redis.call('get', KEYS[1]) redis.call('set', KEYS[2], value) "
        "redis.call('del', KEYS[1]) return value")


def load_at_one_node(client, text):
    """Load a script of which the other nodes, and so the leader, do not hear. Return its SHA-1."""
    with patch.object(client.node.member.relay, "send", lambda *_: False):
        return client.run("SCRIPT", "LOAD", text)


def test_through_any_node(nodes):  # noqa: F811
    for number, client in enumerate(nodes.clients):
        assert client.run("SET", "lock", number) == b"OK"
        assert client.run("EVAL", RELEASE, 1, "lock", "other") == 0
        assert client.run("EVAL", RELEASE, 1, "lock", number) == 1
        assert [other.run("GET", "lock") for other in nodes.clients] == [None] * 3


def test_the_coordinator_need_not_know_the_script(nodes):  # noqa: F811
    sha = load_at_one_node(nodes.clients[2], MOVE)
    nodes.clients[2].run("SET", "{a}1", "x")
    assert nodes.clients[2].run("EVALSHA", sha, 2, "{a}1", "{a}2") == b"x"
    assert nodes.clients[1].run("MGET", "{a}1", "{a}2") == [None, b"x"]
    assert str(nodes.clients[1].run("EVALSHA", "0" * 40, 1, "a")).startswith("NOSCRIPT")


def test_in_a_transaction(nodes):  # noqa: F811
    sha = load_at_one_node(nodes.clients[1], "return redis.call('incr', KEYS[1])")
    assert nodes.clients[1].pipeline("MULTI", f"EVALSHA {sha.decode()} 1 n", "INCR n", "EXEC")[-1] == [1, 2]


@pytest.mark.parametrize("script, keys, error", [
    ("return redis.call('get', 'other')", ["a"], "outside the slot of its KEYS"),
    ("return redis.call('get', 'a')", [], "outside the slot of its KEYS"),
    ("return redis.call('flushall')", [], "not possible in a script on a cluster"),
    ("return 1", ["a", "b"], "CROSSSLOT"),
])
def test_what_a_script_cannot_do_at_a_low_level(nodes, script, keys, error):  # noqa: F811
    nodes.clients[1].run("KV.CONSISTENCY", "WRITE", "ONE")
    assert error in str(nodes.clients[1].run("EVAL", script, len(keys), *keys))


@pytest.mark.parametrize("ending", ["return redis.error_reply('boom')", "error('boom')"])
def test_what_it_did_before_an_error_stays(nodes, ending):  # noqa: F811
    listener = nodes.new_client(0)
    listener.run("SUBSCRIBE", "news")
    script = f"redis.call('incr', KEYS[1]) redis.call('publish', 'news', 'counted') {ending}"
    for client in nodes.clients:
        assert "boom" in str(client.run("EVAL", script, 1, "a"))
    assert nodes.clients[1].run("GET", "a") == b"3" and listener.output().count(b"counted") == 3


def test_it_may_make_up_keys_of_its_slot(nodes):  # noqa: F811
    add_job = "return redis.call('hset', '{q}:' .. redis.call('incr', KEYS[1]), 'state', 'new')"
    assert [client.run("EVAL", add_job, 1, "{q}:id") for client in nodes.clients] == [1, 1, 1]
    assert nodes.clients[1].run("EXISTS", "{q}:1", "{q}:2", "{q}:3") == 3


@pytest.mark.sampled
@pytest.mark.parametrize("number", range(3))
@pytest.mark.parametrize("form", ["%s", "MULTI|%s|EXEC", "WATCH {q}|MULTI|%s|EXEC"])
def test_made_up_keys_keep_the_order_of_a_pipeline(nodes, number, form):  # noqa: F811
    client = nodes.clients[number]
    sha = load_at_one_node(client, "return redis.call('append', '{q}log', 's')").decode()
    script = (form % f"EVALSHA {sha} 1 {{q}}").split("|")
    assert client.pipeline("SET {q}log a", *script, "GET {q}log")[-1] == b"as"
    assert client.pipeline(*script, "MGET {q}log other")[-1] == [b"ass", None]
    assert client.pipeline(*script, "SET {q}log b", "GET {q}log")[-1] == b"b"
    assert client.pipeline("GET {q}log", *script)[0] == b"b"


@pytest.mark.parametrize("database", [0, 1])
def test_all_named_keys_keep_the_order_of_a_pipeline(nodes, database):  # noqa: F811
    client = nodes.clients[1]
    nodes.use_whole_database()
    client.run("SELECT", database)
    sha = load_at_one_node(client, "return redis.call('append', KEYS[2], 's')").decode()
    script = f"EVALSHA {sha} 2 {{q}}first {{q}}log"
    assert client.pipeline("SET {q}log a", script, "GET {q}log") == [b"OK", 2, b"as"]
    assert client.pipeline("GET {q}log", script, "SET {q}log b", "GET {q}log") == [b"as", 3, b"OK", b"b"]


def test_those_of_different_slots_leave_together(nodes):  # noqa: F811
    client = nodes.clients[1]
    client.raw(b"EVAL return 1 {a}\r\nEVAL return 1 {b}\r\n", go=False)
    assert client.connection.replies.count == 2 and len(nodes[1].rig.node.traffic.departing) == 1


def test_a_read_only_one_reads_a_large_collection(nodes):  # noqa: F811
    nodes.clients[0].run("SADD", "s", *range(500))
    for client in nodes.clients:
        assert client.run("EVAL_RO", "return #redis.call('smembers', KEYS[1])", 1, "s") == 500


def test_without_keys_it_runs_at_home(nodes):  # noqa: F811
    assert nodes.clients[1].run("EVAL", "return {1, redis.call('ping')}", 0) == [1, b"PONG"]


def test_what_it_publishes_to_its_own_client_comes_behind_its_reply(nodes):  # noqa: F811
    client = nodes.clients[0]
    client.pipeline("HELLO 3", "SUBSCRIBE news")
    assert client.send("EVAL", "return redis.call('publish', 'news', 'x')", 1, "a").startswith(b":1\r\n>3")
    assert client.send("BLPOP", "empty", 0) == b""
    nodes.new_client(0).run("PUBLISH", "news", "while it waits")
    assert client.output().endswith(b"while it waits\r\n")


def kill_long_scripts(nodes):  # noqa: F811
    node = nodes[0].rig.node

    def meanwhile():
        if node.scripts.find(node.scripts.running.name.encode()).text.endswith(b"endless"):
            node.scripts.kill("SCRIPT")

    node.host.serve_while_busy = meanwhile
    node.config.set({"busy-reply-threshold": "1"})


def test_a_killed_one_leaves_only_the_other_writes_and_messages_of_its_transaction(nodes):  # noqa: F811
    kill_long_scripts(nodes)
    client, listener = nodes.clients[0], nodes.new_client(0)
    listener.run("SUBSCRIBE", "news")
    client.run("RPUSH", "{a}large", *range(2000))
    client.pipeline("MULTI", "INCR a", "PUBLISH news kept")
    client.run("EVAL", "redis.call('incr', 'a') redis.call('rpush', '{a}large', 'x') "
               "redis.call('publish', 'news', 'dropped') while true do end -- endless", 1, "a")
    client.pipeline("INCR a", "LLEN {a}large")
    first, _, error, *last = client.run("EXEC")
    assert (first, last) == (1, [2, 2000]) and "killed by user" in str(error)
    assert parsed(listener.output()) == [[b"message", b"news", b"kept"]]


def test_an_endless_one_in_a_pipeline_runs_once(nodes, caplog):  # noqa: F811
    client = nodes.clients[0]
    kill_long_scripts(nodes)
    sha = load_at_one_node(client, "redis.log(redis.LOG_WARNING, 'begun') repeat until false -- endless")
    sha = sha.decode()
    count, error = client.pipeline("INCR a", f"EVALSHA {sha} 1 a")
    assert count == 1 and "killed by user" in str(error) and caplog.messages.count("begun") == 1


def test_a_read_only_one_does_not_publish(nodes):  # noqa: F811
    assert "read-only" in str(nodes.clients[0].run("EVAL_RO", "return redis.call('publish', 'a', 'b')", 0))


def test_it_sees_an_unsorted_set_in_order(nodes):  # noqa: F811
    nodes.clients[0].run("SADD", "s", "b", "a")
    assert nodes.clients[0].run("EVAL", "return redis.call('sort', 's', 'by', '_')", 1, "s") == [b"a", b"b"]


@pytest.mark.parametrize("command, draws", [
    ("'srandmember', KEYS[1]", True), ("'spop', KEYS[1], 0", True), ("'scard', KEYS[1]", False)])
def test_the_generator_of_commands_is_seeded_only_for_those_that_draw(nodes, monkeypatch, command, draws):  # noqa: F811
    seeds = []
    nodes.clients[0].run("SADD", "s", "a", "b")
    monkeypatch.setattr("random.seed", seeds.append)
    nodes.clients[0].run("EVAL", f"redis.call({command}) return math.random(9)", 1, "s")
    assert len(set(seeds)) == draws


def test_the_text_travels_only_to_a_leader_that_lacks_it(nodes):  # noqa: F811
    text, client = "return redis.call('incr', KEYS[1]) -- marker", nodes.clients[1]
    sha = load_at_one_node(client, text)
    deliver, bodies = nodes.deliver, []

    def note(source, target, frame):
        if frame[8:9] == b"X":
            bodies.append(b"marker" in frame)
        deliver(source, target, frame)

    nodes.deliver = note
    assert [client.run("EVALSHA", sha, 1, "n") for _ in range(3)] == [1, 2, 3]
    assert bodies == [False, True, False, False]


@pytest.mark.parametrize("number", range(2))
def test_an_endless_one_harms_no_other_client_of_its_batch(nodes, caplog, number):  # noqa: F811
    kill_long_scripts(nodes)
    clients = [nodes.new_client(number) for _ in range(3)]
    counting = "return redis.call('incr', KEYS[1])"
    endless = "redis.log(redis.LOG_WARNING, 'begun') while true do end -- endless"
    for client, text in zip(clients, (counting, endless, counting), strict=True):
        client.raw(encode("EVAL", text, "1", "n"), go=False)
    assert len(nodes[number].rig.node.traffic.departing) == 1
    first, [error], last = [parsed(client.output()) for client in clients]
    assert (first, last) == ([1], [2]) and "killed by user" in str(error)
    assert caplog.messages.count("begun") == 1


def test_scripts_of_one_batch_draw_different_numbers(nodes):  # noqa: F811
    script = encode("EVAL", "return math.random(1000000000)", "1", "n")
    assert len(set(parsed(nodes.clients[0].raw(script * 4)))) == 4


def test_a_restricted_user_gains_no_rights_from_other_clients(nodes):  # noqa: F811
    admin, bob = nodes.new_client(1), nodes.new_client(1)
    admin.pipeline("SET {a}secret hidden", "ACL SETUSER bob on >p ~{a}own +@all")
    bob.run("AUTH", "bob", "p")
    script = encode("EVAL", "return redis.call('get', '{a}secret')", "1", "{a}own")
    for client in admin, bob:
        client.raw(script, go=False)
    assert parsed(admin.output()) == [b"hidden"] and "No permissions" in str(parsed(bob.output())[0])


@pytest.mark.parametrize("number", [0, 1])
def test_one_that_runs_again_for_a_key_logs_and_publishes_once(nodes, caplog, number):  # noqa: F811
    """No lease serves level ALL, so the first run ends at the key that the script has not declared."""
    listener = nodes.new_client(0)
    listener.run("SUBSCRIBE", "news")
    nodes.clients[0].run("SET", "{a}2", "found")
    script = """
        for _ = 1, 2 do redis.log(redis.LOG_WARNING, 'begun') end
        redis.call('PUBLISH', 'news', 'once')
        redis.log(redis.LOG_WARNING, select(2, pcall(redis.call, 'GET', '{a}2')))"""
    assert nodes.clients[number].pipeline("KV.CONSISTENCY READ ALL") == [b"OK"]
    assert nodes.clients[number].run("EVAL", script, 1, "{a}1") is None
    assert caplog.messages == ["begun", "begun", "found"]
    assert parsed(listener.output()) == [[b"message", b"news", b"once"]]
