"""A leader reads nothing for commands that have timed out, so an overloaded key goes on serving.

Node 0 leads. Each command reads from all replicas, and the test decides when those questions arrive.
"""

import pytest

from cluster.atomic import shared_reads
from cluster.placement.keys import stored_key
from tests.resp_kv.faulty import STEP_MS, nodes
from tests.resp_kv.rig import ReplyError

__all__ = ["nodes"]

READ_MS = 4 * STEP_MS
WRITE_LEVELS = pytest.mark.parametrize("level", ["QUORUM", "ONE"], ids=["logged", "unlogged"])


def hold_reads(nodes):
    assert nodes.ask(0, "INCRBY n 0") == 0
    nodes.lose_frames(lambda frame: frame.kind == "R" and frame.source == 0 and frame.target == 2)


def answer_reads(nodes):
    """Deliver the questions that are held, and return how many of them were for the key."""
    held, nodes.lost = nodes.lost, []
    nodes.deliver_late(held)
    return sum(stored_key(0, b"n") in frame for *_, frame in held)


def count_reads(nodes):
    return sum(iter(lambda: answer_reads(nodes), 0))


def is_refusal(reply):
    return isinstance(reply, ReplyError) and str(reply).endswith("nothing was done")


@pytest.mark.sampled
@WRITE_LEVELS
@pytest.mark.parametrize("through", [0, 1], ids=["local", "forwarded"])
@pytest.mark.parametrize("commands", [["INCR n"], ["INCR n"] * 2, ["MULTI", "INCR n", "EXEC"]],
                         ids=["alone", "batch", "transaction"])
def test_nothing_is_read_for_waiters_that_have_timed_out(nodes, commands, through, level):
    hold_reads(nodes)
    levels = f"KV.CONSISTENCY READ ALL WRITE {level} TIMEOUT"
    first = nodes.begin(0, f"{levels} 15000", "INCR n")
    waiters = [nodes.begin(through, f"{levels} 500", *commands) for _ in range(5)]
    assert nodes[0].locks.waiting == len(waiters)
    replies = [nodes.finish(waiter) for waiter in waiters]
    assert answer_reads(nodes) and count_reads(nodes) == 0
    assert all(isinstance(reply, ReplyError) for reply in replies)
    assert nodes.finish(first) == 1 and nodes.ask(1, "INCR n") == 2


@WRITE_LEVELS
def test_a_dropped_waiter_is_told_that_nothing_was_done(nodes, level):
    hold_reads(nodes)
    first = nodes.begin(0, "KV.CONSISTENCY READ ALL TIMEOUT 15000", "INCR n")
    assert is_refusal(nodes.ask(1, f"KV.CONSISTENCY READ ALL WRITE {level}", "INCR n"))
    assert answer_reads(nodes) and count_reads(nodes) == 0
    assert nodes.finish(first) == 1 and nodes.ask(1, "INCR n") == 2


@WRITE_LEVELS
def test_nothing_is_read_for_a_sender_whose_link_has_broken(nodes, level):
    hold_reads(nodes)
    nodes[0].stands = lambda link: False
    assert is_refusal(nodes.ask(1, f"KV.CONSISTENCY READ ALL WRITE {level}", "INCR n"))
    assert count_reads(nodes) == 0


def test_a_read_is_served_after_the_cut_off_while_its_sender_waits(nodes):
    hold_reads(nodes)
    pending = nodes.begin(1, "KV.CONSISTENCY READ ALL", "MULTI", "GET n", "EXEC")
    nodes.wait_ms(1700)
    assert count_reads(nodes) == 1 and nodes.finish(pending) == [b"0"]


@pytest.mark.parametrize("busy_ms, read_ms", [(0, 1700), (2500, 1000)], ids=["slow read", "after a long run"])
@pytest.mark.parametrize("command, reply", [
    (("EVAL", "return redis.call('get', KEYS[1])", 1, "n"), b"0"),
    ("SETNX n 1", 0),
    (("EVAL_RO", "return redis.call('get', KEYS[1])", 1, "n"), b"0"),
], ids=["script", "no change", "read"])
def test_what_writes_nothing_keeps_its_read_while_its_sender_waits(nodes, command, reply, busy_ms, read_ms):
    hold_reads(nodes)
    pending = nodes.begin(1, "KV.CONSISTENCY READ ALL", command)
    for _ in range(busy_ms // STEP_MS):
        nodes[0].coordinator.roster.was_busy()
        nodes[1].coordinator.roster.hear_busy(0, 0)
        nodes.wait_ms(STEP_MS)
    nodes.wait_ms(read_ms)
    assert count_reads(nodes) and pending.is_done() and nodes.finish(pending) == reply


def test_a_waiter_keeps_its_attempts_while_a_replica_is_busy(nodes):
    hold_reads(nodes)
    commands = [nodes.begin(through, "KV.CONSISTENCY READ ALL", "INCR n") for through in (0, 1)]
    for _ in range(20_000 // STEP_MS):
        for number in 0, 1:
            nodes[number].coordinator.roster.hear_busy(2, 0)
        nodes.wait_ms(STEP_MS)
    nodes.lose_frames()
    answer_reads(nodes)
    assert list(map(nodes.finish, commands)) == [1, 2]


def overload(nodes, through, level):
    """Send four commands in the time of each read. Return their replies, and the number of reads."""
    hold_reads(nodes)
    commands, reads = [], 0
    for _ in range(50):
        for _ in range(READ_MS // STEP_MS):
            commands.append(nodes.begin(through, f"KV.CONSISTENCY READ ALL WRITE {level}", "INCR n"))
            nodes.wait_ms(STEP_MS)
        reads += answer_reads(nodes)
    while not all(command.is_done() for command in commands):
        nodes.wait_ms(READ_MS)
        reads += answer_reads(nodes)
    return list(map(nodes.finish, commands)), reads


@WRITE_LEVELS
@pytest.mark.parametrize("through", [0, 1], ids=["local", "forwarded"])
def test_all_commands_are_served_if_they_share_their_reads(nodes, through, level):
    replies, _ = overload(nodes, through, level)
    assert replies == list(range(1, len(replies) + 1))


@pytest.mark.parametrize("limit", ["KEYS_MAX", "AHEAD_BYTES_MAX"])
def test_beyond_the_limits_of_reading_ahead_waiters_share_the_next_read(nodes, monkeypatch, limit):
    monkeypatch.setattr(shared_reads, limit, 0)
    hold_reads(nodes)
    commands = [nodes.begin(0, "KV.CONSISTENCY READ ALL", "INCR n") for _ in range(5)]
    nodes.wait_ms(READ_MS)
    assert [answer_reads(nodes) for _ in range(3)] == [1, 1, 0]
    assert list(map(nodes.finish, commands)) == [1, 2, 3, 4, 5]


@WRITE_LEVELS
@pytest.mark.parametrize("through", [0, 1], ids=["local", "forwarded"])
def test_most_reads_serve_a_command_while_four_times_as_many_arrive(nodes, monkeypatch, through, level):
    """No read is shared, as where each command finds a key of its own. The first waiter that is still wanted
    then always has less time left than a read takes."""
    monkeypatch.setattr(shared_reads.SharedReads, "add_waiter", lambda *_: None)
    replies, reads = overload(nodes, through, level)
    served = [reply for reply in replies if isinstance(reply, int)]
    assert 2 * reads / 3 < len(served) < len(replies) / 2
    assert len(served) + sum(map(is_refusal, replies)) == len(replies)
    assert nodes.ask(1, "INCR n") == len(served) + 1
