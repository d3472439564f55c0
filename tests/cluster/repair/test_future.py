"""Anti-entropy and hints bring nothing from the future, and proofs that lie there are given up."""

import pytest

from cluster.bus.wire import frame_of
from cluster.placement.keys import stored_key
from cluster.repair.format import PUSH, QUESTION, Message
from cluster.versions.parcels import packed
from cluster.versions.state import winner
from cluster.versions.version import Version
from engine.entries.record import Record
from tests.cluster.nodes import START_MS
from tests.cluster.repair.hinting import Hinting
from tests.cluster.repair.replicas import Replicas

HOUR_MS = 3_600_000
AHEAD = START_MS + HOUR_MS << 16


@pytest.fixture
def cluster(tmp_path):
    made = Replicas(tmp_path)
    yield made
    made.close()


def find_on_disk(cluster, number, key, value):
    engine = cluster.nodes[number].engine
    engine.put_record(Record(stored_key(0, key), value, AHEAD, 7 << 32))
    engine.commit()


def test_a_record_from_the_future_stays_where_it_is_and_all_others_go(cluster):
    find_on_disk(cluster, 0, b"bad", b"1")
    for number in range(50):
        cluster.store(number % 3, b"good:%d" % number, b"1")
    cluster.repair()
    assert len(cluster.contents(0)) == 51
    assert len(cluster.contents(1)) == len(cluster.contents(2)) == 50
    assert cluster.nodes[1].replica.disbelieved + cluster.nodes[2].replica.disbelieved > 0
    assert_unverified_alone(cluster, b"bad")
    assert all(node.clock.last >> 16 < AHEAD >> 16 for node in cluster.nodes)


def assert_unverified_alone(cluster, key):
    """Wherever the record is, whoever runs the round: not all replicas have it."""
    partition = cluster.nodes[0].coordinator.roster.plan_for(stored_key(0, key)).partition
    for node in cluster.nodes:
        node.repairer.repair()
    cluster.run_until(lambda: all(node.is_idle for node in cluster.nodes))
    for node in cluster.nodes:
        unverified = {part.partition: part.error for part in node.repairer.parts.values()
                      if part.state != "verified"}
        assert list(unverified) == [partition]
        assert "stamped in the future" in unverified[partition]


def test_it_goes_everywhere_when_its_time_has_come(cluster):
    find_on_disk(cluster, 0, b"bad", b"1")
    cluster.repair()
    cluster.pass_ms(HOUR_MS)
    cluster.run_for(100)
    cluster.repair()
    assert winner(cluster.stored(2, b"bad")).value == b"1"


def test_one_frame_from_the_future_harms_nobody(cluster):
    """Neither now nor after a restart."""
    parcel = packed([Version(stored_key(0, b"a"), AHEAD, 7 << 32, value=b"1")])
    partition = cluster.nodes[0].coordinator.roster.plan_for(stored_key(0, b"a")).partition
    message = Message(PUSH, 0, partition, 1, 0, 0, 0, parcel)
    cluster.nodes[0].coordinator.receive_bytes(
        1, 1, frame_of(QUESTION, request=1, sent_hlc=AHEAD, body=message.encode()))
    cluster.run_for(100)
    assert cluster.nodes[0].replica.disbelieved == 1
    for number in range(3):
        cluster.stop(number)
        cluster.start(number)
    assert all(node.clock.stamp() >> 16 <= START_MS + cluster.now_ms for node in cluster.nodes)
    assert cluster.contents(0) == {}


@pytest.mark.slow
def test_a_proof_that_lay_in_the_future_is_given_up_at_the_start(cluster):
    """Else whatever is written counts as late."""
    for node in cluster.nodes:
        for partition in node.repairer.parts:
            node.repairer.marks.write(partition, AHEAD, AHEAD, False)
        node.engine.commit()
    for number in range(3):
        cluster.stop(number)
        cluster.start(number)
    cluster.run_for(100)
    cluster.store(0, b"a", b"1")
    assert winner(cluster.stored(0, b"a")).value == b"1"
    cluster.run_for(20_000)
    cluster.repair()
    assert winner(cluster.stored(2, b"a")).value == b"1"
    assert not any(node.repairer.progress()["partitions_refilling"] for node in cluster.nodes)
    cluster.stop(1)
    cluster.start(1)
    assert 0 < min(row[0] for row in cluster.nodes[1].repairer.marks.rows.values()) < AHEAD


def test_a_node_that_gave_up_a_proof_takes_itself_for_no_old_backup(cluster):
    """Clocks were ahead during one round of one partition, and the nodes are restarted one by one."""
    for _ in range(3):
        cluster.run_for(5000)
        cluster.repair()
    for node in cluster.nodes:
        marks = node.repairer.marks
        assert marks.line(1)
        marks.write(1, AHEAD, marks.line(1), False)
        node.engine.commit()
    for number in range(3):
        cluster.stop(number)
        cluster.start(number)
        cluster.run_for(1000)
        assert not any(node.repairer.replica.is_refilling(1) for node in cluster.nodes)


def test_a_hint_from_the_future_stays_and_holds_up_no_other(tmp_path):
    nodes = Hinting(tmp_path, 3)
    nodes.down(2)
    for number in range(20):
        assert nodes.write(0, b"k%d" % number, b"v").succeeded
    for number in range(3):
        nodes[number].clock.now_ms += HOUR_MS
    assert nodes.write(0, b"bad", b"v").succeeded                # stamped while all clocks were wrong
    for number in range(3):
        nodes[number].clock.now_ms = START_MS
        nodes[number].clock.last = START_MS << 16
    nodes.heal()
    assert nodes[2].replica.writes >= 20
    kept = sum(row[1] for node in nodes[:2] for row in node.hints.table())
    assert kept >= 1
    for node in nodes:
        node.clock.now_ms += HOUR_MS
    for node in nodes[:2]:
        node.hints.retry()
    nodes.wait_for_timers()
    assert nodes[2].store.fetch(stored_key(0, b"bad")) == b"v"
    nodes.close()
