"""A single node becomes a cluster, and keeps all that it had. What would lose or mix data is refused."""

import json
import os
import re
import shutil
import subprocess

import pytest
import redis

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, SMALL, Cluster, accepted, texts
from tests.e2e.server import Node, eventually
from tests.e2e.small_disk import small_disk
from tests.e2e.two_servers import TIMEOUT_S

DATABASES = (0, 1, 9)
COUNTERS = [f"counter:{number}" for number in range(200)]
LIBRARY = "#!lua name=shop\nredis.register_function('look', function(k) return redis.call('get', k[1]) end)"
SLOW = ("--repair-rate-limit", "1kb")              # the ballast of `fill` is not copied before `hurry`
READS = {
    "string": ["GET"], "hash": ["HGETALL"], "set": ["SMEMBERS"], "zset": ["ZRANGE", 0, -1, "WITHSCORES"],
    "list": ["LRANGE", 0, -1], "stream": ["XRANGE", "-", "+"]}


def fill(node):
    """Give a single node keys of every kind; return what `contents` must find from then on."""
    for database in DATABASES:
        pipe = node.client(db=database).pipeline(transaction=False)
        for count in (3, 300):
            items = [f"{database}:{number}" for number in range(count)]
            pipe.hset(f"hash:{count}", mapping=dict.fromkeys(items, "v"))
            pipe.sadd(f"set:{count}", *items)
            pipe.zadd(f"zset:{count}", {item: score for score, item in enumerate(items)})
            pipe.rpush(f"list:{count}", *items)
            for item in items:
                pipe.xadd(f"stream:{count}", {"item": item})
            pipe.xgroup_create(f"stream:{count}", "workers", 0)
            pipe.xreadgroup("workers", "first", {f"stream:{count}": ">"}, count=2)
            pipe.hdel(f"hash:{count}", items[0]).lpop(f"list:{count}").expire(f"zset:{count}", 10_000)
        pipe.mset({f"string:{number}": f"{database}:{number}" * 100 for number in range(30)})
        pipe.expire("string:0", 10_000).delete("string:1")
        pipe.execute()
    client = node.client()
    client.mset(dict.fromkeys(COUNTERS, 100))
    client.function_load(LIBRARY)
    node.client(db=5).mset({f"ballast:{number}": os.urandom(8000) for number in range(40)})
    client.swapdb(1, 9)                            # the physical numbers are no longer the configured ones
    return contents(node)


def contents(node, level=None):
    """{(database, key): its value, expiry time and pending entries}, without the counters."""
    found = {}
    for database in DATABASES:
        client = node.client(db=database, single_connection_client=True)
        if level:
            client.execute_command("KV.CONSISTENCY", "READ", level)
        for key in {key.decode() for key in client.scan_iter(count=1000)} - set(COUNTERS):
            command, *arguments = READS[key.partition(":")[0]]
            found[database, key] = (
                client.execute_command(command, key, *arguments), client.pexpiretime(key),
                command == "XRANGE" and client.xpending(key, "workers"))
    return found


def alone(member):
    """The single node that uses a founder's directory."""
    return Node(member.folder, *SMALL)


def start(cluster, *options):
    for node in cluster.nodes:
        node.start(*options, wait=False)
    for node in cluster.nodes:
        node.wait_until_up()


def count(node, expected):
    pipe = node.client().pipeline(transaction=False)
    for key in COUNTERS:
        pipe.incr(key)
    assert pipe.execute() == [expected] * len(COUNTERS)


def hurry(cluster):
    """Lift the rate limit, and wait until every partition is where it belongs."""
    def is_settled(client):
        topology = texts(client.execute_command("KV.TOPOLOGY", "STATUS"))
        return topology["moving"] == topology["waiting"] == 0

    clients = cluster.clients()
    for client in clients:
        client.config_set("repair-rate-limit", 0)
    eventually(lambda: all(map(is_settled, clients)), 120)


def tool(*words):
    return forking.run(*words)


def copy(source, target):
    done = tool("import", f"redis://127.0.0.1:{source.port}", "--to", f"redis://127.0.0.1:{target.port}",
                "--merge")
    assert done.returncode == 0, done.stderr


def attention(node):
    shown = tool("status", "--at", f"127.0.0.1:{node.port}", "--json")
    return " ".join(json.loads(shown.stdout)["attention"])


def refusal(node, words):
    """Wait until a node refuses keys with these words; return the whole error."""
    def error():
        with pytest.raises(redis.RedisError) as raised:
            client.get("a")
        return words in str(raised.value) and str(raised.value)

    client = node.client()
    return eventually(error)


