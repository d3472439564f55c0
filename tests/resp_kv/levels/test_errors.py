"""An error names the level, the replicas that were silent, and the limit that applied. Node 0 leads."""

import pytest

from tests.resp_kv.faulty import STEP_MS

NAMES = [f"10.0.0.{number}:7000" for number in range(3)]
READS = ("GET key", "KV.GET key", "HGET hash a", "MGET {a}1 {a}2", "DBSIZE", "SCAN 0")
WRITES = ("SET key 1", "KV.SET key 1", "INCR n", "DEL key", "MSET {a}1 1 {a}2 2", "FLUSHDB",
          ("KV.SET", "key", 1, "CONTEXT", ""), ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "n"))


def freeze(nodes, database, frozen):
    for _ in range(10):
        nodes.ask(0, f"SELECT {database}", "SET key 0", "INCR n", "GET key")
        nodes.wait_ms(STEP_MS)
    nodes.lose_frames(lambda frame: frozen in (frame.source, frame.target))


@pytest.mark.sampled
@pytest.mark.parametrize("limit", ["TIMEOUT 200", ""])
@pytest.mark.parametrize("command", [*READS, *WRITES], ids=lambda words: str(words)[:20])
@pytest.mark.parametrize(("through", "frozen"), [(0, 2), (1, 2)])
@pytest.mark.parametrize("database", [0, 1])
def test_a_time_out_at_all_blames_only_the_frozen_node(nodes, database, through, frozen, command, limit):
    kind = "read" if command in READS else "write"
    freeze(nodes, database, frozen)
    error = str(nodes.ask(through, f"SELECT {database}", f"KV.CONSISTENCY {kind} ALL {limit}", command))
    assert error.startswith("TIMEOUT") and f"{kind} level ALL; no answer from {NAMES[frozen]}" in error, error
    assert [name for name in NAMES if name in error] == [NAMES[frozen]], error
    if limit:
        assert "200 ms" in error and "TIMEOUT of KV.CONSISTENCY" in error and "directive" not in error, error
    else:
        limits = nodes[through].coordinator.defaults
        applied = [name for name, ms in (("read", limits.read_timeout_ms), ("write", limits.write_timeout_ms))
                   if f"within {ms} ms" in error and f"directive {name}-request-timeout" in error]
        assert applied and "KV.CONSISTENCY" not in error, error


@pytest.mark.parametrize("command", ["KV.GET key", "KV.SET key 1", "KV.DEL key"])
@pytest.mark.parametrize("database", [0, 1])
def test_a_time_out_of_the_command_is_named(nodes, database, command):
    freeze(nodes, database, 2)
    error = str(nodes.ask(1, f"SELECT {database}", "KV.CONSISTENCY TIMEOUT 900",
                          f"{command} LEVEL ALL TIMEOUT 300"))
    assert "within 300 ms" in error and "the command's TIMEOUT" in error and NAMES[2] in error, error
    assert "KV.CONSISTENCY" not in error and "directive" not in error, error


def test_a_time_out_of_the_user_is_named(nodes):
    nodes[0].rig.config.set({"user-consistency": "default READ ALL TIMEOUT 300",
                             "cluster-unknown-outcome": "error"})
    freeze(nodes, 0, 2)
    error = str(nodes.ask(0, "GET key"))
    assert "within 300 ms" in error and "user-consistency" in error and "request-timeout" not in error, error


def test_a_frozen_coordinator_is_blamed_for_its_silence(nodes):
    freeze(nodes, 1, 0)
    error = str(nodes.ask(1, "SELECT 1", "KV.CONSISTENCY WRITE ALL TIMEOUT 200", "INCR n"))
    assert [name for name in NAMES if name in error] == [NAMES[0]] and "broke" not in error, error
    assert "write level ALL" in error and "within 200 ms" in error, error


def test_a_chosen_limit_that_equals_a_directive_is_the_only_one_named(nodes):
    freeze(nodes, 0, 2)
    limit_ms = nodes[0].coordinator.defaults.write_timeout_ms
    error = str(nodes.ask(0, f"KV.CONSISTENCY WRITE ALL TIMEOUT {limit_ms}", "SET key 1"))
    assert "TIMEOUT of KV.CONSISTENCY" in error and "directive" not in error, error


@pytest.mark.parametrize("command", ["SET key 1", "KV.SET key 1", "MSET {a}1 1 {a}2 2", "DEL key"])
@pytest.mark.parametrize("database", [0, 1])
def test_the_read_for_a_stamp_is_not_taken_for_the_read_level(nodes, database, command):
    nodes.split([0])
    nodes.wait_ms(1000)
    error = str(nodes.ask(0, f"SELECT {database}", "KV.CONSISTENCY READ ONE", command))
    assert "write level QUORUM" in error and "read level" not in error, error
