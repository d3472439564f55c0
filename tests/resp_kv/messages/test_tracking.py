"""Client-side caching against a real Redis: what each client is told, byte by byte."""

import shutil

import pytest

from tests.e2e.two_servers import Link
from tests.resp_kv.messages.test_conversations import port, rooms  # noqa: F401 (fixtures)

pytestmark = pytest.mark.skipif(
    shutil.which("redis-server") is None, reason="redis-server is not installed")

# Who says what; commands with a bar between them are sent together.
TALKS = {
    "refused": """
        1 CLIENT TRACKING on BCAST OPTIN; 1 CLIENT TRACKING on PREFIX a; 1 CLIENT TRACKING on OPTIN OPTOUT;
        1 CLIENT TRACKING on REDIRECT 99999; 1 CLIENT TRACKING on REDIRECT x; 1 CLIENT TRACKING on FOO;
        1 CLIENT TRACKING maybe; 1 CLIENT CACHING yes; 1 CLIENT GETREDIR; 1 CLIENT TRACKINGINFO;
        1 CLIENT TRACKING on; 1 CLIENT CACHING yes; 1 CLIENT TRACKING on BCAST; 1 CLIENT GETREDIR;
        1 CLIENT TRACKING off; 1 CLIENT TRACKING on BCAST PREFIX a PREFIX b; 1 CLIENT TRACKINGINFO;
        1 CLIENT TRACKING on BCAST PREFIX ab; 1 CLIENT TRACKING on BCAST PREFIX x PREFIX xy""",
    "once for each read": """
        1 CLIENT TRACKING on; 1 CLIENT TRACKINGINFO; 1 GET k; 1 MGET k l; 0 SET k 1; 0 SET k 2; 0 SET l 1;
        1 GET k; 0 FLUSHALL; 0 SET k 1; 1 EXISTS k; 0 INCR k; 1 TTL k; 0 EXPIRE k 100; 1 GET k;
        0 DEL nothing; 0 RENAME k j; 1 LRANGE list 0 -1; 0 RPUSH list 1; 1 MULTI | GET j | EXEC; 0 SET j 1;
        1 GET j; 1 CLIENT TRACKING off; 0 SET j 1""",
    "opt in": """
        1 CLIENT TRACKING on OPTIN NOLOOP; 1 CLIENT TRACKINGINFO; 1 GET k;
        1 CLIENT CACHING yes | CLIENT TRACKINGINFO; 1 CLIENT CACHING yes | GET j | GET k; 0 SET k 1;
        0 SET j 1; 1 CLIENT CACHING yes | GET j; 1 SET j 2;
        1 CLIENT CACHING yes | MULTI | GET j | GET k | EXEC; 0 DEL j k""",
    "opt out": """
        1 CLIENT TRACKING on OPTOUT; 1 CLIENT CACHING no | GET k; 1 GET j; 0 SET k 1; 0 SET j 1""",
    "scripts that write and read": """
        1 CLIENT TRACKING on; 1 EVAL redis.call('set',KEYS[1],'v')redis.call('get',KEYS[1]) 1 k; 0 SET k w;
        1 EVAL redis.call('get',KEYS[1])redis.call('set',KEYS[1],'x') 1 k; 0 SET k x""",
    "scripts without a loop": """
        1 CLIENT TRACKING on NOLOOP; 1 EVAL redis.call('set',KEYS[1],'v')redis.call('get',KEYS[1]) 1 k;
        0 SET k w; 1 EVAL redis.call('get',KEYS[1])redis.call('set',KEYS[1],'v') 1 k; 0 SET k x""",
    "broadcast": """
        1 CLIENT TRACKING on BCAST PREFIX a PREFIX b; 0 SET a1 1; 0 SET c1 1; 0 MSET a2 1 a3 1 b2 1;
        0 DEL nothing; 1 SET a1 2; 0 DEL a1 a2""",
}


@pytest.mark.parametrize("talk", TALKS)
def test_what_is_told(rooms, talk):  # noqa: F811
    real, ours = rooms(2, 3)
    for line in TALKS[talk].split(";"):
        who, commands = int(line.split()[0]), [
            words.encode().split() for words in line.strip()[2:].split("|")]
        heard = [room.say(who, *commands) for room in (real, ours)]
        ours.rig.node.observers.end_batch()
        for client, told in zip([who, 1 - who], heard[1], strict=True):
            told += Link.split(b"*0\r\n" + ours.clients[client].connection.take_output())
        assert heard[0] == heard[1], line


