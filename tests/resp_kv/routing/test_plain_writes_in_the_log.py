"""A plain write beside logged commands takes effect exactly once, whenever its coordinator fails.
Node 0 is the coordinator and the leader, and node 3 has no replica."""

import pytest

from cluster.atomic import write_limit
from cluster.bus.wire import BadFrame
from resp_kv.routing.execute.plain_writes import PlainWriteJob
from tests.resp_kv.faulty import STEP_MS, FaultyNodes, parsed
from tests.resp_kv.routing.test_exactly_once import made_of
from tests.resp_kv.routing.test_plain_writes_beside_the_log import (
    deliver_lost,
    is_for_leader,
    run_at_leader,
    shown,
    warm_up,
)

LOGGED_READ = "MULTI", "GET n", "EXEC"


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path, 4, range(3))
    warm_up(made, "SET n 1", "GET n")
    yield made
    made.close()


def fail_leader(nodes, fault):
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    if fault == "kill":
        nodes.split([0], [1, 2, 3])


def missed(nodes, client):
    """Return a SET that an INCR has overtaken, and whose job for the log is among the lost frames."""
    nodes.lose_frames(is_for_leader)
    written = nodes.begin(client, "SET n 50")
    assert nodes.finish(run_at_leader(nodes, "INCR n")) == 2
    deliver_lost(nodes)
    assert [frame[8:9] for *_, frame in nodes.lost] == [b"X"]
    return written


def unanswered(nodes, asked):
    """Return a SET that the coordinator has stored, while its node hears nothing of that."""
    nodes.lose_frames(lambda frame: (frame.source, frame.target) == (0, asked))
    return nodes.begin(asked, "SET n 50")


@pytest.mark.parametrize("fault", ["kill", "freeze"])
@pytest.mark.parametrize("asked", [1, 3])
@pytest.mark.parametrize("has_run", [False, True])
def test_a_missed_set_outlasts_the_leader(nodes, asked, fault, has_run):
    written = missed(nodes, asked)
    if has_run:
        nodes.lose_frames(lambda frame: frame.kind == "Y")
        deliver_lost(nodes)
        assert nodes.ask(0, "INCR n") == 51
    fail_leader(nodes, fault)
    assert nodes.finish(written) == b"OK"
    assert nodes.ask(2, "INCR n") == 51 + has_run


@pytest.mark.parametrize("asked", [1, 3])
def test_the_next_writes_of_its_pipeline_wait_for_it(nodes, asked):
    client = nodes.new_client(asked)
    missed(nodes, client)
    written = nodes.begin(client, "SET n 60", "SET n 70", "GET n")
    written.count = 4
    fail_leader(nodes, "kill")
    nodes.finish(written)
    assert parsed(written.output) == [b"OK", b"OK", b"OK", b"70"] and shown(nodes) == {b"70"}


@pytest.mark.sampled
@pytest.mark.parametrize("fault", ["kill", "freeze"])
@pytest.mark.parametrize("asked", [1, 3])
@pytest.mark.parametrize("commands, reply", [(["INCR n"], 51), (LOGGED_READ, [b"50"]), (["SETNX n 7"], 0)])
def test_a_set_in_doubt_is_not_repeated_if_a_command_has_seen_it(nodes, asked, fault, commands, reply):
    written = unanswered(nodes, asked)
    seen = run_at_leader(nodes, *commands)
    later = run_at_leader(nodes, "SET n 60")
    assert (nodes.finish(seen), nodes.finish(later)) == (reply, b"OK") and not written.is_done()
    fail_leader(nodes, fault)
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"60"}


@pytest.mark.parametrize("fault", ["kill", "freeze"])
@pytest.mark.parametrize("asked", [1, 3])
def test_a_set_in_doubt_replaces_an_earlier_one_from_a_clock_that_is_ahead(nodes, asked, fault):
    nodes.lose_frames(lambda frame: (frame.source, frame.target) == (0, asked))
    nodes[0].clock.now_ms += 200
    assert nodes.begin(0, "SET n 40").is_done()
    fail_leader(nodes, "freeze")
    written = nodes.begin(asked, "SET n 50")
    fail_leader(nodes, fault)
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"50"}


def test_a_set_in_doubt_yields_to_one_that_has_come_since(nodes):
    written = unanswered(nodes, 3)
    assert run_at_leader(nodes, "SET n 60").is_done()
    nodes.wait_ms(2 * STEP_MS)
    assert run_at_leader(nodes, "SET n 70").is_done() and not written.is_done()
    fail_leader(nodes, "kill")
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"70"}


def test_the_next_leader_shows_a_set_that_a_command_has_read(nodes):
    """Its node has failed before it could store it anywhere but at the coordinator."""
    nodes.lose_frames(lambda frame: frame.kind == "O")
    nodes.begin(1, "SET n 50")
    nodes.restart(1)
    assert nodes.ask(0, *LOGGED_READ) == [b"50"]
    fail_leader(nodes, "kill")
    assert nodes.ask(2, *LOGGED_READ) == [b"50"]


def test_the_next_leader_shows_a_failed_set_of_the_leader_that_a_command_has_read(nodes):
    nodes.lose_frames(lambda frame: frame.kind in "WT")
    assert str(nodes.finish(nodes.begin(0, "SET n 50"))).startswith("TIMEOUT")
    nodes.wait_ms(4 * STEP_MS)
    seen = nodes.finish(nodes.begin(0, *LOGGED_READ))
    fail_leader(nodes, "kill")
    assert nodes.ask(2, *LOGGED_READ) == seen


