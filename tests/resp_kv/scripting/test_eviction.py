"""Generated scripts take neither memory nor scripts from other applications."""

from unittest.mock import patch

import pytest

from resp_kv.commands.scripts import cache
from resp_kv.commands.scripts.scripts import scripts_of
from resp_kv.scripting.lua import sha1
from tests.resp_kv.replicated import nodes, parsed
from tests.resp_kv.rig import encode

__all__ = ["nodes"]

SHARE_BYTES = 2 << 20
INCR = b"return redis.call('incr', KEYS[1])"
SHA = sha1(INCR).decode()
FORMS = {
    "string": lambda number, size: f"local v = '{number}{'x' * size}'",
    "table": lambda number, size: "local v = {" + "".join(f"'{number}:{n}'," for n in range(size // 9)) + "}",
    "code": lambda number, size: "local v " + f"v = function() return {number} end " * (size // 30),
}


@pytest.fixture
def little_memory(monkeypatch):
    monkeypatch.setattr("resp_kv.scripting.lua.MEMORY_BYTES_MAX", SHARE_BYTES)
    monkeypatch.setattr("resp_kv.scripting.lua.ALL_MEMORY_BYTES_MAX", 2 * SHARE_BYTES)


@pytest.fixture
def few_scripts(monkeypatch):
    monkeypatch.setattr(cache, "SCRIPTS_MAX", 4)


def flood(node):
    """Let a node hear of more loaded scripts than it keeps."""
    for _ in range(5):
        node.shelf.heard(b"k", b"return %d, %d" % (node.stats.evicted_scripts, len(node.shelf.scripts)))


@pytest.mark.slow
@pytest.mark.parametrize("size", [100, 5000, 150_000])
@pytest.mark.parametrize("form", FORMS)
def test_cached_scripts_leave_a_script_all_its_memory(rig, little_memory, form, size):
    hungry = "local t = {} for i = 1, 15 do t[i] = i .. ARGV[1] end redis.call('ping') return #t"
    sha = rig.run("SCRIPT", "LOAD", hungry)
    rig.run("FUNCTION", "LOAD", f"#!lua name=l\nredis.register_function('f', function(_, ARGV) {hungry} end)")
    lua, count = scripts_of(rig.node).lua, 2 * SHARE_BYTES // (size + 1000)
    for number in range(count):
        for again in {number, max(0, number - 2)}:
            assert rig.run("EVAL", FORMS[form](again, size) + " return redis.call('ping')", 0) == b"PONG"
        if number % (count // 10) == 0:
            assert rig.run("EVALSHA", sha, 0, bytes(100_000)) == 15
            assert rig.run("FCALL", "f", 0, bytes(100_000)) == 15
        assert lua.bytes_used < 3 * SHARE_BYTES
    assert rig.node.shelf.scripts.bytes_used < SHARE_BYTES // 3
    assert rig.node.stats.evicted_scripts >= count + 1 - len(rig.node.shelf.scripts) > 0
    rig.run("SCRIPT", "FLUSH")
    assert (lua.cached_bytes, rig.node.shelf.scripts.bytes_used) == (0, 0)


def test_a_script_in_use_is_compiled_twice_at_most(rig):
    lua = scripts_of(rig.node).lua
    with patch.object(lua, "compile_and_measure", wraps=lua.compile_and_measure) as compiling:
        for number in range(600):
            rig.run("EVAL", FORMS["string"](number, 9000), 0)
            assert rig.run("EVAL", INCR, 1, "n") == number + 1
    assert compiling.call_count == 602
    assert (len(rig.node.shelf.scripts), rig.node.stats.evicted_scripts) == (500, 101)       # as in Redis
    assert lua.bytes_used < 2 << 20


def test_loaded_scripts_go_only_when_they_alone_fill_the_memory(rig, little_memory):
    rig.run("EVAL", INCR, 1, "n")
    shas = [rig.run("SCRIPT", "LOAD", FORMS["string"](number, 200_000)) for number in range(10)]
    rig.run("EVAL", FORMS["string"](0, 300_000), 0)
    assert rig.run("SCRIPT", "EXISTS", SHA, *shas) == [0] + [1] * 10
    rig.run("SCRIPT", "LOAD", FORMS["string"](10, 200_000))
    assert rig.run("SCRIPT", "EXISTS", *shas) == [0] + [1] * 9


@pytest.mark.parametrize("size", [10, 20_000], ids=["by their number", "by their bytes"])
def test_loaded_scripts_that_fill_the_cache_leave_room_for_eval(rig, little_memory, monkeypatch, size):
    """ioredis sends a script once with EVAL, and from then on its SHA-1, also in transactions."""
    monkeypatch.setattr(cache, "SCRIPTS_MAX", 120)
    for number in range(121):
        rig.run("SCRIPT", "LOAD", FORMS["string"](number, size))
    evicted = rig.node.stats.evicted_scripts
    texts = [f"{FORMS['string'](number, 5000)} return {number}".encode() for number in range(6)]
    for text in texts:
        rig.run("EVAL", text, 0)
    assert [rig.run("EVALSHA", sha1(text), 0) for text in texts] == list(range(6))
    assert rig.node.stats.evicted_scripts == evicted > 0


@pytest.mark.parametrize("ending", ["EXEC", "DISCARD", "RESET", None])
@pytest.mark.parametrize("is_loaded_later", [False, True])
def test_a_queued_script_is_pinned_until_its_transaction_ends(rig, few_scripts, ending, is_loaded_later):
    client = rig.new_client()
    rig.run("EVAL", "return 0" if is_loaded_later else INCR, 1, "other")
    client.raw(f"MULTI\r\nINCR n\r\nEVALSHA {SHA.upper()} 1 n\r\n".encode())
    rig.run("SCRIPT", "LOAD", INCR)
    flood(rig.node)
    assert rig.run("SCRIPT", "EXISTS", SHA) == [1]
    if ending is None:
        rig.node.leave(client.connection)
    else:
        assert client.run(ending) == {"EXEC": [1, 2], "DISCARD": b"OK", "RESET": b"RESET"}[ending]
    flood(rig.node)
    assert rig.run("SCRIPT", "EXISTS", SHA) == [0] and not rig.node.shelf.scripts.pin_counts


def test_a_flush_removes_pinned_scripts_as_in_redis(rig):
    rig.run("SCRIPT", "LOAD", INCR)
    rig.raw(f"MULTI\r\nEVALSHA {SHA} 1 n\r\n".encode())
    rig.new_client().run("SCRIPT", "FLUSH")
    assert str(rig.run("EXEC")[0]).startswith("NOSCRIPT")


def test_a_transaction_that_pins_too_much_does_not_run(rig, little_memory):
    client = rig.new_client()
    client.run("MULTI")
    replies = [client.run("EVALSHA", rig.run("SCRIPT", "LOAD", f"--{number}{'x' * 900_000}"), 0)
               for number in range(5)]
    assert "at most 4 MB" in str(replies[-1]) and str(client.run("EXEC")).startswith("EXECABORT")


@pytest.mark.slow
@pytest.mark.parametrize("form", [
    "%s|%s", "KV.CONSISTENCY WRITE SERIAL|%s", "MULTI|%s|%s|EXEC", "WATCH n|MULTI|%s|EXEC",
    "MULTI|CLIENT SETNAME split|%s|EXEC"])
def test_scripts_in_flight_are_pinned_at_their_node_and_their_leader(nodes, few_scripts, form):
    deliver, runs = nodes.deliver, 0

    def deliver_and_flood(*frame):
        deliver(*frame)
        for node in nodes:
            flood(node.rig.node)

    commands = form.replace("%s", f"EVALSHA {SHA} 1 n").split("|")
    first = form.split("|").index("%s")
    for client in nodes.clients:
        for is_evicted_before_leaving in (False, True):
            nodes.new_client(0).run("SCRIPT", "LOAD", INCR)
            client.pipeline("KV.CONSISTENCY READ ALL", *commands[:first])      # so that the leader waits
            with patch.object(nodes, "deliver", deliver_and_flood):
                output = client.raw(b"".join(encode(*line.split()) for line in commands[first:]), go=False)
                for node in nodes if is_evicted_before_leaving else ():
                    flood(node.rig.node)
                output += client.output()
            runs += form.count("%s")
            assert int(client.run("GET", "n")) == runs, parsed(output)
            assert not any(node.rig.node.shelf.scripts.pin_counts for node in nodes)


def test_all_nodes_know_which_scripts_are_loaded(nodes, few_scripts):
    nodes.clients[1].run("EVAL", INCR, 1, "n")
    nodes.clients[1].run("SCRIPT", "LOAD", INCR)
    for _ in range(2):
        for number in range(12):
            assert nodes.clients[number % 3].run("EVAL", f"return {number}", 1, "n") == number
        assert [client.run("SCRIPT", "EXISTS", SHA) for client in nodes.clients] == [[1]] * 3
        assert [len(node.rig.node.shelf.scripts) for node in nodes] == [4] * 3
        nodes[2].rig.node.shelf.forget_scripts()           # as a restart does
        nodes.disconnect(0, 2)
        with patch("resp_kv.commands.scripts.shelf.GREETING_BYTES_MAX", len(INCR)):
            nodes.connect(0, 2)


def test_a_script_of_unknown_origin_is_kept_like_a_loaded_one(rig, few_scripts):
    rig.run("EVAL", "return 0", 0)
    rig.node.shelf.heard(b"s", INCR)
    for number in range(10):
        rig.run("EVAL", f"return {number}", 0)
    assert rig.run("EVALSHA", SHA, 1, "n") == 1


def test_the_garbage_of_a_script_is_not_in_the_way_of_the_next(rig, little_memory):
    for size in (1_150_000, 1_150_000, 950_000, 950_000, 600_000, 1_150_000) * 3:
        assert rig.run("EVAL", "local s = ('x'):rep(ARGV[1]) redis.call('ping') return #s", 0, size) == size
