"""An acknowledged plain write never vanishes under a command that has not seen it. Node 0 is the leader."""

import pytest

from cluster.bus.wire import AWAITED, MISSED, frame_of, split_frame
from cluster.placement.keys import stored_key
from resp_kv.routing.execute.plain_writes import PlainWriteLog
from tests.resp_kv.faulty import STEP_MS, FaultyNodes, parsed

SILENT_MS = 250                # after so long new writes go to the next replica


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path, 4, range(3))
    yield made
    made.close()


@pytest.fixture
def delegating(monkeypatch):
    """As where no log can take them, plain writes are delegated."""
    monkeypatch.setattr(PlainWriteLog, "accepts", lambda *_: False)


@pytest.fixture(params=["logged", "delegated"])
def either_way(request):
    if request.param == "delegated":
        request.getfixturevalue("delegating")


def warm_up(nodes, *commands):
    """Let node 0 lead the log, and hold the read lease."""
    for _ in range(4):
        nodes.ask(0, *commands, "INCR other", *["GET other"] * 20)
        nodes.wait_ms(STEP_MS)


def run_at_leader(nodes, *commands):
    """Begin commands whose stamps are later than any before them."""
    for node in nodes:
        node.clock.now_ms += 1
    return nodes.begin(0, *commands)


def is_for_leader(frame):
    return frame.target == 0 and frame.kind in "FWTX"


def deliver_lost(nodes):
    frames, nodes.lost = nodes.lost, []
    nodes.deliver_late(frames)


def shown(nodes):
    nodes.repair()
    return {nodes.ask(number, "KV.CONSISTENCY READ ONE", "GET n") for number in range(3)}


def check_overtaken_set(nodes, asked, first, *commands):
    """A SET stays although the leader runs commands before any of its frames arrives."""
    warm_up(nodes, first)
    nodes.lose_frames(is_for_leader)
    written = nodes.begin(asked, "SET n 50")
    nodes.wait_ms(STEP_MS)
    assert not written.is_done() and run_at_leader(nodes, *commands).is_done()
    nodes.lose_frames()
    deliver_lost(nodes)
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"50"}


@pytest.mark.sampled
@pytest.mark.parametrize("asked", [1, 3])
@pytest.mark.parametrize("first, command", [("SET n 1", "INCR n"), ("DEL n", "INCR n"),
                                            ("INCR n", "APPEND n 0"), ("SADD n a", "SADD n b")])
def test_a_hedged_set_follows_the_command_that_missed_it(nodes, either_way, asked, first, command):
    check_overtaken_set(nodes, asked, first, command)


@pytest.mark.parametrize("asked", [1, 3])
def test_it_waits_for_the_outcome_of_a_command_that_is_only_staged(nodes, asked):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(lambda frame: is_for_leader(frame) or frame.kind == "a")
    written = nodes.begin(asked, "SET n 50")
    nodes.wait_ms(STEP_MS)
    counted = run_at_leader(nodes, "INCR n")
    entries = [sent for sent in nodes.lost if sent[0] == 0]
    nodes.lost = [sent for sent in nodes.lost if sent[0] != 0]
    nodes.lose_frames()
    deliver_lost(nodes)
    assert not written.is_done()
    nodes.deliver_late(entries)
    assert nodes.finish(counted) == 2 and nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"50"}


@pytest.mark.parametrize("asked", [1, 2, 3])
@pytest.mark.parametrize("write, left", [("SET n 50", b"50"), ("DEL n", None), ("SETEX n 900 50", b"50")])
def test_a_write_around_a_silent_leader_follows_it_too(nodes, asked, write, left):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    nodes.begin(asked, "SET probe 1")
    nodes.wait_ms(SILENT_MS)
    written = nodes.begin(asked, write)
    nodes.wait_ms(STEP_MS)
    assert not written.is_done() and run_at_leader(nodes, "INCR n").is_done()
    nodes.lose_frames()
    deliver_lost(nodes)
    assert nodes.finish(written) in (b"OK", 1)
    assert shown(nodes) == {left}


@pytest.mark.parametrize("asked", [1, 3])
@pytest.mark.parametrize("writes", [["SET n 500"], ["SET n 300", "SET n 400", "SET n 500"]])
def test_a_set_gets_through_to_a_counter_that_is_always_ahead_of_it(nodes, either_way, asked, writes):
    """Whenever a frame reaches the leader, that has counted again."""
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    written = nodes.begin(asked, *writes)
    for _ in range(20):
        if not written.is_done():
            run_at_leader(nodes, "INCR n")
            deliver_lost(nodes)
    assert parsed(written.output) == [b"OK"] * len(writes)
    assert 500 <= int(*shown(nodes)) < 520


@pytest.mark.parametrize("asked", [1, 3])
def test_a_set_keeps_behind_the_one_that_the_leader_may_stamp(nodes, either_way, asked):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    client = nodes.new_client(asked)
    nodes.begin(client, "SET n 50")
    run_at_leader(nodes, "INCR n")
    deliver_lost(nodes)
    written = nodes.begin(client, "SET n 60")
    written.count = 2
    nodes.wait_ms(2 * STEP_MS)
    nodes.lose_frames()
    deliver_lost(nodes)
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"60"}


