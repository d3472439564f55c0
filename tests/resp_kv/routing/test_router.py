"""How commands reach the replicas of their keys: from any node, taken apart, as a whole or not at all."""

import gc
from unittest.mock import patch

import pytest

from cluster.bus.wire import frame_of
from cluster.errors import StoreError
from cluster.placement.keys import stored_key
from resp_kv.commands.messages import report
from resp_kv.commands.table import COMMANDS
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import elements_of, encoded_commands, encoded_reply
from resp_kv.routing.execute.decoding import decoded_job
from resp_kv.routing.execute.watching import dot_of, dot_words
from resp_kv.routing.scatter import ScatterGather
from tests.resp_kv.replicated import Replicated, nodes, parsed
from tests.resp_kv.rig import ReplyError, encode

__all__ = ["nodes"]
NUMBERS = range(3)


@pytest.fixture
def five(tmp_path):
    """Nodes 1, 3 and 4 hold everything; node 0 coordinates nothing."""
    made = Replicated(tmp_path, 5, [1, 3, 4])
    yield made
    made.close()


@pytest.mark.parametrize("number", NUMBERS)
def test_every_node_takes_every_command(nodes, number):
    client, other = nodes.clients[number], nodes.clients[(number + 1) % 3]
    assert client.run("SET", "a", "1") == b"OK"
    assert other.run("INCR", "a") == 2
    assert client.run("APPEND", "a", "0") == 2
    assert other.run("SET", "a", "5", "GET", "EX", "100") == b"20"
    assert client.run("TTL", "a") == 100
    assert other.run("PERSIST", "a") == 1 and client.run("TTL", "a") == -1
    assert client.run("GETDEL", "a") == b"5" and other.run("GET", "a") is None
    assert other.run("SETNX", "a", "x") == 1 and client.run("SETNX", "a", "y") == 0
    assert client.run("TYPE", "a") == "string" or client.run("TYPE", "a") == b"string"
    assert client.run("PING") == b"PONG"


def test_a_node_without_replicas_serves_all_the_same(five):
    client = five.clients[0]
    assert client.pipeline("SET a 1", "INCR a", "GET a", "MGET a b", "DEL a", "EXISTS a") == [
        b"OK", 2, b"2", [b"2", None], 1, 0]
    assert client.pipeline("MULTI", "SET a 1", "INCR a", "EXEC")[-1] == [b"OK", 2]
    assert five.values(b"a") == [None, b"2", None, b"2", b"2"]


def test_commands_over_several_slots(nodes):
    client = nodes.clients[1]
    assert client.run("MSET", "a", "1", "b", "2", "{b}c", "3", "a", "4") == b"OK"
    assert client.run("MGET", "a", "none", "b", "{b}c", "a") == [b"4", None, b"2", b"3", b"4"]
    assert client.run("EXISTS", "a", "a", "b", "none") == 3
    assert client.run("TOUCH", "a", "b") == 2
    assert client.run("UNLINK", "a", "none", "b") == 2
    assert client.run("DEL", "a", "{b}c") == 1
    assert client.run("MGET", "a", "b", "{b}c") == [None] * 3


@pytest.mark.parametrize("words", ["RENAME a b", "COPY a b", "MSETNX a 1 b 2", "BITOP AND a b c", "LCS a b"])
def test_only_one_slot_is_atomic_at_a_low_level(nodes, words):
    nodes.clients[0].run("KV.CONSISTENCY", "WRITE", "ONE")
    assert str(nodes.clients[0].run(*words.split())) == (
        "CROSSSLOT Keys in request don't hash to the same slot: database 0 is spread over the nodes, and a "
        "command may span slots at write level QUORUM, not at ONE. Give the keys one {tag}, or start a new "
        "cluster with cluster-standalone yes (resp-kv local --standalone)")


def test_a_part_that_fails_fails_the_whole(nodes):
    client = nodes.clients[0]
    client.run("SET", "a", "1")
    nodes.down(1, 2)
    for words in ("MGET a b", "DEL a b", "MSET a 1 b 2"):
        assert str(client.run(*words.split())).startswith("NOQUORUM 2 responses are required but only 1 ")


