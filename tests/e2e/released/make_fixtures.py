"""Write the data fixtures of a release: the folders of one node, of three, and of three standalone nodes.

    python -m tests.e2e.released.make_fixtures COMMIT CHECKOUT [FIXTURE ...]

CHECKOUT is a folder with that commit, of 0.6.0 or later, built by `make build`. Each fixture is an archive of

    node0/data, ...   data folders after kill -9: tables, and newer writes that are only in the log
    backups           two backups from before those writes. The second has the log since the first
    expected.json     read commands with the release's replies: at the end, at the time of the last backup,
                      and at a point in time between the two backups
    flushed           `backups` and `expected.json` of other nodes, around a first patch and a FLUSHALL

In the cluster, the last node is killed before the newer writes, so the other two keep hints for it. It also
misses the expiry of strings (markers.py), changes of the shared users (users.py), and in a spread database
two transactions across slots, which stay unfinished (across.py).
The very last transactions are only in their leader's commit log, since its follower is frozen. What the
release shows at the end is therefore asked of a copy of the folders, once it has finished those entries.

Three small fixtures have only data folders and `expected.json`: `cache-one-node` and `cache-three-nodes`
(cache.py), and `mishaps` (mishaps.py).

The nodes run two years in the past, by libfaketime (the Debian package of that name). A cluster refuses
timestamps from the future, and the fixtures must open on a machine whose clock is behind this one's.
"""

import argparse
import json
import shutil
import tarfile
import tempfile
import time
from functools import partial
from pathlib import Path

from resp_kv.cli.backups.points import written
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.released import cache, contents, mishaps
from tests.e2e.released.across import leave_across_slots
from tests.e2e.released.markers import leave_markers, write_older_values
from tests.e2e.released.patches import TEXT, change_long_values, write_long_values
from tests.e2e.released.release import (
    RECORDED,
    STANDALONE,
    Program,
    ReleaseCluster,
    ReleaseNode,
    ask,
    maps,
    pairs,
)
from tests.e2e.released.users import SHARING, change_users, write_acl_files
from tests.e2e.server import eventually
from tests.e2e.shifted_clock import Clock
from tests.e2e.two_servers import encoded

DATABASES = (0, 1, 2, 15)
FLUSHED = 3
FAR_MS = 7_258_118_400_000           # an expiry time in the year 2200
CENTURY_S = 100 * 365 * 86_400
SIZES = {"small": 5, "large": 300}   # large collections are stored as several records
RENAMED = {0: ("hash", "list"), 1: ("set", "zset", "stream")}      # database: types
RENAMED_ITEMS = 2010                 # a cluster moves the items of a shorter collection, and leaves no claim
ADDING = {"hash": ("HSET", 2), "zset": ("ZADD", 2), "set": ("SADD", 1), "list": ("RPUSH", 1)}  # words an item
KEEP_LOG = ("--log-keep-bytes", "1gb")
QUIET_S = 0.2                        # without writes, before and after the point in time
UNFINISHED = "only in the commit log of database {}"
LIBRARY = ("#!lua name=fixture\nredis.register_function{function_name='echo', flags={'no-writes'}, "
           "callback=function(keys, args) return args[1] end}")


class Writer:
    """Writes through one node, and remembers every key that it has named."""

    def __init__(self, node):
        self.link, self.keys, self.database = node.link(), {}, 0
        self.node = node

    def select(self, database):
        self.database = database
        ask(self.link, "SELECT", database)

    def __call__(self, command, key, *words):
        self.keys.setdefault(self.database, {})[key] = None
        return ask(self.link, *command.split(), key, *words)

    def record(self, *others):
        return contents.record(self.link, self.keys, [["FCALL_RO", "echo", 0, "hello"], *others])


