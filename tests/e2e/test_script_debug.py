"""A connection that has asked for the Lua debugger believes that its scripts change nothing, so none runs."""

import hashlib
import subprocess

import pytest

SCRIPT = b"return redis.call('incr', KEYS[1])"
SHA = hashlib.sha1(SCRIPT).hexdigest().encode()
OK, REFUSED = b"+OK\r\n", b"-ERR the script was not run"
CALLS = [(b"EVAL", SCRIPT, b"1", b"n"), (b"EVALSHA", SHA, b"1", b"n"), (b"EVAL_RO", SCRIPT, b"1", b"n"),
         (b"EVALSHA_RO", SHA, b"1", b"n"), (b"EVAL", b"return 1", b"0")]


@pytest.fixture(params=[("node", 0), ("cluster_node", 0), ("cluster_node", 1)],
                ids=["single", "spread", "whole"])
def server(request):
    fixture, database = request.param
    server = request.getfixturevalue(fixture)
    server.database = database
    server.client().delete("n")
    server.client().script_load(SCRIPT)
    yield server
    server.hang_up()
    server.database = 0


@pytest.mark.parametrize("option", ["--ldb", "--ldb-sync-mode"])
def test_redis_cli_shows_the_refusal_and_changes_nothing(redis_cli, server, tmp_path, option):
    (tmp_path / "count.lua").write_bytes(SCRIPT)
    done = subprocess.run(
        [redis_cli, "-p", str(server.port), "-n", str(server.database), option, "--eval",
         tmp_path / "count.lua", "n"], input=b"restart\n", capture_output=True, timeout=240)
    assert b"resp-kv has no debugger" in done.stdout
    assert server.client().get("n") is None


def test_only_script_debug_no_ends_the_refusal(server):
    link = server.link()
    assert link.ask(b"SCRIPT", b"DEBUG", b"yes").startswith(b"-ERR resp-kv has no debugger")
    for call in CALLS:
        assert link.ask(*call).startswith(REFUSED)
    assert link.ask(b"GET", b"n") == b"$-1\r\n"
    assert server.link().ask(*CALLS[0]) == b":1\r\n"
    assert link.ask(b"RESET") == b"+RESET\r\n"
    assert link.ask(b"SCRIPT", b"DEBUG", b"maybe").startswith(b"-ERR Use SCRIPT DEBUG")
    assert link.ask(*CALLS[0]).startswith(REFUSED)
    assert link.ask(b"SELECT", b"%d" % server.database) == OK
    assert link.ask(b"SCRIPT", b"DEBUG", b"NO") == OK
    assert link.ask(*CALLS[0]) == b":2\r\n"


@pytest.mark.parametrize("position", [0, 1], ids=["before MULTI", "inside MULTI"])
def test_a_transaction_with_a_script_is_discarded(server, position):
    link, commands = server.link(), [(b"MULTI",), (b"SET", b"n", b"5")]
    commands.insert(position, (b"SCRIPT", b"DEBUG", b"SYNC"))
    for command in commands:
        link.ask(*command)
    assert link.ask(*CALLS[0]).startswith(REFUSED)
    assert link.ask(b"EXEC").startswith(b"-EXECABORT")
    assert server.client().get("n") is None


def test_the_request_outlasts_the_transaction_that_made_it(server):
    link = server.link()
    for mode, reply in ((b"YES", REFUSED), (b"NO", b":6\r\n")):
        for command in ((b"MULTI",), (b"SET", b"n", b"5"), (b"SCRIPT", b"DEBUG", mode)):
            link.ask(*command)
        assert link.ask(b"EXEC").startswith(b"*2\r\n+OK\r\n")
        assert link.ask(*CALLS[0]).startswith(reply)


def test_functions_run_as_in_redis_which_does_not_debug_them(server):
    server.client().function_load(
        "#!lua name=one\nredis.register_function('one', function() return 1 end)", replace=True)
    link = server.link()
    link.ask(b"SCRIPT", b"DEBUG", b"YES")
    assert link.ask(b"FCALL", b"one", b"1", b"n") == b":1\r\n"


def test_a_user_who_may_not_ask_for_the_debugger_is_protected_too(node):
    node.client().execute_command("ACL", "SETUSER", "app", "on", "nopass", "~*", "+@all", "-script")
    link = node.link()
    assert link.ask(b"AUTH", b"app", b"any") == OK
    assert link.ask(b"SCRIPT", b"DEBUG", b"YES").startswith(b"-NOPERM")
    assert link.ask(*CALLS[0]).startswith(REFUSED)
