"""Nothing sees half of a transaction, or keeps what a dropped one has staged. Node 0 is the leader."""

import pytest

from cluster.placement.databases import numbers_of
from resp_kv.shell.storage.field_purger import FieldPurger
from tests.resp_kv.faulty import STEP_MS, FaultyNodes
from tests.resp_kv.rig import ReplyError

STREAMS = ["XADD a 1 f v", "XADD b 1 f v"], ["XADD a 2 f v", "XADD b 2 f v"]
BOTH_ENTRIES = [[name, [[b"2-0", [b"f", b"v"]]]] for name in (b"a", b"b")]


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path)
    for node in made:
        node.rig.node.keyspaces[1].database = numbers_of([1], 1)[1]
    yield made
    made.close()


def commit(nodes, commands):
    assert isinstance(nodes.ask(0, "SELECT 1", "MULTI", *commands, "EXEC"), list)


@pytest.mark.parametrize("frames_in_time", range(6))
@pytest.mark.parametrize("first, transaction, read, replies", [
    (["RPUSH l x", "SET w_x 1"], ["DEL l", "RPUSH l y", "DEL w_x", "SET w_y 2"],
     "SORT_RO l BY nosort GET # GET w_*", [[b"x", b"1"], [b"y", b"2"]]),
    (*STREAMS, "XREAD BLOCK 1000 STREAMS a b 1 1", [BOTH_ENTRIES])], ids=["sort", "xread"])
def test_a_slow_read_sees_all_or_nothing(nodes, first, transaction, read, replies, frames_in_time):
    commit(nodes, first)
    nodes.wait_ms(1000)
    sent = []
    nodes.lose_frames(lambda frame: frame.source == 2 and (sent.append(frame) or len(sent) > frames_in_time))
    reading = nodes.begin(2, "SELECT 1", read)
    commit(nodes, transaction)
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(reading) in replies


@pytest.mark.parametrize("ids", ["$ $", "1 $"])
def test_a_reader_of_new_entries_gets_those_of_both_streams(nodes, ids):
    commit(nodes, STREAMS[0])
    reading = nodes.begin(2, "SELECT 1", f"XREAD BLOCK 0 STREAMS a b {ids}")
    nodes.wait_ms(200)
    commit(nodes, STREAMS[1])
    assert nodes.finish(reading) == BOTH_ENTRIES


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
