"""A command that is repeated, resumed or interrupted destroys nothing, and says what it leaves behind."""

import json
import signal

import pytest
import redis

from resp_kv.cli.transfer.follow.target.keys import CLAIM, RECORD
from tests.e2e.following.harness import assert_same, contents, real, three_nodes, url
from tests.e2e.forking import run
from tests.e2e.server import eventually
from tests.e2e.two_servers import TIMEOUT_S

LONG = pytest.mark.long
LIBRARY = "#!lua name=own\nredis.register_function('own', function() return 1 end)"


def refuses_to_empty(target, tool):
    before = contents(target)
    message = tool.failure()
    assert "--start-over" in message and contents(target) == before
    return message


def change_state(node, **fields):
    client = node.client()
    client.hset(RECORD, "state", json.dumps(json.loads(client.hget(RECORD, "state")) | fields))


def interrupt(tool):
    tool.process.send_signal(signal.SIGINT)
    assert tool.process.wait(TIMEOUT_S) == 128 + signal.SIGINT
    return tool.errors.read_text()


def test_a_repeat_after_the_switch_changes_nothing(source, make_node, follow, tmp_path):
    node = make_node()
    source.set("old", 1)
    follow(source.url, url(node), "--switch", "--delete").succeeds()
    client = node.client()
    assert list(client.scan_iter()) == [b"old"] and client.dbsize() == 1 and client.function_list() == []
    assert run("export", tmp_path / "all.rdb", "--from", url(node)).returncode == 0
    assert b"resp_kv_" not in (tmp_path / "all.rdb").read_bytes()
    client.set("new", 1)
    node.restart()
    for options in ("--switch", "--delete"), ("--delete",), (), ("--delete", "--db", "0"):
        assert "already ended" in refuses_to_empty(node, follow(source.url, url(node), *options))
    refuses_to_empty(node, follow(f"redis://localhost:{source.port}", url(node), "--delete"))
    follow(source.url, url(node), "--switch", "--delete", "--start-over").succeeds()
    assert_same(source, node)


@LONG
@pytest.mark.parametrize("kind", ["spread", "standalone"])
def test_every_node_remembers_the_switch(kind, source, follow, tmp_path):
    source.set("old", 1)
    with three_nodes(tmp_path, kind) as cluster:
        follow(source.url, url(cluster[0]), "--switch").succeeds()
        refuses_to_empty(cluster[1], follow(source.url, url(cluster[1]), "--delete"))


def test_keys_that_no_known_import_has_written(source, node, follow):
    """So it is after a switch with release 0.3.0, too."""
    source.set("a", 1)
    node.client(db=2).set("other", 1)
    assert "database 2 of" in refuses_to_empty(node, follow(source.url, url(node), "--switch", "--delete"))
    assert "Add --delete" in follow(source.url, url(node)).failure()
    assert "--all-databases" in follow(source.url, url(node), "--delete").failure()
    assert node.client(db=2).exists("other")
    follow(source.url, url(node), "--delete", "--all-databases").switch()
    assert_same(source, node)


@pytest.mark.parametrize("has_switched", [True, False], ids=["switched", "interrupted"])
def test_starting_over_leaves_databases_that_are_not_named(source, node, follow, has_switched):
    source.set("a", 1)
    tool = follow(source.url, url(node)).wait_until_safe()
    tool.switch() if has_switched else interrupt(tool)
    for number in 5, 7:
        node.client(db=number).set("foreign", 1)
    message = follow(source.url, url(node), "--start-over", "--switch").failure()
    assert "1 keys in database 5, 1 keys in database 7" in message and "--all-databases" in message
    assert node.client(db=5).exists("foreign") and node.client().exists("a")
    follow(source.url, url(node), "--start-over", "--switch", "--all-databases").succeeds()
    assert_same(source, node)


def test_keys_that_arrive_before_the_snapshot_are_kept(source, node, follow):
    source.config_set("repl-diskless-sync-delay", 3600)
    tool = follow(source.url, url(node))
    tool.wait_for(lambda: source.info("replication")["connected_slaves"])
    node.client().set("live", 1)
    source.config_set("repl-diskless-sync-delay", 0)
    assert "has 1 keys" in tool.failure() and node.client().keys() == [b"live"]


