"""Short commands that ask for gigabytes are refused, by nodes that have no memory to build the reply."""

import resource
import subprocess
import sys
from struct import pack

import pytest
import redis

from resp_kv.rdb.reader import written_length
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import Node, eventually
from tests.resp_kv.commands.keys.test_dump import sealed

HEADROOM_BYTES = 512 << 20
DATA_FIELD = 5                 # of /proc/PID/statm
MEMBER, VALUE = b"m" * 60_000, b"v" * 1_000_000
MANY = 20_000
REPLY = "directive max-reply-bytes"
EXPANDS = "directive max-expanded-bytes"
SCRIPT = "not enough memory: scripts have|reply of a script has at most 64 MB|" + REPLY


def cap_memory(node):
    """Allow the running node HEADROOM_BYTES more writable memory than it has now. Its address space says too
    little, since glibc reserves 64 MB of that for each thread that starts later."""
    with open(f"/proc/{node.process.pid}/statm") as sizes:
        limit = int(sizes.read().split()[DATA_FIELD]) * resource.getpagesize() + HEADROOM_BYTES
    resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (limit, limit))


@pytest.fixture(scope="module", params=["node", "cluster"])
def clients(request, tmp_path_factory):
    """A client of each node. Database 1 keeps its keys together on a cluster."""
    folder = tmp_path_factory.mktemp("unbounded")
    with Node(folder) if request.param == "node" else Cluster(folder, *FEW_PARTITIONS) as running:
        nodes = getattr(running, "nodes", [running])
        for database in (0, 1):
            nodes[0].client(db=database).mset({"string": VALUE, "other": VALUE})
        run = nodes[0].client(db=1).execute_command
        for words in (("SADD", "set", MEMBER), ("SADD", "tiny", "a"), ("ZADD", "zset", 1, MEMBER),
                      ("HSET", "hash", "f", VALUE), ("RPUSH", "list", *["string"] * MANY),
                      ("XADD", "stream", "1-1", "f", VALUE), ("XGROUP", "CREATE", "stream", "g", 0),
                      ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">")):
            run(*words)
        for node in nodes:
            cap_memory(node)
        yield [node.client(db=1) for node in nodes]
        assert not any("Traceback" in node.log for node in nodes)


def compressed(head, size, tail=b""):
    """A string in LZF: `head`, its last byte repeated, and `tail`, of about `size` bytes; and its size."""
    copies = size // 264
    text = bytes([len(head) - 1]) + head + b"\xe0\xff\x00" * copies + (b"\x00" + tail if tail else b"")
    size = len(head) + 264 * copies + len(tail)
    return b"\xc3" + written_length(len(text)) + written_length(size) + text


