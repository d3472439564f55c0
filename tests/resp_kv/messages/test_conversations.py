"""Messages between clients against a real Redis: the same conversations, what each client hears byte by
byte."""

import random
import re
import shutil

import pytest

from tests.e2e.two_servers import Link, encoded, redis_server

NAMES = ["news", "news.sport", "n[", "", "a b"]
PATTERNS = ["*", "news*", "n?ws", "n\\[", "[^a]*"]
MARKER = b"that is all"
STEPS = 600

pytestmark = pytest.mark.skipif(
    shutil.which("redis-server") is None, reason="redis-server is not installed")


@pytest.fixture(scope="module")
def port(tmp_path_factory):
    with redis_server(tmp_path_factory.mktemp("redis")) as port:
        yield port


class RealRoom:
    """Clients of a real Redis. `say` gives what each of them heard of some commands, the speaker first."""

    def __init__(self, port, versions):
        self.links = [Link(port) for _ in versions]
        for link, version in zip(self.links, versions, strict=True):
            link.ask(b"FLUSHALL")
            link.ask(b"CONFIG", b"SET", b"notify-keyspace-events", b"")
            link.ask(b"HELLO", b"%d" % version)

    def say(self, who, *commands):
        speaker = self.links[who]
        speaker.socket.sendall(b"".join(map(encoded, commands)))
        return [self.heard(link) for link in [speaker, *[link for link in self.links if link is not speaker]]]

    def heard(self, link):
        link.socket.sendall(encoded([b"PING", MARKER]))
        heard = []
        while not (reply := link.reply()).endswith(MARKER + b"\r\n"):
            heard.append(reply)
        return heard

    def close(self):
        for link in self.links:
            link.close()


class Room:
    """The same with a node of ours that has no sockets."""

    def __init__(self, rig, versions):
        self.rig, self.clients = rig, [rig.new_client() for _ in versions]
        for client, version in zip(self.clients, versions, strict=True):
            client.send("HELLO", version)

    def say(self, who, *commands):
        speaker = self.clients[who]
        return [split(speaker.raw(b"".join(map(encoded, commands)))), *[
            split(client.connection.take_output()) for client in self.clients if client is not speaker]]

    def close(self):
        pass


def split(text):
    """Replies and messages, each as it came."""
    return Link.split(b"*0\r\n" + text)


@pytest.fixture
def rooms(port, rig):
    made = []

    def pair(*versions):
        made.extend((RealRoom(port, versions), Room(rig, versions)))
        return made[-2:]

    yield pair
    for room in made:
        room.close()


def compare(rooms, who, *commands, form=list):
    """`form` makes of what one client has heard what both servers have to agree on."""
    commands = [[word.encode() for word in words] for words in commands]
    real, ours = [[form(heard) for heard in room.say(who, *commands)] for room in rooms]
    assert ours == real, commands


def names(heard):
    """PUBSUB CHANNELS has them in no order."""
    return [sorted(Link.parse(reply)) for reply in heard]


def random_words(choose):
    name, channels = choose(("SUBSCRIBE", "UNSUBSCRIBE", "PSUBSCRIBE", "PUNSUBSCRIBE", "SSUBSCRIBE",
    "SUNSUBSCRIBE",
                             "PUBLISH", "PUBLISH", "PUBLISH", "SPUBLISH", "PUBSUB", "GET", "PING")), NAMES
    if name == "PUBSUB":
        word = choose(("CHANNELS", "NUMSUB", "NUMPAT", "SHARDCHANNELS", "SHARDNUMSUB"))
        return [name, word, *([choose(NAMES)] if word.endswith("SUB") else [])]
    if name in ("PUBLISH", "SPUBLISH"):
        return [name, choose(NAMES), "text"]
    if name.startswith("P") and name != "PING":
        channels = PATTERNS
    return [name, *[choose(channels) for _ in range(choose((1, 1, 2)))]][:2 if name in ("GET", "PING") else 9]