def test_an_exec_that_is_refused_before_the_founding_ends_its_transaction(tmp_path):
    with Cluster(tmp_path, start=False) as cluster:
        cluster[0].start()
        with cluster[0].client(single_connection_client=True) as client:
            client.execute_command("MULTI")
            client.execute_command("RPUSH", "list", "refused")
            with pytest.raises(redis.RedisError, match="not formed yet"):
                client.execute_command("EXEC")
            with pytest.raises(redis.ResponseError, match="DISCARD without MULTI"):
                client.execute_command("DISCARD")


@pytest.mark.parametrize(("nodes", "holder"), [(3, 0), pytest.param(5, 3, marks=pytest.mark.long)])
def test_a_single_node_becomes_a_cluster(tmp_path, nodes, holder):
    with Cluster(tmp_path, "--cluster-partitions", "32", nodes=nodes, start=False) as cluster:
        with alone(cluster[holder]) as single:
            expected = fill(single)
        other = (holder + 1) % nodes
        cluster[other].start()
        with pytest.raises(redis.RedisError, match="not formed yet"):
            cluster[other].client().dbsize()
        cluster.kill(other)
        start(cluster, *SLOW)
        cluster.wait_for("ok")

        for number, level in enumerate(("ONE", "TWO", "THREE", "QUORUM", "ALL")):
            assert contents(cluster[number % nodes], level) == expected, level
        assert cluster[other].client().fcall("look", 1, COUNTERS[0]) == b"100"
        count(cluster[other], 101)
        assert "only one complete copy" in attention(cluster[other])

        cluster.kill(other)                        # one of those that copy: the others go on serving
        cluster.wait_for_loss(other)
        count(cluster[holder], 102)
        cluster.start(other, *SLOW)
        cluster.kill(holder)                       # the only complete copy: errors, and never nil
        cluster.wait_for_loss(holder)
        replies = cluster[other].link().ask_all([(b"GET", key.encode()) for key in COUNTERS])
        assert {reply for reply in replies if not reply.startswith(b"-")} <= {b"$3\r\n102\r\n"}
        cluster.start(holder)
        count(cluster[other], 103)

        hurry(cluster)
        cluster.kill(holder)
        cluster.wait_for_loss(holder)
        assert contents(cluster[other]) == expected
        count(cluster[other], 104)


@pytest.mark.long
def test_two_founders_with_data_are_refused_and_stay_as_they_were(tmp_path):
    with Cluster(tmp_path, "--cluster-partitions", "32", nodes=2, start=False) as cluster:
        with alone(cluster[0]) as first, alone(cluster[1]) as second:
            first.client().set("mine", "first")
            expected = fill(second)
        start(cluster)
        for node in cluster.nodes:
            assert "resp-kv import" in refusal(node, "2 founders have data")
        assert "2 founders have data" in attention(cluster[0])
        eventually(lambda: "2 founders have data" in cluster[0].log)       # logged by its next round

        cluster.kill(1)                            # the way out
        (tmp_path / "old").mkdir()
        cluster[1].data.rename(tmp_path / "old" / "data")
        cluster.start(1)
        with Node(tmp_path / "old", *SMALL) as old:
            assert contents(old) == expected
            copy(old, cluster[0])
        client = cluster[1].client()
        assert (client.get("mine"), client.scard("set:300")) == (b"first", 300)


def test_copies_of_one_folder_are_refused(tmp_path):
    with Cluster(tmp_path, nodes=2, start=False) as cluster:
        with alone(cluster[0]) as single:
            single.client().set("a", "1")
        shutil.copytree(cluster[0].data, cluster[1].data)
        start(cluster)
        for node in cluster.nodes:
            assert "empty directory" in refusal(node, "was a data directory copied?")


def test_a_node_with_data_does_not_take_the_place_of_a_member(tmp_path):
    with Cluster(tmp_path, "--cluster-partitions", "32", "--cluster-node-timeout", "1000") as cluster:
        cluster.kill(2)
        shutil.rmtree(cluster[2].data)
        with alone(cluster[2]) as single:
            single.client().set("foreign", "1")
        cluster[2].start()
        refusal(cluster[2], "begins with an empty directory")
        assert cluster[0].client().get("foreign") is None


