"""An import puts keys where they were asked for, notices every difference, and reports true totals."""

import json
import signal
import sys
import time

import pytest
import redis

from resp_kv.cli import app
from resp_kv.cli.transfer import rdb_file, writing
from resp_kv.cli.transfer.large import staging_key
from resp_kv.cli.transfer.servers import Server
from tests.e2e.server import Node
from tests.e2e.test_import import fill
from tests.e2e.two_servers import redis_server


@pytest.fixture(scope="module")
def shared_redis(tmp_path_factory):
    folder = tmp_path_factory.mktemp("redis")
    with redis_server(folder) as port:
        yield port, folder / "dump.rdb"


@pytest.fixture
def old(shared_redis):
    """The source, with its `url`, and `saved()` for the path of a fresh dump.rdb."""
    port, path = shared_redis
    with redis.Redis(port=port) as client:
        client.flushall()
        client.function_flush()
        client.url, client.saved = f"redis://127.0.0.1:{port}", lambda: client.save() and path
        yield client


@pytest.fixture(params=["server", "file"])
def source(request, old):
    return old.saved if request.param == "file" else lambda: old.url


@pytest.fixture
def run(monkeypatch, capsys):
    """Runs a command in this process, and returns its standard output and error."""
    def run(*words, code=0):
        monkeypatch.setattr(sys, "argv", ["resp-kv", *map(str, words)])
        with pytest.raises(SystemExit) as ended:
            app.main()
        said = capsys.readouterr()
        assert (ended.value.code or 0) == code, said
        return json.loads(said.out) if "--json" in words else said.out, said.err
    return run


def url(node):
    return f"redis://127.0.0.1:{node.port}"


def sizes(node):
    return {db: size for db in range(16) if (size := node.client(db=db).dbsize())}


def put(client, database, key):
    client.set(key, "theirs")
    client.move(key, database)


# -- databases ------------------------------------------------------------------------------------

@pytest.mark.parametrize("named", ["/1", "?db=1"])
def test_one_database_goes_into_the_named_one(old, source, node, run, named):
    old.set("a", "theirs")
    node.client().set("a", "ours")
    run("import", source(), "--to", url(node) + named)
    assert [node.client(db=db).get("a") for db in (0, 1)] == [b"ours", b"theirs"]


def test_several_databases_are_not_merged(old, source, node, run):
    put(old, 2, "b")
    old.set("a", "theirs")
    for named in "/0", "/1":
        assert "databases 0, 2" in run("import", source(), "--to", url(node) + named, code=1)[1]
    assert sizes(node) == {}
    run("import", source(), "--db", 2, "--to", f"{url(node)}/1")
    assert sizes(node) == {1: 1} and node.client(db=1).exists("b")


def test_the_source_names_its_database(old, node, run):
    put(old, 2, "b")
    old.set("a", "theirs")
    run("import", f"{old.url}?db=2", "--to", url(node))
    run("import", f"{old.url}/2", "--to", f"{url(node)}/5")
    assert "contradicts" in run("import", f"{old.url}/2", "--db", 0, "--to", url(node), code=1)[1]
    assert sizes(node) == {2: 1, 5: 1}


def test_unix_sockets_and_a_database_that_the_target_lacks(old, node, run, tmp_path_factory):
    folder = tmp_path_factory.mktemp("unix")
    unix, file = f"unix://{folder}/s", folder / "all.rdb"
    with Node(folder, "--unixsocket", f"{folder}/s", "--databases", "4") as small:
        put(old, 3, "b")
        put(old, 9, "c")
        old.set("a", "theirs")
        for source in old.url, old.saved():
            assert "has no database 9" in run("import", source, "--to", unix, code=1)[1]
        assert small.client().dbsize() == 0
        redis.Redis.from_url(f"{old.url}/9").flushdb()
        run("import", old.url, "--to", unix)
        run("import", unix, "--to", url(node))
        assert sizes(node) == {0: 1, 3: 1}
        assert "2 keys" in run("export", file, "--from", unix)[0]
        assert "1 keys" in run("export", file, "--from", f"{unix}?db=3")[0]
    run("import", file, "--to", f"{url(node)}/7")
    assert sizes(node) == {0: 1, 3: 1, 7: 1}


def test_a_cluster_that_redirects(old, cluster, node, run):
    many = {f"key:{number}": b"1" for number in range(300)}
    old.mset(many)
    for client in cluster.clients():
        client.config_set("cluster-redirect", "yes")
    for named in "", "/1":
        assert "both hold the same" in run("import", old.url, "--to", url(cluster[0]) + named)[0]
    run("import", f"{url(cluster[1])}?db=0", "--to", f"{url(node)}/4")
    assert sizes(node) == {4: 300}
    for client in cluster.clients():
        client.config_set("cluster-redirect", "auto")
    assert [cluster[2].client(db=db).mget(many) for db in (0, 1)] == [list(many.values())] * 2


