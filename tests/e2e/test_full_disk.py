"""A full disk is no dead end: deletes and backups work, space returns, and writes resume by themselves."""

import contextlib
import itertools
import os
import shutil
import threading
import time
from pathlib import Path

import pytest
import redis

from tests.e2e.cluster import Cluster, accepted
from tests.e2e.server import Node, eventually
from tests.e2e.small_disk import small_disk
from tests.e2e.test_advice import at, run

pytestmark = pytest.mark.slow
DISK_MB = 24
VALUE_BYTES = 8000
PATIENT = ("--cluster-partitions", "8", "--read-request-timeout", "60000", "--write-request-timeout", "60000")
RESUMED = "writes are accepted"            # in the log of a node
numbers = itertools.count()


@contextlib.contextmanager
def nodes_on_small_disks(folder, count, megabytes=DISK_MB):
    """Yield running nodes, and for three their Cluster. Each has a disk of its own, and its log elsewhere."""
    with contextlib.ExitStack() as stack:
        for number in range(count):
            stack.enter_context(small_disk(folder / f"node{number}", megabytes))
        cluster = Cluster(folder, *PATIENT) if count > 1 else None
        nodes = cluster.nodes if cluster else [Node(folder / "node0")]
        for number, node in enumerate(nodes):
            node.log_file = folder / f"node{number}.log"
        stack.enter_context(cluster or nodes[0])
        yield nodes, cluster
        assert not [node.log for node in nodes if "Traceback" in node.log]


def is_full(node):
    with node.client() as client:
        return client.info("engine")["disk_full"] == 1


def add_string(pipeline, number):
    pipeline.set(f"key:{number}", os.urandom(VALUE_BYTES))
    return f"key:{number}"


def add_item(pipeline, number):
    """To one of eight large collections, of four types."""
    key, value = f"large:{number % 8}", os.urandom(VALUE_BYTES)
    [lambda: pipeline.rpush(key, value), lambda: pipeline.hset(key, number, value),
     lambda: pipeline.zadd(key, {value: number}), lambda: pipeline.xadd(key, {"field": value})][number % 4]()
    return key


def fill(nodes, add, database=0):
    """Write until writes are refused. Return the keys that have taken one, in order."""
    client, keys = nodes[0].client(db=database), {}

    def is_refused():
        pipeline = client.pipeline(transaction=False)
        names = [add(pipeline, next(numbers)) for _ in range(24)]
        replies = dict(zip(names, pipeline.execute(raise_on_error=False), strict=True))
        keys.update({name: None for name, reply in replies.items() if not isinstance(reply, Exception)})
        return all("MISCONF" in str(reply) for reply in replies.values())

    while not is_refused():
        pass
    return list(keys)


def add_ballast(nodes):
    """Other files take what is left of the disks."""
    for node in nodes:
        with open(node.folder / "ballast", "ab", buffering=0) as file, contextlib.suppress(OSError):
            while True:
                file.write(bytes(1 << 16))


def is_settled(node):
    """Return whether a node is full, and no flush, compaction or removal of a file is about to make room."""
    with node.client() as client:
        info = client.info("engine")
    suffixes = [path.suffix for path in node.data.iterdir()]
    return (info["disk_full"] and info["log_bytes"] < 1 << 18
            and not info["sealed_bytes"] and not info["compactions_running"]
            and suffixes.count(".log") <= 1 and suffixes.count(".sst") == info["tables"]
            and not holds_removed_file(node))


def holds_removed_file(node):
    """A large file is freed in steps, after its name has gone."""
    paths = map(os.path.realpath, Path(f"/proc/{node.process.pid}/fd").iterdir())
    return any(path.endswith((".log (deleted)", ".sst (deleted)")) for path in paths)


def keep_full(nodes):
    """Add ballast until the nodes are full, and stay so."""
    eventually(lambda: add_ballast(nodes) or all(map(is_settled, nodes)))
    eventually(lambda: add_ballast(nodes) or all(map(is_full, nodes)))


