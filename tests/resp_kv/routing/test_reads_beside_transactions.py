"""Nothing sees half of a transaction, or keeps what a dropped one has staged. Node 0 is the leader."""

import pytest

from cluster.bus.wire import split_frame
from resp_kv.shell.storage.field_purger import FieldPurger
from tests.resp_kv.faulty import STEP_MS, nodes
from tests.resp_kv.rig import ReplyError

__all__ = ["nodes"]
STREAMS = ["XADD a 1 f v", "XADD b 1 f v"], ["XADD a 2 f v", "XADD b 2 f v"]
BOTH_ENTRIES = [[name, [[b"2-0", [b"f", b"v"]]]] for name in (b"a", b"b")]


def commit(nodes, commands):
    assert isinstance(nodes.ask(0, "SELECT 1", "MULTI", *commands, "EXEC"), list)


def begin_slowly(nodes, read, frames_in_time, transaction):
    """Begin a read at node 2, whose later frames arrive only after a transaction."""
    sent = []
    nodes.lose_frames(lambda frame: frame.source == 2 and (sent.append(frame) or len(sent) > frames_in_time))
    reading = nodes.begin(2, "SELECT 1", read)
    commit(nodes, transaction)
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    return reading


@pytest.mark.parametrize("frames_in_time", range(6))
@pytest.mark.parametrize("first, transaction, read, replies", [
    (["RPUSH l x", "SET w_x 1"], ["DEL l", "RPUSH l y", "DEL w_x", "SET w_y 2"],
     "SORT_RO l BY nosort GET # GET w_*", [[b"x", b"1"], [b"y", b"2"]]),
    (*STREAMS, "XREAD BLOCK 1000 STREAMS a b 1 1", [BOTH_ENTRIES])], ids=["sort", "xread"])
def test_a_slow_read_sees_all_or_nothing(nodes, first, transaction, read, replies, frames_in_time):
    commit(nodes, first)
    nodes.wait_ms(1000)
    assert nodes.finish(begin_slowly(nodes, read, frames_in_time, transaction)) in replies


@pytest.mark.parametrize("ids", ["$ $", "1 $"])
def test_a_reader_of_new_entries_gets_those_of_both_streams(nodes, ids):
    commit(nodes, STREAMS[0])
    reading = nodes.begin(2, "SELECT 1", f"XREAD BLOCK 0 STREAMS a b {ids}")
    nodes.wait_ms(200)
    commit(nodes, STREAMS[1])
    assert nodes.finish(reading) == BOTH_ENTRIES


@pytest.mark.parametrize("frames_in_time", range(6))
@pytest.mark.parametrize("entries", [1, 100])
def test_the_last_ids_of_two_streams_are_of_one_moment(nodes, entries, frames_in_time):
    commit(nodes, [f"XADD {name} 1-{number} f v" for number in range(entries) for name in "ab"])
    nodes.wait_ms(3000)
    reading = begin_slowly(nodes, "XREAD BLOCK 1000 STREAMS a b $ $", frames_in_time, STREAMS[1])
    nodes.wait_ms(300)
    assert not reading.is_done() or nodes.finish(reading) == BOTH_ENTRIES


def test_a_reader_of_new_entries_is_told_of_another_type(nodes):
    commit(nodes, ["SET b text"])
    assert str(nodes.ask(2, "SELECT 1", "XREAD BLOCK 0 STREAMS a b $ $")).startswith("WRONGTYPE")


@pytest.mark.parametrize("read", ["GET x", "MGET x other", "GETRANGE x 0 -1"])
def test_a_read_after_watch_is_as_new_as_the_watched_version(nodes, read):
    nodes.ask(0, "SET x 1")
    for _ in range(40):                    # so that all replicas read alone
        for number in range(3):
            nodes.ask(number, *["GET x"] * 10)
        nodes.wait_ms(STEP_MS)
    nodes.lose_frames(lambda frame: (frame.source, frame.target) == (1, 2))
    nodes.begin(1, "SET x 100")
    assert nodes.ask(2, "WATCH x", read) in (b"100", [b"100", None])


def test_watch_answers_only_when_a_majority_has_the_version(nodes):
    nodes.open_accounts()
    nodes.ask(0, "SET x 1")
    nodes.mute_leader("x")
    nodes.begin(0, "SET x 100")
    watching = nodes.begin(0, "WATCH x")
    assert not watching.is_done()
    nodes.lose_frames()
    nodes.deliver_late([sent for sent in nodes.lost if split_frame(sent[3])[1] == "a"])
    assert nodes.finish(watching) == b"OK" and nodes.value(1, b"x") == b"100"
    assert nodes.ask(watching.client, "MULTI", "INCR x", "EXEC") == [101]


def test_a_large_list_goes_to_another_database_whole_while_a_write_of_it_is_staged(nodes):
    old, new = (" ".join(f"{prefix}{number}" for number in range(100)) for prefix in "on")
    nodes.ask(0, "SELECT 1", f"RPUSH r {old}")
    for _ in range(30):
        nodes.ask(0, "SELECT 1", "LSET r 0 o", "SELECT 0", "INCR n")
        nodes.wait_ms(STEP_MS)
    nodes.lose_frames(lambda frame: frame.source == 0 and frame.kind == "a")
    nodes.begin(0, "SELECT 1", "MULTI", "DEL r", f"RPUSH r {new}", "EXEC")
    copying = nodes.begin(0, "SELECT 1", "COPY r r DB 0")
    nodes.wait_ms(150)
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(copying) == 1
    assert nodes.ask(1, "LRANGE r 0 -1") == new.encode().split()


def test_fields_that_a_dropped_transaction_has_persisted_are_purged(nodes):
    purgers = [FieldPurger(node.rig.node) for node in nodes]

    def purge_for(ms):
        for _ in range(ms // STEP_MS):
            nodes.wait_ms(STEP_MS)
            for purger in purgers:
                purger.step()
                nodes.run()

    nodes.open_accounts()
    nodes.ask(0, "HSET {t}q " + " ".join(f"f{number} v" for number in range(200)),
              "HPEXPIRE {t}q 100 FIELDS 1 f0", "HPEXPIRE {t}q 86400000 FIELDS 1 f1",
              "HPEXPIRE {t}q 3000 FIELDS 3 f2 f3 f4", "HPEXPIRE {t}q 3100 FIELDS 1 f5")
    purge_for(1300)
    nodes.mute_leader("{t}q")
    persisting = nodes.begin(0, "MULTI", "HPERSIST {t}q FIELDS 3 f2 f3 f4", "EXEC")
    purge_for(250)
    nodes.split([0], [1, 2])
    assert nodes.ask(1, "INCR {t}c") == 101 and isinstance(nodes.finish(persisting), ReplyError)
    nodes.heal()
    purge_for(10_000)
    assert nodes.ask(1, "HLEN {t}q") == len(nodes.ask(1, "HKEYS {t}q")) == 195
