"""A command ends as it would by itself, whichever commands of the same or other clients share its batch."""

import pytest

from cluster.atomic import execution, view
from cluster.quorum import levels
from resp_kv.commands import load
from tests.resp_kv.replicated import nodes, parsed
from tests.resp_kv.rig import encode
from tests.resp_kv.routing.test_batches import at_once
from tests.resp_kv.routing.test_whole_databases import nodes as whole

__all__ = ["nodes", "whole"]

SLOW = encode("EVAL", "redis.call('echo', '') return redis.call('incr', 'n')", "0")


@pytest.fixture
def slow_echo(whole, monkeypatch):
    """Let ECHO take a seventh of the write time-out, during which the leader signals that it is busy."""
    def take_long(client, args):
        for node in whole:
            node.monotonic_ms += node.coordinator.defaults.write_timeout_ms // 7
        whole[1].coordinator.roster.was_busy()
        return b""

    monkeypatch.setattr(load()[b"echo"], "handler", take_long)


def test_a_pipeline_of_scripts_may_outlast_the_time_out(whole, slow_echo):
    assert parsed(whole.clients[0].raw(SLOW * 8)) == list(range(1, 9))


def test_slow_scripts_do_not_time_out_the_clients_before_them(whole, slow_echo, monkeypatch):
    replies, _ = at_once(whole, 0, [encode("INCR", "quick")] + [SLOW] * 8, monkeypatch)
    assert replies[:4] == [[1], [1], [2], [3]]


def new_large_hashes(monkeypatch):
    """Return commands that each need a round of reading of their own at a leader without a read lease."""
    monkeypatch.setattr(view, "PACKED_ITEMS_MAX", 1)
    monkeypatch.setattr(execution, "RUNS_MAX", 20)
    return [f"HSET h{number} a 1 b 2" for number in range(25)]


def test_a_pipeline_creates_many_large_collections(whole, monkeypatch):
    commands = new_large_hashes(monkeypatch)
    whole.lose(2)
    assert whole.clients[0].pipeline(*commands) == [2] * len(commands)


def test_a_transaction_creates_many_large_collections(whole, monkeypatch):
    commands = new_large_hashes(monkeypatch)
    whole.lose(2)
    assert whole.clients[0].pipeline("MULTI", *commands, "EXEC")[-1] == [2] * len(commands)


def test_a_script_that_needs_too_many_rounds_harms_no_other_client(whole, monkeypatch):
    monkeypatch.setattr(execution, "RUNS_MAX", 0)
    monkeypatch.setattr(execution, "RUNS_PER_KEY", 0)
    whole.lose(2)
    for node in whole:
        node.coordinator.leases.holder.wanted = False
    script = encode("EVAL", "for i = 1, 50 do redis.call('hset', 'h' .. i, 'a', 1, 'b', 2) end", "0")
    [refused], other = at_once(whole, 0, [script, encode("EVAL", "return 1", "0")], monkeypatch)[0]
    assert other == [1] and str(refused).endswith("nothing was done")
    monkeypatch.undo()
    assert whole.clients[0].run("EXISTS", "h1") == 0


@pytest.mark.parametrize("number", range(3))
def test_blind_writes_need_no_read_level(nodes, number):
    nodes.lose(2 if number < 2 else 1)
    client = nodes.clients[number]
    client.connection.pipeline.read_level = levels.ALL
    assert client.run("MSET", "{t}a", "1", "{t}b", "2") == b"OK"
    assert client.pipeline("MSET {t}a 3", "MSET {t}b 4") == [b"OK", b"OK"]
    assert all("read level ALL" in str(reply) for reply in client.pipeline("DEL {t}a", "DEL {t}b"))


@pytest.mark.parametrize("command, empty", [("KEYS *", []), ("DBSIZE", 0), ("RANDOMKEY", None)])
def test_a_transaction_that_lists_keys_does_not_see_a_later_set(whole, command, empty):
    assert whole.clients[0].pipeline("MULTI", command, "EXEC", "SET later 1")[2:] == [[empty], b"OK"]
