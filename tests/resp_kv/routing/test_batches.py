"""Pipelines of commands that read and write: they answer as on a single node, and few frames are sent."""

import hashlib
import random

import pytest

from cluster.atomic import large, view, write_limit
from cluster.quorum import levels
from resp_kv.routing.pipeline import batches
from tests.resp_kv.replicated import nodes, parsed
from tests.resp_kv.rig import ReplyError, Rig, encode
from tests.resp_kv.routing.test_whole_databases import nodes as whole

__all__ = ["nodes", "whole"]

COMMANDS = """
INCR n{}, GET n{}, SET n{} 7, APPEND n{} 1, HSET h{} f{} v, HGET h{} f{}, HGETALL h{}, LPUSH l{} a b,
RPOP l{}, LRANGE l{} 0 -1, SADD s{} {} {}, SREM s{} {}, SCARD s{}, DEL n{} h{}, EXISTS n{} l{} s{},
MSET n{} 1 n{} 2, MGET n{} n{}, TYPE n{}, INCR h{}, LPUSH n{} x, SETNX n{} 5, GETDEL n{},
ZADD z{} {} m, ZINCRBY z{} 1 m, ZRANGE z{} 0 -1 WITHSCORES, RENAME n{} n{}, STRLEN n{},
SUNIONSTORE s{} s{} s{}, MULTI, INCR n{}, EXEC, WATCH n{}, PING, SORT l{} BY nosort GET n* ALPHA
""".replace("\n", " ").strip().split(", ")
SCRIPTS = ["return redis.call('incr', 'n' .. ARGV[1])",
           "return redis.call('hset', 'h' .. ARGV[1], 'f1', 'w')",
           "return redis.call('del', 'n' .. ARGV[1])", "return redis.call('get', 'n' .. ARGV[1])",
           "return redis.call('rpush', 'l' .. ARGV[1], 'c')", "return redis.call('nothing')"]


def random_pipeline(rng, with_scripts):
    for _ in range(rng.randint(2, 60)):
        if with_scripts and rng.random() < 0.15:
            yield "EVAL", rng.choice(SCRIPTS), "0", str(rng.randrange(4))
        else:
            words = rng.choice(COMMANDS)
            yield tuple(words.format(*[rng.randrange(4) for _ in range(words.count("{}"))]).split())


def settled(replies):
    """What a set answers has no order."""
    return [sorted(map(str, settled(reply))) if isinstance(reply, list) else
            str(reply) if isinstance(reply, ReplyError) else reply for reply in replies]


@pytest.mark.slow
@pytest.mark.parametrize("number", range(3))
def test_a_pipeline_answers_as_on_a_single_node(whole, tmp_path, number):
    rng, single = random.Random(number), Rig(tmp_path / "single")
    single.run("SELECT", "1")
    for _ in range(60):
        commands = list(random_pipeline(rng, True))
        text = b"".join(encode(*words) for words in commands)
        got, expected = parsed(whole.clients[number].raw(text)), parsed(single.raw(text))
        assert settled(got) == settled(expected), commands
    single.close()


@pytest.mark.slow
def test_a_pipeline_over_slots(nodes, tmp_path):
    rng, single, client = random.Random(5), Rig(tmp_path / "single"), nodes.clients[1]
    for _ in range(60):
        commands = [words for words in random_pipeline(rng, False)
                    if words[0] not in ("RENAME", "SUNIONSTORE", "SORT", "MULTI", "EXEC", "WATCH")]
        text = b"".join(encode(*words) for words in commands)
        assert settled(parsed(client.raw(text))) == settled(parsed(single.raw(text))), commands
    single.close()


def executed(nodes, client, text):
    """How many commands reach their coordinator."""
    calls, executor = [], nodes.nodes[0].coordinator.remote.executor
    run = executor.execute
    executor.execute = lambda *arguments: calls.append(1) or run(*arguments)
    try:
        return parsed(client.raw(text)), len(calls)
    finally:
        del executor.execute


