"""Commands that come to another database: COPY works, and what cannot be atomic is refused.

Node 0 runs the commands of the databases 3 and 6, node 1 those of 1, node 2 those of 2.
"""

from itertools import count

import pytest

from cluster.atomic import opening
from cluster.repair import fetch
from resp_kv.commands.keys.apart import MOVE_REFUSED, SCRIPT_REFUSED
from tests.resp_kv.routing.test_whole_databases import nodes

__all__ = ["nodes"]

ROTATE = "for i = 1, 700 do redis.call('lmove', 'k', 'k', 'left', 'right') end"


def filled(client, db, length=100):
    values = [b"%d" % number for number in range(length)]
    client.run("SELECT", db)
    assert client.run("RPUSH", "k", *values) == client.run("LLEN", "k") == length
    return values


@pytest.mark.parametrize("source, target, length", [(1, 2, 100), (0, 1, 100), (3, 6, 100), (2, 0, 1500)])
def test_copy_works_and_move_is_refused(nodes, source, target, length):
    client = nodes.clients[0]
    values = filled(client, source, length)
    copied, moved, left = client.pipeline(f"COPY k c DB {target}", f"MOVE k {target}", "LLEN k")
    assert (copied, str(moved), left) == (1, MOVE_REFUSED, length)
    assert client.pipeline(f"SELECT {target}", "LRANGE c 0 -1", "EXISTS k")[1:] == [values, 0]


@pytest.mark.parametrize("own, other", [(3, 1), (3, 6), (0, 1), (1, 0)])
@pytest.mark.parametrize("call, error", [
    ("'select', ARGV[1]", SCRIPT_REFUSED), ("'copy', KEYS[1], KEYS[1], 'db', ARGV[1]", SCRIPT_REFUSED),
    ("'move', KEYS[1], ARGV[1]", MOVE_REFUSED)], ids=["select", "copy", "move"])
def test_a_script_that_looks_into_a_database_apart_is_undone(nodes, own, other, call, error):
    client = nodes.clients[0]
    client.pipeline(f"SELECT {other}", "SET k there", f"SELECT {own}")
    script = f"redis.call('set', KEYS[1], 'here') redis.pcall({call}) return redis.call('get', KEYS[1])"
    assert str(client.run("EVAL", script, 1, "k", other)) == error
    assert client.run("EXISTS", "k") == 0


@pytest.mark.parametrize("own, other", [(1, 1), (0, 8)])
def test_a_script_may_select_a_database_that_lies_with_its_own(nodes, own, other):
    client = nodes.clients[0]
    client.pipeline(f"SELECT {other}", "SET k there", f"SELECT {own}")
    script = f"redis.call('select', {other}) return redis.call('getdel', KEYS[1])"
    assert client.run("EVAL", script, 1, "k") == b"there"


@pytest.mark.parametrize("loads", [1, 2])
def test_a_copy_is_of_one_instant(nodes, monkeypatch, loads):
    client, steps = nodes.clients[0], count()
    values = filled(client, 1, 1500)

    def ask(self, *arguments, usual=fetch.Fetch.ask):
        if next(steps) == 8:
            nodes.clients[1].send("EVAL", ROTATE, 0, go=False)
            nodes.depart()
        usual(self, *arguments)

    monkeypatch.setattr(fetch, "PARCEL_BYTES", 2000)
    monkeypatch.setattr(fetch.Fetch, "ask", ask)
    monkeypatch.setattr(opening, "TRIES_MAX", loads)
    reply, _, copied = client.pipeline("COPY k c DB 2", "SELECT 2", "LRANGE c 0 -1")
    if loads == 1:
        assert "nothing was done" in str(reply) and copied == []
    else:
        assert reply == 1 and copied == values[700:] + values[:700]
