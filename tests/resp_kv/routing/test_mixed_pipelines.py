"""A pipeline whose commands alternate goes on without waiting, and nobody can tell from its order."""

from contextlib import closing
from hashlib import sha1
from random import Random

import pytest

from resp_kv.routing.pipeline.batches import BATCH_BYTES_MAX
from resp_kv.routing.pipeline.pipeline import TICKETS_MAX
from tests.resp_kv.replicated import nodes, parsed
from tests.resp_kv.rig import ReplyError, Rig, encode
from tests.sim.search import reaching
from tests.sizes import seeds

__all__ = ["nodes"]

SCRIPT = "return(redis.call('publish','news',ARGV[1]))"
# K and O are keys, and N is the number of the step. Each step publishes its number at most once.
STEPS = ("SET K N", "SET K N", "GET K", "GET K", "INCR K", "DEL K", "EXPIRE K 900", "TTL K", "APPEND K 1",
         "MSET K N O N", "MGET K O K", "DEL K O", "EXISTS K O", "PING", "PING a b", "ECHO N",
         "PUBLISH news N", "PUBLISH news N", "MULTI; INCR K; GET K; EXEC", "MULTI; SET K N; GET O; EXEC",
         "PUBLISH news N; MULTI; INCR K; PUBLISH news N.; EXEC; PUBLISH news N..",
         f"PUBLISH news N; EVAL {SCRIPT} 1 K N.; PUBLISH news N..",
         f"PUBLISH news N; EVALSHA {sha1(SCRIPT.encode()).hexdigest()} 1 K N.; PUBLISH news N..")


def text_of(lines):
    return b"".join(encode(*line.split()) for line in lines)


def client_in(nodes, number, database):
    client = nodes.use_whole_database().new_client(number)
    client.run("SELECT", database)
    return client


def listener_at(nodes, number, *words):
    listener = nodes.new_client(number)
    listener.run(*words or ("SUBSCRIBE", "news"))
    return listener


def heard(listener):
    return [message[-1].decode() for message in parsed(listener.output())]


def hold_links_of(nodes, number):
    for other in {0, 1, 2} - {number}:
        nodes.hold(number, other)


def random_lines(random, steps):
    for number in range(steps):
        words = {"K": f"key{random.randrange(5)}", "O": f"key{random.randrange(5)}",
                 **{f"N{dots}": f"{number}{dots}" for dots in ("", ".", "..")}}
        for line in random.choice(STEPS).split(";"):
            yield " ".join(words.get(word, word) for word in line.split())


@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("seed", seeds(30, in_ci=3))
def test_replies_and_messages_are_those_of_one_node(nodes, tmp_path, seed, database):
    random = Random(seed)
    lines = [f"SCRIPT LOAD {SCRIPT}", *random_lines(random, 200)]
    client, listener = client_in(nodes, seed % 3, database), listener_at(nodes, random.randrange(3))
    text, output = text_of(lines), b""
    while text:
        size = random.choice((30, 300, 3000))
        output += client.raw(text[:size], go=random.random() < 0.5)
        text = text[size:]
        nodes.depart()
    output += client.output()
    with closing(Rig(tmp_path / "one")) as one:
        subscriber = one.new_client()
        subscriber.run("SUBSCRIBE", "news")
        expected = [one.run(*line.split()) for line in lines]
        messages = [message[-1].decode() for message in parsed(subscriber.connection.take_output())]
    assert list(map(repr, parsed(output))) == list(map(repr, expected))
    assert heard(listener) == messages


@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("number", range(3))
def test_a_message_leaves_when_the_writes_before_it_are_acknowledged(nodes, number, database):
    client, listener = client_in(nodes, number, database), listener_at(nodes, number)
    client.run("LPUSH", "jobs", 0)
    hold_links_of(nodes, number)
    assert client.raw(text_of(["LPUSH jobs 1", "PUBLISH news 1", "LPUSH jobs 2", "PUBLISH news 2"])) == b""
    assert heard(listener) == [] and not client.connection.is_waiting
    nodes.let_go()
    assert parsed(client.output()) == [2, 1, 3, 1]
    assert heard(listener) == ["1", "2"]