def test_what_comes_in_a_row_leaves_in_one_piece(nodes):
    client, most = nodes.clients[1], batches.BATCH_COMMANDS_MAX
    text = encode("INCR", "a") * 3 * most
    assert executed(nodes, client, text) == (list(range(1, 3 * most + 1)), 3)
    text = encode("INCR", "a") + encode("GET", "a") + encode("SET", "a", "5") + encode("HGET", "a", "f")
    replies, count = executed(nodes, client, text)
    assert replies[:3] == [3 * most + 1, b"%d" % (3 * most + 1), b"OK"]
    assert str(replies[3]).startswith("WRONGTYPE") and count == 1


def test_no_replies_where_none_are_wanted(nodes):
    client = nodes.clients[1]
    text = encode("INCR", "a") + encode("CLIENT", "REPLY", "SKIP") + encode("INCR", "a") * 2
    assert parsed(client.raw(text)) == [1, 3]


def test_a_failed_quorum_is_told_to_each(nodes):
    nodes.lose(1)
    nodes.lose(2)
    replies = parsed(nodes.clients[0].raw(encode("INCR", "a") * 3))
    assert len(replies) == 3 and all(str(reply).startswith("NOQUORUM") for reply in replies)


def test_a_script_that_does_not_compile(nodes):
    """Its text is known at its client's node, where nobody has compiled it."""
    client = nodes.clients[1]
    assert "Error compiling" in str(client.run("EVAL", "return (", "1", "a"))
    sha = hashlib.sha1(b"return (").hexdigest()
    assert "Error compiling" in str(client.run("EVALSHA", sha, "1", "a")) and client.run("PING") == b"PONG"


def test_a_level_that_a_key_cannot_have(nodes):
    """Whoever comes next has the key."""
    client, other = nodes.clients[0], nodes.new_client(0)
    client.run("INCR", "a")
    client.connection.pipeline.read_level = 5
    assert all(str(reply).startswith("ERR") for reply in client.pipeline("INCR a", "MGET a b", "INCR a"))
    assert other.run("INCR", "a") == 2


def test_what_comes_behind_a_script_in_a_transaction_sees_it(whole):
    for client in whole.clients:
        text = b"".join([encode("MULTI"), encode("EVAL", "redis.call('set', 'x', ARGV[1])", "0", "1"),
        encode("EXEC"),
                         encode("GET", "x"), encode("DEL", "x")])
        assert parsed(client.raw(text))[2:] == [[None], b"1", 1]


def test_a_fault_while_a_batch_leaves_is_told(nodes, monkeypatch):
    def fail(job, then):
        raise RuntimeError

    monkeypatch.setattr(nodes.nodes[1].router, "run", fail)
    replies = parsed(nodes.clients[1].raw(encode("INCR", "a") * 2 + encode("PING")))
    assert [str(reply)[:18] for reply in replies] == ["ERR internal error"] * 2 + ["b'PONG'"]


def at_once(nodes, number, commands, monkeypatch):
    """(replies of as many new clients of one node, each sending one text at the same time; how many commands
    left for their coordinator)"""
    clients = [nodes.new_client(number) for _ in commands]
    for client in clients:
        client.run("SELECT", "1")

    calls = []
    for node in nodes:
        execute = node.router.run
        monkeypatch.setattr(node.router, "run",
                            lambda *args, run=execute, **names: calls.append(1) or run(*args, **names))
    for client, text in zip(clients, commands, strict=True):
        client.raw(text, go=False)
    return [parsed(client.output()) for client in clients], len(calls)