@pytest.mark.slow
@pytest.mark.parametrize("versions", [(2, 2, 2), (3, 3, 3), (2, 3, 2)])
def test_random_conversations(rooms, versions):
    """A client of RESP3 that writes to itself hears the message before the number of listeners in Redis
    7.0, and
    behind it since 7.2."""
    pair, choose = rooms(*versions), random.Random(7).choice
    for _ in range(STEPS):
        words = random_words(choose)
        compare(pair, choose(range(3)), words,
                form=names if "CHANNELS" in words[-1] else list if versions == (2, 2, 2) else sorted)


def test_what_may_be_asked_while_listening(rooms):
    pair = rooms(2, 3)
    for who in (0, 1):
        compare(pair, who, ["SUBSCRIBE", "a", "b"])
        for words in (["GET", "x"], ["CLIENT", "ID"], ["MULTI"], ["PING"], ["PING", "x"], ["NOSUCH"],
        ["SUBSCRIBE"],
                      ["RESET"], ["GET", "x"]):
            if who == 0 or words[0] not in ("CLIENT", "MULTI"):
                compare(pair, who, words)


def test_subscribing_in_a_transaction(rooms):
    pair = rooms(2, 3)
    for who in (0, 1):
        compare(pair, who, ["MULTI"], ["SUBSCRIBE", "a"], ["PUBLISH", "b", "x"], ["EXEC"], ["UNSUBSCRIBE",
        "a"])


def test_client_list_counts_subscriptions(rig):
    client, other = rig.new_client(), rig.new_client()
    client.send("SUBSCRIBE", "a", "b")
    client.send("PSUBSCRIBE", "a*")
    client.send("SSUBSCRIBE", "s")
    lines = other.run("CLIENT", "LIST", "TYPE", "pubsub").splitlines()
    assert len(lines) == 1 and b" flags=P " in lines[0] and b" sub=2 psub=1 ssub=1 " in lines[0]


EVENTS = [line.split() for line in """
SET k v; SET k v EX 100; SETEX k 10 v; SETNX n 1; INCR n; INCRBYFLOAT n 0.5; APPEND k x; SETRANGE k 1 abc;
SETBIT b 1 1; BITOP OR d b k; BITOP OR d x y; GETSET k v; GETDEL k; GETDEL k; DEL k n; MSET a 1 c 2;
MSETNX a 1 e 2;
EXPIRE a 100; PERSIST a; PERSIST a; PEXPIREAT a 1; GET a; GETEX c EX 100; GETEX c PERSIST; GETEX c; COPY c f;
COPY c f DB 3; RENAMENX c f; RENAME f g; MOVE g 2; MOVE g 2; BITFIELD b SET u8 0 7; SET b 1 NX; UNLINK b;
DEL nothing; TOUCH nothing; EXISTS nothing
""".split(";")]
COLLECTIONS = [line.split() for line in """
RPUSH l a b c; LPUSH l d; LPUSHX l e; RPUSHX none e; LSET l 0 x; LINSERT l BEFORE a y; LREM l 1 y; LTRIM l
0 3; LPOP l; RPOP l 1; LMOVE l m LEFT RIGHT; RPOPLPUSH l m; LPOP m 9; LMPOP 1 l LEFT; LPOP none; RPUSH m
1; BLPOP m 0; HSET h f v g w; HSET h f v; HSETNX h f v; HSETNX h i 1; HINCRBY h i 5; HINCRBYFLOAT h i 1.5;
HDEL h f none; HDEL h none; HMSET h a 1; HDEL h g i a; SADD s a b c; SADD s a; SREM s a; SMOVE s t b; SPOP
s; SADD s x y; SINTERSTORE u s t; SUNIONSTORE u s t; SINTERSTORE u s none; SDIFFSTORE u s none; ZADD z 1 a
2 b 3 c 4 d 5 e; ZADD z 1 a; ZADD z 9 a; ZADD z INCR 1 a; ZINCRBY z 1 a; ZREM z a; ZPOPMIN z; ZPOPMAX z;
ZREMRANGEBYSCORE z 0 3; ZREMRANGEBYRANK z 0 0; ZADD z 1 a 2 b; ZUNIONSTORE y 1 z; ZRANGESTORE y z 0 0;
ZMPOP 1 z MIN; ZREMRANGEBYLEX z - +; BZPOPMIN y 0; XADD x 1-1 f v; XADD x 2-1 f v; XDEL x 1-1; XTRIM x
MAXLEN 0; XADD x 3-1 f v; XGROUP CREATE x g 0; XGROUP CREATECONSUMER x g c; XGROUP SETID x g 0; XREADGROUP
GROUP g c STREAMS x >; XACK x g 3-1; XGROUP DESTROY x g; PFADD p a b; PFADD p a; PFMERGE q p; GEOADD geo 1
1 a; GEOSEARCHSTORE geo2 geo FROMMEMBER a BYRADIUS 1 km; RPUSH n 3 1 2; SORT n STORE o; SORT none STORE o;
DEL l m h s t u z x n; RENAME p q
""".split(";")]
TRANSACTION = [["MULTI"], ["SET", "t", "1"], ["DEL", "t"], ["EXEC"]]