def entries_of(nodes, *commands):
    entries = []
    nodes.lose_frames(lambda frame: frame.kind == "a" and frame.target == 1 and entries.append(frame))
    nodes.ask(0, *commands)
    return len(entries)


def test_a_plain_write_is_logged_once_and_only_while_it_may_be_under_way(nodes):
    nodes.ask(1, "SET n 2")
    assert [entries_of(nodes, *LOGGED_READ) for _ in range(2)] == [1, 0]
    nodes.ask(0, "SET n 3")
    assert entries_of(nodes, *LOGGED_READ) == 0
    nodes.ask(1, "FLUSHDB")
    warm_up(nodes)
    assert entries_of(nodes, *LOGGED_READ) == 0
    nodes.ask(1, "SET n 4")
    nodes.wait_ms(6000)
    warm_up(nodes)
    assert entries_of(nodes, *LOGGED_READ) == 0


def test_a_read_that_logs_a_write_needs_no_more_replicas_than_before(nodes):
    nodes.split([0, 1, 3], [2])
    nodes.ask(1, "SET n 2")
    assert nodes.ask(0, "KV.CONSISTENCY WRITE ALL", "MGET n n") == [b"2", b"2"]


@pytest.mark.parametrize("full, entries", [([3], 1), ([2], 1), ([1, 2], 0)])
def test_a_read_logs_a_write_unless_most_replicas_have_a_full_disk(nodes, full, entries):
    for member in full:
        nodes[0].coordinator.logs.full_disks.receive(member, True)
    nodes.wait_ms(4 * STEP_MS)
    nodes.ask(1, "SET n 2")
    assert entries_of(nodes, *LOGGED_READ) == entries


def lose_acknowledgements(nodes, *commands):
    """Return the replies of commands at the leader whose first entries time out."""
    nodes.lose_frames(lambda frame: frame.target == 0)
    pending = nodes.begin(0, *commands)
    assert not pending.is_done()
    nodes.lose_frames()
    nodes.finish(pending)
    return parsed(pending.output)


@pytest.mark.parametrize("command, reply", [("MGET n n", [b"2", b"2"]), ("SETNX n 3", 0)])
def test_a_read_runs_again_if_the_entry_with_the_write_that_it_saw_fails(nodes, command, reply):
    nodes.ask(1, "SET n 2")
    assert lose_acknowledgements(nodes, command) == [reply]


def test_so_do_the_reads_of_a_batch_that_spans_partitions(tmp_path):
    nodes, keys = made_of(tmp_path, 3, [[0, 1, 2]] * 4, partitions=4), "abcd"
    warm_up(nodes, *[f"INCR {key}" for key in keys], *[f"GET {key}" for key in keys] * 20)
    nodes.ask(1, *[f"SET {key} 2" for key in keys])
    assert lose_acknowledgements(nodes, *[f"SETNX {key} 3" for key in keys]) == [0] * 4
    nodes.close()


def test_a_command_that_writes_only_in_its_second_run_keeps_its_level(nodes):
    nodes.ask(1, "SET n 2 PX 100")
    nodes.lose_frames(lambda frame: frame.target == 0)
    pending = nodes.begin(0, "KV.CONSISTENCY WRITE ALL", "SETNX n 3")
    nodes.lose_frames()
    nodes.split([0, 1, 3], [2])
    assert str(nodes.finish(pending)).startswith("NOQUORUM 3 responses are required")


@pytest.mark.parametrize("asked", [0, 1])
def test_the_writes_that_a_command_has_seen_do_not_take_it_past_the_write_limit(nodes, monkeypatch, asked):
    monkeypatch.setattr(write_limit, "BYTES_MAX", 2500)
    keys, value = ["{n}a", "{n}b", "{n}c"], b"x" * 1000
    nodes.ask(1, *[("SET", key, value) for key in keys])
    assert nodes.ask(asked, "MULTI", ("EXISTS", *keys), "INCR n", "EXEC") == [3, 2]
    assert nodes.ask(asked, ("MGET", *keys)) == [value] * 3


def test_a_leader_that_does_not_know_the_job_stamps_the_write_itself(nodes, monkeypatch):
    def decoded(*_):
        raise BadFrame("a damaged command")

    monkeypatch.setattr(PlainWriteJob, "decoded", decoded)
    written = missed(nodes, 1)
    nodes.lose_frames()
    deliver_lost(nodes)
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"50"}


def test_a_set_is_not_hidden_behind_a_later_one_that_a_command_has_missed_too(nodes):
    """Repair has merged the later one under the command, at every replica."""
    nodes.lose_frames(lambda frame: is_for_leader(frame) or frame.kind == "W")
    first = nodes.begin(1, "SET n 50")
    for node in nodes:
        node.clock.now_ms += 1
    nodes.begin(2, "SET n 60")
    nodes.wait_ms(STEP_MS)
    held = [sent for sent in nodes.lost if sent[0] == 1]
    nodes.restart(2)
    assert nodes.finish(run_at_leader(nodes, "INCR n")) == 2
    nodes.lose_frames(lambda frame: frame.source == 1 and frame.kind in "FW")
    for number in (0, 2):
        nodes.begin(number, "KV.CONSISTENCY READ ALL", "GET n")
    nodes.lose_frames()
    nodes.deliver_late(held)
    assert nodes.finish(first) == b"OK"
    assert nodes.ask(0, *LOGGED_READ) == [b"50"]