def fill_all(nodes, add, database=0):
    """One node is filled by its data alone. Of three, one would keep some room, so they get ballast."""
    keys = fill(nodes, add, database)

    def stays_full():
        """A flush or a compaction that is under way may free space."""
        eventually(lambda: is_settled(nodes[0]) or not is_full(nodes[0]))
        time.sleep(1)                      # for the node's next looks at its disk
        if is_full(nodes[0]):
            return True
        keys.extend(key for key in fill(nodes, add, database) if key not in keys)
        return False

    if len(nodes) == 1:
        eventually(stays_full)
    else:
        keep_full(nodes)
    return keys


def run_while_full(tool, nodes):
    """Return the exit code and the output of a run during which no node has found room. A replica that
    was behind may still merge its tables when it seems settled."""
    def attempt():
        if len(nodes) > 1:
            keep_full(nodes)
        resumed = [node.log.count(RESUMED) for node in nodes]
        result = run(tool, "--at", at(nodes[0]))
        return resumed == [node.log.count(RESUMED) for node in nodes] and result

    return eventually(attempt)


def delete(client, keys):
    pipeline = client.pipeline(transaction=False)
    for number, key in enumerate(keys):
        (pipeline.delete if number % 2 else pipeline.unlink)(key)
    assert pipeline.execute() == [1] * len(keys)


def assert_writes_resume(nodes, database=0):
    eventually(lambda: not any(map(is_full, nodes)), 120)
    for node in nodes:
        client = node.client(db=database)
        eventually(lambda client=client: accepted(lambda: client.set("after", 1) and client.incr("count")))


def restart(nodes, cluster):
    for node in nodes:
        node.kill()
    add_ballast(nodes)
    if cluster:
        cluster.mend()
    else:
        nodes[0].start()


@pytest.mark.parametrize("count, database, add", [
    (1, 0, add_string), *[pytest.param(*case, marks=pytest.mark.long) for case in (
        (1, 0, add_item), (3, 0, add_string), (3, 0, add_item), (3, 1, add_string), (3, 1, add_item))]])