def test_ctrl_c_status_doctor_and_detach(source, node, follow):
    source.set("soon", 1, ex=300)
    at, client = f"127.0.0.1:{node.port}", node.client()
    tool = follow(source.url, url(node)).wait_until_safe()
    assert "import" not in run("status", "--at", at).stdout
    said = interrupt(tool)
    status, doctor = run("status", "--at", at), run("doctor", "--at", at)
    assert all("2,000 years" in text and "--detach" in text for text in (said, status.stdout, doctor.stdout))
    assert status.returncode == 2 and client.ttl("soon") > 1000 * 365 * 86_400
    [advice] = [line for line in status.stdout.splitlines() if "--detach" in line]
    assert run(*advice.rpartition(": resp-kv ")[2].split()).returncode == 0
    assert client.keys() == [b"soon"] and client.ttl("soon") <= 300
    assert "import" not in run("status", "--at", at).stdout
    assert "no import follows" in follow(source.url, url(node), "--detach").failure()
    refuses_to_empty(node, follow(source.url, url(node), "--delete"))


@LONG
def test_status_finds_a_killed_import_in_any_database_of_a_cluster(source, follow, tmp_path):
    with three_nodes(tmp_path, "spread", "--cluster-redirect", "yes") as cluster:
        follow(source.url, url(cluster[0], 3)).wait_until_safe().kill()
        for node in cluster.nodes:
            eventually(lambda node=node: "database 3 has stopped" in run(
                "status", "--at", f"127.0.0.1:{node.port}").stdout)


def test_a_source_that_has_lost_its_keys_does_not_empty_the_target(source, node, follow):
    source.mset(dict.fromkeys(range(10), 1))
    interrupt(follow(source.url, url(node)).wait_until_safe())
    source.flushall()
    source.replicaof("127.0.0.1", source.port)     # twice, it forgets its history as a restart would
    source.replicaof("NO", "ONE")
    source.replicaof("127.0.0.1", source.port)
    source.replicaof("NO", "ONE")
    message = follow(source.url, url(node), "--switch", "--delete").failure()
    assert "has only 0 keys, while the target has 10" in message and "--start-over" in message
    follow(source.url, url(node), "--detach").succeeds()
    assert node.client().dbsize() == 10


@LONG
def test_a_new_snapshot_keeps_the_libraries_of_the_target(source, node, follow):
    client = node.client()
    client.function_load(LIBRARY)
    try:
        source.config_set("repl-backlog-size", "16kb")
        source.function_load(LIBRARY.replace("own", "theirs"))
        interrupt(follow(source.url, url(node)).wait_until_safe())
        source.function_delete("theirs")
        for number in range(200):
            source.set("filler", b"%1000d" % number)
        follow(source.url, url(node), "--switch").succeeds()
        assert client.fcall("own", 0) == 1 and len(client.function_list()) == 1
    finally:
        client.function_flush()


@pytest.mark.parametrize("has_written", [True, False])
@LONG
def test_an_interrupted_switch_is_completed_only_without_new_writes(has_written, source, node, follow):
    source.set("soon", 1, ex=300)
    interrupt(follow(source.url, url(node)).wait_until_safe())
    change_state(node, phase="switching")
    if has_written:
        source.delete("soon")
    tool = follow(source.url, url(node), "--switch")
    if has_written:
        assert "DEL soon" in tool.failure() and "switched" not in tool.states()
    else:
        tool.succeeds()
        assert_same(source, node)


@LONG
def test_an_interrupted_detach_never_counts_as_a_switch(source, node, follow):
    interrupt(follow(source.url, url(node)).wait_until_safe())
    change_state(node, phase="switching", detached="the target lacks the source's later writes")
    tool = follow(source.url, url(node), "--switch")
    assert "not switched" in tool.failure() and tool.states() == ["detached"] and not node.client().keys()


@LONG
def test_detach_after_a_kill_within_a_flush(source, node, follow):
    redis.Redis(port=source.port, db=1).set("soon", 1, ex=300)
    follow(source.url, url(node)).wait_until_safe().kill()
    node.client(db=15).set(CLAIM, "the killed import")
    node.client().flushdb()
    follow(source.url, url(node), "--detach").succeeds()
    assert list(contents(node, range(16))) == [(1, b"soon")] and node.client(db=1).ttl("soon") <= 300


@LONG
def test_an_interrupted_request_for_the_switch_is_withdrawn(source, node, follow):
    client = node.client()
    follow(source.url, url(node)).wait_until_safe().kill()
    client.hincrby(RECORD, "until", 3_600_000)
    beside = follow(source.url, url(node), "--switch")
    beside.wait_for(lambda: client.hget(RECORD, "switch") == b"wanted")
    interrupt(beside)
    assert not client.hget(RECORD, "switch")


@LONG
def test_switch_asks_only_an_import_of_the_same_source(source, node, follow, tmp_path):
    tool = follow(source.url, url(node)).wait_until_safe()
    with real(tmp_path / "other") as other:
        assert "another import follows" in follow(other.url, url(node), "--switch").failure()
    follow(f"redis://localhost:{source.port}", url(node), "--switch").succeeds()
    tool.succeeds()