@pytest.mark.parametrize("number", range(3))
def test_a_whole_database_keeps_messages_between_its_events(nodes, number):
    client, listener = client_in(nodes, number, 1), listener_at(nodes, number, "PSUBSCRIBE", "*")
    client.run("CONFIG", "SET", "notify-keyspace-events", "EA")
    client.run("CONFIG", "SET", "slowlog-log-slower-than", 0)
    assert client.pipeline("INCR a", "PUBLISH news 1", "INCR b", "PUBLISH news 2") == [1, 1, 1, 1]
    assert heard(listener) == ["a", "1", "b", "2"]
    assert [b"PUBLISH", b"news", b"2"] in [entry[3] for entry in client.run("SLOWLOG", "GET")]


def test_a_monitor_sees_the_order_of_the_pipeline(nodes):
    monitor = listener_at(nodes, 0, "MONITOR")
    nodes.clients[0].pipeline("INCR a", "PUBLISH news 1", "INCR a", "TIME", "INCR a", "PING")
    assert [line.split(b'"')[1] for line in parsed(monitor.output())] == [
        b"INCR", b"PUBLISH", b"INCR", b"TIME", b"INCR", b"PING"]


def test_a_client_gets_its_own_message_before_later_replies(nodes):
    client = nodes.clients[0]
    client.pipeline("HELLO 3", "SUBSCRIBE news")
    output = client.raw(text_of(["INCR a", "PUBLISH news x", "INCRBY a 6"]))
    assert output.index(b"message") < output.index(b":7")


def test_a_user_is_refused_its_message_in_its_place(nodes):
    client, listener = nodes.clients[0], listener_at(nodes, 0)
    client.pipeline("ACL SETUSER writer on nopass +@all ~* resetchannels &news", "AUTH writer x")
    first, refused, *others = client.pipeline("INCR a", "PUBLISH other 1", "PUBLISH news 2", "INCR a")
    assert isinstance(refused, ReplyError) and [first, *others] == [1, 1, 2]
    assert heard(listener) == ["2"]


def test_only_so_many_messages_stand_in_the_queue(nodes):
    client, count = nodes.clients[0], 2 * TICKETS_MAX
    hold_links_of(nodes, 0)
    client.raw(text_of(["SET a 1", *["PUBLISH news 1"] * count]))
    assert client.connection.replies.count == TICKETS_MAX
    nodes.let_go()
    assert parsed(client.output()) == [b"OK", *[0] * count]


def test_parts_that_find_their_batch_full_keep_their_place(nodes):
    keys, value = [f"key{number}" for number in range(40)], "1" * 1000
    fill = [f"SET key39 {'x' * (BATCH_BYTES_MAX // 8 - 2000)}"] * 8
    lines = ["SET key0 0", "INCR key0", *fill, f"MSET {f' {value} '.join(keys)} {value}", "APPEND key39 1",
             f"MGET {' '.join(keys)}"]
    with reaching("only some parts of a command join batches"):
        replies = nodes.clients[1].pipeline(*lines)
    assert replies[-3:] == [b"OK", 1001, [value.encode()] * 39 + [b"1" * 1001]]


def test_each_command_of_a_minority_gets_the_answer_of_its_own_level(nodes):
    client = nodes.clients[0]
    client.pipeline("SET a 1", "SET b 1", "KV.CONSISTENCY READ ONE")
    nodes.lose(1)
    nodes.lose(2)
    replies = client.pipeline("GET a", "INCR a", "GET a", "MGET a b", "MSET a 2 b 2", "GET b", "PING")
    assert [reply if not isinstance(reply, ReplyError) else str(reply).split()[0] for reply in replies] == [
        b"1", "NOQUORUM", b"1", [b"1", b"1"], "NOQUORUM", b"1", b"PONG"]