def write_first(write):
    """The writes that end up in tables."""
    for database in (*DATABASES, FLUSHED):
        write.select(database)
        write_strings(write)
        if database < 2:
            for size, count in SIZES.items():
                write_collections(write, size, range(count))
                write("PEXPIREAT", f"{size}:hash", FAR_MS + count)
                write("XGROUP CREATE", f"{size}:stream", "workers", 0)
                consume(write, f"{size}:stream", "first")
            write("PFADD", "hyperloglog", *range(50))
            write("GEOADD", "places", 13.361389, 38.115556, "Palermo", 15.087269, 37.502669, "Catania")
            write_field_deadlines(write)
            write_renamed(write)
            write_long_values(write)
            write("PEXPIREAT", "document:object", FAR_MS)
    ask(write.link, "FLUSHDB")
    write("SET", "after the flush", "stays")
    ask(write.link, "FUNCTION", "LOAD", LIBRARY)


def write_strings(write):
    for number in range(20):
        write("SET", f"key:{number}", f"value {number} of database {write.database}")
    write("SET", "\x00\xff\r\n{binary}", "\xfe\x00\r\n")
    write("SET", "empty", "")
    write("SET", "long", "0123456789" * 900)
    write("SETBIT", "bits", 100, 1)
    write("INCRBY", "counter", 100)
    write("INCRBYFLOAT", "float", 1.5)
    write("SET", "expiring", "later", "PXAT", FAR_MS)
    write("SET", "persisted", "for good", "PXAT", FAR_MS)
    write("SET", "expired", "gone", "PX", 1)
    write("PEXPIREAT", "key:0", FAR_MS + 1)
    write("DEL", "key:1")
    for key in ("siblings", "siblings:deleted", "siblings:later"):
        context = write("KV.SET", key, "base")
        write("KV.SET", key, "left", "CONTEXT", context)
        if key == "siblings:deleted":
            write("KV.DEL", key, "CONTEXT", context)
        else:
            write("KV.SET", key, "right", "CONTEXT", context, "PXAT", FAR_MS)


def write_collections(write, size, numbers):
    for number in numbers:
        write("HSET", f"{size}:hash", f"field {number}", number)
        write("SADD", f"{size}:set", f"member {number}")
        write("ZADD", f"{size}:zset", number / 4, f"member {number}")
        write("RPUSH", f"{size}:list", f"element {number}")
        write("XADD", f"{size}:stream", f"{number + 1}-1", "job", number)


def write_field_deadlines(write):
    for size, count in SIZES.items():
        key = f"fields:{size}"
        write("HSET", key, *[word for number in range(count) for word in (f"field {number}", number)])
        write("HPEXPIREAT", key, FAR_MS, "FIELDS", 3, "field 0", "field 1", "field 2")
        write("HPEXPIRE", key, 1, "FIELDS", 1, "field 3")
    write("HSETEX", "fields:all", "PXAT", FAR_MS + 3, "FIELDS", 2, "one", 1, "two", 2)


def write_renamed(write):
    """The items stay under the first name, which then gets another collection."""
    for kind in RENAMED[write.database]:
        first, second = f"{{{kind}}}:first name", f"{{{kind}}}:renamed"
        add_items(write, first, kind, range(RENAMED_ITEMS))
        write("PEXPIREAT", first, FAR_MS + 4)
        write("RENAME", first, second)
        write("EXISTS", second)
        add_items(write, first, kind, range(5000, 5200))


def add_items(write, key, kind, numbers):
    if kind == "stream":
        ask(write.link, "MULTI")           # which keeps the logs smaller
        for number in numbers:
            write("XADD", key, f"{number + 1}-1", "n", number)
        ask(write.link, "EXEC")
        return
    command, words = ADDING[kind]
    write(command, key, *[number for number in numbers for _ in range(words)])


def consume(write, key, consumer):
    """Read two entries in the group, and leave one of them pending."""
    [[_, entries]] = ask(write.link, "XREADGROUP", "GROUP", "workers", consumer, "COUNT", 2,
                         "STREAMS", key, ">")
    write("XACK", key, "workers", entries[0][0])