def test_pairs_that_are_too_large_store_nothing(nodes):
    client = nodes.clients[0]
    assert str(client.run("MSET", "a", "1", "b", "x" * 10_000)).startswith("ERR key plus value are 10001")
    assert "wrong number of arguments" in str(client.run("MSET", "a", "1", "b"))
    assert client.run("MGET", "a", "b") == [None, None]


def test_keys_that_are_too_long(nodes):
    client = nodes.clients[1]
    for words in (["GET"], ["INCR"], ["DEL"], ["EXISTS"]):
        assert str(client.run(*words, "k" * 65_530)) == (
            "ERR a key has at most 65529 bytes; nothing was stored")


def test_swapdb_and_flushes(nodes):
    client = nodes.clients[1]
    assert "SWAPDB is not allowed in cluster mode" in str(client.run("SWAPDB", "0", "1"))
    client.pipeline("SET a 1", "SELECT 3", "SET a 3")
    assert nodes.clients[2].run("FLUSHDB") == b"OK"
    assert client.run("GET", "a") == b"3"
    client.run("SELECT", "0")
    assert client.run("GET", "a") is None
    assert client.run("FLUSHALL", "ASYNC") == b"OK"
    client.run("SELECT", "3")
    assert client.run("GET", "a") is None
    assert "syntax error" in str(client.run("FLUSHALL", "now"))


def test_a_coordinator_that_cannot_be_reached_is_passed_over(nodes):
    """The connection is gone, the failure detector has not said so yet."""
    nodes.cut |= {(1, 0), (0, 1)}
    assert nodes.clients[1].run("INCR", "a") == 1
    assert nodes.values(b"a")[1:] == [b"1"] * 2


@pytest.mark.parametrize("number", [0, 4])
def test_a_coordinator_that_reaches_nobody_else_is_not_the_last_word(five, number):
    """It has just been started; the next replica in line runs the command, whoever asks."""
    for other in (3, 4):
        five[1].coordinator.roster.set_gone(other, True)
        five[1].coordinator.set_alive(other, False)
    client = five.clients[number]
    assert client.run("INCR", "a") == 1 and client.run("SET", "b", "1") == b"OK"
    assert (number, 1, "X") in five.delivered and (number, 3, "X") in five.delivered
    five.down(*{3, 4} - {number})
    if number == 4:
        five.down(1)
    assert str(client.run("INCR", "a")).startswith("NOQUORUM 2 responses are required but only 1 ")


def test_a_majority_that_is_lost_with_a_command_leaves_its_fate_open(nodes):
    client = nodes.clients[1]
    client.connection.pipeline.cuts = False
    nodes.hold(1, 0)
    assert client.send("INCR", "a") == b""
    nodes.down(0, 2)
    nodes.pass_ms(2000)
    [error] = parsed(client.output())
    assert str(error) == ("TIMEOUT the outcome is unknown: the connection to the coordinator, "
                          "10.0.0.0:7000, broke while it ran the command")
    nodes.up(2)
    assert client.run("INCR", "a") == 1


def test_a_plain_client_of_a_lost_majority_is_disconnected(nodes):
    """As if its Redis had died: after what was answered before, and without what comes behind."""
    plain, chose, explained = nodes.clients[1], nodes.new_client(1), nodes.new_client(1)
    chose.run("KV.CONSISTENCY", "WRITE", "QUORUM")
    nodes.hold(1, 0)
    assert plain.pipeline("PING", "INCR a", "GET b", "PING") == [b"PONG"]
    assert chose.send("INCR", "c") == explained.send("KV.SET", "d", "1") == b""
    nodes.down(0, 2)
    nodes.pass_ms(2000)
    assert plain.output() == b"" and plain.connection.closing
    assert chose.output().startswith(b"-TIMEOUT ") and not chose.connection.closing
    assert explained.output().endswith(b"may still take effect\r\n") and not explained.connection.closing


def test_a_command_that_comes_too_late_is_not_run(nodes):
    """A frozen coordinator finds it in its socket; its client was told that the outcome is unknown."""
    client = nodes.clients[1]
    client.connection.pipeline.cuts = False
    client.run("SET", "a", "first")
    client.run("KV.CONSISTENCY", "WRITE", "ALL")           # at a majority it would go to the next leader
    nodes.hold(1, 0)
    assert client.send("GETSET", "a", "old") == b""
    verdict_ms = 100                       # at most, for the coordinator to say who was silent
    nodes.pass_ms(2000 + verdict_ms)
    [error] = parsed(client.output())
    assert str(error).startswith("TIMEOUT the outcome is unknown")
    nodes.pass_ms(1000 - verdict_ms)
    nodes.let_go()
    assert nodes.values(b"a") == [b"first"] * 3