def test_deletes_make_room_again_and_again(tmp_path, count, database, add):
    with nodes_on_small_disks(tmp_path, count) as (nodes, cluster):
        keys = fill_all(nodes, add, database)
        for tool in ("status", "doctor"):
            code, said = run_while_full(tool, nodes)
            assert code == 2, said
            assert all(f"{at(node)} refuses writes: the disk is full. Delete" in said for node in nodes), said
        assert all("the disk is full" in node.log for node in nodes)
        client = nodes[-1].client(db=database)
        with pytest.raises(redis.ResponseError, match="MISCONF.*Delete keys"):
            client.incr("count")
        kept = {key: client.dump(key) for key in keys[:1]}
        delete(client, keys[len(keys) // 4:])
        assert_writes_resume(nodes, database)
        assert all(RESUMED in node.log for node in nodes)
        assert {key: client.dump(key) for key in kept} == kept

        keys = fill_all(nodes, add, database)
        restart(nodes, cluster)
        client = nodes[-1].client(db=database)
        eventually(lambda: accepted(lambda: client.delete("after") + 1))       # a cluster elects its leaders
        delete(client, keys)
        assert_writes_resume(nodes, database)


@pytest.mark.parametrize("count", [1, pytest.param(3, marks=pytest.mark.long)])
@pytest.mark.parametrize("flush", ["FLUSHALL", pytest.param("FLUSHDB", marks=pytest.mark.long)])
def test_a_full_disk_is_backed_up_and_flushed(tmp_path, count, flush):
    with nodes_on_small_disks(tmp_path, count) as (nodes, _):
        keys = fill_all(nodes, add_string, 1)
        client = nodes[0].client(db=1)
        values = client.mget(keys)
        code, said = run("backup", tmp_path / "backups", "--at", at(nodes[0]))
        assert code == 0, said
        add_ballast(nodes)
        assert client.execute_command(flush)
        assert_writes_resume(nodes, 1)
        eventually(lambda: all(node.client().info("engine")["table_bytes"] < 1 << 20 for node in nodes))
    with Node(tmp_path) as fresh:
        code, said = run("restore", tmp_path / "backups", "--to", f"redis://{at(fresh)}")
        assert code == 0, said
        assert fresh.client(db=1).mget(keys) == values


REMOVALS = """
    GETDEL text; DELEX lock IFEQ token; HDEL {size}:hash 1; HGETDEL {size}:hash FIELDS 1 2; SREM {size}:set 1;
    SPOP {size}:set; LPOP {size}:list; RPOP {size}:list 2; BLPOP {size}:list 1; LREM {size}:list 1 5;
    LTRIM {size}:list 1 -1; ZREM {size}:zset 1; ZPOPMIN {size}:zset; ZREMRANGEBYSCORE {size}:zset 3 4;
    XACK {size}:stream group 1-1; XDEL {size}:stream 2-1; XTRIM {size}:stream MINID 5; HDEL {size}:timed 2
"""
ADDITIONS = """
    SET text longer; APPEND log x; HSET {size}:hash new 1; SADD {size}:set new; RPUSH {size}:list new;
    ZADD {size}:zset 1 new; XADD {size}:stream MAXLEN 1000 * field value; COPY {size}:list copy
"""


def commands_of(text, size):
    return [line.format(size=size).split() for line in text.split(";")]


@pytest.mark.parametrize("count", [1, 3])
def test_what_only_removes_works_where_other_files_have_filled_the_disk(tmp_path, count):
    with nodes_on_small_disks(tmp_path, count, 64) as (nodes, cluster):
        client = nodes[-1].client(db=1)
        for size, items in (("small", range(1, 12)), ("large", range(1, 400))):
            pipeline = client.pipeline(transaction=False)
            for item in items:
                pipeline.hset(f"{size}:hash", item, item).hset(f"{size}:timed", item, item)
                pipeline.sadd(f"{size}:set", item).rpush(f"{size}:list", item)
                pipeline.zadd(f"{size}:zset", {item: item})
                pipeline.xadd(f"{size}:stream", {"field": item}, f"{item}-1")
            pipeline.hexpire(f"{size}:timed", 3600, 1, 2).xgroup_create(f"{size}:stream", "group", 0)
            pipeline.xreadgroup("group", "worker", {f"{size}:stream": ">"}, 1).execute()
        client.mset({"text": "a", "lock": "token", "a": 1, "b": 2, "c": 3})
        client.rpush("long", *range(12_000))
        if cluster:
            cluster.catch_up()
        keep_full(nodes)

        link = nodes[-1].link()
        link.ask(b"SELECT", b"1")
        for size in "small", "large":      # before the removals, which soon make room
            for words in commands_of(ADDITIONS, size):
                assert b"MISCONF" in link.ask(*map(str.encode, words)), words
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            client.pipeline().delete("c").set("d", 4).execute()
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            client.eval("redis.call('SET', KEYS[2], 1) redis.call('DEL', KEYS[1])", 2, "c", "d")
        assert client.mget("c", "d") == [b"3", None]
        for size, skipped in (("small", 0), ("large", 2)):
            for words in commands_of(REMOVALS, size)[skipped:]:
                reply = link.ask(*map(str.encode, words))
                assert not reply.startswith((b"-", b":0", b"$-1", b"*-1")), (words, reply)
        assert client.ltrim("long", 0, 9) and client.lrange("long", 8, -1) == [b"8", b"9"]
        assert client.pipeline().delete("a").unlink("b").execute() == [1, 1]
        assert client.expire("c", 100) and client.rename("c", "d") and client.rename("large:hash", "other")
        assert client.eval("return redis.call('GET', KEYS[1]) and redis.call('DEL', KEYS[1])", 1, "d") == 1

        for node in nodes:
            (node.folder / "ballast").unlink()
        assert_writes_resume(nodes)


@pytest.mark.parametrize("count", [1, pytest.param(3, marks=pytest.mark.long)])
def test_large_writes_that_a_full_disk_allows_leave_the_reserve_to_deletes(tmp_path, count):
    script = """redis.call('DEL', KEYS[1])
        for i = 1, ARGV[1] do redis.call('SET', 'new' .. i, ARGV[2]) end
        return redis.call('DEL', KEYS[1])"""
    with nodes_on_small_disks(tmp_path, count, 64) as (nodes, cluster):
        client, value = nodes[-1].client(db=1), os.urandom(100_000)
        client.mset({"large": os.urandom(2 << 20), "small": 1})
        if cluster:
            cluster.catch_up()
        keep_full(nodes)
        for words in ("EVAL", script, 1, "small", 25, value), ("RENAME", "large", "other"):
            with pytest.raises(redis.ResponseError, match="MISCONF"):
                client.execute_command(*words)
        assert client.dbsize() == client.exists("large", "small") == 2
        client.eval(script, 1, "small", 2, value)
        assert client.get("new2") == value and client.delete("large") == 1


def test_a_checkpoint_is_named_and_its_removal_frees_deleted_data(tmp_path):
    with nodes_on_small_disks(tmp_path, 1) as ([node], _):
        fill_all([node], add_string)
        client = node.client()
        assert client.save() and client.flushall()
        assert f"until you remove {node.data}/checkpoint" in run("status", "--at", at(node))[1]
        shutil.rmtree(node.data / "checkpoint")
        assert_writes_resume([node])


@pytest.mark.long
@pytest.mark.parametrize("count", [1, 3])
def test_deleting_many_small_keys_waits_for_room_instead_of_failing(tmp_path, count):
    def add_small_strings(pipeline, number):
        pipeline.mset({f"{{{number}}}:{each}": os.urandom(100) for each in range(100)})
        return number

    with nodes_on_small_disks(tmp_path, count) as (nodes, _):
        groups = fill_all(nodes, add_small_strings)
        client = nodes[0].client()
        for number in groups:
            assert client.delete(*[f"{{{number}}}:{each}" for each in range(100)]) == 100
        assert_writes_resume(nodes)


@pytest.mark.long
@pytest.mark.parametrize("full", [(0, 1, 2), (0, 1), (1, 2), (0, 2)])
def test_deletes_work_while_an_application_goes_on_writing(tmp_path, full):
    def push_forever(client):
        while not done.is_set():
            accepted(lambda: client.rpush("queue", "job"))

    def is_refused_at_once(node):
        """Until the leader has heard of the full disks, a delete may share a refused entry with a push."""
        try:
            return not node.client(db=1).rpush("queue", "job")
        except redis.ResponseError as error:
            return str(error).startswith("MISCONF")

    with nodes_on_small_disks(tmp_path, 3) as (nodes, cluster):
        client, done, chosen = nodes[0].client(db=1), threading.Event(), [nodes[number] for number in full]
        client.mset(dict.fromkeys(range(300), "value"))
        writers = [threading.Thread(target=push_forever, args=[node.client(db=1)]) for node in nodes]
        for writer in writers:
            writer.start()
        try:
            keep_full(chosen)
            eventually(lambda: all(map(is_refused_at_once, nodes)))
            eventually(lambda: accepted(lambda: client.delete("{first}", "{first}2") + 1))
            for key in range(0, 300, 2):
                assert client.delete(key, key + 1) == 2
        finally:
            done.set()
            for writer in writers:
                writer.join()


@pytest.mark.long
@pytest.mark.parametrize("add", [add_string, add_item])
def test_a_full_node_that_has_missed_the_deletes_gets_them(tmp_path, add):
    with nodes_on_small_disks(tmp_path, 3) as (nodes, cluster):
        keys = fill_all(nodes, add)
        cluster.kill(2)
        cluster.wait_for_loss(2)
        delete(nodes[0].client(), keys[len(keys) // 4:])
        assert_writes_resume(nodes[:2])
        for number in range(100):
            assert nodes[0].client().set(f"missed:{number}", "value")
        add_ballast(nodes[2:])
        cluster.start(2)
        assert_writes_resume(nodes)


def test_settled_keys_are_read_and_deleted_after_all_full_nodes_have_restarted(tmp_path):
    """No node remembers then how the writes have ended, and no disk takes the receipt of a read."""
    with nodes_on_small_disks(tmp_path, 3, 64) as (nodes, cluster):
        values = {f"key:{number}": b"%d" % number for number in range(50)}
        for key, value in values.items():
            nodes[0].client().set(key, value)
        cluster.catch_up()
        keep_full(nodes)
        for node in nodes:
            node.kill()
        cluster.mend()
        keep_full(nodes)
        client = nodes[1].client()
        eventually(lambda: accepted(lambda: client.delete("key:0") is not None))
        values["key:0"] = None

        def read_after_repair():
            """By itself, the first round of repair takes up to 70 seconds to come."""
            client.execute_command("KV.REPAIR", "ALL")
            time.sleep(1)
            return accepted(lambda: client.mget(values))

        assert eventually(read_after_repair) == list(values.values())
        assert all(map(is_full, nodes))
