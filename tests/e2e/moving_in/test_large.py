"""Collections that one command cannot carry, from every kind of source into every kind of target.

Most tests lower the size of a portion, so that some hundred items take the ways of millions. What has arrived
is judged by `observed`, which shares no code with the tools.
"""

import contextlib
import json
import os
import signal

import pytest
import redis

from resp_kv.cli.failure import Failure
from resp_kv.cli.transfer import batches, rdb_file, writing
from resp_kv.cli.transfer.exporting import export
from resp_kv.cli.transfer.importing import import_from
from resp_kv.cli.transfer.large import pages, retries, scanning, staging_streams
from resp_kv.cli.transfer.large.staging_key import StagingKey
from resp_kv.cli.transfer.loading import import_file
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.rdb import content, stream_state
from tests.e2e.following.harness import real, three_nodes, url
from tests.e2e.forking import run
from tests.e2e.moving_in.sources import SERVERS, YEAR_2100_MS, observed, program

ITEMS, PORTION = 300, 40
DISPUTED = b"x" * 16378


@pytest.fixture
def small_portions(monkeypatch):
    for module in content, pages, scanning, staging_streams:
        monkeypatch.setattr(module, "PORTION_ITEMS", PORTION)
    monkeypatch.setattr(batches, "WHOLE_BYTES_MAX", 500)
    monkeypatch.setattr(rdb_file, "PAYLOAD_BYTES_MAX", 500)
    monkeypatch.setattr(writing, "UNCOUNTED_BYTES_MAX", 200)
    monkeypatch.setattr(stream_state, "SMALL_RECORDS", PORTION)