@pytest.mark.parametrize("classes", ["KEA", "E$", "Kg", "KEn"])
def test_events_of_keys(rooms, classes):
    pair = rooms(2, 2)
    compare(pair, 0, ["CONFIG", "SET", "notify-keyspace-events", classes])
    compare(pair, 0, ["CONFIG", "GET", "notify-keyspace-events"])
    compare(pair, 1, ["PSUBSCRIBE", "__key*"])
    for words in EVENTS:
        compare(pair, 0, words, form=sorted if words[0].startswith("RENAME") else list)
    compare(pair, 0, *TRANSACTION)
    compare(pair, 0, ["CONFIG", "SET", "notify-keyspace-events", ""])
    compare(pair, 0, ["SET", "k", "v"])


def test_events_of_collections(rooms):
    pair = rooms(2, 2)
    compare(pair, 0, ["CONFIG", "SET", "notify-keyspace-events", "EA"])
    compare(pair, 1, ["PSUBSCRIBE", "__key*"])
    for words in COLLECTIONS:
        compare(pair, 0, words, form=sorted if words[0] in ("RENAME", "DEL") else list)


def test_keys_that_are_missed(rooms):
    pair = rooms(2, 2)
    compare(pair, 0, ["CONFIG", "SET", "notify-keyspace-events", "KEm"])
    compare(pair, 1, ["PSUBSCRIBE", "__key*"])
    for words in (["GET", "a"], ["SET", "a", "1"], ["GET", "a"], ["MGET", "a", "b", "c"], ["EXISTS", "b",
    "b"],
                  ["STRLEN", "b"], ["DEL", "b"]):
        compare(pair, 0, words)


def test_a_key_that_expires(rig):
    listener = rig.new_client()
    rig.run("CONFIG", "SET", "notify-keyspace-events", "Ex")
    listener.send("SUBSCRIBE", "__keyevent@0__:expired")
    rig.run("SET", "short", "v", "PX", "20")
    rig.run("SET", "longer", "v", "PX", "20")
    rig.run("PERSIST", "longer")
    rig.expire_keys()
    assert listener.connection.take_output() == b""
    rig.advance(20)
    rig.expire_keys()
    rig.expire_keys()
    assert split(listener.connection.take_output()) == [
        encoded([b"message", b"__keyevent@0__:expired", b"short"])]


@pytest.mark.parametrize("words", [["EXISTS", "a"], ["GET", "a"], ["SET", "a", "2"]])
def test_a_key_that_somebody_asks_for_after_its_end(rig, words):
    """Before the clock has looked at it."""
    listener = rig.new_client()
    rig.run("CONFIG", "SET", "notify-keyspace-events", "Ex")
    listener.send("SUBSCRIBE", "__keyevent@0__:expired")
    rig.run("SET", "a", "1", "PX", "20")
    rig.advance(20)
    rig.run(*words)
    rig.expire_keys()
    assert split(listener.connection.take_output()) == [
        encoded([b"message", b"__keyevent@0__:expired", b"a"])]


