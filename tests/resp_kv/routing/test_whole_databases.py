"""Databases whose keys lie together: from any of three nodes, whatever a single Redis does with any keys.

Databases 1 to 7 are whole. Node 1 runs the commands of database 1, node 2 those of 2, node 0 those of 3.
"""

import re

import pytest

from tests.resp_kv.replicated import Client
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.whole import nodes

__all__ = ["nodes"]
NUMBERS = range(3)
UNDECLARED = """
local sum = 0
for i = 1, tonumber(ARGV[1]) do sum = sum + redis.call('incr', 'n' .. i) end
return sum
"""


@pytest.mark.parametrize("number", NUMBERS)
def test_any_keys_in_one_command(nodes, number):
    client, other = nodes.clients[number], nodes.clients[number - 1]
    assert client.pipeline(
        "MSETNX a 1 b 2", "MSETNX b 1 c 2", "RENAME a c", "COPY c d", "BITOP OR e b c", "LCS b c",
        "SADD s1 x y", "SADD s2 y", "SDIFFSTORE s3 s1 s2", "SMOVE s1 s2 x", "ZUNIONSTORE z 2 s1 s2",
        "RPUSH l1 1 2", "LMOVE l1 l2 LEFT LEFT", "MGET b c d") == [
            1, 0, b"OK", 1, 1, b"", 2, 1, 1, 1, 2, 2, b"1", [b"2", b"1", b"1"]]
    assert other.pipeline("SMEMBERS s3", "SUNIONSTORE s4 s1 s2", "LRANGE l2 0 -1", "EXISTS a b c") == [
        [b"x"], 2, [b"1"], 2]
    assert other.pipeline("DEL a b c d e", "SINTER s1 s2")[0] == 4


@pytest.mark.parametrize("number", NUMBERS)
def test_transactions_over_any_keys(nodes, number):
    client, other = nodes.clients[number], nodes.clients[number - 1]
    answers = client.pipeline("WATCH x y", "MULTI", "SET a 1", "INCR b", "SADD c m", "DBSIZE", "EXEC")
    assert answers[-1][:3] == [b"OK", 1, 1]
    client.run("WATCH", "x", "y")
    other.run("SET", "y", "1")
    assert client.pipeline("MULTI", "SET a 2", "EXEC")[-1] is None
    assert other.run("MGET", "a", "b") == [b"1", b"1"]
    assert sorted(client.pipeline("MULTI", "KEYS *", "EXEC")[-1][0]) == [b"a", b"b", b"c", b"y"]


def test_several_keys_are_read_as_they_were_at_one_instant(nodes):
    """Where transactions run, and not from replicas of which some have seen the next one."""
    nodes.clients[0].run("MSET", "a", "1", "b", "1")
    nodes.delivered.clear()
    assert nodes.clients[0].run("MGET", "a", "b") == [b"1", b"1"]
    assert (0, 1, "X") in nodes.delivered
    nodes.delivered.clear()
    assert nodes.clients[0].run("GET", "a") == b"1" and (0, 1, "X") in nodes.delivered


# -- scripts --------------------------------------------------------------------------------------

@pytest.mark.parametrize("number", NUMBERS)
def test_scripts_touch_keys_that_they_do_not_declare(nodes, number):
    client = nodes.clients[number]
    assert client.run("EVAL", UNDECLARED, "0", "150") == 150
    assert client.run("EVAL", UNDECLARED, "1", "n7", "150") == 300
    assert nodes.clients[number - 1].run("GET", "n150") == b"2"
    assert client.run("EVAL_RO", "return redis.call('get', 'n' .. ARGV[1])", "0", "9") == b"2"


def test_scripts_at_once_lose_nothing(nodes):
    """In the way of each other, of INCR and of transactions."""
    clients = [nodes.new_client(number % 3) for number in range(12)]
    for client in clients:
        client.run("SELECT", "1")
    for client in clients:
        client.send("EVAL", UNDECLARED, "0", "5", go=False)
        client.send("INCR", "n3", go=False)
    nodes.run()
    assert nodes.clients[0].run("MGET", "n1", "n2", "n3", "n4", "n5") == [b"12", b"12", b"24", b"12", b"12"]
    assert [node.locks.held for node in nodes] == [{}] * 3


def test_time_and_chance_stand_still_while_a_script_finds_its_keys(nodes):
    """It would else ask for another key each time it is run."""
    client = nodes.clients[0]
    client.run("SADD", "members", *range(50))
    script = """
    local time, member = redis.call('time'), redis.call('spop', 'members')
    redis.call('incr', 'at' .. time[1] .. time[2])
    redis.call('incr', 'by' .. member .. math.random(1000000))
    return redis.call('scard', 'members')
    """
    assert client.run("EVAL", script, "0") == 49 and client.run("DBSIZE") == 3


