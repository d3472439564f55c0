"""A batch whose keys lie in several partitions: one job and one frame, and each partition's own outcome.

Partitions 0 to 2 have the same replicas and node 0 first. Partition 3 has node 1 first.
"""

import random
from contextlib import suppress
from itertools import count

import pytest

from cluster.bus.wire import BadFrame, frame_of, split_frame
from cluster.commits.entries import join_entries, split_entries, tail_versions
from cluster.errors import StoreError
from cluster.placement.databases import numbers_of
from cluster.placement.keys import slot_of
from cluster.placement.partitions import partition_of
from tests.resp_kv.faulty import FaultyNodes
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import ReplyError

PLACES = [[0, 1, 2], [0, 2, 1], [0, 1, 2], [1, 0, 2]]
KEYS = {partition_of(slot_of(b"k%d" % number), len(PLACES)): f"k{number}" for number in range(20)}
A, B, C, D = (KEYS[partition] for partition in range(4))
INCRS = [f"INCR {key}" for key in (A, B, C)]
SLOT = b"\x40\x06"


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path, 3, PLACES)
    assert replies(made, 0, *INCRS, f"INCR {D}") == [1] * 4
    made.wait_ms(500)
    made.delivered.clear()
    yield made
    made.close()


def replies(nodes, through, *commands):
    return replies_of(nodes, nodes.begin(through, *commands))


def replies_of(nodes, pending):
    nodes.finish(pending)
    return parsed(pending.output)


def lose_entries(nodes, *commands):
    """Begin commands at node 0, whose entries reach nobody."""
    nodes.lose_frames(lambda frame: frame.kind == "a")
    pending = nodes.begin(0, *commands)
    nodes.lose_frames()
    return pending


def depose(nodes, partition):
    """Let the followers promise a higher term in one log, without the leader hearing of it."""
    for number in (1, 2):
        log = nodes[number].logs.leaders[2 * partition].log
        log.promise(log.promised + (1 << 16) + 1)


def test_the_partitions_of_one_leader_share_a_job_a_frame_and_an_answer(nodes):
    assert replies(nodes, 2, *INCRS, f"INCR {A}", f"INCR {D}") == [2, 2, 2, 3, 2]
    for frame in (2, 0, "X"), (2, 1, "X"), (0, 1, "a"), (0, 2, "a"), (1, 0, "b"), (2, 0, "b"):
        assert nodes.delivered.count(frame) == 1, frame
    assert [replies(nodes, number, "KV.CONSISTENCY READ ONE", f"GET {A}", f"GET {B}")[1:]
            for number in range(3)] == [[b"3", b"2"]] * 3


def test_entries_that_wait_for_a_sync_leave_together_after_it(nodes):
    nodes[0].coordinator.defaults.wait_for_sync = True
    nodes[0].coordinator.defaults.overlaps_syncs = False
    nodes.begin(0, *INCRS)
    assert (0, 1, "a") not in nodes.delivered
    nodes[0].coordinator.commits.synced(nodes[0].engine.written_position)
    assert nodes.run().delivered.count((0, 1, "a")) == 1 and nodes.value(1, C.encode()) == b"2"


def test_reads_transactions_and_scripts_take_part(nodes):
    script = "EVAL", "return redis.call('incrby', KEYS[1], 5)", 1, C
    found = replies(nodes, 2, f"INCR {A}", f"STRLEN {B}", "MULTI", f"INCR {A}", f"GET {A}", "EXEC", script)
    assert found[:2] + found[-2:] == [2, 1, [3, b"3"], 6] and nodes.delivered.count((2, 0, "X")) == 1


@pytest.mark.parametrize("through", [0, 2])
def test_only_the_commands_of_a_log_that_refuses_its_entry_run_again(nodes, through):
    depose(nodes, 1)
    assert replies(nodes, through, *INCRS, f"INCR {B}", f"INCR {C}") == [2, 2, 2, 3, 3]
    assert replies(nodes, 1, *INCRS) == [3, 4, 4]