def test_the_leader_does_not_stamp_a_write_whose_client_has_given_up(nodes, delegating):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    written = nodes.begin(1, "SET n 50")
    run_at_leader(nodes, "INCR n")
    deliver_lost(nodes)
    assert str(nodes.finish(written)).startswith("TIMEOUT")
    nodes.wait_ms(1000)
    assert nodes.ask(0, "INCR n") == 3
    nodes.lose_frames()
    deliver_lost(nodes)
    assert shown(nodes) == {b"3"}


def test_a_missed_set_does_not_return_after_a_later_one(nodes, either_way):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    written = nodes.begin(1, "SET n 50")
    nodes.wait_ms(STEP_MS)
    run_at_leader(nodes, "INCR n")
    deliver_lost(nodes)
    assert not written.is_done() and run_at_leader(nodes, "SET n 60").is_done()
    nodes.lose_frames()
    deliver_lost(nodes)
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"60"}


@pytest.mark.sampled
@pytest.mark.parametrize("asked", [1, 3])
@pytest.mark.parametrize("first, commands", [
    ("DEL n", ["SETNX n 1"]),
    ("DEL n", ["MSETNX n 1 {n}o 1"]),
    ("DEL n", ["HSET n field 1"]),
    ("SET {n}o 1", ["RENAMENX {n}o n"]),
    ("DEL n", [("EVAL", "if redis.call('LLEN', 'n') == 0 then redis.call('SET', 'n', 1) end", 1, "n")]),
    ("SET n 1", [("EVAL", "if redis.call('TTL', KEYS[1]) < 0 then redis.call('DEL', KEYS[1]) end", 1, "n")]),
    ("SET n 1", ["WATCH n", "MULTI", "SET n 2", "EXEC"]),
    ("SET n 1", ["WATCH n", "MULTI", "DEL n", "EXEC"]),
])
def test_a_set_follows_a_command_that_has_only_looked_at_its_key(nodes, asked, first, commands):
    check_overtaken_set(nodes, asked, first, *commands)


@pytest.mark.parametrize("asked", [1, 3])
def test_a_set_gets_through_although_counts_and_other_sets_overtake_it_in_turns(nodes, either_way, asked):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    written = nodes.begin(asked, "SET n 500")
    for command in ["INCR n", "SET n 7"]:
        assert not written.is_done()
        run_at_leader(nodes, command)
        deliver_lost(nodes)
    assert written.is_done() and parsed(written.output) == [b"OK"]
    assert shown(nodes) == {b"500"}


def test_a_set_at_level_all_takes_effect_once(nodes):
    """A slow replica gets a later SET first."""
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(lambda frame: frame.target == 2 and frame.kind == "W")
    written = nodes.begin(0, "KV.CONSISTENCY WRITE ALL", "SET n 50")
    assert nodes.ask(0, "INCR n") == 51
    nodes.lose_frames()
    assert nodes.ask(0, "SET n 60") == b"OK"
    deliver_lost(nodes)
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"60"}


@pytest.mark.parametrize("asked", [1, 3])
def test_the_leader_stamps_a_set_that_other_sets_overtake_again_and_again(nodes, delegating, asked):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    written = nodes.begin(asked, "SET n 500")
    while not written.is_done():
        run_at_leader(nodes, "SET n 7", "INCR n")
        deliver_lost(nodes)
    assert parsed(written.output) == [b"OK"]
    assert shown(nodes) == {b"500"}


@pytest.mark.parametrize("asked", [1, 3])
def test_the_log_takes_a_set_that_other_sets_overtake_again_and_again(nodes, asked):
    """It may count as written just before the last of them."""
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    written = nodes.begin(asked, "SET n 500")
    for _ in range(8):
        if not written.is_done():
            run_at_leader(nodes, "SET n 7", "INCR n")
            deliver_lost(nodes)
    assert written.is_done() and parsed(written.output) == [b"OK"]
    assert shown(nodes) in ({b"500"}, {b"8"})


def test_a_set_that_a_causal_write_has_kept_as_a_sibling_is_not_stamped_again(nodes):
    """The leader has stored it, and gets it once more from the node that has taken it over."""
    warm_up(nodes, "SET n 1")
    context = nodes.ask(0, "KV.GET n")[0]
    nodes.lose_frames(lambda frame: frame.kind == "O" or (frame.kind == "W" and frame.source == 3))
    written = nodes.begin(3, "SET n 50")
    nodes.wait_ms(STEP_MS)
    assert run_at_leader(nodes, "MULTI", ("KV.SET", "n", 60, "CONTEXT", context), "EXEC").is_done()
    nodes.lose_frames()
    nodes.deliver_late([sent for sent in nodes.lost if sent[0] == 3])
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"60"}