def test_libraries_count_as_data(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        newcomer = cluster.newcomer("newcomer")
        with alone(newcomer) as single:
            single.client().function_load(LIBRARY)
        with newcomer:
            refusal(newcomer, "begins with an empty directory")


def test_a_cluster_of_one_grows_and_its_folder_is_no_single_node_any_more(tmp_path):
    with Cluster(tmp_path, "--cluster-partitions", "32", nodes=1, start=False) as cluster:
        with alone(cluster[0]) as single:
            expected = fill(single)
        cluster.start(0, "--databases", "1")       # the others must be converted all the same
        cluster.kill(0)
        document = cluster[0].data / "cluster.json"
        for _ in "with its document", "without":
            refused = tool("serve", "--port", single.port, "--dir", single.data)
            assert refused.returncode == 1 and "--cluster-enabled yes" in refused.stderr
            document.unlink(missing_ok=True)
        cluster.start(0)
        cluster.nodes.append(cluster.newcomer("second"))
        cluster.start(1, *SLOW)
        assert contents(cluster[1], "TWO") == expected
        count(cluster[1], 101)

        (tmp_path / "back").mkdir()                # the way back
        with Node(tmp_path / "back", *SMALL) as back:
            copy(cluster[0], back)
            assert {key: found[0] for key, found in contents(back).items()} == {
                key: found[0] for key, found in expected.items()}


def grown_from_one(cluster):
    """Add two nodes to a first one that has no seeds, and write the counters."""
    cluster[0].options = cluster[0].options[:-2]
    cluster.start(0)
    for name in "second", "third":
        cluster.nodes.append(cluster.newcomer(name))
        cluster.start(-1)
    client = cluster[0].client(protocol=3)
    eventually(lambda: not any(map(texts(client.execute_command("KV.TOPOLOGY", "STATUS")).get,
                                   ("moving", "waiting"))))
    client.mset(dict.fromkeys(COUNTERS, 100))


def lose_disk(node):
    node.kill()
    shutil.rmtree(node.data)


def first_counters(node):
    """Return the first reply for the counters that is no error."""
    client = node.client()
    return eventually(lambda: accepted(lambda: client.mget(COUNTERS)))


@pytest.mark.long
def test_the_first_node_of_a_grown_cluster_never_serves_a_second_one_beside_it(tmp_path):
    options = "--cluster-partitions", "8", "--cluster-node-timeout", "1000"
    with Cluster(tmp_path, *options, nodes=1, start=False) as cluster:
        grown_from_one(cluster)
        first = cluster[0]
        lose_disk(first)
        first.start()
        assert first_counters(first) == [b"100"] * len(COUNTERS)
        eventually(lambda: accepted(lambda: first.client().set("later", "x")))
        assert cluster[1].client().get("later") == b"x"

        cluster.kill(1)                            # now nobody is there to tell it
        cluster.kill(2)
        lose_disk(first)
        first.start()
        cluster[1].start()
        assert first.process.wait(TIMEOUT_S) == 1 and "has founded a second cluster" in first.log
        cluster.kill(1)
        refused = tool("serve", "--port", first.port, "--dir", first.data, *first.options)
        assert refused.returncode == 1 and "has founded a second cluster" in refused.stderr

        shutil.rmtree(first.data)
        for node in cluster[1], cluster[2], first:
            node.start()
        assert first_counters(first) == [b"100"] * len(COUNTERS)


@pytest.mark.long
def test_founders_that_all_lose_their_disks_do_not_found_a_second_cluster(tmp_path):
    options = "--cluster-partitions", "8", "--cluster-node-timeout", "1000"
    with Cluster(tmp_path, *options, nodes=2) as cluster:
        cluster.nodes.append(cluster.newcomer("third"))
        cluster.start(2)
        for node in cluster.nodes[:2]:
            lose_disk(node)
        for node in cluster.nodes[:2]:
            node.start(wait=False)
        for node in cluster.nodes[:2]:
            eventually(lambda node=node: "whose data was lost here" in node.log)
        assert len(set(re.findall(r"cluster (\w+), epoch", "".join(node.log for node in cluster.nodes)))) == 1


@pytest.mark.long
def test_the_free_space_that_a_conversion_asks_for_is_enough_and_comes_back(tmp_path):
    def table_megabytes():
        return sum(path.stat().st_size for path in node.data.glob("*.sst")) >> 20

    values = {f"key:{number}": os.urandom(8000) for number in range(5000)}
    with small_disk(tmp_path / "node0/data", 100) as disk, Cluster(
            tmp_path, "--cluster-standalone", "yes", *FEW_PARTITIONS, nodes=1, start=False) as cluster:
        node = cluster[0]
        with alone(node) as single:
            client = single.client()
            for key, value in values.items():
                client.set(key, value)
            single.stop()
        refused = tool("serve", "--port", node.port, "--dir", node.data, *node.options)
        needed, free = map(int, re.search(r"needs (\d+) MB .* there are (\d+) MB", refused.stderr).groups())
        with alone(node) as single:
            assert single.client().dbsize() == len(values)

        subprocess.run(["mount", "-o", f"remount,size={100 + needed - free + 10}m", str(disk)], check=True)
        node.start()
        client = node.client()
        assert client.mget(values) == list(values.values()) and client.rename("key:0", "renamed")
        eventually(lambda: table_megabytes() < 50, 120)
