"""A document comes while a node works: nothing of what is under way, kept or known may go by it."""

import pytest

from cluster.members.gossip_format import encode_document
from cluster.node import ClusterNode
from cluster.placement.keys import stored_key
from cluster.topology.format import NEVER, YES, Answer, decode_ask, encode_answer
from tests.cluster.nodes import START_MS, Nodes, increment
from tests.cluster.repair.replicas import Replicas
from tests.cluster.topology import changed


@pytest.fixture
def four(tmp_path):
    """Four nodes, of which all but the first hold everything."""
    made = Nodes(tmp_path, 4, [1, 2, 3])
    yield made
    made.close()


def next_document(nodes, *numbers, **fields):
    """The next epoch comes to all nodes, or to some."""
    nodes.document = changed(nodes.document, **fields)
    for number in numbers or range(len(nodes.nodes)):
        nodes.nodes[number].whole.use_document(nodes.document)


# -- requests -------------------------------------------------------------------------------------

def test_an_answer_that_comes_late_is_never_one_for_another_key(four):
    four.write(1, b"a", b"of a")
    four.write(1, b"b", b"of b")
    next_document(four)
    for replica in (1, 2, 3):
        four.hold(replica, 0)
    first = four.read(0, b"a")
    next_document(four)
    second = four.read(0, b"b")
    four.let_go()
    assert (first.request.value, second.request.value) == (b"of a", b"of b")
    assert four.values(b"b") == [None, b"of b", b"of b", b"of b"]        # nor by read repair


def test_requests_of_before_end_in_time(four):
    for replica in (1, 2, 3):
        four.hold(replica, 0)
    read, written = four.read(0, b"a", timeout_ms=1000), four.write(0, b"a", b"1", timeout_ms=1000)
    next_document(four)
    four.pass_ms(1100)
    assert (read.times, written.times) == (1, 1)
    assert read.text.startswith("TIMEOUT ")
    four.pass_ms(1000)                     # a write in a hurry is heard of for as long as any other
    assert four[0].coordinator.stats()["requests_under_way"] == 0


def test_another_process_of_a_node_numbers_its_requests_elsewhere(tmp_path):
    ids = []
    for generation in (1, 2):
        made = Nodes(tmp_path / str(generation), 2, generation=generation)
        ids.append(made.read(0, b"a").request.id)
        made.close()
    assert ids[1] - ids[0] == 1 << 33


def test_a_write_goes_to_the_replicas_of_the_newest_document(four):
    next_document(four, placement=((0, 1, 2),))
    assert four.write(3, b"a", b"1").succeeded
    assert four[0].coordinator.roster.plan_for(stored_key(0, b"a")).mine == 0
    assert [four.value(number, b"a") for number in (1, 2)] == [b"1", b"1"]


def test_commands_wait_for_each_other_across_documents(four):
    """One that runs has its keys, whichever epoch the next one comes in."""
    four.hold(1, 2)
    four.hold(1, 3)
    first = four.command(1, increment(b"n"), b"n")
    next_document(four)
    second = four.command(1, increment(b"n"), b"n")
    assert (first, second) == ([], [])
    four.let_go()
    assert (first, second) == ([(b"1", None)], [(b"2", None)])


# -- what a node knows ----------------------------------------------------------------------------

def test_members_that_were_alive_still_are(four):
    four.down(3)
    next_document(four)
    assert [four[0].coordinator.roster.is_alive(member) for member in range(4)] == [True, True, True, False]


def test_a_corrected_clock_stays_corrected(four):
    keeper = four[0].whole.timekeeper
    keeper.now_ms(START_MS + 60_000, 1000)
    for member in (1, 2, 3):
        keeper.heard(member, START_MS, 1000)
    assert keeper.correction_ms == -60_000
    next_document(four)
    assert keeper is four[0].whole.timekeeper and keeper.correction_ms == -60_000


def test_what_was_proved_stays_proved(tmp_path):
    cluster = Replicas(tmp_path)
    cluster.store([0, 1, 2], b"a", b"1")
    cluster.repair()
    part = cluster.nodes[0].repairer.parts[0]
    verified = part.verified_hlc
    cluster.nodes[0].whole.use_document(changed(cluster.document))
    assert cluster.nodes[0].repairer.parts[0] is part
    assert (part.verified_hlc, part.state) == (verified, "verified") and verified > 0
    cluster.close()


def test_a_partition_that_comes_is_copied_before_it_is_read(tmp_path):
    cluster = Replicas(tmp_path, count=4)
    for number in range(50):
        cluster.store([1, 2, 3], b"%d" % number, b"1")
    cluster.repair(1)
    placement = tuple(tuple(dict.fromkeys((*places[:2], 0, 1, 2)))[:3]
                      for places in cluster.document.placement)
    document = changed(cluster.document, placement=placement)
    come = [partition for partition, places in enumerate(placement)
            if 0 in places and 0 not in cluster.document.placement[partition]]
    for node in cluster.nodes:
        node.whole.use_document(document)
    parts = cluster.nodes[0].repairer.parts
    assert come and [parts[partition].state for partition in come] == ["refilling"] * len(come)
    cluster.repair()
    held = {stored for stored in cluster.contents(1)
            if cluster.nodes[0].coordinator.roster.plan_for(stored).partition in come}
    assert held and held <= set(cluster.contents(0))
    assert [parts[partition].state for partition in come] == ["verified"] * len(come)
    cluster.close()


# -- what a compaction may leave out --------------------------------------------------------------

def test_a_cluster_of_one_has_seen_all(tmp_path):
    alone = Nodes(tmp_path, 1)
    alone.write(0, b"a", b"1")
    assert alone[0].whole.garbage() == (START_MS, alone[0].clock.last + 1)
    alone.close()


def test_nothing_goes_that_another_node_may_not_have(four):
    assert four[1].whole.garbage() == (0, 0)


# -- a disk that is new ---------------------------------------------------------------------------

def test_who_comes_with_nothing_goes_by_no_document_before_it_is_sure(four):
    """Somebody who slept gives it the first document; the voters know a newer one."""
    node, first = four[3], four.document
    blank = ClusterNode(node, first.members[3], 5, document=None, seeds=[("10.0.0.0", 17000)])
    sent = []
    node.send_gossip = lambda address, payload: sent.append((address, payload)) or True
    blank.membership.receive(first.members[0].node_id, encode_document(3, 1, first.json))
    blank.tick()
    assert blank.membership.document == first and blank.document is None
    assert "asks the others for the newest topology" in blank.status()
    asked = {address for address, payload in sent if payload[:1] == b"V"}
    assert len(asked) == 3
    newer = changed(first)
    blank.membership.receive(first.members[0].node_id, encode_document(3, 1, newer.json))
    assert blank.document is None
    sent.clear()
    blank.tick()
    for address, payload in [entry for entry in sent if entry[1][:1] == b"V"]:
        ask = decode_ask(payload)
        assert ask.epoch == newer.epoch
        voter = next(member for member in first.members if member.is_at(address))
        blank.membership.receive(voter.node_id, encode_answer(Answer(
            ask.epoch, ask.ballot, YES, "", ask.ballot, NEVER, None)))
    assert blank.document == newer and len(blank.coordinator.roster.plans) == 1