def test_scripts_read_for_their_client(rig):
    client = rig.new_client()
    client.run("HELLO", 3)
    client.run("CLIENT", "TRACKING", "on")
    client.run("EVAL", "return redis.call('get', 'k')", 0)
    rig.run("EVAL", "return redis.call('set', 'k', '1')", 0)
    assert client.connection.take_output() == b">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"


def test_another_client_hears_it(rig):
    listener, client, other = rig.new_client(), rig.new_client(), rig.new_client()
    listener.send("SUBSCRIBE", "__redis__:invalidate")
    number = listener.connection.id
    assert client.run("CLIENT", "TRACKING", "on", "REDIRECT", number) == b"OK"
    assert client.run("CLIENT", "GETREDIR") == number
    client.run("GET", "k")
    client.run("GET", "j")
    other.run("SET", "k", "1")
    assert listener.connection.take_output() == (
        b"*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*1\r\n$1\r\nk\r\n")
    rig.node.leave(listener.connection)
    other.run("SET", "j", "1")
    assert b"broken_redirect" in client.run("CLIENT", "TRACKINGINFO")[1]


def test_a_key_that_expires(rig):
    client = rig.new_client()
    client.run("HELLO", 3)
    rig.run("SET", "k", "1", "PX", 50)
    client.run("CLIENT", "TRACKING", "on")
    client.run("GET", "k")
    rig.advance(50)
    rig.expire_keys()
    assert client.connection.take_output() == b">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"


def test_what_is_remembered_has_an_end(rig):
    rig.run("CONFIG", "SET", "tracking-table-max-keys", 2)
    client = rig.new_client()
    client.run("HELLO", 3)
    client.run("CLIENT", "TRACKING", "on")
    client.run("MGET", "a", "b")
    assert client.send("GET", "c") == b"_\r\n>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n"


def test_nothing_is_kept_of_clients_that_are_gone(rig):
    staying = rig.new_client()
    readers = rig.node.observers.tracking.table.keys
    for client in [staying, *(rig.new_client() for _ in range(500))]:
        client.run("HELLO", 3)
        client.run("CLIENT", "TRACKING", "on")
        client.run("GET", "k")
        if client is not staying:
            rig.node.leave(client.connection)
    assert len(readers[b"k"]) == 1
    rig.run("SET", "k", "1")
    assert staying.connection.take_output() == b">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"


def test_without_trackers_nothing_is_observed(rig):
    client = rig.new_client()
    client.run("CLIENT", "TRACKING", "on")
    assert rig.node.traffic.observed == 1
    rig.node.leave(client.connection)
    assert rig.node.traffic.observed == 0


def test_a_key_that_a_script_only_names_is_not_remembered(rig):
    rig.client.send("HELLO", "3")
    rig.run("CLIENT", "TRACKING", "on")
    rig.run("EVAL_RO", "return redis.call('get', KEYS[1])", "2", "read", "named")
    assert list(rig.node.observers.tracking.table.keys) == [b"read"]


def test_a_broadcast_of_all_keys_has_the_empty_prefix(rig):
    rig.run("CLIENT", "TRACKING", "on", "BCAST")
    assert rig.run("CLIENT", "TRACKINGINFO")[-1] == [b""]


def test_nothing_is_remembered_for_nobody(rig):
    rig.run("CLIENT", "TRACKING", "on")
    rig.run("GET", "k")
    rig.run("CLIENT", "TRACKING", "off")
    assert not rig.node.observers.tracking.table.keys


@pytest.mark.parametrize("command", ["GET k", "DEL k", "EXPIRE k 5", "SET k 2 XX"])
def test_a_key_that_is_found_expired_before_the_timer_comes(rig, command):
    reader, other = rig.new_client(), rig.new_client()
    rig.run("SET", "k", "1", "PX", 50)
    for client in (reader, other):
        client.run("HELLO", 3)
        client.run("CLIENT", "TRACKING", "on")
    reader.run("GET", "k")
    rig.advance(50)
    other.send(*command.split())
    rig.expire_keys()
    assert reader.connection.take_output() == b">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"
