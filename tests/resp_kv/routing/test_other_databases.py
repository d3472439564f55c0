"""Large collections that a command comes to without being able to lock them: those of another database.

Node 0 runs the commands of the databases 3 and 6, node 1 those of 1, node 2 those of 2.
"""

from itertools import count

import pytest

from cluster.atomic import opening
from cluster.repair import fetch
from tests.resp_kv.routing.test_whole_databases import nodes

__all__ = ["nodes"]

ROTATE = "for i = 1, 700 do redis.call('lmove', 'k', 'k', 'left', 'right') end"


def filled(client, db, length=100):
    values = [b"%d" % number for number in range(length)]
    client.run("SELECT", db)
    assert client.run("RPUSH", "k", *values) == client.run("LLEN", "k") == length
    return values


@pytest.mark.parametrize("source, target, length", [(1, 2, 100), (0, 1, 100), (3, 6, 100), (2, 0, 1500)])
def test_move_and_copy(nodes, source, target, length):
    client = nodes.clients[0]
    values = filled(client, source, length)
    assert client.pipeline(f"COPY k c DB {target}", f"MOVE k {target}", "EXISTS k") == [1, 1, 0]
    assert client.pipeline(f"SELECT {target}", "LRANGE c 0 -1", "LRANGE k 0 -1")[1:] == [values, values]


@pytest.mark.parametrize("db", [1, 6])
def test_a_script_may_read_them_and_changes_nothing(nodes, db):
    client = nodes.clients[0]
    values = filled(client, db)
    client.run("SELECT", 3)
    script = f"redis.call('select', {db}) return redis.call(ARGV[1], 'k')"
    assert "nothing was done" in str(client.run("EVAL", script, 0, "LPOP"))
    assert client.run("EVAL", script, 0, "LLEN") == 100
    assert client.pipeline(f"SELECT {db}", "LRANGE k 0 -1")[1] == values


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