def write_tail(write):
    """The writes that are only in the log, and in a cluster also in hints."""
    for database in DATABASES:
        write.select(database)
        write("SET", "new", f"in the log of database {database}")
        write("SET", "key:2", "overwritten")
        write("DEL", "key:3")
        write("PEXPIREAT", "key:4", FAR_MS + 2)
        write("PERSIST", "persisted")
        write("INCR", "counter")
        write("KV.SET", "siblings:later", "third", "CONTEXT", "")
        if database < 2:
            for size, count in SIZES.items():
                write_collections(write, size, [count])
                write("HINCRBY", f"{size}:hash", "field 1", 10)
                write("HDEL", f"{size}:hash", "field 2")
                write("SREM", f"{size}:set", "member 2")
                write("ZREM", f"{size}:zset", "member 2")
                write("LPOP", f"{size}:list")
                write("XDEL", f"{size}:stream", "5-1")
                consume(write, f"{size}:stream", "second")
            for size in SIZES:
                write("HPERSIST", f"fields:{size}", "FIELDS", 1, "field 1")
                write("HPEXPIREAT", f"fields:{size}", FAR_MS + 5, "FIELDS", 2, "field 2", "field 4")
            for kind in RENAMED[database]:
                add_items(write, f"{{{kind}}}:renamed", kind, [RENAMED_ITEMS])
            change_long_values(write, "in the log")


def leave_unfinished(cluster, write):
    """Kill the two running nodes while transactions are in the log of their leader alone. Return the keys
    that these change, by database."""
    write.select(1)
    leader_id = leader_of(write, "")
    ids = [json.loads((node.data / "node.json").read_text())["node_id"] for node in cluster.nodes]
    leader = ids.index(leader_id)
    keys, links = {}, {}
    for database in (0, 1):
        write.select(database)
        # Database 0 of standalone nodes has one leader for all tags, which may be the other node.
        tags = [tag for tag in map("{{{}}}".format, range(50)) if leader_of(write, tag) == leader_id]
        if tags:
            keys[database] = [f"{tags[0]}:unfinished {name}" for name in ("text", "gone", "list")]
            text, gone, queue = keys[database]
            write("SET", text, "before")
            write("SET", gone, "before")
            add_items(write, queue, "list", range(SIZES["large"]))
            links[database] = cluster[leader].link()
            ask(links[database], "SELECT", database)
    for database, (text, gone, queue) in keys.items():     # a leader with leases asks nobody before it logs
        for _ in range(50):
            links[database].ask_all([(b"MULTI",), (b"MGET", text.encode(), gone.encode()),
                                     (b"LPOP", queue.encode()), (b"EXEC",)])
    cluster.freeze(1 - leader)
    for database, (text, gone, queue) in keys.items():
        value = UNFINISHED.format(database)
        links[database].socket.sendall(b"".join(encoded([word.encode() for word in words]) for words in (
            ["MULTI"], ["SET", text, value], ["DEL", gone], ["RPUSH", queue, value], ["EXEC"])))
    eventually(lambda: all(is_in_log(cluster[leader], UNFINISHED.format(database)) for database in keys))
    cluster.kill(leader)
    cluster.kill(1 - leader)
    return keys


def leader_of(write, key):
    return pairs(ask(write.link, "KV.WHERE", key))["coordinator"]


def is_in_log(node, text):
    return any(text.encode() in path.read_bytes() for path in node.data.glob("*.log"))


def record_after_restart(cluster, write, unfinished):
    """Start the two nodes on copies of their folders, and return what they show."""
    with tempfile.TemporaryDirectory() as scratch:
        for number, node in enumerate(cluster.nodes[:2]):
            node.data = shutil.copytree(node.data, Path(scratch, str(number)))
            node.start(wait=False)
        for node in cluster.nodes[:2]:
            node.wait_until_up()
        cluster.wait_for("ok")
        write.link = cluster[0].link()
        for database, (text, *_) in unfinished.items():
            write.select(database)
            eventually(lambda text=text: ask(write.link, "GET", text) != "before")
        shown = {"end": write.record(["KV.RING", "PARTITIONS"]), "users": ask(write.link, "ACL", "LIST"),
                 "unfinished": contents.record(write.link, unfinished, [])}
        cluster.kill(0)
        cluster.kill(1)
    return shown