# -- keys in the target ---------------------------------------------------------------------------

@pytest.mark.parametrize("change", ["DEL login", "LPOP jobs", "EXPIRE login 1000", "FLUSHDB"])
def test_a_second_import_needs_a_flag_once_a_key_differs(old, source, node, run, change):
    old.set("login", "ann")
    old.rpush("jobs", "one", "two")
    run("import", source(), "--to", url(node))
    old.execute_command(*change.split())
    old.set("late", "1")
    for flags in [], ["--resume"]:
        error = run("import", source(), "--to", url(node), *flags, code=1)[1]
        assert "--delete" in error and "--merge" in error and not node.client().exists("late")
    run("import", source(), "--to", url(node), "--delete")
    assert sorted(node.client().keys()) == sorted(old.keys())


def test_a_second_import_revives_nothing_that_the_target_has_deleted(old, source, node, run):
    old.mset({"login": "ann", "kept": "1"})
    old.rpush("jobs", "last")
    run("import", source(), "--to", url(node))
    node.client().delete("login")
    node.client().lpop("jobs")
    error = run("import", source(), "--to", url(node), code=1)[1]
    assert all(flag in error for flag in ("--delete", "--merge", "--resume"))
    assert node.client().keys() == [b"kept"]


def test_a_second_import_changes_no_library(old, source, node, run):
    def library(name, result):
        return f"#!lua name={name}\nredis.register_function('{name}', function() return {result} end)"

    client = node.client()
    client.function_flush()
    for name in "first", "second":
        old.function_load(library(name, 1))
    run("import", source(), "--to", url(node))
    client.function_delete("second")
    assert "function libraries" in run("import", source(), "--to", url(node), code=1)[1]
    run("import", source(), "--to", url(node), "--resume")
    client.function_load(library("second", 2), replace=True)
    for flags in [], ["--resume"]:
        assert "function libraries" in run("import", source(), "--to", url(node), *flags, code=1)[1]
    assert client.fcall("second", 0) == 2
    run("import", source(), "--to", url(node), "--merge")
    assert client.fcall("second", 0) == 1
    client.function_flush()


def test_every_type_and_the_staging_key_of_a_killed_import_let_it_resume(old, source, node, run):
    fill(old)
    run("import", source(), "--to", url(node))
    node.client().delete("hash")
    node.client().set(staging_key.PREFIX + b"hash", "half", ex=300)
    run("import", source(), "--to", url(node), "--resume")
    assert node.client().hgetall("hash") == old.hgetall("hash")


def test_delete_leaves_databases_that_are_not_named(old, source, node, run):
    old.set("a", "theirs")
    node.client().set("stale", "1")
    node.client(db=3).set("foreign", "1")
    error = run("import", source(), "--to", url(node), "--delete", code=1)[1]
    assert "foreign in database 3" in error and node.client().keys() == [b"stale"]
    run("import", source(), "--to", f"{url(node)}/0", "--delete")
    assert node.client().keys() == [b"a"] and sizes(node) == {0: 1, 3: 1}
    run("import", source(), "--to", url(node), "--delete", "--all-databases")
    assert sizes(node) == {0: 1}


def test_the_way_back_from_another_database(old, node, run):
    put(old, 1, "foreign")
    old.set("stale", "1")
    node.client(db=1).set("fresh", "1")
    for ours, said in (f"{url(node)}/1", "names none"), (url(node), "stale in database 0"):
        assert said in run("import", ours, "--to", old.url, "--delete", code=1)[1]
    assert old.keys() == [b"stale"]
    run("import", f"{url(node)}/1", "--to", f"{old.url}/0", "--delete")
    assert old.keys() == [b"fresh"] and redis.Redis.from_url(f"{old.url}/1").keys() == [b"foreign"]


# -- comparing ------------------------------------------------------------------------------------

CHANGES = """XREADGROUP GROUP g ann COUNT 2 STREAMS jobs >
XACK jobs g 1-1
XCLAIM jobs g ann 0 2-1 RETRYCOUNT 7
XGROUP CREATECONSUMER jobs g bob
XCLAIM jobs g bob 0 2-1
XGROUP DELCONSUMER jobs g ann
XGROUP SETID jobs g 3-1
XGROUP SETID jobs g 3-1 ENTRIESREAD 3
XSETID jobs 3-1 ENTRIESADDED 9
XSETID jobs 3-1 MAXDELETEDID 0-5
XSETID jobs 8-1
PEXPIREAT jobs 9000000000000
PEXPIREAT jobs 9000000000001
PERSIST jobs""".splitlines()


