"""MSET and MGET over several slots. Node 3 has no replica."""

import pytest

from resp_kv.routing import across_slots
from tests.resp_kv.faulty import FaultyNodes, parsed
from tests.resp_kv.routing.test_plain_writes_beside_the_log import warm_up

PAIRS = "a 1 {t}x 2 b 3 {t}y 4 c 5"


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path, 4, range(3))
    warm_up(made)
    yield made
    made.close()


def kinds_sent(nodes, through, *commands):
    """Return the last reply, and the frames that the node has sent for the commands."""
    kinds = []
    nodes.lose_frames(lambda frame: frame.source == through and kinds.append(frame.kind))
    return nodes.ask(through, *commands), "".join(sorted(kinds))


@pytest.mark.parametrize("through", range(4))
def test_mget_shows_each_key_in_its_place(nodes, through):
    nodes.ask(through, f"MSET {PAIRS} a 6 d 7 d 8", ("SET", "empty", ""), "HSET hash f v", "DEL c",
              "APPEND b 0", "SET old 9 PX 50")
    nodes.wait_ms(100)
    assert nodes.ask(through, "MGET {t}y a none hash b a {t}x c empty old d {t}y") == [
        b"4", b"6", None, None, b"30", b"6", b"2", None, b"", None, b"8", b"4"]


def test_single_keys_go_as_plain_commands_and_those_of_one_slot_together(nodes):
    assert kinds_sent(nodes, 3, f"MSET {PAIRS}") == (b"OK", "FFFX")
    assert kinds_sent(nodes, 3, "MGET a b c") == ([b"1", b"3", b"5"], "p")


def test_only_a_few_plain_parts_are_under_way(nodes, monkeypatch):
    monkeypatch.setattr(across_slots, "PARTS_MAX", 8)
    nodes.lose_frames(lambda frame: frame.kind == "F")
    nodes.begin(3, ("MSET", *[word for number in range(30) for word in (f"key:{number}", "v")]))
    nodes.wait_until(lambda: nodes.lost)
    assert len(nodes.lost) == 8


def test_at_serial_every_part_is_a_job(nodes):
    level = "KV.CONSISTENCY READ SERIAL WRITE SERIAL"
    assert kinds_sent(nodes, 3, level, "MSET a 1 b 2") == (b"OK", "XX")
    assert kinds_sent(nodes, 3, level, "MGET a b") == ([b"1", b"2"], "XX")


def test_mset_replaces_a_write_from_a_clock_that_is_ahead(nodes):
    nodes[1].clock.now_ms += 300
    nodes.lose_frames(lambda frame: frame.target == 3)
    nodes.ask(1, "SET a old")
    nodes.lose_frames()
    assert nodes.ask(3, "MSET a new b new") == b"OK"
    assert nodes.ask(2, "MGET a b") == [b"new", b"new"]


def test_a_pipeline_keeps_its_order_around_them(nodes):
    pending = nodes.begin(3, "SET a 0", "MSET a 1 b 1", "INCR a", "MGET a b", "MSET a 5 b 5", "GET b")
    nodes.finish(pending)
    assert parsed(pending.output) == [b"OK", b"OK", 2, [b"2", b"1"], b"OK", b"5"]


@pytest.mark.parametrize("command", ["MSET a 1 b 2", "MGET a b"])
def test_they_need_their_level(nodes, command):
    nodes.split([0, 1, 3], [2])
    assert str(nodes.ask(3, "KV.CONSISTENCY READ ALL WRITE ALL", command)).startswith("NOQUORUM")


def test_mget_counts_hits_and_misses_and_speaks_the_connections_protocol(nodes):
    nodes.ask(3, "SET a 1")
    shared = nodes[3].router.shared
    before = shared.hits, shared.misses
    client = nodes.new_client(3)
    nodes.ask(client, "HELLO 3")
    pending = nodes.begin(client, "MGET a b c")
    nodes.finish(pending)
    assert pending.output == b"*3\r\n$1\r\n1\r\n_\r\n_\r\n"
    assert (shared.hits, shared.misses) == (before[0] + 1, before[1] + 2)


def test_a_plain_part_with_an_unknown_outcome_ends_the_connection(nodes):
    nodes.lose_frames(lambda frame: b"is lost" in frame.body)
    error = str(nodes.ask(3, ("MSET", "a", "1", "b", "is lost")))
    assert error == "TIMEOUT the connection was closed"
    assert nodes.ask(3, "GET a") == b"1"
