"""In a script a level is met or refused, and commands that belong to a connection are refused."""

import pytest

from resp_kv.commands import load
from resp_kv.commands.routes import Route
from tests.resp_kv.levels.examples import SCRIPT
from tests.resp_kv.rig import ReplyError

ROWS = [each for row in load().values() for each in (row.subcommands.values() or [row])]


def call(nodes, through, database, levels, *words):
    return nodes.ask(through, f"SELECT {database}", f"KV.CONSISTENCY {levels}",
                     ("EVAL", SCRIPT, 1, "k", *words))


@pytest.mark.sampled
@pytest.mark.parametrize(("levels", "command", "is_met"), [
    ("WRITE QUORUM", "KV.SET k v LEVEL ALL", False), ("WRITE QUORUM", "KV.DEL k W 3", False),
    ("READ QUORUM", "KV.GET k LEVEL ALL", False), ("READ ONE WRITE ONE", "KV.GET k LEVEL QUORUM", False),
    ("WRITE ONE", "KV.SET k v LEVEL QUORUM", False), ("WRITE ANY", "KV.SET k v LEVEL ONE", False),
    ("WRITE ONE", "KV.GET k LEVEL SERIAL", False), ("WRITE QUORUM", "KV.SET k v LEVEL QUORUM", True),
    ("WRITE QUORUM", "KV.SET k v W 2", True), ("WRITE QUORUM", "KV.SET k v LEVEL ONE", True),
    ("WRITE ALL", "KV.SET k v LEVEL ALL", True), ("WRITE ALL", "KV.DEL k LEVEL LOCAL_QUORUM", True),
    ("READ ALL", "KV.GET k R 3", True), ("READ ONE", "KV.GET k LEVEL QUORUM", True)])
@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("database", [0, 1])
def test_a_script_may_name_the_levels_that_its_own_imply(nodes, database, through, levels, command, is_met):
    nodes.ask(0, f"SELECT {database}", "SET k old")
    reply = call(nodes, through, database, levels, *command.split())
    assert isinstance(reply, ReplyError) != is_met, reply
    if not is_met:
        assert "is not possible inside this script" in str(reply) and "KV.CONSISTENCY" in str(reply)
        assert nodes.ask(0, f"SELECT {database}", "GET k") == b"old"


@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("database", [0, 1])
def test_no_command_without_keys_meets_an_internal_error_or_changes_the_connection(nodes, database, through):
    client = nodes.new_client(through)
    nodes.ask(client, f"SELECT {database}")
    for row in ROWS:
        if row.route in (Route.NO_KEYS, Route.LISTENERS) and row.name != "pfselftest" and (
                row.group != "cluster" or row.no_script):  # the others need real nodes
            name = row.name.split("|")
            words = [*name, *["0"] * (abs(row.arity) - len(name))]
            reply = nodes.ask(client, ("EVAL", SCRIPT, 1, "k", *words))
            assert "internal error" not in str(reply), row.name
            if row.name in ("kv.consistency", "readonly", "readwrite", "asking"):
                assert "not allowed from script" in str(reply)
    assert client.connection.choices is None and not client.connection.readonly


@pytest.mark.sampled
@pytest.mark.parametrize("levels", ["READ ALL", "READ ONE WRITE ONE", "WRITE ONE", "READ SERIAL"])
@pytest.mark.parametrize("command", ["DBSIZE", "KEYS *", "SCAN 0", "RANDOMKEY"])
@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("database", [0, 1])
def test_a_script_with_a_key_may_scan_at_any_level_that_is_met(nodes, database, through, command, levels):
    usual = call(nodes, through, database, "READ QUORUM", *command.split())
    assert not isinstance(usual, ReplyError)
    assert call(nodes, through, database, levels, *command.split()) == usual