def test_a_node_that_holds_no_replica_refuses_to_coordinate(five):
    five[2].coordinator.remote.executor = five[2].router
    job = five[0].router.job_of(five.clients[0].connection, *row_and(five, "INCR", "a"))
    job.prepare(five[0].rig.node)
    ended = []
    five[0].coordinator.execute(2, job.stored[0], job.encoded(), 100, 2000, 0, Told(ended))
    five.run()
    assert ended == [b"-CLUSTERDOWN this node holds no replica of the key; nothing was done\r\n"]


def Told(ended):
    from resp_kv.routing.execute.forwarding import ReplySink

    return ReplySink(lambda reply, error: ended.append(reply or b"-%b\r\n" % error.encode()))


def row_and(nodes, *words):
    words = [word.encode() for word in words]
    return nodes[0].rig.node.commands[words[0].lower()], words


def test_who_answers_reads_alone_asks_nobody_for_a_hash(nodes):
    """Node 0 is the first replica of every key, and has the lease soon."""
    client = nodes.clients[0]
    client.run("HSET", "h", "f", "old")
    client.run("HSET", "large", *[word for number in range(300) for word in (number, "v")])
    for _ in range(3):
        nodes.pass_ms(100)
        client.run("HGET", "h", "f")
    nodes.delivered.clear()
    assert client.pipeline("HGET h f", "HGETALL h", "HLEN h") == [b"old", [b"f", b"old"], 1]
    assert str(client.run("LLEN", "h")).startswith("WRONGTYPE ")
    assert nodes.delivered == []
    assert client.pipeline("HGET large 7", "HLEN large") == [b"v", 300]
    nodes.clients[1].run("HSET", "h", "f", "new")
    assert client.run("HGET", "h", "f") == b"new"


def test_who_answers_reads_alone_sees_its_own_writes_in_several_keys(nodes):
    client = nodes.clients[0]
    client.pipeline("INCR a", "SET b 2", "HSET h f v")
    for _ in range(3):
        nodes.pass_ms(100)
        client.run("MGET", "a", "b", "h", "none")
    nodes.delivered.clear()
    assert client.pipeline("MGET a b h none", "EXISTS a h none a") == [[b"1", b"2", None, None], 3]
    assert nodes.delivered == []
    assert client.pipeline("INCR a", "DEL b", "MGET a b", "EXISTS b") == [2, 1, [b"2", None], 0]


@pytest.mark.parametrize("number", NUMBERS)
def test_setex_is_a_plain_write(nodes, number):
    client = nodes.clients[number]
    assert client.pipeline("SETEX a 100 1", "psetex b 100 2") == [b"OK"] * 2
    assert not {kind for _, _, kind in nodes.delivered} & {"X", "T"}
    assert client.pipeline("PTTL a", "PTTL b", "MGET a b") == [100_000, 100, [b"1", b"2"]]
    assert str(client.run("SETEX", "a", "0", "1")) == "ERR invalid expire time in 'setex' command"


@pytest.mark.parametrize("number", [0, 1])
def test_commands_leave_no_cycles_behind(nodes, number):
    """A server looks for them seldom: until then they take memory, and then everybody waits."""
    commands = ["INCR a", "HSET h f v", "HSET large f v", "INCR h", "MULTI", "LPUSH l v", "EXEC"]
    client = nodes.clients[number]
    client.run("HSET", "large", *range(600))
    gc.collect()
    gc.disable()
    try:
        for _ in range(100):
            client.pipeline(*commands)
        assert gc.collect() < 100
    finally:
        gc.enable()


# -- transactions ---------------------------------------------------------------------------------

@pytest.mark.parametrize("number", NUMBERS)
def test_a_transaction_without_commands(nodes, number):
    """It was taken for a damaged frame, and the connection between the nodes was closed."""
    client, other = nodes.clients[number], nodes.new_client(0)
    assert client.pipeline("WATCH a", "MULTI", "EXEC") == [b"OK", b"OK", []]
    client.run("WATCH", "a")
    other.run("SET", "a", "1")
    assert client.pipeline("MULTI", "EXEC") == [b"OK", None]


