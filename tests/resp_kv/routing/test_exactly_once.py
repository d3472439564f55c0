"""A command whose leader fails runs exactly once, and its client notices nothing. Node 0 is the leader."""

import pytest

from cluster.atomic.receipts import RECEIPT_REPLY_BYTES_MAX
from cluster.placement.keys import slot_of
from cluster.placement.partitions import partition_of
from cluster.timing import timers
from tests.resp_kv.faulty import STEP_MS, FaultyNodes, parsed

SCRIPT = "return redis.call('INCR', KEYS[1])"
COMMANDS = {
    "counter": (["INCR n"], 2, b"2"),
    "script": ([("EVAL", SCRIPT, 1, "n")], 2, b"2"),
    "transaction": (["MULTI", "INCR n", "INCR n", "EXEC"], [2, 3], b"3"),
    "pipeline": (["INCR n", "GET n", "INCR n"], 3, b"3"),
    "delete": (["DEL n"], 1, None),
    "swap": (["SET n 7 GET"], b"1", b"7"),
}
# Which frames are lost before the leader fails.
MOMENTS = {
    "before it arrives": lambda frame: frame.target == 0,
    "before the entry leaves": lambda frame: frame.source == 0,
    "when one follower has it": lambda frame: frame.source == 0 and (frame.kind, frame.target) != ("a", 2),
    "before the reply": lambda frame: frame.source == 0 and frame.kind == "Y",
}


def made_of(folder, count=4, replicas=range(3), partitions=1):
    return FaultyNodes(folder, count, replicas).use_whole_database(partitions)


@pytest.fixture
def nodes(tmp_path):
    made = made_of(tmp_path)
    yield made
    made.close()


def warm_up(nodes, database=0, keys=("n",)):
    """Let node 0 lead with both leases, and have read the receipts of the other nodes."""
    for _ in range(4):
        for number in range(len(nodes.nodes)):
            nodes.ask(number, f"SELECT {database}", *[f"GETSET {key} 1" for key in keys])
        nodes.wait_ms(STEP_MS)


def kill(nodes):
    nodes.lose_frames()
    nodes.split([0], range(1, len(nodes.nodes)))


def freeze(nodes):
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))


@pytest.mark.parametrize("asked, database, fail", [
    (1, 0, kill), (2, 1, freeze),
    *[pytest.param(*each, marks=pytest.mark.long) for each in [(3, 0, freeze), (3, 1, kill)]]])
@pytest.mark.parametrize("moment", MOMENTS)
@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_runs_once_whenever_its_leader_fails(nodes, name, moment, asked, database, fail):
    commands, reply, value = COMMANDS[name]
    warm_up(nodes, database)
    nodes.lose_frames(MOMENTS[moment])
    pending = nodes.begin(asked, f"SELECT {database}", *commands)
    assert not pending.is_done()
    fail(nodes)
    assert nodes.finish(pending) == reply
    nodes.heal()
    nodes.deliver_late(nodes.lost)         # the first attempt, and its entry, arrive after all
    nodes.repair()
    assert {nodes.ask(number, f"SELECT {database}", "GET n") for number in range(4)} == {value}


@pytest.mark.parametrize("fail, limit_ms", [(kill, 500), (freeze, 800)])
def test_the_next_leader_serves_soon(nodes, fail, limit_ms):
    warm_up(nodes)
    nodes.lose_frames(MOMENTS["before it arrives"])
    pending = nodes.begin(2, "INCR n")
    fail(nodes)
    nodes.wait_ms(limit_ms)
    assert pending.is_done() and parsed(pending.output) == [2]


@pytest.mark.parametrize("fail", [kill, freeze])
def test_a_read_of_several_keys_is_sent_again(nodes, fail):
    warm_up(nodes, keys=("{t}a", "{t}b"))
    nodes.lose_frames(MOMENTS["before the reply"])
    pending = nodes.begin(1, "MGET {t}a {t}b")
    fail(nodes)
    assert nodes.finish(pending) == [b"1", b"1"]


