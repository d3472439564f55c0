"""A plain SET does not overtake a command in flight that has used its key together with others."""

import pytest

from tests.resp_kv.faulty import STEP_MS, FaultyNodes

SCRIPT = "redis.call('GET', '{t}a') return redis.call('SET', KEYS[1], 1)"
WRITERS = {
    "transaction": ("MULTI", "SET {t}a 1", "SET {t}b 1", "EXEC"),
    "MSET": ("MSET {t}a 1 {t}b 1",),
    "reading transaction": ("MULTI", "GET {t}a", "SET {t}b 1", "EXEC"),
    "watch": ("WATCH {t}a", "MULTI", "SET {t}b 1", "EXEC"),
    "script with a key that it does not name": (("EVAL", SCRIPT, 1, "{t}b"),),
}


@pytest.fixture
def nodes(tmp_path):
    """Node 0 leads, and holds the read lease."""
    made = FaultyNodes(tmp_path, 3)
    made.repair()
    made.ask(0, "MSET {t}a 0 {t}b 0")
    for _ in range(10):
        made.ask(0, "INCR {t}n", "GET {t}b")
        made.wait_ms(STEP_MS)
    yield made
    made.close()


def begin_unsent(nodes, *commands):
    nodes.lose_frames(lambda frame: frame.kind == "a")
    pending = nodes.begin(0, *commands)
    nodes.wait_ms(2)
    assert not pending.is_done()
    return pending


@pytest.mark.parametrize("setter", range(3))
@pytest.mark.parametrize("writer", WRITERS)
def test_no_client_reads_an_old_value_after_a_set_that_follows_the_entry(nodes, writer, setter):
    together = begin_unsent(nodes, *WRITERS[writer])
    plain = nodes.begin(setter, "SET {t}a 2")
    nodes.wait_ms(STEP_MS)
    assert not plain.is_done() or nodes.ask(0, "GET {t}b") == b"1"
    nodes.lose_frames()
    nodes.deliver_late(list(nodes.lost))
    nodes.finish(together)
    assert nodes.finish(plain) == b"OK"
    assert nodes.ask(1, "MGET {t}a {t}b") == [b"2", b"1"]


@pytest.mark.parametrize("setter", range(3))
def test_nor_after_one_with_a_short_time_out(nodes, setter):
    together = begin_unsent(nodes, *WRITERS["transaction"])
    plain = nodes.begin(setter, "KV.CONSISTENCY TIMEOUT 500", "SET {t}a 2")
    nodes.wait_ms(STEP_MS)
    assert not plain.is_done() or nodes.ask(0, "GET {t}b") == b"1"
    nodes.lose_frames()
    nodes.deliver_late(list(nodes.lost))
    assert (nodes.finish(together), nodes.finish(plain)) == ([b"OK", b"OK"], b"OK")
    assert nodes.ask(1, "MGET {t}a {t}b") == [b"2", b"1"]


def test_nor_after_one_that_follows_a_reader_of_the_entry(nodes):
    begin_unsent(nodes, "INCR {t}b")
    reader = nodes.begin(0, ("EVAL", "return redis.call('MGET', KEYS[1], KEYS[2])", 2, "{t}a", "{t}b"))
    assert not reader.is_done()
    plain = nodes.begin(0, "SET {t}a 2")
    assert not plain.is_done() or nodes.ask(0, "GET {t}b") == b"1"
    nodes.lose_frames()
    nodes.deliver_late(list(nodes.lost))
    assert (nodes.finish(reader), nodes.finish(plain)) == ([b"0", b"1"], b"OK")


def test_a_set_does_not_wait_for_an_entry_with_only_its_key(nodes):
    begin_unsent(nodes, "INCR {t}a")
    assert nodes.begin(0, "SET {t}a 2").is_done()


def test_a_set_needs_no_log_once_the_entry_is_complete(nodes):
    nodes.ask(0, *WRITERS["transaction"])
    nodes.delivered.clear()
    assert nodes.ask(0, "SET {t}a 2") == b"OK"
    assert "a" not in {kind for _, _, kind in nodes.delivered}