def test_a_command_that_names_no_key_by_mistake_harms_no_other(nodes):
    replies = nodes.clients[0].pipeline("MULTI", "SET a 1", "SINTERCARD 0 a", "INCR a", "EXEC")[-1]
    assert replies[::2] == [b"OK", 2] and "greater than 0" in str(replies[1])


def test_a_script_is_given_the_context_of_its_write(nodes):
    client = nodes.clients[0]
    context = client.run("EVAL", "return redis.call('kv.set', 'k', 'old')", 0)
    assert isinstance(client.run("KV.SET", "k", "new", "CONTEXT", context), bytes)
    assert client.run("KV.GET", "k")[1] == [b"new"]


def test_a_script_stays_in_its_database(nodes):
    client = nodes.clients[0]
    stray = "redis.call('set', 'a', 1) redis.call('select', 2) return redis.call('set', 'a', 1)"
    assert str(client.run("EVAL", stray, "0")).startswith("CROSSSLOT ")
    assert "'flushall' is not possible" in str(client.run("EVAL", "return redis.call('flushall')", "0"))
    assert client.run("EXISTS", "a") == 0 and "SWAPDB is not allowed" in str(client.run("SWAPDB", "1", "2"))


def test_messages_leave_once_and_when_all_is_done(nodes):
    listener, client = nodes.new_client(1), nodes.clients[0]
    listener.send("SUBSCRIBE", "news")
    script = "redis.call('publish', 'news', ARGV[1]) return redis.call('incr', 'other' .. ARGV[1])"
    assert client.run("EVAL", script, "0", "one") == 1
    assert client.pipeline("MULTI", "SET a 1", "PUBLISH news two", "EXEC")[-1] == [b"OK", 1]
    refused = "redis.call('publish', 'news', 'never') redis.call('select', 2) redis.call('set', 'a', 1)"
    assert isinstance(client.run("EVAL", refused, "0"), ReplyError)
    heard = listener.output()
    assert [heard.count(word) for word in (b"one", b"two", b"never")] == [1, 1, 0]


# -- walks ----------------------------------------------------------------------------------------

@pytest.mark.parametrize("number", NUMBERS)
def test_every_node_shows_all_keys(nodes, number):
    names = sorted(b"k%d" % i for i in range(300))
    for i, name in enumerate(names):
        assert nodes.clients[i % 3].run("SET", name, "1") == b"OK"
    nodes[1].rig.flush_to_tables()
    client = nodes.clients[number]
    assert sorted(client.run("KEYS", "*")) == names and client.run("DBSIZE") == 300
    found, cursor = [], b"0"
    while not found or cursor != b"0":
        cursor, page = client.run("SCAN", cursor, "COUNT", "20")
        found += page
    assert sorted(found) == names and client.run("RANDOMKEY") in names
    client.run("SELECT", "2")
    assert client.pipeline("KEYS *", "DBSIZE", "RANDOMKEY") == [[], 0, None]


def test_a_walk_goes_to_the_next_node_where_one_is_lost(nodes):
    nodes.clients[0].run("SET", "a", "1")
    nodes.clients[0].run("KV.CONSISTENCY", "READ", "ONE")
    nodes.hold(0, 1)
    assert nodes.clients[0].send("KEYS", "*") == b""
    nodes.down(1)
    assert nodes.clients[0].output() == b"*1\r\n$1\r\na\r\n"


def test_a_wrong_walk_is_told_so(nodes):
    assert str(nodes.clients[0].run("SCAN", "x")) == "ERR invalid cursor"
    assert "syntax error" in str(nodes.clients[0].run("SCAN", "0", "NOW", "1"))


# -- between databases ----------------------------------------------------------------------------

def in_database(client, database, *words):
    client.run("SELECT", database)
    return client.run(*words)


@pytest.mark.parametrize(("source", "target"), [(1, 2), (2, 1), (0, 1), (1, 0), (3, 8), (0, 8)])
def test_copy(nodes, source, target):
    client, other = nodes.clients[0], nodes.clients[2]
    in_database(client, source, "SET", "a", "1")
    assert client.run("EXPIRE", "a", "100") == 1 and client.run("RPUSH", "l", "x", "y") == 2
    assert client.run("COPY", "a", "a", "DB", target) == client.run("DEL", "a") == 1
    assert client.run("COPY", "l", "l", "DB", target) == 1 and client.run("COPY", "l", "l", "DB", target) == 0
    assert client.run("COPY", "l", "l", "DB", target, "REPLACE") == 1
    assert client.pipeline("EXISTS a", "EXISTS l") == [0, 1]
    assert in_database(other, target, "GET", "a") == b"1"
    assert other.pipeline("TTL a", "LRANGE l 0 -1") == [100, [b"x", b"y"]]