def fill(client, has_field_expiry=False):
    """The keys have all kinds of braces, since their staging keys must get the same slots."""
    pipe, words = client.pipeline(transaction=False), [b"\2%d\xff" % number for number in range(ITEMS)]
    pipe.rpush("list}", *words, *range(ITEMS)).pexpireat("list}", YEAR_2100_MS)
    pipe.sadd("{}set", *words, 7)
    pipe.zadd("z{set", {word: number / 7 for number, word in enumerate(words)} | {"a": "inf", "b": 1e-300})
    pipe.hset("{a}hash", mapping=dict(zip(words, range(ITEMS), strict=True)))
    for number in range(PORTION * 2, ITEMS, 3) if has_field_expiry else ():
        pipe.hpexpireat("{a}hash", YEAR_2100_MS + number // 2, words[number])
    for key, pending in ("few pending", 5), ("}many{ pending", ITEMS - 50):
        for number, word in enumerate(words, 1):
            pipe.xadd(key, {"job": word, "n": number}, f"{number}-1")
        pipe.xgroup_create(key, "workers", "0").xgroup_create(key, "late", "$").xgroup_create(key, "b", "0")
        pipe.xreadgroup("workers", "bob", {key: ">"}, pending).xreadgroup("b", "bob", {key: ">"}, 3)
        pipe.xclaim(key, "workers", "ann", 0, ["2-1", "4-1"], time=1234, retrycount=9)
        pipe.xgroup_createconsumer(key, "workers", "idle").xack(key, "workers", "3-1")
        pipe.xtrim(key, ITEMS - 2, approximate=False)
    pipe.xdel("}many{ pending", "100-1", "101-1", f"{ITEMS}-1")
    pipe.execute()


def counters(client):
    return [([info[name] for name in ("entries-added", "max-deleted-entry-id")],
             [(group["entries-read"], group["lag"]) for group in client.xinfo_groups(key)])
            for key in ("few pending", "}many{ pending") for info in [client.xinfo_stream(key)]]


def imported(source, target, capsys):
    with contextlib.suppress(Failure):
        (import_from if "://" in str(source) else import_file)(str(source), target, as_json=True, merge=True)
    return json.loads(capsys.readouterr().out)


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    """Redis 7.4 if that is installed, for the sake of field expiry."""
    server, folder = "redis-7.4" if program("redis-7.4").exists() else None, tmp_path_factory.mktemp("source")
    with real(folder, server=server) as client:
        fill(client, has_field_expiry=bool(server))
        client.save()
        client.file, client.expected = folder / "dump.rdb", observed(client.port)
        yield client


@pytest.fixture(params=["node", "cluster", pytest.param("standalone", marks=pytest.mark.long)])
def target(request, tmp_path):
    if request.param == "standalone":
        with three_nodes(tmp_path / "cluster", "standalone") as cluster:
            yield cluster[1]
    else:
        found = request.getfixturevalue(request.param)
        yield found[1] if request.param == "cluster" else found


# -- sources and targets --------------------------------------------------------------------------

def test_in_and_out_again(source, target, small_portions, tmp_path, capsys):
    client = target.client(protocol=2)
    for origin in source.file, url(source), tmp_path / "export.rdb":
        client.flushall()
        client.set("list}", "replaced")
        client.set("{}set", "replaced", ex=1000)
        assert imported(origin, url(target), capsys)["copied"] == 6
        assert observed(target.port) == source.expected and counters(client) == counters(source)
        facts = imported(url(source), url(target), capsys)
        assert (facts["unchanged"], facts["only_in_target"]) == (6, 0)
        export(url(target), str(tmp_path / "export.rdb"), scans=True)


@pytest.mark.parametrize("server", [
    server if server == "redis-8.8" else pytest.param(server, marks=pytest.mark.long) for server in SERVERS])
def test_from_and_to_real_servers(server, node, small_portions, tmp_path, capsys):
    with real(tmp_path / "real", server=server) as client:
        fill(client, has_field_expiry=server != "redis-6.2")
        client.set("string", "text")
        client.xadd("small", {"a": 1})
        client.hset("small hash", "f", 1)
        if server != "redis-6.2":
            client.hpexpireat("small hash", YEAR_2100_MS, "f")
        if server == "redis-8.8":
            client.execute_command("XNACK", "}many{ pending", "workers", "FAIL", "IDS", 1, "50-1")
        client.save()
        expected = observed(client.port)
        for origin in tmp_path / "real" / "dump.rdb", url(client):
            node.client().flushall()
            assert imported(origin, url(node), capsys)["copied"] == len(expected)
            assert observed(node.port) == expected
        export(url(node), str(tmp_path / "dump.rdb"))
        for origin in tmp_path / "dump.rdb", url(node):
            client.flushall()
            facts = imported(origin, url(client), capsys)
            assert (facts["copied"], facts.get("equal", True)) == (len(expected), True)
            assert observed(client.port) == expected
    if server in ("redis-7.4", "redis-8.8"):
        with real(tmp_path, "--sanitize-dump-payload", "yes", server=server) as client:
            assert observed(client.port) == expected


def test_into_the_machines_own_redis(node, small_portions, tmp_path, capsys):
    fill(node.client())
    node.client().set("string", "text")
    with real(tmp_path) as client:
        assert imported(url(node), url(client), capsys)["equal"]
        assert observed(client.port) == observed(node.port)


def test_a_cluster_that_redirects(source, cluster, small_portions, capsys):
    for client in cluster.clients():
        client.config_set("cluster-redirect", "yes")
    try:
        assert imported(url(source), url(cluster[0]), capsys)["equal"]
    finally:
        for client in cluster.clients():
            client.config_set("cluster-redirect", "auto")
    assert observed(cluster[0].port) == source.expected


@pytest.mark.parametrize("rules", [("-memory",), ("-lrange", "-xinfo", "-hscan")], ids=" ".join)
def test_a_source_that_denies_commands(source, node, small_portions, capsys, rules):
    source.execute_command("ACL", "SETUSER", "reader", "reset", "on", ">secret", "~*", "+@all", *rules)
    assert imported(url(source).replace("//", "//reader:secret@"), url(node), capsys)["equal"]
    assert observed(node.port) == source.expected


def test_a_user_who_may_write_only_some_keys(source, node, small_portions, capsys):
    node.client().execute_command("ACL", "SETUSER", "app", "on", ">secret", "~list*", "~{a}*", "+@all")
    facts = imported(source.file, url(node).replace("//", "//app:secret@"), capsys)
    assert (facts["copied"], facts["refused"]) == (2, 4)
    assert sorted(node.client().keys()) == [b"list}", b"{a}hash"]


@pytest.mark.long
def test_a_cluster_takes_back_a_queue_of_40_megabytes(cluster, tmp_path):
    client, jobs = cluster[0].client(), [os.urandom(1000) for _ in range(40_000)]
    for start in range(0, len(jobs), 1000):
        client.rpush("queue", *jobs[start:start + 1000])
    assert run("backup", str(tmp_path), "--at", f"127.0.0.1:{cluster[0].port}").returncode == 0
    cluster.flush()
    done = run("restore", str(tmp_path), "--to", url(cluster[1]), timeout=280)
    assert done.returncode == 0, done
    assert client.lrange("queue", 0, -1) == jobs and client.keys() == [b"queue"] and client.ttl("queue") == -1


# -- values that old and new servers pack differently ---------------------------------------------

@pytest.mark.parametrize("server", SERVERS)
def test_a_stream_value_of_a_disputed_size(server, node, tmp_path, capsys):
    with real(tmp_path / "real", server=server) as client:
        client.xadd("stream", {"a": DISPUTED, "b": "z"}, "1-1")
        client.rpush("list", DISPUTED, "z")
        client.save()
        expected = observed(client.port)
        for origin in url(client), tmp_path / "real" / "dump.rdb":
            node.client().flushall()
            assert imported(origin, url(node), capsys)["copied"] == 2 and observed(node.port) == expected
        if server == "redis-8.8":
            client.restore("stream", 0, node.client().dump("stream"), replace=True)
            assert observed(client.port) == expected
        else:
            with pytest.raises(redis.ResponseError, match="payload version"):
                client.restore("copy", 0, node.client().dump("stream"))
        export(url(node), str(tmp_path / "dump.rdb"))
        assert "the stream stream has a value" in capsys.readouterr().err
        for origin in url(node), tmp_path / "dump.rdb":
            client.flushall()
            assert imported(origin, url(client), capsys)["copied"] == 2 and observed(client.port) == expected
    if server == "redis-8.8":
        with real(tmp_path, server=server) as client:
            assert observed(client.port) == expected


def test_a_copy_that_was_decoded_wrongly_is_not_called_the_same(node, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("resp_kv.rdb.stream_nodes.written_item", written_wrongly)
    with real(tmp_path) as client:
        client.xadd("stream", {"a": "z"}, "1-1")
        assert not imported(url(client), url(node), capsys)["equal"]
    assert node.client().xrange("stream") == [(b"1-1", {b"a": b"122"})]


def written_wrongly(item):
    return bytes([item if isinstance(item, int) else 122, 1]) if item != b"a" else b"\x81a\x02"


# -- faults ---------------------------------------------------------------------------------------

@pytest.fixture
def queue(node, small_portions, tmp_path):
    """The path of a file with a list, and its items. The node has an older value under its name."""
    items = [b"job %d" % number for number in range(ITEMS)]
    with rdb_file.written(str(tmp_path / "queue.rdb")) as writer:
        writer.collection(0, b"queue", content.in_memory("list", items), 0)
    node.client().rpush("queue", "old")
    return tmp_path / "queue.rdb", items


def before_writes(monkeypatch, action):
    """Call `action(number, staging key)` before each portion is written."""
    write, numbers = StagingKey.write, iter(range(1, 10_000))

    def watched(staging, *arguments):
        action(next(numbers), staging)
        write(staging, *arguments)

    monkeypatch.setattr(StagingKey, "write", watched)


def test_clients_see_the_old_value_meanwhile_and_the_staging_key_expires(node, queue, capsys, monkeypatch):
    client, seen = node.client(), []
    before_writes(monkeypatch, lambda _, staging: seen.append(
        (client.lrange("queue", 0, -1), client.ttl(staging.name) > 0)))
    imported(queue[0], url(node), capsys)
    assert seen == [([b"old"], False)] + [([b"old"], True)] * (ITEMS // PORTION)
    assert client.lrange("queue", 0, -1) == queue[1] and client.ttl("queue") == -1 and client.dbsize() == 1


def test_an_interrupted_import_removes_its_staging_key(node, queue, capsys, monkeypatch):
    before_writes(monkeypatch, lambda number, _: number == 4 and signal.raise_signal(signal.SIGTERM))
    with pytest.raises(SystemExit):
        imported(queue[0], url(node), capsys)
    assert node.client().keys() == [b"queue"] and node.client().lrange("queue", 0, -1) == [b"old"]


@pytest.mark.parametrize("always", [False, True])
def test_a_staging_key_that_is_lost_is_not_taken_for_the_whole(source, node, small_portions, capsys,
                                                                monkeypatch, always):
    met = set()

    def delete(_, staging):
        if staging.length >= 2 * PORTION and (always or staging.key not in met):
            met.add(staging.key)
            node.client().delete(staging.name)

    before_writes(monkeypatch, delete)
    assert imported(source.file, url(node), capsys)["refused" if always else "copied"] == 6
    assert observed(node.port) == ([] if always else source.expected)


def test_a_target_that_loses_its_last_writes(node, small_portions, tmp_path, capsys, monkeypatch):
    client, saved = node.client(), {}

    def roll_back(number, staging):
        if number == 2:
            saved.update({name: client.dump(name) for name in (staging.name, staging.marker)})
        for name, payload in saved.items() if number == 4 else ():
            client.restore(name, 100_000, payload, replace=True)

    client.sadd("set", *range(ITEMS))
    export(url(node), str(tmp_path / "set.rdb"))
    client.flushall()
    before_writes(monkeypatch, roll_back)
    assert imported(tmp_path / "set.rdb", url(node), capsys)["copied"] == 1
    assert client.keys() == [b"set"] and client.scard("set") == ITEMS


def test_a_rename_that_fails_leaves_the_old_value_its_time_to_live(node, queue, capsys, monkeypatch):
    client, call = node.client(), Pipeline.call

    def delete_before_rename(pipeline, key, *commands):
        client.delete("none", *[command[1] for command in commands if command[0] == "RENAME"])
        return call(pipeline, key, *commands)

    client.expire("queue", 10_000)
    monkeypatch.setattr(Pipeline, "call", delete_before_rename)
    assert imported(queue[0], url(node), capsys)["refused"] == 1
    assert (client.keys(), client.lrange("queue", 0, -1)) == ([b"queue"], [b"old"])
    assert client.ttl("queue") > 0


def test_an_item_that_the_target_refuses(node, configure, small_portions, tmp_path, capsys):
    with rdb_file.written(str(tmp_path / "dump.rdb")) as writer:
        writer.collection(0, b"queue", content.in_memory("list", [b"job"] * ITEMS + [bytes(2000)]), 0)
    configure("max-pair-bytes", "1000")
    with pytest.raises(Failure, match=r"queue: .*max-pair-bytes"):
        import_file(str(tmp_path / "dump.rdb"), url(node))
    assert node.client().dbsize() == 0


@pytest.mark.parametrize("was_run", [False, True])
def test_each_command_may_lose_its_reply_once(source, node, small_portions, capsys, monkeypatch, was_run):
    call, failed = Pipeline.call, set()

    def unreliable(pipeline, key, *commands):
        if commands in failed:
            return call(pipeline, key, *commands)
        failed.add(commands)
        if was_run:
            call(pipeline, key, *commands)
        raise redis.ConnectionError if len(failed) % 2 else redis.ResponseError("TIMEOUT no answer")

    monkeypatch.setattr(retries, "FIRST_PAUSE_S", 0)
    monkeypatch.setattr(Pipeline, "call", unreliable)
    assert imported(source.file, url(node), capsys)["copied"] == 6
    assert observed(node.port) == source.expected


def test_a_difference_anywhere_in_a_large_key_is_found(source, node, small_portions, capsys):
    many = "}many{ pending"
    imported(url(source), url(node), capsys)
    for changes in (
            [("LSET", "list}", 400, "x"), ("SREM", "{}set", 7), ("ZINCRBY", "z{set", 1, "b"),
             ("HSET", "{a}hash", b"\x02200\xff", 0), ("XACK", many, "workers", "200-1"),
             ("XGROUP", "DELCONSUMER", "few pending", "workers", "idle")],
            [("HEXPIRE", "{a}hash", 900, "FIELDS", 1, b"\x027\xff"), ("XTRIM", "few pending", "MAXLEN", 200),
             ("XCLAIM", many, "workers", "ann", 0, "200-1")]):
        for change in changes:
            node.client().execute_command(*change)
        assert imported(url(source), url(node), capsys)["copied"] == len(changes)
    assert observed(node.port) == source.expected


# -- a source that changes ------------------------------------------------------------------------

def exported_while(node, tmp_path, monkeypatch, capsys, change):
    """Call `change(number)` before each page is read, and then replace the node's data by the export."""
    page, numbers = pages.Pager.page, iter(range(1, 10_000))

    def changed_before(pager, command_for):
        change(next(numbers))
        return page(pager, command_for)

    monkeypatch.setattr(pages.Pager, "page", changed_before)
    export(url(node), str(tmp_path / "dump.rdb"), scans=True)
    node.client().flushall()
    imported(tmp_path / "dump.rdb", url(node), capsys)


@pytest.mark.parametrize("words", [("LPOP", "queue"), ("LPOP", "queue", 9), ("LPUSH", "queue", *[-1] * 9)],
                         ids=["one pop", "nine pops", "nine pushes"])
def test_a_queue_in_use_loses_and_repeats_no_job(node, small_portions, tmp_path, monkeypatch, capsys, words):
    client = node.client()
    client.rpush("queue", *range(2000))
    exported_while(node, tmp_path, monkeypatch, capsys, lambda _: client.execute_command(*words))
    jobs = [job for job in map(int, client.lrange("queue", 0, -1)) if job >= 0]
    assert jobs == list(range(jobs[0], 2000)) and jobs[0] < 200


@pytest.mark.parametrize("add", ["RPUSH", "SADD"])
@pytest.mark.parametrize(("command", "after"), [(("DEL", "k"), None), (("SET", "k", "new"), b"new")])
def test_no_part_of_a_key_that_goes_away_is_exported(node, small_portions, tmp_path, monkeypatch, capsys, add,
                                                     command, after):
    client = node.client()
    client.execute_command(add, "k", *range(ITEMS))
    exported_while(node, tmp_path, monkeypatch, capsys,
                   lambda page: page == 4 and client.execute_command(*command))
    assert client.get("k") == after


def test_items_that_are_much_longer_than_those_before(node, configure, tmp_path, capsys):
    items = [b"short"] * 3000 + [bytes([number]) * 100_000 for number in range(30)]
    node.client().rpush("list", *items)
    configure("max-reply-bytes", "1mb")
    export(url(node), str(tmp_path / "dump.rdb"), scans=True)
    node.client().flushall()
    imported(tmp_path / "dump.rdb", url(node), capsys)
    assert [node.client().lindex("list", index) for index in range(2999, 3031)] == [*items[2999:], None]
