"""Clients that wait for keys, against a real Redis: who gets what, and in which order.

Our node has no sockets and answers at once, so it says from which clients a reply has to come; the real one
then has to give the same replies to the same clients.
"""

import random
import shutil

import pytest

from tests.e2e.two_servers import Link, encoded, redis_server
from tests.resp_kv.messages.test_conversations import split

CLIENTS = 5
STEPS = 1500
SILENCE_S = 60

pytestmark = pytest.mark.skipif(
    shutil.which("redis-server") is None, reason="redis-server is not installed")


@pytest.fixture(scope="module")
def port(tmp_path_factory):
    with redis_server(tmp_path_factory.mktemp("redis")) as port:
        yield port


class Pair:
    """`say(who, "WORDS")`: {client: replies} of both servers, which have to be the same."""

    def __init__(self, rig, port, version):
        self.rig = rig
        self.ours = [rig.new_client() for _ in range(CLIENTS)]
        self.real, self.control = [Link(port) for _ in range(CLIENTS)], Link(port)
        self.real[0].ask(b"FLUSHALL")
        for client, link in zip(self.ours, self.real, strict=True):
            link.socket.settimeout(SILENCE_S)
            client.send("HELLO", version)
            link.ask(b"HELLO", b"%d" % version)

    def say(self, who, line):
        commands = [command.split() for command in line.encode().split(b"; ")]
        text = b"".join(map(encoded, commands))
        self.real[who].socket.sendall(text)
        first = self.ours[who].raw(text)
        heard = self.compare(line, {who: first})
        while self.waiting(who) and not self.really_waits(who):
            pass                    # it has not read that yet, and may read what another sends next before it
        return heard

    def really_waits(self, who):
        return b" flags=b" in self.control.ask(b"CLIENT", b"LIST", b"ID", self.ids[who])

    def compare(self, line, heard):
        heard = {who: split(heard.get(who, b"") + client.connection.take_output())
                 for who, client in enumerate(self.ours)}
        real = {who: [self.real[who].reply() for _ in replies] for who, replies in heard.items()}
        assert heard == real, line
        return heard

    def waiting(self, who):
        return self.ours[who].connection.queued

    def unblock(self, who, how):
        """CLIENT UNBLOCK by another client."""
        other = next(number for number in range(CLIENTS) if not self.waiting(number))
        theirs = self.ids[who]
        assert self.ours[other].run("CLIENT", "UNBLOCK", self.ours[who].connection.id, how) == 1
        assert self.real[other].value(b"CLIENT", b"UNBLOCK", theirs, how.encode()) == 1
        self.compare(how, {})

    def close(self):
        for link in (*self.real, self.control):
            link.close()


@pytest.fixture(params=[2, 3], ids=["resp2", "resp3"])
def pair(request, port, rig):
    made = Pair(rig, port, request.param)
    made.ids = [b"%d" % link.value(b"CLIENT", b"ID") for link in made.real]
    yield made
    made.close()


COMMANDS = """
BLPOP a b 0; BLPOP a 0; BRPOP b a 0; BLMOVE a b LEFT RIGHT 0; BLMOVE b b LEFT RIGHT 0; BRPOPLPUSH a c 0
BLMPOP 0 2 a b LEFT COUNT 2; BZPOPMIN z a 0; BZPOPMAX z 0; BZMPOP 0 1 z MIN; BLPOP c a 0
RPUSH a 1 2; RPUSH b 3; LPUSH a 4 5 6; RPUSH c 7; ZADD z 1 x 2 y; DEL a; DEL b c; LPOP a; SET a text; DEL a
RENAME c a; COPY b a REPLACE; LPUSH a 1; LPUSH b 8; LRANGE a 0 -1; XADD s * f v; ZADD a 1 x
""".replace("\n", "; ").strip("; ").split("; ")


@pytest.mark.slow
def test_random_queues(pair):
    choose = random.Random(3).choice
    for _ in range(STEPS):
        idle = [who for who in range(CLIENTS) if not pair.waiting(who)]
        if len(idle) < 2:
            pair.unblock(choose([who for who in range(CLIENTS) if pair.waiting(who)]), choose(("TIMEOUT",
            "ERROR")))
            continue
        who, command = choose(idle), choose(COMMANDS)
        if command.startswith("XADD"):
            continue
        if choose(range(5)) == 0:
            command = f"MULTI; {command}; {choose(COMMANDS[11:])}; EXEC".replace("XADD s * f v", "PING")
        pair.say(who, command)


def test_what_stands_behind_a_waiting_command(pair):
    pair.say(1, "BLPOP a 0; LPUSH b 1; ECHO x")
    pair.say(2, "BLPOP b 0")
    pair.say(0, "RPUSH a 1 2; LPOP a")


def test_from_another_database(pair):
    pair.say(1, "BLPOP a 0")
    pair.say(2, "SELECT 3; BLPOP a 0")
    pair.say(0, "SELECT 3; RPUSH a 1; RPUSH b 2; MOVE b 0; SELECT 0; RPUSH c 5; COPY c a DB 3; SWAPDB 0 3")


def test_streams(pair):
    pair.say(0, "XADD s 1-1 f v")
    pair.say(1, "XREAD BLOCK 0 STREAMS s $")
    pair.say(2, "XREAD BLOCK 0 STREAMS s t 1-1 0")
    pair.say(3, "XREAD BLOCK 0 STREAMS s 0")
    pair.say(0, "XADD s 2-1 g w")
    pair.say(0, "XGROUP CREATE s g $; XREADGROUP GROUP g me STREAMS s >")
    pair.say(1, "XREADGROUP GROUP g me BLOCK 0 STREAMS s >")
    pair.say(2, "XREADGROUP GROUP g you BLOCK 0 STREAMS s >")
    pair.say(0, "XADD s 3-1 h x")
    pair.say(0, "XADD s 4-1 h x; XPENDING s g")


def test_arguments(pair):
    for line in ("BLPOP a x", "BLPOP a -1", "BLPOP a nan", "BLMOVE a b LEFT UP 1", "BLMOVE a b LEFT LEFT x",
                 "BLMPOP x 1 a LEFT", "BLMPOP 1 0 a LEFT", "BLMPOP 1 1 a LEFT COUNT 0", "BLMPOP 1 1 a x",
                 "BZPOPMIN a x", "BLMPOP -1 1 a LEFT", "BRPOP a x",
                 "BRPOPLPUSH a b x", "BZMPOP x 1 a MIN", "CLIENT UNBLOCK 0", "CLIENT UNBLOCK 1 x",
                 "XREAD BLOCK -1 STREAMS a 0", "XREAD BLOCK x STREAMS a 0",
                 "MULTI; BLPOP a 0; BRPOP a 0; BLMOVE a b LEFT LEFT 0; BRPOPLPUSH a b 0; BZPOPMIN a 0; "
                 "BZPOPMAX a 0; BLMPOP 0 1 a LEFT; BZMPOP 0 1 a MIN; XREAD BLOCK 0 STREAMS a $; EXEC"):
        pair.say(0, line)