def state(client):
    stream = client.xinfo_stream("jobs")
    groups = client.xinfo_groups("jobs")
    pending = [(each["message_id"], each["consumer"], each["times_delivered"])
               for each in client.xpending_range("jobs", "g", "-", "+", 10)]
    return ([stream[name] for name in ("last-generated-id", "max-deleted-entry-id", "entries-added")],
            [(group["last-delivered-id"], group["entries-read"], group["consumers"]) for group in groups],
            pending, client.pexpiretime("jobs"))


def test_a_second_import_notices_every_change_of_a_stream(old, node, run):
    for number in 1, 2, 3:
        old.xadd("jobs", {"job": number}, f"{number}-1")
    old.xgroup_create("jobs", "g", "0")
    run("import", old.url, "--to", url(node))
    for change in CHANGES:
        old.execute_command(*change.split())
        assert run("import", old.url, "--to", url(node), "--delete", "--json")[0]["copied"] == 1, change
        assert state(node.client()) == state(old), change


def test_a_second_import_notices_another_type(old, node, run):
    old.sadd("a", "x", "y")
    node.client().rpush("a", "x", "y")
    run("import", old.url, "--to", url(node), "--merge")
    assert node.client().type("a") == b"set"


def test_keys_that_only_the_target_has_are_reported(old, node, run):
    old.set("a", "1")
    node.client().set("b", "1")
    said, _ = run("import", old.url, "--to", url(node), "--merge")
    assert "both hold the same" not in said and "1 other keys" in said


def test_time_to_live_survives_clocks_that_disagree(old, node, run, monkeypatch):
    old.set("a", "1", ex=10_000)
    monkeypatch.setattr(Server, "clock_offset_ms", property(lambda server: 5_000_000 * server.is_resp_kv))
    run("import", old.url, "--to", url(node))
    assert node.client().pexpiretime("a") == old.pexpiretime("a") + 5_000_000


# -- totals ---------------------------------------------------------------------------------------

def test_all_refused_keys_are_counted(old, source, node, configure, run):
    configure("max-pair-bytes", "100")
    old.mset({"small": "1"} | {f"\x1b[2J\n{number}": "x" * 200 for number in range(25)})
    facts, _ = run("import", source(), "--to", url(node), "--json", code=1)
    assert (facts["copied"], facts["refused"], facts["complete"]) == (1, 25, True)
    said, error = run("import", source(), "--to", url(node), "--resume", code=1)
    assert "25 refused" in said and "25 keys were not copied" in error and r"\x1b[2J\n" in error


def test_expired_keys_are_not_imported(old, node, run, tmp_path):
    old.set("a", "theirs")
    with rdb_file.written(tmp_path / "dump.rdb") as writer:
        writer.key(0, b"live", old.dump("a"), int(time.time() + 1000) * 1000)
        writer.key(0, b"over", old.dump("a"), 1000)
        writer.key(5, b"over", old.dump("a"), 1000)
    node.client(db=1).set("over", "ours")
    facts, _ = run("import", tmp_path / "dump.rdb", "--to", f"{url(node)}/1", "--merge", "--json")
    assert (facts["copied"], facts["expired"]) == (1, 2)
    assert node.client(db=1).mget("live", "over") == [b"theirs", b"ours"]


@pytest.mark.parametrize("fault", ["signal", "connection"])
def test_an_aborted_import_says_what_it_has_written(old, source, node, run, monkeypatch, fault):
    old.mset({f"key:{number}": number for number in range(1000)})
    calls, command_for = iter(range(2000)), writing.command_for

    def fail_in_the_second_batch(value):
        if next(calls) == 300:
            if fault == "signal":
                signal.raise_signal(signal.SIGTERM)
            else:
                node.client().client_kill_filter(_type="normal", skipme=True)
        return command_for(value)

    monkeypatch.setattr(writing, "command_for", fail_in_the_second_batch)
    facts, error = run("import", source(), "--to", url(node), "--json", code=143 if fault == "signal" else 1)
    expected = (400, 0) if fault == "signal" else (200, 200)
    assert (facts["copied"], facts["unconfirmed"], facts["complete"]) == (*expected, False)
    assert node.client().dbsize() == facts["copied"]
    assert f"after writing {facts['copied']} keys" in json.loads(error)["error"] and "--resume" in error
    run("import", source(), "--to", url(node), "--resume")
    assert node.client().dbsize() == 1000


def test_an_export_replaces_only_an_earlier_export(node, run, tmp_path):
    for name in "notes", "all.rdb.part":
        (tmp_path / name).write_text("mine")
    assert "is no RDB file" in run("export", tmp_path / "notes", "--from", url(node), code=1)[1]
    for _ in range(2):
        run("export", tmp_path / "all.rdb", "--from", url(node))
    assert {path.name: path.read_bytes()[:4] for path in tmp_path.iterdir()} == {
        "notes": b"mine", "all.rdb.part": b"mine", "all.rdb": b"REDI"}
