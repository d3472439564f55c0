"""The Sentinel port beside a real Sentinel, and the read port beside a real replica.

What these ports decide is whether a command is served or refused, and with which code. So most replies are
compared by their kind. The contents of reads are the subject of test_differential.py.
"""

from contextlib import ExitStack, closing
from hashlib import sha1
from types import SimpleNamespace

import pytest

from resp_kv.commands import load
from resp_kv.commands.server.introspection import every_row
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.conftest import PATIENT
from tests.e2e.moving_in.sources import program
from tests.e2e.sentinel.rig import SentinelCluster
from tests.e2e.server import eventually
from tests.e2e.two_servers import Link, redis_sentinel, redis_server
from tests.resp_kv.levels.examples import CONTENTS, EXAMPLES, LIBRARY, SCRIPT

REDIS = program("redis-8.8")
pytestmark = pytest.mark.skipif(not REDIS.exists(), reason="needs tests/e2e/moving_in/install_servers")

# The port is often open to anybody. It has no users, and nothing that reaches other clients or the node.
ONLY_AT_A_REAL_SENTINEL = ("acl", "client|kill", "client|list", "client|pause", "client|unblock",
                           "client|unpause", "command|getkeys", "command|help", "publish", "shutdown")
ENDING_THE_SERVER_OR_CONNECTION = ("failover", "monitor", "psync", "replconf", "shutdown", "sync")
SETTINGS = """
    CLIENT GETREDIR; CLIENT TRACKINGINFO; CLIENT CACHING yes; CLIENT TRACKING ON OPTIN; CLIENT GETREDIR;
    CLIENT TRACKINGINFO; CLIENT CACHING no; CLIENT CACHING yes; CLIENT TRACKING ON BCAST; CLIENT TRACKING OFF;
    CLIENT TRACKING ON PREFIX a; CLIENT TRACKING ON PREFIX a BCAST NOLOOP; CLIENT TRACKING ON BCAST PREFIX ab;
    CLIENT TRACKINGINFO; CLIENT TRACKING perhaps; CLIENT TRACKING; CLIENT NO-EVICT ON; CLIENT NO-EVICT x;
    CLIENT NO-TOUCH ON; CLIENT SETINFO colour red; CLIENT SETNAME shop; CLIENT GETNAME; CLIENT REPLY ON"""
HANDSHAKES = {
    "Jedis": "HELLO 3; CLIENT SETNAME shop; CLIENT SETINFO LIB-NAME jedis(spring); "
             "CLIENT SETINFO LIB-VER 5.2.0; SELECT 1; PING",
    "Lettuce": "HELLO 3 AUTH default any SETNAME shop; SELECT 1; CLIENT SETINFO lib-name Lettuce; "
               "CLIENT SETINFO lib-ver 6.5.0.RELEASE/7f455ec; "
               "CLIENT MAINT_NOTIFICATIONS on moving-endpoint-type internal-ip; COMMAND",
    "Lettuce with RESP2": "PING; SELECT 1; CLIENT SETNAME shop; CLIENT SETINFO lib-name Lettuce",
    "Redisson": "AUTH default any; HELLO 3; SELECT 1; CLIENT SETNAME shop; PING",
    "rueidis": "HELLO 3; CLIENT TRACKING ON OPTIN; CLIENT NO-EVICT ON; CLIENT SETINFO LIB-NAME rueidis; ROLE",
}


@pytest.fixture(scope="module")
def ports(tmp_path_factory):
    """For each kind of port: that of Redis, and then those of our three nodes."""
    def folder():
        return tmp_path_factory.mktemp("ports")

    with ExitStack() as stack:
        master = stack.enter_context(redis_server(folder(), "--repl-diskless-sync-delay", "0", program=REDIS))
        replica = stack.enter_context(
            redis_server(folder(), "--replicaof", f"127.0.0.1 {master}", program=REDIS))
        sentinel = stack.enter_context(redis_sentinel(folder(), master, REDIS))
        cluster = stack.enter_context(SentinelCluster(folder(), *PATIENT, *FEW_PARTITIONS))
        cluster.master()
        data = [command.replace("@", key).split() for key in CONTENTS for command in CONTENTS[key]]
        for port in master, cluster[0].port:
            replies(port, ["SELECT", "1"], ["FUNCTION", "LOAD", LIBRARY], *data, ["SET", "last", "1"])
        eventually(lambda: replies(replica, ["SELECT", "1"], ["EXISTS", "last"])[1] == b":1\r\n")
        yield SimpleNamespace(ordinary=[master, *[node.port for node in cluster.nodes]],
                              read=[replica, *[node.read_port for node in cluster.nodes]],
                              sentinel=[sentinel, *[node.sentinel_port for node in cluster.nodes]])


