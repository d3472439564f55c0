"""Moves between distant data centres end, say why if they cannot, and use the long link once.

All times are those of the virtual clock.
"""

from collections import Counter

import pytest

from cluster.members.gossip_format import STEPS, VOTE, VOTED
from cluster.placement.document import DOCUMENT_FILE
from cluster.placement.keys import stored_key
from cluster.repair import key_fetch
from cluster.repair.standstill import STILL_MS
from cluster.topology import changes
from tests.sim.costs.moving import address_of, change, changing, join, obstacles, settle
from tests.sim.shipping import TABLES
from tests.sizes import long

pytestmark = pytest.mark.slow
BOTH = {"a": 3, "b": 3}
KEYS, VALUE_BYTES = 3000, 1000
COPYING = TABLES + "MN"


def growing(round_trip_ms, partitions, **options):
    return changing("abcabc", joining=3, round_trip_ms=round_trip_ms, jitter=0.2, replication=3,
                    partitions=partitions, **options)


def watch_gossip(cluster, is_lost=lambda target, kind: False):
    """Return a Counter of (sender, kind of message) from now on."""
    def gossip(node, target, payload):
        sent[node.number, payload[:1]] += 1
        if not is_lost(target, payload[:1]):
            carry(node, target, payload)

    sent, carry = Counter(), cluster.network.gossip
    cluster.network.gossip = gossip
    return sent


def senders(sent, kind):
    return {node for node, letter in sent if letter == kind}


# -- deciding -------------------------------------------------------------------------------------

@pytest.mark.parametrize(("round_trip_ms", "partitions"), [
    (300, 16), *[long(ms, 256) for ms in (70, 200, 300)]])
def test_an_operator_gets_through_while_a_node_joins_each_centre(round_trip_ms, partitions):
    with growing(round_trip_ms, partitions) as cluster:
        sent = watch_gossip(cluster)
        join(cluster)
        cluster.wait_ms(1500)
        for node in 1, 5:
            assert change(cluster, node, changes.reweighed, node, 1.01) < 15 * round_trip_ms
        sent.clear()
        assert settle(cluster, 120_000) < 10_000
        assert senders(sent, VOTE) == {0}


@pytest.mark.parametrize("fault", ["dead", "without votes"])
def test_moves_end_without_their_gatherer(fault):
    with changing("abcbc", joining=2, round_trip_ms=200, replication=3) as cluster:
        join(cluster)
        sent = watch_gossip(cluster, lambda target, kind: (target, kind) == (0, VOTED))
        if fault == "dead":
            cluster.machines[0].retire(powerless=True)
        settle(cluster, 90_000)
        assert senders(sent, STEPS) and senders(sent, VOTE) - {0}


# -- standing still -------------------------------------------------------------------------------

@pytest.mark.parametrize(("copies", "powerless"), [(3, True), (2, False), (2, True), (1, False)])
def test_the_survivors_go_on_after_the_centre_with_most_voters_is_lost(copies, powerless):
    with changing("bbb" + "a" * copies, round_trip_ms=70, replication={"a": copies, "b": 3},
                  sloppy=copies == 3) as cluster:
        for database in 0, 1:
            cluster.connect(0, database).call("INCR", "n")
        cluster.wait_ms(2000)
        for machine in cluster.machines[:3]:
            machine.retire(powerless=True)
        for machine in cluster.machines[3:5]:
            machine.crash(powerless)
        cluster.machines[3].files[DOCUMENT_FILE] = changes.recovered(cluster.document, (0, 1, 2)).json
        for machine in cluster.machines[3:5]:
            machine.start()
        change(cluster, 3, changes.replicated, {"a": copies})
        settle(cluster, 60_000)
        assert [cluster.connect(3, database).call("INCR", "n") for database in (0, 1)] == [2, 2]


def test_a_node_says_what_its_moves_wait_for():
    with changing("aaab", round_trip_ms=70, replication={"a": 3}) as cluster:
        cluster.machines[2].crash(False)
        change(cluster, 0, changes.replicated, {"a": 3, "b": 1})
        assert not obstacles(cluster)
        cluster.wait_ms(STILL_MS + 3000)
        assert obstacles(cluster) == ("4 partitions wait for data from other replicas "
                                      f"(last error: {address_of(cluster, 2)} cannot be reached)")
        lost = {VOTE}
        watch_gossip(cluster, lambda target, kind: kind in lost)
        cluster.machines[2].start()
        cluster.wait_ms(5000)
        assert "wait for a majority of the voting nodes" in obstacles(cluster)
        lost.clear()
        settle(cluster, 30_000)
        assert not obstacles(cluster)


