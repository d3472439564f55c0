"""A plain write waits only for a long command that uses its key (cluster/bus/work.pyx). Node 0 leads."""

import pytest

from cluster.bus.work import FILTERED
from resp_kv.scripting.lua import Lua
from tests.resp_kv.faulty import FaultyNodes
from tests.resp_kv.routing.test_fence import keep_busy, warm_up

PAUSE = "redis.log(redis.LOG_WARNING, 'long') "


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path, 3, range(3))
    warm_up(made, "SET n 1")
    yield made
    made.close()


def signals_of(nodes, monkeypatch, script, is_sent=False):
    """Run a script that names the key {n}a. Return its reply, and what a signal would say at each PAUSE."""
    work, signals = nodes[0].coordinator.roster.work, []

    def pause(*_):
        signals.append((work.slot | work.flags, work.keys))
        work.signals += 2 * is_sent

    monkeypatch.setattr(Lua, "write_log", pause)
    return nodes.ask(0, ("EVAL", script, 1, "{n}a")), signals


def waits(nodes, signal, key):
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    pending = nodes.begin(1, f"SET {key} 2")
    waited_ms = keep_busy(nodes, signal[0], pending.is_done, signal[1])
    assert nodes[1].logs.elections == nodes[2].logs.elections == 0
    return waited_ms > 600


@pytest.mark.parametrize("key, is_held", [("{n}a", True), ("{n}b", False), ("other", False)])
def test_only_the_keys_that_a_script_names_are_held(nodes, monkeypatch, key, is_held):
    _, signals = signals_of(nodes, monkeypatch, PAUSE + "return redis.call('INCR', KEYS[1])")
    assert waits(nodes, signals[-1], key) == is_held


@pytest.mark.parametrize("command", ["'GET', '{n}c'", "'SET', '{n}c', 1"])
@pytest.mark.parametrize("key, is_held", [("{n}b", True), ("other", False)])
def test_a_script_that_uses_another_key_holds_its_slot(nodes, monkeypatch, command, key, is_held):
    _, signals = signals_of(nodes, monkeypatch, f"redis.call({command}) " + PAUSE)
    assert waits(nodes, signals[-1], key) == is_held


def test_the_keys_of_entries_in_flight_are_held(nodes, monkeypatch):
    nodes.lose_frames(lambda frame: frame.kind == "a")
    nodes.begin(0, "INCR other")
    work, signals = nodes[0].coordinator.roster.work, []
    monkeypatch.setattr(Lua, "write_log",
                        lambda *_: signals.append((work.slot | work.flags, work.keys)))
    nodes.begin(0, ("EVAL", PAUSE, 1, "{n}a"))
    assert not waits(nodes, signals[-1], "{n}b") and waits(nodes, signals[-1], "other")


def test_a_script_runs_again_if_it_uses_a_key_that_a_signal_has_let_go(nodes, monkeypatch):
    """Its text does not show that it will."""
    nodes.ask(0, "SET {n}b 1", *["GET {n}a", "GET {n}b"] * 2)
    script = PAUSE + "table.insert(KEYS, 1, '{n}b') return redis.call('INCR', KEYS[1])"
    reply, signals = signals_of(nodes, monkeypatch, script, is_sent=True)
    assert reply == 2 and [bool(work & FILTERED) for work, _ in signals] == [True, False]


def test_later_writes_do_not_wait_for_a_replica_that_shares_the_read_lease(nodes, monkeypatch):
    _, signals = signals_of(nodes, monkeypatch, PAUSE)
    assert not waits(nodes, signals[-1], "{n}b")
    for _ in range(8):
        nodes.begin(2, *["GET {n}c"] * 30)
        keep_busy(nodes, signals[-1][0], iter((False, True)).__next__, signals[-1][1])
    assert nodes[2].coordinator.stats()["leases_shared"] and nodes.begin(1, "SET {n}b 3").is_done()