def listpack_of_ones(size):
    return compressed(pack("<IH", 9 + size // 264 * 264, 0xffff) + b"\x01\x01", size, b"\xff")


def script(text):
    return "EVAL", text, 1, "set"


CASES = {
    "a billion draws": (("SRANDMEMBER", "tiny", -1_000_000_000), "at most 1000000 elements"),
    "large members": (("SRANDMEMBER", "set", -MANY), REPLY),
    "large values": (("HRANDFIELD", "hash", -MANY, "WITHVALUES"), REPLY),
    "scores": (("ZRANDMEMBER", "zset", -MANY, "WITHSCORES"), REPLY),
    "one key again": (("MGET", *["string"] * MANY), REPLY),
    "one field again": (("HMGET", "hash", *["f"] * MANY), REPLY),
    "sort by reference": (("SORT", "list", "BY", "nosort", "GET", "*"), REPLY),
    "sort and store": (("SORT", "list", "BY", "nosort", "GET", "*", "STORE", "sorted"), REPLY),
    "sort with many columns": (("SORT", "list", "ALPHA", *["GET", "#"] * MANY), REPLY),
    "one stream again": (("XREAD", "STREAMS", *["stream"] * MANY, *[0] * MANY), REPLY),
    "one history again": (
        ("XREADGROUP", "GROUP", "g", "c", "STREAMS", *["stream"] * MANY, *[0] * MANY), REPLY),
    "one claim again": (("XCLAIM", "stream", "g", "thief", 0, *["1-1"] * MANY), REPLY),
    "draws in a script": (script("return redis.call('SRANDMEMBER', KEYS[1], -20000)"), SCRIPT),
    "one string again": (script("local s, t = redis.call('SRANDMEMBER', KEYS[1]), {} "
                                "for i = 1, 1e5 do t[i] = s end return t"), SCRIPT),
    "one table again": (
        script("local t = string.rep('x', 1e5) for depth = 1, 9 do local outer = {} "
               "for i = 1, 100 do outer[i] = t end t = outer end return t"), SCRIPT),
    "one argument again": (script("local s, t = string.rep('x', 1e6), {} for i = 1, 7000 do t[i] = s end "
                                  "return redis.call('SMISMEMBER', KEYS[1], unpack(t))"), SCRIPT),
    "compressed items": (
        ("RESTORE", "new", 0, sealed(b"\x01" + written_length(100) + compressed(b"a", 8 << 20) * 100)),
        EXPANDS),
    "compressed elements": (
        ("RESTORE", "new", 0, sealed(b"\x12\x01\x02" + listpack_of_ones(60 << 20))), EXPANDS),
    "a compressed string": (("RESTORE", "new", 0, sealed(b"\x00" + compressed(b"a", 600 << 20))),
                            "max-pair-bytes"),
    "compressed libraries": (("FUNCTION", "RESTORE", sealed((b"\xf5" + compressed(b"a", 8 << 20)) * 100)),
                             "expand to at most 64 MB"),
}


@pytest.mark.parametrize("case", CASES)
def test_refused(clients, case):
    words, error = CASES[case]
    for client in clients[:2]:
        with pytest.raises(redis.ResponseError, match=error):
            client.execute_command(*words)
        assert client.get("string") == VALUE and not client.exists("new", "sorted")
        assert client.xpending("stream", "g")["consumers"] == [{"name": b"c", "pending": 1}]


def test_keys_of_several_slots(clients):
    where = clients[0].connection_pool.connection_kwargs
    with redis.Redis(where["host"], where["port"]) as client:
        with pytest.raises(redis.ResponseError, match=REPLY):
            client.mget(["string", "other"] * MANY)
        assert client.mget(["string", "none", "other", "string"]) == [VALUE, None, VALUE, VALUE]


def test_one_set_named_again_and_again_is_read_once(clients):
    assert clients[0].sunion(["set"] * MANY) == {MEMBER}
    assert clients[0].zunion(["zset"] * MANY) == [MEMBER]


def test_a_subscriber_that_one_message_reaches_by_many_patterns_is_closed(clients):
    patterns = [f"[a{number}]" for number in range(1000)]
    with clients[0].pubsub() as subscriber:
        subscriber.psubscribe(*patterns)
        assert all(subscriber.get_message(timeout=10) for _ in patterns)
        assert clients[0].publish("a", VALUE) == len(patterns)
        eventually(lambda: clients[0].pubsub_numpat() == 0)


@pytest.mark.parametrize(("size", "reason"), [(20 << 20, "max-pair-bytes"), (600 << 20, "expands to more")])
def test_an_rdb_file_with_items_that_expand_too_far(make_node, tmp_path, size, reason):
    cap_memory(node := make_node())
    count = 1 + 2 * HEADROOM_BYTES // size
    bomb = b"\x01\x04bomb" + written_length(count) + compressed(b"a", size) * count
    (file := tmp_path / "dump.rdb").write_bytes(b"REDIS0011" + bomb + b"\x00\x04fine\x01v\xff" + bytes(8))
    done = subprocess.run(
        [sys.executable, "-m", "resp_kv", "import", file, "--to", f"redis://127.0.0.1:{node.port}"],
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (HEADROOM_BYTES, HEADROOM_BYTES)),
        capture_output=True, text=True, check=False)
    assert done.returncode == 1 and reason in done.stdout + done.stderr
    assert node.client().get("fine") == b"v" and not node.client().exists("bomb")


def test_a_transaction_does_its_writes_and_returns_what_it_removed(clients):
    for client in clients:
        client.config_set("max-reply-bytes", "4mb")
    try:
        clients[0].rpush("queue", MEMBER)
        transaction = clients[0].pipeline()
        for _ in range(2000):
            transaction.get("string")
        *reads, touched, popped = transaction.getex("string").lpop("queue").execute(raise_on_error=False)
    finally:
        for client in clients:
            client.config_set("max-reply-bytes", "256mb")
    assert reads[:4] == [VALUE] * 4 and all(REPLY in str(reply) for reply in reads[4:])
    assert "the command was run" in str(touched) and popped == MEMBER