def test_a_read_is_not_answered_by_a_deposed_leader(nodes):
    """Node 0 still takes itself for the leader of B's log, and its leader lease is over."""
    depose(nodes, 1)
    term = nodes[0].logs.leaders[2].term
    assert replies(nodes, 0, f"INCR {A}", f"SETNX {B} 7") == [2, 0]
    assert nodes[0].logs.leaders[2].term > term


def test_a_store_error_in_a_log_that_was_only_read_does_not_deny_the_writes(nodes):
    """An empty entry needs no disk, so the error comes from the look at the lease that precedes it."""
    errors = [StoreError("IOERR after the proposal")]

    def steady_ms():
        if errors and sum(frame[8:9] == b"a" for *_, frame in nodes.queue) == 2:
            raise errors.pop()
        return nodes[0].monotonic_ms

    nodes[0].steady_ms = steady_ms
    assert replies(nodes, 0, f"INCR {A}", f"SETNX {B} 7") == [2, 0]
    assert not errors and replies(nodes, 1, *INCRS) == [3, 2, 2]


def test_a_message_is_not_published_for_a_command_that_runs_again(nodes):
    listener = nodes.new_client(0)
    listener.run("SUBSCRIBE", "news")
    depose(nodes, 1)
    script = "EVAL", "redis.call('publish', 'news', 'x') return redis.call('incr', KEYS[1])", 1, B
    assert all(isinstance(reply, ReplyError) for reply in replies(nodes, 0, f"INCR {A}", script))
    assert listener.output() == b""
    assert replies(nodes, 0, f"INCR {A}", script) == [3, 2] and len(parsed(listener.output())) == 1


def test_a_script_does_not_build_on_a_refused_entry_of_another_database(nodes):
    """Database 1 lies in A's partition."""
    for node in nodes:
        node.rig.node.keyspaces[1].database = numbers_of([1], len(PLACES))[1]
    assert replies(nodes, 0, *INCRS, "SELECT 1", f"APPEND {B} old") == [2, 2, 2, b"OK", 3]
    depose(nodes, 0)
    nodes.lose_frames(lambda frame: frame.kind == "v")
    for number in (1, 2):
        nodes.hold(number, 0)
    copy = """redis.call('select', 1) local found = redis.call('get', KEYS[1])
              redis.call('select', 0) return redis.call('set', KEYS[1], found)"""
    refused = nodes.begin(0, "SELECT 1", f"APPEND {B} new")
    copied = nodes.begin(0, f"INCR {A}", ("EVAL", copy, 1, B))
    nodes.let_go()
    assert str(nodes.finish(refused)).endswith("nothing was done")
    assert str(nodes.finish(copied)).startswith("CROSSSLOT") and nodes.ask(0, f"GET {B}") == b"2"


def test_a_log_without_a_leader_divides_the_batch(nodes):
    nodes[0].logs.leaders[2].drain()
    assert replies(nodes, 2, *INCRS) == [2, 2, 2]
    assert nodes.delivered.count((2, 0, "X")) == 1 + 3


def test_commands_that_may_have_been_done_do_not_run_again(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "b")
    errors = replies(nodes, 0, "KV.CONSISTENCY WRITE QUORUM", *INCRS)[1:]
    assert all("outcome of the write is unknown" in str(error) for error in errors), errors
    nodes.heal()
    assert replies(nodes, 0, *INCRS) == [3, 3, 3]


def test_entries_that_share_a_record_are_recovered_each_by_itself(nodes):
    lose_entries(nodes, *INCRS)
    nodes.restart(0)
    assert [nodes[0].logs.leaders[group].log.count for group in (0, 2, 4)] == [1, 1, 1]
    nodes.heal()
    assert replies(nodes, 0, *INCRS) == [3, 3, 3]


def test_a_retracted_entry_leaves_the_record_that_it_shares(nodes):
    lose_entries(nodes, *INCRS)
    for source, target, _, frame in nodes.lost:        # only the entry of B's log is answered: it is refused
        _, _, header, key, body = split_frame(frame)
        depose(nodes, 1)
        nodes.arrive(source, target, frame_of("a", key, join_entries(split_entries(body)[1:2]),
                                              **{**header, "request": header["request"] + 1}))
    nodes.run()
    nodes.restart(0)
    assert [nodes[0].logs.leaders[group].log.count for group in (0, 2, 4)] == [1, 0, 1]