def test_monitor_shows_what_others_do(rooms):
    commands = [[b"SET", b"a\r\n\"\\\x00", b"\xff"], [b"GET", b"a"], [b"CONFIG", b"GET", b"port"], [b"MULTI"],
                [b"INCR", b"n"], [b"EXEC"], [b"SELECT", b"3"], [b"PING"], [b"NOSUCH"], [b"GET"],
                [b"SET", b"s", b"text"], [b"LPUSH", b"s", b"1"], [b"INCR", b"s"],
                [b"EVALSHA", b"0" * 40, b"0"], [b"EVAL", b"return redis.call('get', 's')", b"0"],
                [b"MULTI"], [b"INCR", b"s"], [b"EXEC"]]
    shown = []
    for room in rooms(2, 2):
        room.say(1, [b"MONITOR"])
        lines = room.say(0, *commands)[1]
        shown.append([re.sub(rb"^.\d+[.]\d+ \[(\d+) .*?\]", rb"\1", line) for line in lines if MARKER not in
        line])
    assert shown[0] == shown[1]


def test_monitor_shows_a_command_that_waits_once(rig):
    monitor, waiter = rig.new_client(), rig.new_client()
    monitor.send("MONITOR")
    waiter.send("BLPOP", "l", "0")
    rig.run("RPUSH", "l", "1")
    assert re.findall(rb'] "(\w+)', monitor.connection.take_output()) == [b"BLPOP", b"RPUSH"]


def test_consumers_that_are_created_on_the_way_are_told_of(rig):
    listener = rig.new_client()
    rig.node.observers.choose_events("Et")
    listener.send("SUBSCRIBE", "__keyevent@0__:xgroup-createconsumer")
    for line in ("XGROUP CREATE s g 0 MKSTREAM", "XADD s 1 f v", "XREADGROUP GROUP g ann STREAMS s >",
                 "XCLAIM s g bob 0 1", "XAUTOCLAIM s g ann 0 0"):
        rig.run(*line.split())
    assert len(split(listener.connection.take_output())) == 2


def hear_events(rooms, lines):
    pair = rooms(2, 2)
    compare(pair, 0, ["CONFIG", "SET", "notify-keyspace-events", "EA"])
    compare(pair, 1, ["PSUBSCRIBE", "__key*"])
    for line in lines.split(";"):
        compare(pair, 0, line.split())


def test_a_key_that_is_named_twice_changes_once(rooms):
    hear_events(rooms, """
        ZADD z 1 a; ZUNIONSTORE z 2 z y; SADD s a; SUNIONSTORE s s t; MSET k 1 k 2; BITOP OR k k j; DEL k k;
        RPUSH l 2 1; SORT l STORE l; LMOVE l l LEFT RIGHT; RPOPLPUSH l l; BLPOP l l 0""")


def test_xadd_tells_when_it_trims(rooms):
    hear_events(rooms, """
        XADD x MAXLEN 2 1-1 f v; XADD x MAXLEN 2 2-1 f v; XADD x MAXLEN 2 3-1 f v; XADD x MAXLEN ~ 2 4-1 f v;
        XADD x NOMKSTREAM MINID 4 5-1 f v; XADD x 6-1 maxlen 0; XADD y MAXLEN 0 1-1 f v;
        XADD none NOMKSTREAM MAXLEN 0 1-1 f v""")


def test_names_that_are_spelled_like_options_name_no_event(rooms):
    hear_events(rooms, """
        ZADD z 1 incr; ZADD z NX CH GT 1 a; ZADD z XX CH INCR 1 incr; RPUSH l a b; BLMPOP 0 2 right l LEFT;
        ZMPOP 2 max z MIN COUNT 1; GEOADD g 1 1 a; SET d 1; GEORADIUS g 50 50 1 m STORE d""")