@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("between, reply", [(["PING"], [1]), (["SET absent 1", "DEL absent"], None)])
def test_the_watch_of_an_absent_key_outlasts_its_leader(nodes, database, between, reply):
    warm_up(nodes, database)
    client = nodes.new_client(2)
    assert nodes.ask(client, f"SELECT {database}", "WATCH absent") == b"OK"
    nodes.ask(0, f"SELECT {database}", *between)
    kill(nodes)
    assert nodes.ask(client, "MULTI", "INCR absent", "EXEC") == reply


def test_a_command_outlasts_its_time_out_at_a_leader_that_is_only_slow(nodes):
    """The leader answers probes, and no command."""
    warm_up(nodes)
    nodes.lose_frames(lambda frame: frame.target == 0 and frame.kind == "X" and frame.body != b"")
    pending = nodes.begin(1, "INCR n")
    nodes.wait_ms(5000)
    assert not pending.is_done()
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(pending) == 2 and nodes.ask(2, "GET n") == b"2"


@pytest.mark.parametrize("is_overloaded", [False, True])
def test_only_an_overload_makes_a_client_wait_for_more_than_four_time_outs(nodes, is_overloaded):
    warm_up(nodes)
    nodes[1].coordinator.roster.overload_ms = is_overloaded * (nodes[1].monotonic_ms + 10_000)
    nodes.lose_frames(lambda frame: frame.target == 0 and frame.kind == "X" and frame.body != b"")
    pending = nodes.begin(1, "INCR n")
    nodes.wait_ms(8000)
    assert pending.is_done() != is_overloaded
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    if is_overloaded:
        assert nodes.finish(pending) == 2
    assert nodes.ask(2, "GET n") == (b"2" if is_overloaded else b"1")


def test_a_plain_write_that_avoids_a_silent_node_is_not_relayed_there(nodes):
    """Node 1 is about to give the lead back to node 0, which has answered for a moment."""
    warm_up(nodes)
    freeze(nodes)
    assert nodes.ask(3, "INCR n") == 2
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target) or frame.kind == "b")
    in_flight = nodes.begin(3, "INCR n")
    nodes.wait_ms(STEP_MS)
    leader = nodes[1].whole.logs.leaders[0]
    leader.election.redirect(0)
    leader.drain()
    pending = nodes.begin(3, "MSET a 1 {a}x 1 b 2 {b}x 2")
    assert leader.holds_lease() and not pending.is_done()
    freeze(nodes)
    nodes.deliver_late([frame for frame in nodes.lost if frame[:2] == (2, 1)])
    assert nodes.finish(pending) == b"OK" and nodes.finish(in_flight) == 3
    assert nodes.ask(2, "GET a") == b"1"


@pytest.mark.parametrize("is_known", [False, True])
def test_a_plain_write_that_is_declined_survives_a_silent_next_node(nodes, is_known):
    nodes.down(1, 2, seen_by=[0])
    nodes.down(0, seen_by=[1, 2])
    nodes.wait_ms(1500)
    nodes.lose_frames(lambda frame: {frame.source, frame.target} == {1, 3})
    if is_known:
        nodes[3].coordinator.remote.suspect(1, 300)
    assert nodes.ask(3, "MSET a 1 {a}x 1 b 2") == b"OK"
    assert nodes.ask(2, "MGET a b") == [b"1", b"2"]


def test_a_late_attempt_does_not_follow_a_retry_that_changed_nothing(nodes):
    warm_up(nodes)
    nodes.lose_frames(lambda frame: frame.target == 0 and frame.kind == "X")
    assert nodes.ask(1, "SET n 5 NX") is None
    nodes.lose_frames()
    assert nodes.ask(0, "DEL n") == 1
    nodes.deliver_late(nodes.lost)
    nodes.wait_ms(1000)
    assert nodes.ask(0, "GET n") is None


