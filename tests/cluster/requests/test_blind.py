"""A blind write at a replica that is not the first: the two write as a pair."""

from random import Random

import pytest

from cluster.quorum.levels import ALL
from tests.cluster.leases.test_leases import asked, with_holder
from tests.cluster.nodes import increment


def deliver(nodes, source, target, link=None):
    """What waits on one connection: requests, or with `link` "answer" the answers to the other's."""
    for waiting in [one for one in nodes.queue if one[:3] == (source, target, link)]:
        nodes.queue.remove(waiting)
        nodes.deliver(source, target, waiting[3])
    nodes[target].end_turn()


def begin(nodes, number, value, behind=None):
    """A write of key a, a millisecond after the one before."""
    for node in nodes:
        node.clock.now_ms += 1
    return nodes.write(number, b"a", value, run=False, behind=behind)


def test_it_takes_four_frames_and_the_first_replica_has_it_first(nodes):
    assert nodes.write(1, b"a", b"v").succeeded
    assert nodes.delivered == [(1, 0, "F"), (0, 1, "O"), (1, 2, "W"), (2, 1, "A")]
    assert nodes.values(b"a") == [b"v"] * 3


def test_a_level_that_needs_more_than_two_is_forwarded(nodes):
    assert nodes.write(1, b"a", b"v", level=ALL).succeeded
    assert nodes.delivered[:2] == [(1, 0, "F"), (0, 1, "W")]


@pytest.mark.parametrize("hedged, full", [(False, False), (True, False), (False, True)])
def test_what_was_built_on_it_meanwhile_is_not_overwritten(nodes, hedged, full):
    with_holder(nodes, b"a")
    if full:
        nodes[1].fill_disk()
    written = begin(nodes, 1, b"10")
    deliver(nodes, 1, 0)
    counted = nodes.command(0, increment(b"a"), b"a", go=False)
    deliver(nodes, 0, 1)
    nodes.pass_ms(30 * hedged)
    assert written.succeeded and counted == [(b"11", None)]
    assert nodes.value(0, b"a") == nodes.value(2, b"a") == b"11"


def test_it_does_not_overtake_a_pipeline_at_the_first_replica(nodes):
    writes = [begin(nodes, 0, b"one"), begin(nodes, 1, b"between")]
    deliver(nodes, 1, 0)
    writes.append(begin(nodes, 0, b"two"))
    deliver(nodes, 0, 1, "answer")
    deliver(nodes, 1, 2)
    assert nodes.run().values(b"a") == [b"two"] * 3
    assert all(write.succeeded for write in writes)


def test_nor_does_it_when_it_was_overtaken_first(nodes):
    with_holder(nodes, b"a")
    begin(nodes, 1, b"50")
    begin(nodes, 0, b"10")
    for step in (1, 0), (0, 1, "answer"), (1, 0):
        deliver(nodes, *step)
    counted = nodes.command(0, increment(b"a"), b"a", go=False)
    deliver(nodes, 0, 1, "answer")
    deliver(nodes, 1, 2)
    assert nodes.run().values(b"a") == [b"51"] * 3 and counted == [(b"51", None)]


def test_pipelines_keep_their_order_however_frames_and_hedges_come(nodes):
    for seed in range(600):
        random, last, values, writes = Random(seed), {}, {}, []
        for step in range(40):
            if not writes or (len(writes) < 5 and random.random() < 0.3):
                number = random.randrange(3)
                values[number] = b"%d.%d" % (seed, step)
                last[number] = begin(nodes, number, values[number], last.get(number))
                writes.append(last[number])
            elif random.random() < 0.05:
                for node in nodes:
                    node.monotonic_ms += 25
                    node.coordinator.tick(node.monotonic_ms)
            elif nodes.queue:
                deliver(nodes, *random.choice(nodes.queue)[:3])
        [value] = set(nodes.run().values(b"a"))
        assert value in values.values(), seed
        assert all(write.succeeded and write.times == 1 for write in writes), seed
        assert not any(node.coordinator.requests.under_way for node in nodes), seed


def test_it_is_stamped_past_what_the_first_replica_has(nodes):
    nodes[0].clock.now_ms += 200
    nodes.hold(0, 1)
    assert nodes.write(0, b"a", b"old").succeeded
    nodes.lose_held()
    assert nodes.write(1, b"a", b"new").succeeded
    assert nodes.values(b"a") == [b"new"] * 3


@pytest.mark.parametrize("then", [lambda nodes: nodes.pass_ms(100), lambda nodes: nodes.down(0)])
def test_the_third_replica_stands_in_for_a_first_that_is_silent_or_lost(nodes, then):
    nodes.hold(1, 0)
    written = nodes.write(1, b"a", b"v")
    assert not written.done
    then(nodes)
    assert nodes.run() and written.succeeded
    assert nodes.values(b"a") == [None, b"v", b"v"]


def test_the_holder_reads_it_alone(nodes):
    with_holder(nodes).write(1, b"a", b"v")
    assert nodes.read(0, b"a").request.value == b"v" and not asked(nodes)


def test_one_from_before_the_lease_says_nothing_of_what_others_have(nodes):
    nodes.hold(1, 0)
    nodes.write(1, b"a", b"old")
    late = nodes.held.pop()
    nodes.down(0)
    assert nodes.write(1, b"a", b"new").succeeded
    nodes.lose_held()
    nodes[1].whole.hints.window_ms = -10_000
    nodes.up(0)
    with_holder(nodes).queue.append(late)
    assert nodes.run().value(0, b"a") == b"old"
    assert nodes.read(0, b"a").request.value == b"new"