def test_a_hedged_set_that_was_read_does_not_return_after_a_causal_write(nodes):
    warm_up(nodes, "SET n 1")
    context = nodes.ask(0, "KV.GET n")[0]
    nodes.lose_frames(is_for_leader)
    written = nodes.begin(3, "SET n 50")
    nodes.wait_ms(STEP_MS)
    assert not written.is_done() and nodes.value(1, b"n") == b"50"
    assert run_at_leader(nodes, "MULTI", ("KV.SET", "n", 60, "CONTEXT", context), "EXEC").is_done()
    nodes.lose_frames()
    deliver_lost(nodes)
    assert nodes.finish(written) == b"OK"
    assert shown(nodes) == {b"60"}


@pytest.mark.parametrize("write", [["SET n 50"], ["DEL n"], ["SET n 50", "EXPIRE n 900"]])
def test_the_next_leader_knows_that_a_sibling_was_kept_on_purpose(nodes, write):
    warm_up(nodes, "SET n 1")
    context = nodes.ask(0, "KV.GET n")[0]
    nodes.ask(0, *write)
    nodes.ask(0, "MULTI", ("KV.SET", "n", 60, "CONTEXT", context), "EXEC")
    nodes.split([0], [1, 2, 3])
    assert nodes.ask(1, "INCR n") == 61
    assert nodes.ask(1, "KV.GET n")[1:] == [[b"61"]]


@pytest.mark.parametrize("asked", [1, 3])
def test_an_expire_without_the_log_does_not_hide_that_a_set_was_missed(nodes, asked):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    nodes.begin(asked, "SET probe 1")
    nodes.wait_ms(SILENT_MS)
    written = nodes.begin(asked, "SET n 50")
    nodes.wait_ms(STEP_MS)
    held, nodes.lost = nodes.lost, []
    nodes[2].coordinator.set_alive(0, False)
    nodes.begin(2, "KV.CONSISTENCY READ ONE WRITE ONE", "EXPIRE n 900")
    nodes[2].coordinator.set_alive(0, True)
    counted = run_at_leader(nodes, "INCR n")
    nodes.lose_frames()
    deliver_lost(nodes)
    nodes.deliver_late(held)
    assert (nodes.finish(counted), nodes.finish(written)) == (2, b"OK")
    assert shown(nodes) == {b"50"}


def test_a_script_sees_the_set_that_came_while_it_loaded_a_collection(nodes):
    nodes.ask(0, "SADD {n}large " + " ".join(map(str, range(100))))
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(lambda frame: frame.kind == "M")
    script = "redis.call('GET', 'n') redis.call('SCARD', '{n}large') return redis.call('INCR', 'n')"
    counted = nodes.begin(0, "KV.CONSISTENCY READ ALL", ("EVAL", script, 2, "n", "{n}large"))
    assert nodes.lost and nodes.ask(1, "SET n 50") == b"OK"
    nodes.lose_frames()
    deliver_lost(nodes)
    assert nodes.finish(counted) == 51


def test_a_delegated_set_that_replicas_have_stored_is_not_refused_as_undone(nodes):
    warm_up(nodes, "SET n 1")
    nodes.lose_frames(is_for_leader)
    nodes.begin(1, "SET probe 1")
    nodes.wait_ms(SILENT_MS)
    nodes.lost.clear()
    written = nodes.begin(1, "KV.CONSISTENCY WRITE ALL", "SET n 50")
    assert run_at_leader(nodes, "INCR n").is_done()
    deliver_lost(nodes)
    nodes[0].coordinator.set_alive(2, False)
    nodes.lose_frames()
    deliver_lost(nodes)
    assert str(nodes.finish(written)).endswith("may still take effect")


def test_a_command_that_is_reading_sees_a_set_with_the_same_timestamp_as_the_one_before(nodes):
    """Only the actors of the two SETs tell which is the later one."""
    assert nodes.ask(0, "INCR other") == 1
    for node in nodes:
        node.clock.now_ms += 1
    assert nodes.ask(0, "SET n a") == b"OK"
    nodes.lose_frames(lambda frame: frame.kind == "V")
    appending = nodes.begin(0, "APPEND n c")
    assert nodes.begin(3, "SET n b").is_done() and not appending.is_done()
    nodes.lose_frames()
    deliver_lost(nodes)
    assert nodes.finish(appending) == 2 and shown(nodes) == {b"bc"}


def test_a_set_that_is_held_back_beyond_its_time_out_still_hears_that_it_was_missed(nodes):
    warm_up(nodes, "SET n 1")
    key = stored_key(0, b"n")
    write = frame_of("W", key=key, body=b"50", request=1, hlc=nodes[3].clock.now_ms << 16, actor=2,
                     flags=AWAITED, since=nodes[3].coordinator.roster.plan_for(key).since)
    assert nodes.finish(run_at_leader(nodes, "INCR n")) == 2
    nodes.lose_frames(lambda frame: frame.target == 3 and frame.kind == "A")
    nodes.deliver_late([(3, replica, None, write) for replica in range(3)])
    nodes.wait_ms(4000)
    assert nodes.ask(0, "INCR n") == 3
    nodes.deliver_late([(3, replica, None, write) for replica in range(3)])
    assert [split_frame(frame)[2]["status"] for *_, frame in nodes.lost] == [MISSED] * 6