def save_and_back_up(program, folder, nodes, write):
    """Take two backups of saved nodes, with writes before and after a point in time between them. Return the
    replies that belong to that point, and to the second backup."""
    def back_up():
        for node in nodes:
            ask(node.link(), "SAVE")
        program.tool("backup", folder / "backups", "--at", f"127.0.0.1:{nodes[0].port}")

    back_up()
    write_archived(write, "before the point", 0)
    point = {"replies": write.record(), "time": quiet_time(write)}
    write_archived(write, "after the point", 1)
    back_up()
    return {"point": point, "backup": write.record()}


def write_archived(write, text, turn):
    """The writes that a restore to a point in time finds only in the archived log."""
    for database in DATABASES:
        write.select(database)
        write("SET", "archived", text)
        write("INCR", "archived counter")
        write("DEL", f"key:{10 + turn}")
        if database < 2:
            for size in SIZES:
                write("HSET", f"{size}:hash", text, turn)
                write("RPUSH", f"{size}:list", text)
                write("SREM", f"{size}:set", f"member {3 + turn}")
                write("HPEXPIREAT", f"fields:{size}", FAR_MS + 6 + turn, "FIELDS", 1, "field 0")
            change_long_values(write, text)


def back_up_around_a_flush(program, folder, node):
    """Take two backups of new nodes. Between them, the first patch rewrites the header of a segment whose
    start is in the first backup. Record the replies just before the FLUSHALL that follows."""
    back_up = partial(program.tool, "backup", folder / "backups", "--at", f"127.0.0.1:{node.port}")
    write = Writer(node)
    write("SET", "early", "in the first backup")
    back_up()
    write("SET", "patched:text", TEXT[:2048])
    write("EXPIRE", "patched:text", CENTURY_S)
    point = {"replies": contents.record(write.link, write.keys, []), "time": quiet_time(write)}
    ask(write.link, "FLUSHALL")
    back_up()
    (folder / "expected.json").write_text(json.dumps({"point": point}))


def quiet_time(write):
    """Return a time by the nodes' clock that is after all writes so far, and before all that follow."""
    time.sleep(QUIET_S)
    time_ms = pairs(ask(write.link, "KV.CLOCK"))["time-ms"]
    time.sleep(QUIET_S)
    return written(time_ms)


def one_node(program, folder):
    with tempfile.TemporaryDirectory() as scratch, ReleaseNode(program, scratch, *KEEP_LOG) as node:
        back_up_around_a_flush(program, folder / "flushed", node)
    (folder / "node0").mkdir()
    with ReleaseNode(program, folder / "node0", *KEEP_LOG) as node:
        write = Writer(node)
        write_first(write)
        ask(write.link, "SWAPDB", 2, 15)
        backed_up = save_and_back_up(program, folder, [node], write)
        write_tail(write)
        return backed_up | {"end": write.record()}


def three_nodes(program, folder, options=()):
    with (tempfile.TemporaryDirectory() as scratch,
          ReleaseCluster(program, Path(scratch), *KEEP_LOG, *options) as cluster):
        back_up_around_a_flush(program, folder / "flushed", cluster[0])
    cluster = ReleaseCluster(program.through(RECORDED / "stalling.py"), folder, *KEEP_LOG, *SHARING, *options)
    write_acl_files(cluster.nodes)
    with cluster:
        write = Writer(cluster[0])
        ask(write.link, "KV.CONSISTENCY", "WRITE", "ALL")
        write_first(write)
        write_older_values(write)
        for _ in range(2):                 # the second round sets the line below which tombstones may go
            repair(cluster)
        backed_up = save_and_back_up(program, folder, cluster.nodes, write)
        cluster.kill(2)
        cluster.wait_for_down(2)
        ask(write.link, "KV.CONSISTENCY", "WRITE", "QUORUM")
        leave_markers(cluster.running(), write)
        change_users(write.link)
        write_tail(write)
        if options != STANDALONE:
            leave_across_slots(cluster.running(), write)
        assert sum(row["count"] for node in cluster.running() for row in maps(node.link(), "KV.HINTS"))
        return backed_up | record_after_restart(cluster, write, leave_unfinished(cluster, write))