# -- copying --------------------------------------------------------------------------------------

def fill(cluster):
    client = cluster.connect(0)
    for first in range(0, KEYS, 200):
        client.pipeline(*[("SET", f"k{number}", cluster.random.randbytes(VALUE_BYTES))
                          for number in range(first, first + 200)])
    return client


def copies(traffic, far):
    return traffic.byte_count(far=far, kinds=COPYING) / (KEYS * VALUE_BYTES)


@pytest.mark.parametrize(("by_tables", "replication"), [(True, BOTH), (False, BOTH), long(True, {"b": 3})])
def test_the_data_crosses_once_to_a_new_centre_under_writes(by_tables, replication):
    def write():
        cluster.load([client], lambda _: [("SET", f"w{cluster.random.randrange(KEYS)}", "v")], 250, 10)

    with changing("aaabbb", round_trip_ms=70, replication={"a": 3}, by_tables=by_tables,
                  repair_rate=0) as cluster:
        client = fill(cluster)
        client.call("KV.CONSISTENCY", "WRITE", "ONE")
        with cluster.counting() as traffic:
            change(cluster, 0, changes.replicated, replication)
            settle(cluster, 120_000, write)
            cluster.wait_ms(12_000)        # the new replicas prove that they are complete
        assert 1 < copies(traffic, far=True) <= 1.5, traffic
        assert copies(traffic, far=False) > 2


def test_a_newcomer_gets_what_its_near_source_has_missed():
    with changing("aaabb", round_trip_ms=70, replication={"a": 3, "b": 1}, partitions=1,
                  hints=False) as cluster:
        near = max(cluster.replicas_of("any"))
        newcomer, key = cluster.machines[7 - near].node, cluster.keys[0].stored
        cluster.machines[near].node.replica.close(0, True, 0)
        cluster.connect(0).call("SET", "any", "v")
        cluster.wait_ms(200)
        cluster.machines[near].node.replica.close(0, False, 0)
        assert cluster.machines[near].node.record(key) is None
        change(cluster, 0, changes.replicated, {"a": 3, "b": 2})
        cluster.wait_until(lambda: newcomer.repairer.has_filled(0))
        assert cluster.machines[near].node.record(key) is None
        assert newcomer.record(key).value == b"v"


def test_a_fetch_of_recent_keys_brings_only_those_that_are_missing(monkeypatch):
    monkeypatch.setattr(key_fetch, "WINDOW_DIGESTS", 700)
    with changing("aab", round_trip_ms=70, partitions=1, hints=False) as cluster:
        client, node = fill(cluster), cluster.machines[2].node
        missed = {f"k{number}": b"new" * 400 for number in range(0, 2 * KEYS, 20)}
        cluster.wait_ms(200)
        node.replica.close(0, True, 0)
        client.pipeline(*[("SET", *pair) for pair in missed.items()])
        cluster.wait_ms(200)
        node.replica.close(0, False, 0)
        fetch = key_fetch.KeyFetch(node.repairer, node.repairer.parts[0], 1, 0)
        before = node.repairer.received_bytes
        cluster.wait_until(lambda: not fetch.pending)
        assert fetch.answered == 1
        assert {key: node.record(stored_key(0, key.encode())).value for key in missed} == missed
        assert 0.1 < (node.repairer.received_bytes - before) / (KEYS * VALUE_BYTES) < 0.5


def test_a_lost_disk_is_refilled_within_its_centre():
    with changing("aaabb", round_trip_ms=70, replication={"a": 3, "b": 2}) as cluster:
        fill(cluster)
        cluster.wait_ms(500)
        machine = cluster.machines[4]
        machine.wipe()
        with cluster.counting() as traffic:
            machine.start()
            cluster.wait_until(lambda: all(map(machine.node.repairer.has_filled, range(4))))
        assert copies(traffic, far=True) < 0.1 and copies(traffic, far=False) > 1, traffic