def test_an_unfinished_entry_of_bus_version_6_is_finished(nodes):
    lose_entries(nodes, f"INCR {B}")
    [(head, records)] = split_entries(split_frame(nodes.lost[0][3])[4])
    [version] = tail_versions(records)
    old = frame_of("a", version.key[:2], frame_of("W", version.key, version.value, hlc=version.hlc,
                                                 actor=version.actor, flags=2),
                   actor=head["term"], annotation=head["index"], deadline_ms=head["complete"],
                   since=head["since"], flags=1)
    for slot in count():
        stamp, record = nodes[0].store.fetch_stamped(SLOT + slot.to_bytes(4, "big"))
        if record:
            nodes[0].store.keep(SLOT + slot.to_bytes(4, "big"), stamp + 1, old)
            break
    nodes[0].store.commit()
    nodes.restart(0)
    nodes.heal()
    assert replies(nodes, 0, f"INCR {B}") == [3]


DAMAGES = {
    "cut short": lambda body, entries: body[:-1],
    "no entry": lambda body, entries: body[:1],
    "unknown format": lambda body, entries: b"\x02" + body[1:],
    "out of order": lambda body, entries: join_entries(entries[::-1]),
    "twice": lambda body, entries: join_entries([entries[0], entries[0]]),
    "no such log": lambda body, entries: join_entries([entries[0], ({**entries[1][0], "group": 8}, b"")]),
    "no index": lambda body, entries: join_entries([entries[0], ({**entries[1][0], "index": 0}, b"")]),
    "another partition": lambda body, entries: join_entries([entries[0], (entries[1][0], entries[0][1])]),
    "another's term": lambda body, entries: join_entries(
        [entries[0], ({**entries[1][0], "term": entries[1][0]["term"] + 2}, b"")]),
}


@pytest.mark.parametrize("damage", DAMAGES)
def test_nothing_of_a_damaged_frame_is_logged(nodes, damage):
    lose_entries(nodes, *INCRS)
    _, _, header, key, body = split_frame(nodes.lost[0][3])
    with pytest.raises(BadFrame):
        nodes.arrive(0, 1, frame_of("a", key, DAMAGES[damage](body, split_entries(body)), **header))
    assert nodes[1].logs.stats()["commit_log_entries"] == 0
    nodes.arrive(0, 1, frame_of("a", key, body, **header))
    assert nodes[1].logs.stats()["commit_log_entries"] == 3


def test_a_frame_with_any_byte_changed_is_refused_or_taken(nodes):
    lose_entries(nodes, *INCRS)
    _, _, header, key, body = split_frame(nodes.lost[0][3])
    rng, taken = random.Random(1), 0
    for at in range(len(body)):
        for byte in 0, 0x7F, 0xFF, rng.randrange(256):
            with suppress(BadFrame):
                nodes.arrive(0, 1, frame_of("a", key, body[:at] + bytes([byte]) + body[at + 1:], **header))
                taken += 1
    assert 0 < taken < 4 * len(body)


def test_nothing_was_done_is_said_only_when_the_erasure_of_the_entry_is_synced(nodes):
    nodes[0].coordinator.defaults.wait_for_sync = True
    nodes[0].coordinator.defaults.overlaps_syncs = False
    pending = nodes.begin(0, f"INCR {A}")
    nodes.split([0], [1, 2])
    nodes[0].coordinator.commits.synced(nodes[0].engine.written_position)
    nodes.run()
    assert not pending.is_done()
    nodes[0].coordinator.commits.synced(nodes[0].engine.written_position)
    nodes.run()
    assert pending.is_done() and pending.output.endswith(b"nothing was done\r\n")


def test_after_a_megabyte_followers_hear_that_a_quiet_log_is_complete(nodes):
    def entries_at_followers():
        return [nodes[number].logs.stats()["commit_log_entries"] for number in (1, 2)]

    replies(nodes, 0, *[("SETRANGE", key, 9000, "x") for key in (A, B, C)])
    for expected in [3, 3], [2, 2]:
        for _ in range(30):
            replies(nodes, 0, *[("APPEND", key, "x") for key in (B, C)])
        assert entries_at_followers() == expected