def cache_on_one_node(program, folder):
    (folder / "node0").mkdir()
    with ReleaseNode(program, folder / "node0", *cache.EVICTING) as node:
        write = Writer(node)
        return after_eviction([node], write, fill_cache([node], write))


def cache_on_three_nodes(program, folder):
    with ReleaseCluster(program, folder, *cache.EVICTING, *FEW_PARTITIONS) as cluster:
        write = Writer(cluster[0])
        ask(write.link, "KV.CONSISTENCY", "WRITE", "ALL")
        volatile = fill_cache(cluster.nodes, write)
        cluster.kill(2)
        cluster.wait_for_down(2)
        ask(write.link, "KV.CONSISTENCY", "WRITE", "QUORUM")
        return after_eviction(cluster.running(), write, volatile)


def fill_cache(nodes, write):
    """Return the keys that may be evicted."""
    cache.write_entries(write, "kept", has_ttl=False)
    volatile = cache.write_entries(write, "evicted", has_ttl=True)
    for node in nodes:
        ask(node.link(), "SAVE")
    return volatile


def after_eviction(nodes, write, volatile):
    cache.evict(write, volatile)
    cache.await_reclaiming(nodes)
    cache.write_entries(write, "later", has_ttl=True)
    return {"end": contents.record(write.link, write.keys, []), "evicted_keys": cache.evicted_keys(nodes)}


def after_mishaps(checkout, _, folder):
    """These nodes get their past from a clock that can be set while they run."""
    with tempfile.TemporaryDirectory() as scratch:
        clock = Clock(Path(scratch))
        clock.shift(mishaps.PAST_MS)
        program = Program(checkout, ("env", *(f"{name}={clock.environment[name]}"
                                              for name in ("LD_PRELOAD", "CLOCK_SHIFT"))))
        cluster = ReleaseCluster(program, folder, *SHARING, *FEW_PARTITIONS)
        write_acl_files(cluster.nodes)
        with cluster:
            mishaps.empty_acl_file(cluster)
            users = ask(cluster[1].link(), "ACL", "LIST")
            mishaps.step_clocks(cluster, clock)
    return {"users": users}


def repair(cluster):
    for link in [node.link() for node in cluster.nodes]:
        ask(link, "KV.REPAIR", "ALL")
        eventually(lambda link=link: not any(
            pairs(ask(link, "KV.REPAIR"))[f"partitions_{state}"] for state in ("waiting", "comparing")))


def pack(folder, archive):
    def anonymous(member):
        member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
        return None if Path(member.name).name == "log" else member       # what a node has printed

    with tarfile.open(archive, "w:xz") as tar:
        for path in sorted(folder.iterdir()):
            tar.add(path, path.name, filter=anonymous)


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("commit")
    parser.add_argument("checkout", type=Path)
    parser.add_argument("fixtures", nargs="*", help="their names; by default all")
    options = parser.parse_args()
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if library is None:
        parser.error("libfaketime is missing: apt-get install libfaketime")
    program = Program(options.checkout.resolve(), (
        "env", f"LD_PRELOAD={library}", "FAKETIME=-730d", "FAKETIME_DONT_FAKE_MONOTONIC=1"))
    (RECORDED / options.commit).mkdir(exist_ok=True)
    makers = {"one-node": one_node, "three-nodes": three_nodes,
              "three-standalone": partial(three_nodes, options=STANDALONE),
              "cache-one-node": cache_on_one_node, "cache-three-nodes": cache_on_three_nodes,
              "mishaps": partial(after_mishaps, options.checkout.resolve())}
    for name in options.fixtures or makers:
        with tempfile.TemporaryDirectory() as scratch:
            folder, archive = Path(scratch), RECORDED / options.commit / f"{name}.tar.xz"
            (folder / "expected.json").write_text(json.dumps(makers[name](program, folder)))
            pack(folder, archive)
        print(f"{archive}: {archive.stat().st_size} bytes")


if __name__ == "__main__":
    main()