@pytest.mark.parametrize("number", NUMBERS)
def test_a_transaction_from_any_node(nodes, number):
    client = nodes.clients[number]
    replies = client.pipeline("MULTI", "SET {t}a x", "INCR {t}a", "INCR {t}n", "GET {t}n", "SELECT 2",
                              "SET {t}a two", "EXEC", "GET {t}a")
    assert replies[:7] == [b"OK"] + [b"QUEUED"] * 6
    inside = replies[7]
    assert [inside[0], *inside[2:]] == [b"OK", 1, b"1", b"OK", b"OK"]
    assert str(inside[1]) == "ERR value is not an integer or out of range"
    assert replies[8] == b"two"                              # SELECT holds on after it


@pytest.mark.parametrize("number", NUMBERS)
def test_watching(nodes, number):
    client, other = nodes.clients[number], nodes.clients[(number + 1) % 3]
    assert client.pipeline("WATCH {t}a", "MULTI", "SET {t}b 1", "EXEC")[-1] == [b"OK"]
    client.run("WATCH", "{t}a")
    other.run("SET", "{t}a", "1")
    assert client.pipeline("MULTI", "SET {t}b 2", "EXEC")[-1] is None
    assert other.run("GET", "{t}b") == b"1"


def test_walks_and_counts_inside_a_transaction(nodes):
    """They show this node's own part, cold or not, and go to their end."""
    client = nodes.clients[0]
    client.pipeline("SET {t}a 1", "SET {t}b 2")
    nodes[0].rig.flush_to_tables()
    names, size, some, (cursor, page) = client.pipeline(
        "MULTI", "KEYS *", "DBSIZE", "RANDOMKEY", "SCAN 0 COUNT 1000", "INCR {t}c", "EXEC")[-1][:4]
    assert sorted(names) == sorted(page) == [b"{t}a", b"{t}b"]
    assert (size, cursor) == (2, b"0") and some in names


def test_what_a_transaction_cannot_have(nodes):
    client = nodes.clients[0]
    refused = client.pipeline("MULTI", "SET a 1", "FLUSHALL", "EXEC")[-1]
    assert str(refused).startswith("EXECABORT 'flushall' is not possible inside a transaction")
    assert str(client.pipeline("MULTI", "SET a 1", "SHUTDOWN", "EXEC")[-1]).startswith("EXECABORT ")
    assert client.run("GET", "a") is None
    refused = client.pipeline("MULTI", "SET a 1", "MIGRATE host 1 b 0 1", "EXEC")[-1]
    assert str(refused).startswith("CROSSSLOT ")
    assert client.pipeline("MULTI", "EXEC")[-1] == []
    assert str(client.run("EXEC")) == "ERR EXEC without MULTI"
    assert str(client.pipeline("MULTI", "NOSUCH", "EXEC")[-1]).startswith("EXECABORT ")
    assert client.run("MGET", "a", "b") == [None, None]


# -- on the wire ----------------------------------------------------------------------------------

def test_a_job_comes_back(nodes):
    connection, node = nodes.clients[0].connection, nodes[0].rig.node
    job = nodes[0].router.job_of(connection, *row_and(nodes, "SET", "a", "1"))
    came = decoded_job(node, b"", job.encoded(), 16, 101, 77)
    assert (came.row.name, came.args, came.db, came.resp) == ("set", [b"SET", b"a", b"1"], 0, 3)
    assert (came.levels.read, came.levels.write, came.levels.write_timeout_ms) == (100, 101, 77)
    assert came.queued is None and came.home is None


def test_a_transaction_comes_back(nodes):
    connection, node = nodes.clients[0].connection, nodes[0].rig.node
    job = nodes[0].router.job_of(connection, None, None)
    job.queued = [row_and(nodes, "SET", "a", "1"), row_and(nodes, "PING")]
    job.watched = {(0, b"a"): None, (3, b"b\r\n"): (5, 6, 7, True)}
    came = decoded_job(node, b"", job.encoded(), 0, 2, 1)
    assert [args for _, args in came.queued] == [[b"SET", b"a", b"1"], [b"PING"]]
    assert came.watched == job.watched