def replies(port, *commands):
    with closing(Link(port)) as link:
        return link.ask_all([[word.encode() for word in words] for words in commands])


def commands_known_at(port):
    return {name.decode() for name in Link.parse(replies(port, ["COMMAND", "LIST"])[0])}


def commands_in(text):
    return [line.split() for line in text.split(";")]


def kind_of(reply):
    """Return the code of an error, or else the type of the reply."""
    if reply.startswith(b"-ERR unknown "):
        return b"unknown"
    return reply.split()[0] if reply.startswith(b"-") else reply[:1]


def kinds(port, *commands):
    return list(map(kind_of, replies(port, *commands)))


def whole_table(*, without):
    """Return {name: the shortest command} of all rows that are not under these names."""
    return {row.name: [*row.name.split("|"), *["1"] * (abs(row.arity) - 1 - bool(row.parent))]
            for row in every_row(load()) if not row.name.startswith(without)}


def differences(ports, commands, compared):
    results = {name: [compared(port, words) for port in ports] for name, words in commands.items()}
    return {name: found for name, found in results.items() if found.count(found[0]) < len(found)}


def test_a_sentinel_knows_the_same_commands(ports):
    table = whole_table(without=(*ONLY_AT_A_REAL_SENTINEL, "quit"))        # Redis has no QUIT there
    assert len(table) > 350 and differences(ports.sentinel[:2], table, kinds) == {}


def test_the_commands_that_are_left_out_are_refused(ports):
    for name, words in whole_table(without=()).items():
        if name.startswith(ONLY_AT_A_REAL_SENTINEL):
            assert kinds(ports.sentinel[1], words) == [b"unknown"]


@pytest.mark.parametrize("protocol", ["2", "3"])
def test_a_sentinel_takes_the_settings_of_a_connection(ports, protocol):
    theirs, ours = [replies(port, ["HELLO", protocol], *commands_in(SETTINGS)) for port in ports.sentinel[:2]]
    assert ours[1:] == theirs[1:]


def test_a_sentinel_leaves_replies_out(ports):
    for port in ports.sentinel[:2]:
        with closing(Link(port)) as link:
            link.socket.sendall(b"CLIENT REPLY SKIP\r\nPING a\r\nPING b\r\n"
                                b"CLIENT REPLY OFF\r\nPING c\r\nCLIENT REPLY ON\r\n")
            assert [link.reply(), link.reply()] == [b"$1\r\nb\r\n", b"+OK\r\n"]


@pytest.mark.parametrize("kind", ["ordinary", "read", "sentinel"])
def test_the_handshakes_of_libraries(ports, kind):
    assert differences(getattr(ports, kind)[:2], HANDSHAKES,
                       lambda port, text: kinds(port, *commands_in(text))) == {}


def test_a_replica_refuses_the_same_commands(ports):
    known = commands_known_at(ports.read[0])
    table = {name: words for name, words in whole_table(without=ENDING_THE_SERVER_OR_CONNECTION).items()
             if name in known}

    def is_refused(port, words):
        """MULTI judges a command without running it."""
        return kinds(port, ["MULTI"], words)[1] == b"-READONLY"

    assert len(table) > 330 and differences(ports.read[:2], table, is_refused) == {}


@pytest.mark.parametrize("prefix", [
    [], ["EVAL", SCRIPT], ["EVAL_RO", SCRIPT], ["EVALSHA", sha1(SCRIPT.encode()).hexdigest()],
    ["EVAL", f"#!lua\n{SCRIPT}"], ["EVAL_RO", f"#!lua\n{SCRIPT}"],
    ["EVAL", f"#!lua flags=no-writes\n{SCRIPT}"], ["FCALL", "call"], ["FCALL_RO", "call"],
    ["FCALL", "call_ro"]], ids=lambda prefix: " ".join(prefix)[:24])
def test_a_replica_answers_each_use_of_data_alike(ports, prefix):
    known = commands_known_at(ports.read[0])
    commands = [[*prefix, *["0"] * bool(prefix), *example.words] for example in EXAMPLES
                if example.row.name in known and example.row.group != "scripting"]
    theirs, *ours = [replies(port, ["SELECT", "1"], ["SCRIPT", "LOAD", SCRIPT], *commands)[2:]
                     for port in ports.read]
    assert len(commands) > 150
    for words, expected, *found in zip(commands, theirs, *ours, strict=True):
        if "PFCOUNT" not in words or b"from read-only scripts" not in expected:    # see exceptions.py
            assert set(map(kind_of, found)) == {kind_of(expected)}, words