@pytest.mark.parametrize("number", range(3))
def test_what_several_clients_send_at_once_leaves_in_one_piece(whole, number, monkeypatch):
    transaction = encode("MULTI") + encode("INCR", "a") + encode("RPUSH", "l", "x") + encode("EXEC")
    texts = [encode("INCR", "a"), transaction, encode("INCR", "b") + encode("HGET", "l", "f"),
             encode("DEL", "d", "c"), encode("INCR", "a"), encode("SETEX", "c", "10", "v")]
    replies, count = at_once(whole, number, texts, monkeypatch)
    assert replies[0] == [1] and replies[1][-1] == [2, 1] and replies[4] == [3] and replies[5] == [b"OK"]
    assert replies[2][0] == 1 and str(replies[2][1]).startswith("WRONGTYPE") and count <= 3


def test_one_that_cannot_be_done_harms_no_other(whole, monkeypatch):
    monkeypatch.setattr(view, "PACKED_ITEMS_MAX", 3)
    monkeypatch.setattr(large, "COMMAND_BYTES_MAX", 50)
    texts = [encode("INCR", "a"), encode("SADD", "s", *[f"{n:20}" for n in range(10)]), encode("INCR", "a")]
    replies, _ = at_once(whole, 0, texts, monkeypatch)
    assert [replies[0], replies[2]] == [[1], [2]] and "at most" in str(replies[1][0])


def test_transactions_in_a_row(whole, monkeypatch):
    text = (encode("MULTI") + encode("INCR", "a") + encode("HSET", "h", "f", "1") + encode("EXEC")) * 30
    [replies], count = at_once(whole, 0, [text], monkeypatch)
    assert [one for one in replies if isinstance(one, list)] == [[n + 1, int(n == 0)] for n in range(30)]
    assert count == 1


@pytest.mark.slow
@pytest.mark.parametrize("number", range(3))
def test_many_clients_answer_as_on_a_single_node(whole, tmp_path, number):
    """Each has keys of its own; their commands leave together."""
    rng, clients = random.Random(number), [whole.new_client(number) for _ in range(5)]
    singles = [Rig(tmp_path / f"single{at}") for at in range(5)]
    for client, single in zip(clients, singles, strict=True):
        client.run("SELECT", "1")
        single.run("SELECT", "1")
    for _ in range(40):
        pipelines = [[words for words in random_pipeline(rng, False) if words[0] != "SORT"]
                     for _ in clients]
        texts = [b"".join(encode(*own(words, at)) for words in commands)
                 for at, commands in enumerate(pipelines)]
        output = [client.raw(text, go=False) for client, text in zip(clients, texts, strict=True)]
        for at, client in enumerate(clients):
            got = parsed(output[at] + client.output())
            assert settled(got) == settled(parsed(singles[at].raw(texts[at]))), pipelines[at]
    for single in singles:
        single.close()


def own(words, number):
    """The same command with keys that only one client uses."""
    return [words[0], *[f"{word}{{{number}}}" if word[0] in "nhlsz" and word[1:].isdigit() else word
                        for word in words[1:]]]


@pytest.mark.parametrize("count", [1, 2])
def test_what_may_have_been_done_is_not_done_again(whole, count):
    """A replica is lost while it has writes of several clients that need all of them."""
    clients = [whole.new_client(0) for _ in range(count)]
    for client in clients:
        client.run("SELECT", "1")
        client.connection.pipeline.write_level = levels.ALL
    deliver, lost = whole.deliver, []

    def lose_one(source, target, frame):
        if (source, target, frame[8:9]) == (1, 2, b"a") and not lost:
            lost.append(frame)
            whole[1].coordinator.set_alive(2, False)
        else:
            deliver(source, target, frame)

    whole.deliver = lose_one
    for number, client in enumerate(clients):
        client.raw(encode("INCR", f"k{number}"), go=False)
    replies = [parsed(client.output()) for client in clients]
    assert lost and all("may still take effect" in str(reply) for [reply] in replies)
    whole[1].coordinator.set_alive(2, True)
    other = whole.new_client(1)
    other.run("SELECT", "1")
    assert other.run("MGET", "k0", "k1")[:count] == [b"1"] * count