@pytest.mark.parametrize("dot", [None, (1, 2, 3, False), (1 << 63, 1 << 63, 0, True)])
def test_dots_come_back(dot):
    assert dot_of(dot_words(dot)) == dot


def test_a_command_that_the_coordinator_does_not_know(nodes):
    job = nodes[0].router.job_of(nodes.clients[0].connection, *row_and(nodes, "SET", "a", "1"))
    text = job.encoded().replace(b"SET", b"NEW")
    with pytest.raises(CommandError, match="runs a version that does not know 'NEW'"):
        decoded_job(nodes[0].rig.node, b"", text, 0, 2, 1)


KEY = stored_key(0, b"a")


def body_of(*commands, head=(0, 100, 5000, 0, 0)):
    """What a job looks like on the wire."""
    return encoded_commands([[b"%d" % number for number in head],
                             *[command.encode().split() for command in commands]])


@pytest.mark.parametrize("body", [
    b"*1\r\n$1\r\nx\r\n", b"*5\r\n" + b"$1\r\n0\r\n" * 5, b"garbage\r\n", b"*5\r\n$9",
    body_of(), body_of("SET a 1", "SET a 2"), body_of("SET a 1") + b"*",
    body_of("SET a 1", head=(0, 0, 1, 0, 0)), body_of("SET a 1", head=(0, 107, 1, 0, 0)),
    body_of("SET a 1", head=(0, 100, 1, 0, 1)), body_of("x y", "SET a 1", head=(0, 100, 1, 1, 1)),
    body_of("99 a nothing", "SET a 1", head=(0, 100, 1, 1, 1)),
    body_of("SET b 1"), body_of("DEL a b"), body_of("SET a 1", "SET b 1", head=(0, 100, 1, 1, 0)),
    body_of("SET a 1", "INCR " + "a" * 70_000, head=(0, 100, 1, 1, 0))], ids=range(16))
def test_damaged_jobs_end_alone(nodes, body):
    """The connection between two nodes has the commands of many clients."""
    nodes[0].coordinator.receive_bytes(1, 1, frame_of(
        "X", KEY, body, deadline_ms=1 << 62, level=100, timeout_ms=2000))
    _, _, _, frame = nodes.queue.pop()
    assert b"-ERR " in frame and b"nothing was done" in frame
    assert nodes.clients[0].run("INCR", "a") == 1


# -- what a member may have run here -----------------------------------------------------------------

def run_for_another(nodes, words, head=(0, 100, 5000, 0, 0)):
    ended = []
    with patch.object(report, "REPORTS_TIMES", False):
        nodes[1].coordinator.execute(0, KEY, body_of(*words, head=head), 100, 2000, 0, Told(ended))
        nodes.run()
    return ended[0]


def test_commands_with_keys_and_nothing_else(nodes):
    rows = [row for one in nodes[0].rig.node.commands.values() for row in (one, *one.subcommands.values())]
    refused = 0
    for row in rows:
        words = " ".join([row.name.replace("|", " "), *["a"] * (abs(row.arity) - 1 - row.name.count("|"))])
        if not row.first_key:
            refused += 1
            assert run_for_another(nodes, [words]).startswith(b"-ERR "), words
    assert refused > 100
    nodes[0].rig.node.config.set({"requirepass": "hidden"})
    for words in "CONFIG GET requirepass", "CONFIG SET requirepass x", "SHUTDOWN", "FLUSHALL", "ACL LIST":
        alone = run_for_another(nodes, [words])
        inside = run_for_another(nodes, ["SET a 1", words], head=(0, 100, 5000, 1, 0))
        assert alone.startswith(b"-ERR ") and inside.startswith(b"-ERR ") and b"hidden" not in alone + inside
    assert nodes.clients[0].run("GET", "a") is None
    together = run_for_another(nodes, ["SET a 1", "PING", "TIME"], head=(0, 100, 5000, 1, 0))
    assert together.startswith(b"*3\r\n+OK\r\n")


@pytest.mark.parametrize("words", ["INCR", "INCR a b", "SET a", "OBJECT", "OBJECT ENCODING"])
def test_the_number_of_words_is_looked_at(nodes, words):
    assert run_for_another(nodes, [words]).startswith(b"-ERR wrong number of arguments")


