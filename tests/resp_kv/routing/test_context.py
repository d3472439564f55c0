"""The stand-in for a client while a command runs over replicas."""

from types import SimpleNamespace

import pytest

from cluster.atomic.view import View
from cluster.errors import StoreError
from cluster.storage.database import Database
from cluster.versions.hlc import Clock
from resp_kv.commands.row import Command
from resp_kv.errors import CommandError
from resp_kv.node.traffic import Traffic
from resp_kv.routing.execute.context import CommandContext


def row_with(handler):
    return Command("name", handler=handler)


def database(number):
    made = Database()
    made.database = number
    return made


def node():
    return SimpleNamespace(keyspaces=[database(number) for number in range(3)],
                           version="1.2", traffic=Traffic())


@pytest.fixture
def home():
    return SimpleNamespace(name=b"me", watched={}, addr="here")


def test_databases_are_views(home):
    view = View(Clock(), 2, pair_bytes_max=100, siblings_max=3)
    guest = CommandContext(node(), view, 1, 3, home)
    assert (guest.keyspace.view, guest.keyspace.database, guest.resp) == (view, 1, 3)
    guest.select(2)
    assert (guest.db, guest.keyspace.database) == (2, 2)
    assert guest.node.version == "1.2" and len(guest.node.keyspaces) == 3


def test_what_else_a_handler_wants_comes_from_home(home):
    guest = CommandContext(node(), None, 0, 2, home)
    assert (guest.name, guest.addr, guest.transaction) == (b"me", "here", None)
    home.watched = {"a": 1}
    guest.watched = {}                     # a queued UNWATCH leaves a later WATCH alone
    assert home.watched == {"a": 1}
    with pytest.raises(AttributeError):
        guest.nothing_of_this_name


def test_away_from_home_there_is_no_client():
    """What wants one all the same is a bug, and shows as one."""
    guest = CommandContext(node(), None, 0, 2)
    with pytest.raises(AttributeError):
        guest.name
    with pytest.raises(AttributeError):
        guest.call(row_with(lambda client, args: client.name), [])


def test_calls_inside_a_transaction(home):
    guest = CommandContext(node(), None, 0, 2, home)
    assert guest.call(row_with(lambda client, args: args[0]), [b"x"]) == b"x"
    for error in (CommandError("ERR no"), StoreError("ERR no")):
        def fail(client, args, error=error):
            raise error

        row = row_with(fail)
        assert guest.call(row, []).text == "ERR no"
        assert (row.calls, row.failed_calls) == (0, 0)     # the node of its client counts the call


def test_nothing_waits_there(home):
    """Who waits does so at home."""
    guest = CommandContext(node(), None, 0, 2, home)
    assert guest.wait_for([b"a"], 0, b"nothing") == b"nothing"


def test_a_long_command_inside_a_transaction_runs_to_its_end(home):
    def long(client, args):
        yield
        yield 50
        return args

    guest = CommandContext(node(), None, 0, 2, home)
    assert guest.call(row_with(long), [b"x"]) == [b"x"]