def test_a_key_moves_between_spread_databases(nodes):
    client = nodes.clients[1]
    in_database(client, 0, "SET", "a", "1")
    assert client.pipeline("MOVE a 8", "MOVE a 8", "SET a 2", "MOVE a 8", "GET a") == [1, 0, b"OK", 0, b"2"]
    assert in_database(nodes.clients[2], 8, "GET", "a") == b"1"


def test_one_database_is_flushed(nodes):
    for database in (0, 1, 2):
        in_database(nodes.clients[0], database, "SET", "a", database)
    assert in_database(nodes.clients[2], 1, "FLUSHDB") == b"OK"
    assert [in_database(nodes.clients[1], database, "GET", "a") for database in (0, 1, 2)] == [
        b"0", None, b"2"]


def test_a_transaction_stays_in_one_of_them(nodes, caplog):
    client = nodes.clients[0]
    refused = client.pipeline("MULTI", "SET a 1", "SELECT 2", "SET a 1", "EXEC")[-1]
    assert str(refused).startswith("CROSSSLOT ") and "Keep its keys in one database" in str(refused)
    assert "spread over the nodes" not in caplog.text
    assert client.pipeline("MULTI", "SELECT 2", "SET a 1", "SET b 2", "EXEC", "MGET a b")[-2:] == [
        [b"OK", b"OK", b"OK"], [b"1", b"2"]]


def test_crossslot_tells_a_plain_client_of_them(nodes):
    client = nodes.new_client(0)
    client.run("KV.CONSISTENCY", "WRITE", "ONE")
    for commands in ["MULTI", "RENAME a b", "EXEC"], ["EVAL return 2 a b"], ["BRPOPLPUSH a b 0"]:
        error, _, advice = str(client.pipeline(*commands)[-1]).partition(": ")
        assert error == "CROSSSLOT Keys in request don't hash to the same slot"
        assert advice.index("PORT/1,") < advice.index("{tag}") < advice.index("cluster-standalone yes")
    assert str(Client(nodes, nodes[0], on_cluster_port=True).run("RENAME", "a", "b")) == error


@pytest.mark.parametrize(("rules", "named"), [
    ("-keys", ["1"]), ("-select", []), ("-select +select|3", ["3"])])
def test_crossslot_names_only_a_database_that_the_user_may_select(nodes, rules, named):
    client = nodes.new_client(0)
    assert client.pipeline(f"ACL SETUSER shop on nopass ~* +@all {rules}", "AUTH shop any") == [b"OK"] * 2
    client.run("KV.CONSISTENCY", "WRITE", "ONE")
    error = str(client.run("RENAME", "a", "b"))
    assert re.findall(r"PORT/(\d+)", error) == named and "{tag}" in error


def test_the_node_that_runs_them_is_lost(nodes):
    client = nodes.clients[0]
    assert client.run("EVAL", UNDECLARED, "0", "20") == 20
    nodes.down(1)
    assert client.run_patiently("EVAL", UNDECLARED, "0", "20") == 40
    assert client.run("DBSIZE") == 20 and client.run("MGET", "n1", "n20") == [b"2", b"2"]
    nodes.up(1)
    assert nodes.clients[1].run("EVAL", UNDECLARED, "0", "20") == 60


def test_a_script_that_comes_to_its_keys_one_by_one_fetches_no_large_one(nodes):
    """It runs again for each of them, and what it had changed is taken back."""
    client = nodes.clients[0]
    client.run("HSET", "h", *[word for number in range(300) for word in (number, "v")])
    client.run("RPUSH", "l", *range(300))
    client.run("SADD", "s", *range(300))
    script = ("redis.call('hset', 'h', ARGV[1], 'x') redis.call('rpush', 'l', ARGV[1]) "
              "redis.call('srem', 's', ARGV[1]) return redis.call('hlen', 'h')")
    assert client.run("EVAL", script, 0, "first") == 301
    nodes.delivered.clear()
    assert [client.run("EVAL", script, 0, number) for number in ("second", 7, 8)] == [302] * 3
    assert "M" not in [kind for _, _, kind in nodes.delivered]
    assert client.run("LLEN", "l") == 304 and client.run("SCARD", "s") == 298
    assert client.run("LRANGE", "l", -4, -1) == [b"first", b"second", b"7", b"8"]