def test_what_is_no_reply_goes_to_no_client(nodes, monkeypatch):
    """One more or one less would give this client the replies to its other commands in the wrong order."""
    for wrong in (b"+OK\r\n+OK\r\n", b"*2\r\n+OK\r\n", b"$5\r\nabc\r\n", b"x"):
        nodes[0].router.execute = lambda command, wrong=wrong: command.answer(wrong, None)
        assert nodes.clients[1].pipeline("INCR a", "PING")[1] == b"PONG"
        assert "no reply" in str(nodes.clients[1].run("INCR", "a"))


# -- gathering ------------------------------------------------------------------------------------

def test_gathered_replies():
    ended = []
    gathered = ScatterGather(3, lambda replies, error: ended.append((replies, error)))
    for number in (2, 0, 1):
        assert ended == []
        gathered.slot(number)(b":%d\r\n" % number, None)
    assert ended == [([b":0\r\n", b":1\r\n", b":2\r\n"], None)]


@pytest.mark.parametrize(("first", "later", "whole"), [
    ((None, "ERR x"), (None, "ERR later"), "ERR x"),
    ((b"-ERR x\r\n", None), (b"-ERR later\r\n", None), "ERR x"),
    ((None, "ERR x"), (b"-ERR later\r\n", None), "ERR x"),
    ((b"-ERR x\r\n", None), (None, "ERR later"), "ERR later")])
def test_the_error_of_the_whole_is_the_first_that_promises_least(first, later, whole):
    ended = []
    gathered = ScatterGather(2, lambda replies, error: ended.append(error))
    gathered.slot(1)(*first)
    gathered.slot(0)(*later)
    assert ended == [whole]


def test_arrays_are_split_as_they_stand():
    assert elements_of(b"*3\r\n$2\r\nab\r\n$-1\r\n$0\r\n\r\n") == [b"$2\r\nab\r\n", b"$-1\r\n", b"$0\r\n\r\n"]
    assert elements_of(b"*2\r\n_\r\n$4\r\n\r\n\r\n\r\n") == [b"_\r\n", b"$4\r\n\r\n\r\n\r\n"]


def test_errors_of_the_store_are_words_for_the_client(nodes, monkeypatch):
    def refuse(*_, **__):
        raise StoreError("ERR the store says no")

    monkeypatch.setattr(COMMANDS[b"incr"], "handler", refuse)
    for client in nodes.clients:
        assert str(client.run("INCR", "a")) == "ERR the store says no"


def test_a_bug_in_a_handler_ends_one_command(nodes, monkeypatch):
    def fail(*_, **__):
        raise ZeroDivisionError

    with monkeypatch.context() as patched:
        patched.setattr(COMMANDS[b"incr"], "handler", fail)
        for client in nodes.clients:
            reply = client.run("INCR", "a")
            assert isinstance(reply, ReplyError) and "internal error" in str(reply)
    for client in nodes.clients:                             # its key is free again
        assert isinstance(client.run("INCR", "a"), int)
    assert encode("PING") and encoded_reply(None, True) == b"_\r\n"


def test_fields_that_come_anew_go_last_at_every_replica(nodes):
    for line, order in (("HSET h a 1 b 1 c 1", b"abc"), ("HDEL h a", b"bc"), ("HSET h a 2 b 2", b"bca"),
                        ("DEL h", b""), ("HSET h d 1 a 1 c 1", b"dac"), ("HDEL h d; HSET h d 2", b"acd")):
        nodes.clients[0].pipeline(*line.split(";"))
        assert [b"".join(client.run("HKEYS", "h")) for client in nodes.clients] == [order] * 3


@pytest.mark.parametrize("number", [0, 1])
@pytest.mark.parametrize("behind", [[], [2]])
def test_a_killed_script_leaves_nothing(nodes, number, behind):
    client = nodes.clients[number]
    nodes[0].rig.node.host.serve_while_busy = lambda: nodes[0].rig.node.scripts.kill("SCRIPT")
    nodes[0].rig.node.config.set({"busy-reply-threshold": "1"})
    client.run("SET", "a", 1)
    script = encode("EVAL", "redis.call('set', KEYS[1], 7) while 1 do pcall(function() end) end", 1, "a")
    error, *others = parsed(client.raw(script + encode("INCR", "a") * len(behind)))
    assert "killed by user" in str(error) and others == behind
    assert int(client.run("GET", "a")) == 1 + len(behind)
