"""What stops an import that follows, or keeps it from starting, and what it says then."""

import signal

import pytest

from tests.e2e.following.harness import assert_same, real, url, writing
from tests.e2e.forking import run


@pytest.mark.parametrize("options", [
    ("--rename-command", "PSYNC", ""),
    pytest.param(("--user", "default", "on", "nopass", "~*", "+@all", "-psync"), marks=pytest.mark.long)])
def test_a_source_that_forbids_psync(options, node, follow, tmp_path):
    node.client().set("kept", 1)
    with real(tmp_path / "source", *options) as source:
        message = follow(source.url, url(node), "--delete").failure()
    assert "does not let us attach as a replica" in message and "again with --delete" in message
    assert node.client().keys() == [b"kept"]


def test_a_command_that_we_lack_and_detaching(node, follow, tmp_path):
    with real(tmp_path / "source", server="redis-8.8") as source:
        tool = follow(source.url, url(node)).wait_until_safe()
        source.pipeline(transaction=False).set("before", 1, ex=200).execute_command(
            "ARSET", "array", 0, "x").set("after", 1).execute()
        assert "ARSET array, a command that resp-kv does not have" in tool.failure()
    detached = follow(source.url, url(node), "--detach")
    assert detached.process.wait(120) == 0 and detached.states() == ["detached"]
    assert node.client().keys() == [b"before"] and 0 < node.client().ttl("before") <= 200


@pytest.mark.long
def test_a_type_that_we_lack(node, follow, tmp_path):
    with real(tmp_path / "source", server="redis-8.8") as source:
        source.execute_command("ARSET", "array", 0, "x")
        assert "the key array in database 0 of the source has the type array" in follow(
            source.url, url(node)).failure()
    assert node.client().keys() == []


@pytest.mark.long
def test_a_refused_command_is_applied_once_the_limit_is_raised(source, node, configure, follow):
    configure("max-pair-bytes", 2000)
    tool = follow(source.url, url(node)).wait_until_safe()
    source.pipeline().incr("n").set("large", "x" * 3000).incr("n").execute()
    assert "the target refuses SET large: " in tool.failure()
    configure("max-pair-bytes", 4000)
    follow(source.url, url(node)).switch()
    assert_same(source, node)


@pytest.mark.long
def test_a_second_import_can_only_ask_for_the_switch(source, node, follow):
    tool = follow(source.url, url(node)).wait_until_safe()
    assert "another import follows into" in follow(source.url, url(node)).failure()
    assert "another import follows into" in follow(source.url, url(node, 3), "--delete").failure()
    source.incr("n")
    assert follow(source.url, url(node), "--switch").process.wait(120) == 0
    assert tool.process.wait(120) == 0
    assert_same(source, node)


@pytest.mark.long
@pytest.mark.parametrize("command", ["INCR", "DEL"])
def test_writes_around_the_switch_are_never_lost_silently(command, source, node, follow):
    source.mset(dict.fromkeys(range(20_000), 1))
    tool = follow(source.url, url(node)).wait_until_safe()
    with writing(lambda number: source.execute_command(command, number)):
        tool.wait_for(lambda: node.client().get(0) != b"1")
        tool.process.send_signal(signal.SIGUSR1)
        tool.wait_for(lambda: "not switched" in tool.states() or tool.process.poll() == 1)
    if tool.process.poll() is None:
        assert "applications still write" in str(tool.lines())
    else:                                  # the writer was held up, on a busy machine
        assert "the source after the switch" in tool.failure()


@pytest.mark.parametrize(("words", "message"), [
    (("dump.rdb", "--follow"), "needs a running server"),
    (("redis://127.0.0.1", "--switch"), "need --follow"),
    (("redis://127.0.0.1", "--follow", "--detach", "--start-over"), "does not go with --detach")])
def test_options_that_do_not_go_together(words, message):
    done = run("import", *words)
    assert done.returncode == 64 and message in done.stderr