def test_nobody_waits_for_keys_of_other_clients(whole):
    slow, first, second = [whole.new_client(number) for number in (1, 0, 0)]
    for client in (slow, first, second):
        client.run("SELECT", "1")
    slow.run("MSET", "k", "1", "b", "1")
    slow.connection.pipeline.read_level = levels.ALL
    whole.hold(2, 1)
    slow.send("INCR", "k")                       # it has to hear node 2, and has the key meanwhile
    first.raw(encode("INCR", "k"), go=False)
    second.raw(encode("INCR", "b"), go=False)
    whole.run()
    for _ in range(4):
        whole.pass_ms(200)
    assert parsed(second.output()) == [2] and parsed(first.output()) == []


def test_writes_that_are_too_much_together_go_one_by_one(whole, monkeypatch):
    monkeypatch.setattr(write_limit, "BYTES_MAX", 1000)
    texts = [encode("SET", f"k{at}", "x" * 600) + encode("APPEND", f"k{at}", "y") * 2 for at in range(3)]
    replies, _ = at_once(whole, 0, texts, monkeypatch)
    assert replies == [[b"OK", 601, 602]] * 3
    assert "at most" in str(whole.new_client(0).pipeline(
        "SELECT 1", "MULTI", f"SET a {'x' * 600}", f"SET b {'x' * 600}", "EXEC")[-1])


@pytest.mark.parametrize("number", range(3))
def test_sort_shows_nobody_what_he_may_not_read(whole, number):
    admin, client = whole.new_client(number), whole.new_client(number)
    admin.pipeline("SELECT 1", "RPUSH l 1", "SET secret1 hidden", "ACL SETUSER bob on >p ~l* +@all")
    client.pipeline("AUTH bob p", "SELECT 1")
    assert "denied" in str(client.run("SORT", "l", "BY", "nosort", "GET", "secret*"))
    assert "denied" in str(client.pipeline("MULTI", "SORT l BY nosort GET secret*", "EXEC")[-1])
    assert admin.run("SORT", "l", "BY", "nosort", "GET", "secret*") == [b"hidden"]


def test_reads_of_a_group_that_do_not_block_leave_together(whole, monkeypatch):
    whole.new_client(0).pipeline("SELECT 1", "XADD x 1-1 f v", "XADD x 2-1 f v", "XGROUP CREATE x g 0")
    texts = [encode("XREADGROUP", "GROUP", group, "c", "COUNT", 1, "STREAMS", "x", ">") for group in "gggh"]
    replies, count = at_once(whole, 1, [*texts, encode("BLPOP", "l", "soon")], monkeypatch)
    assert replies[:3] == [[[[b"x", [[id, [b"f", b"v"]]]]]] for id in (b"1-1", b"2-1")] + [[None]]
    assert "NOGROUP" in str(replies[3]) and "timeout is not a float" in str(replies[4]) and count == 1


def test_scripts_that_share_some_keys_each_get_their_own(whole):
    script = "redis.call('incr', KEYS[1]); return redis.call('incr', KEYS[2])"
    text = b"".join(encode("EVAL", script, 2, *keys) for keys in ("ab", "ac", "dc", "dc", "ba"))
    assert parsed(whole.clients[1].raw(text)) == [1, 1, 2, 3, 3]
    assert whole.clients[0].run("MGET", *"abcd") == [b"3", b"2", b"3", b"2"]


@pytest.mark.parametrize("argument_bytes, jobs", [(1, 1), (600, 3)])
def test_a_client_gets_the_replies_of_long_scripts_in_portions(whole, argument_bytes, jobs):
    text = encode("EVAL", "return redis.call('incr', KEYS[1])", 1, "n", "a" * argument_bytes) * 50
    sent, run = [], whole[1].router.run
    whole[1].router.run = lambda job, then: sent.append(job) or run(job, then)
    assert parsed(whole.clients[1].raw(text)) == list(range(1, 51)) and len(sent) == jobs