def test_a_receipt_outlasts_a_flush_and_a_restart(nodes):
    warm_up(nodes)
    nodes.lose_frames(lambda frame: (frame.target, frame.kind) == (3, "Y"))
    pending = nodes.begin(3, "INCR n")
    assert nodes.ask(0, "FLUSHALL") == b"OK"
    for number in range(3):
        nodes.restart(number)
    kill(nodes)
    assert nodes.finish(pending) == 2
    assert nodes.ask(1, "KEYS *") == [] and nodes.ask(1, "DBSIZE") == 0


def test_without_a_majority_the_outcome_stays_unknown(nodes):
    warm_up(nodes)
    nodes.lose_frames(MOMENTS["before the reply"])
    pending = nodes.begin(1, "KV.CONSISTENCY READ QUORUM WRITE QUORUM", "INCR n")
    nodes.split([0], [1, 3], [2])
    assert str(nodes.finish(pending)).startswith("TIMEOUT the outcome is unknown")


def test_a_majority_that_returns_in_time_brings_the_reply(nodes):
    warm_up(nodes)
    nodes.lose_frames(MOMENTS["before the reply"])
    pending = nodes.begin(1, "INCR n")
    nodes.split([0], [1, 3], [2])
    nodes.wait_ms(800)
    kill(nodes)
    assert nodes.finish(pending) == 2


def test_a_reply_that_is_too_long_is_not_kept_and_its_command_is_not_repeated(nodes):
    warm_up(nodes)
    nodes.lose_frames(MOMENTS["before the reply"])
    script = f"redis.call('INCR', KEYS[1]) return string.rep('x', {RECEIPT_REPLY_BYTES_MAX})"
    pending = nodes.begin(1, "KV.CONSISTENCY READ QUORUM WRITE QUORUM", ("EVAL", script, 1, "n"))
    kill(nodes)
    assert "its reply was too long to be kept" in str(nodes.finish(pending))
    assert nodes.ask(1, "GET n") == b"2"


def test_a_command_at_level_all_does_not_succeed_without_its_leader(nodes):
    warm_up(nodes)
    nodes.lose_frames(MOMENTS["before the reply"])
    pending = nodes.begin(1, "KV.CONSISTENCY READ QUORUM WRITE ALL", "INCR n")
    kill(nodes)
    assert str(nodes.finish(pending)).startswith("TIMEOUT the outcome is unknown")


@pytest.mark.parametrize("moment", MOMENTS)
def test_a_batch_that_spans_partitions_runs_once(tmp_path, moment):
    """One of its partitions is only read, so that has no receipt and runs again."""
    keys = list({partition_of(slot_of(key.encode()), 4): key for key in map(str, range(20))}.values())
    nodes = made_of(tmp_path, 3, [[0, 1, 2]] * 4, partitions=4)
    warm_up(nodes, keys=keys)
    nodes.lose_frames(MOMENTS[moment])
    sent = len(nodes.delivered)
    pending = nodes.begin(1, f"INCRBY {keys[0]} 10", f"SETNX {keys[1]} 9", "MULTI", f"INCRBY {keys[2]} 20",
                          f"INCR {keys[2]}", "EXEC", f"INCR {keys[0]}")
    assert nodes.delivered[sent:].count((1, 0, "X")) == 1
    kill(nodes)
    nodes.finish(pending)
    assert parsed(pending.output) == [11, 0, b"OK", b"QUEUED", b"QUEUED", [21, 22], 12]
    assert [nodes.ask(2, f"GET {key}") for key in keys] == [b"12", b"1", b"22", b"1"]
    nodes.close()


def test_two_nodes_do_not_keep_relaying_a_command_to_each_other(nodes):
    warm_up(nodes)
    nodes[0].logs.leaders[0].drain()
    nodes.wait_ms(1000)
    for number in 0, 1:
        nodes[number].logs.leaders[0].election.redirect(1 - number, timers.ASIDE)
    assert nodes.ask(2, "INCR n") == 2
