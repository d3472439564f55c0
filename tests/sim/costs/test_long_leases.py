"""Leases at a distance are held, and no length lets a holder answer after it was replaced.

The cases of safety ask for the maximum at a short distance, as a wrong measurement would. Then they cut the
holder off, write elsewhere, and read at the holder. Each canary breaks one rule, and must show a stale read.
"""

import itertools
import random
from contextlib import contextmanager
from unittest.mock import patch

import pytest

from cluster.bus.wire import frame_of, split_frame
from cluster.leases import lengths
from cluster.leases.limit import FILE, UNUSED_MS, LeaseLimit
from cluster.repair.format import KNOWS
from cluster.timing import timers
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated
from tests.sizes import long

pytestmark = pytest.mark.slow
SHORT_WAIT_MS, LONG_WAIT_MS = 408, 1020


def grantor_of(machine):
    return machine.node.coordinator.leases.grantor


def wait_after_restart_ms(machine):
    machine.crash(False)
    machine.start()
    return grantor_of(machine).free_ms - machine.node.steady_ms()


def use_thinly(cluster, duration_ms):
    draw, keys = random.Random(1), itertools.count()
    clients = [cluster.connect(node) for node in range(len(cluster.machines))]
    replies = cluster.load(clients, lambda _: [draw.choice([("INCR", next(keys)), ("SET", next(keys), 1)])],
                           duration_ms, 300)
    assert replies and not [reply for reply in replies if isinstance(reply, ReplyError)]


# -- they are held ----------------------------------------------------------------------------

@pytest.mark.parametrize(("dcs", "round_trip_ms"), [("abc", 35), ("abc", 300), long("aaabbb", 300)])
def test_a_thin_load_needs_no_distant_read_and_renewals_have_no_bodies(dcs, round_trip_ms):
    with simulated(dcs, round_trip_ms, partitions=256, jitter=0.3) as cluster:
        use_thinly(cluster, 10_000)
        with cluster.counting() as traffic:
            cluster.wait_ms(3000)
            use_thinly(cluster, 6000)
        assert traffic.frame_count(kinds="a") and not traffic.frame_count(kinds="Rm"), traffic
        assert traffic.byte_count(kinds="g", far=True) < 100 * traffic.frame_count(kinds="g", far=True)
        assert traffic.byte_count(kinds="l", far=True) < 120 * traffic.frame_count(kinds="l", far=True)


def test_a_distant_leader_reads_alone_between_its_entries():
    with simulated("aaabbb", 300) as cluster:
        client = cluster.connect(cluster.replicas_of("k")[0])
        cluster.load([client], lambda _: [("SET", "k", "x" * 5000, "GET")], 5000)
        assert client.pipeline(["MULTI"], ["STRLEN", "k"], ["EXISTS", "{k}2"], ["EXEC"]) == [5000, 0]
        assert client.round_trips == 0


def test_they_cover_their_partitions_again_after_a_restart_and_end_when_nothing_is_used():
    with simulated("abc", 200, partitions=16, jitter=0.2) as cluster:
        use_thinly(cluster, 3000)
        assert wait_after_restart_ms(cluster.machines[1]) == LONG_WAIT_MS
        cluster.wait_ms(3000)
        use_thinly(cluster, 25_000)
        with cluster.counting() as traffic:
            use_thinly(cluster, 5000)
        assert not traffic.frame_count(kinds="R")
        cluster.wait_ms(4 * UNUSED_MS)
        assert wait_after_restart_ms(cluster.machines[1]) == SHORT_WAIT_MS


@pytest.mark.parametrize(("dcs", "round_trip_ms"), [("aaa", 0), ("abc", 2), ("abc", 25)])
def test_near_nodes_keep_the_short_lease(dcs, round_trip_ms):
    with simulated(dcs, round_trip_ms, jitter=0.3) as cluster:
        use_thinly(cluster, 2000)
        assert 0 < grantor_of(cluster.machines[0]).left_ms() <= 400
        assert wait_after_restart_ms(cluster.machines[0]) == SHORT_WAIT_MS


# -- they are safe ----------------------------------------------------------------------------

class Scene:
    """Three centres, and a key whose holder has just renewed its leases."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.holder, *self.others = [cluster.machines[node] for node in cluster.replicas_of("k")]
        self.reader = cluster.connect(self.holder.number)
        self.reader.call("SET", "k", 1)

    def hold(self, *words):
        self.cluster.load([self.reader], lambda _: [words], 2000, 20)
        self.await_renewal()

    def await_renewal(self):
        with self.cluster.counting() as traffic:
            self.cluster.wait_until(lambda: traffic.frame_count(kinds="g", target=self.holder.number) >= 2)
        self.cluster.wait_ms(10)

    def isolate_holder(self):
        pairs = [(self.holder.number, other.number) for other in self.others]
        self.cluster.network.block(pairs + [pair[::-1] for pair in pairs], 1)

    def is_stale_after(self, *words):
        replies = []
        self.cluster.connect(self.others[0].number).call(*words)
        self.reader.ask([("GET", "k")], replies.append)
        self.cluster.wait_ms(5)
        return replies == [b"1"]

    def overstate(self, kind, field):
        """The holder takes each answer for a grant of what it has asked for."""
        def tampers(node, member, link, frame):
            _, letter, header, key, body = split_frame(frame)
            if letter == kind:
                header[field] = 1000
                node.coordinator.receive_bytes(member, link, frame_of(kind, key, body, **header))
            return letter == kind

        self.cluster.canary.tampers = tampers


@contextmanager
def staged():
    with (patch.object(timers, "LEASE", timers.Timer(5000, 0)), patch.object(lengths, "SPARE_MS", 0),
          simulated("abc", 10, sloppy=False) as cluster):
        yield Scene(cluster)


@pytest.mark.parametrize("is_canary", [False, True])
@pytest.mark.parametrize("has_file", [True, False])
def test_a_restarted_node_waits_out_a_long_lease(has_file, is_canary):
    with staged() as scene:
        scene.hold("GET", "k")
        scene.isolate_holder()
        for machine in scene.others:
            if not has_file:
                del machine.files[FILE]
            wait_after_restart_ms(machine)
            if is_canary:
                grantor_of(machine).free_ms = machine.node.steady_ms() + SHORT_WAIT_MS
        scene.cluster.wait_ms(300)
        assert scene.is_stale_after("SET", "k", 2) == is_canary


@pytest.mark.parametrize("is_canary", [False, True])
def test_a_holder_relies_only_on_what_was_granted(is_canary):
    with staged() as scene, patch.object(LeaseLimit, "store"):         # no disk takes the higher limit
        if is_canary:
            scene.overstate("g", "timeout_ms")
        scene.hold("GET", "k")
        scene.isolate_holder()
        assert scene.is_stale_after("SET", "k", 2) == is_canary


@pytest.mark.parametrize(("is_granted", "is_canary"), [(True, False), (False, False), (False, True)])
def test_a_leader_relies_only_on_what_was_granted(is_granted, is_canary):
    with staged() as scene:
        for machine in scene.others:
            grantor_of(machine).limit.allows_long = is_granted          # or it has an older document
        if is_canary:
            scene.overstate("b", "deadline_ms")
        scene.hold("INCR", "k")
        scene.reader.call("INCR", "k")
        [leader] = [each for each in scene.holder.node.whole.logs.leaders.values() if each.holds_lease()]
        rivals = [machine.node.whole.logs.leaders[leader.log.group] for machine in scene.others]
        scene.isolate_holder()
        scene.cluster.connect(scene.others[0].number).ask([("INCR", "k")], lambda _: None)
        scene.cluster.wait_ms(420)
        assert leader.holds_lease() == (is_granted or is_canary)
        scene.cluster.wait_until(lambda: any(rival.term for rival in rivals))
        assert leader.holds_lease() == is_canary


def test_a_shorter_renewal_does_not_end_the_longer_lease():
    with staged() as scene:
        scene.hold("GET", "k")
        with patch.object(LeaseLimit, "grant", return_value=400):
            scene.await_renewal()
        scene.isolate_holder()
        assert not scene.is_stale_after("SET", "k", 2)


def test_a_flush_waits_out_a_long_lease():
    with staged() as scene:
        scene.hold("GET", "k")
        scene.isolate_holder()
        assert not scene.is_stale_after("FLUSHDB")


def test_a_node_that_has_lost_its_disk_waits_for_the_maximum():
    with staged() as scene:
        scene.hold("GET", "k")
        machine = scene.others[0]
        machine.wipe()
        machine.start()
        assert grantor_of(machine).free_ms - machine.node.steady_ms() == LONG_WAIT_MS


def test_a_busy_holder_promises_nothing_while_a_lease_runs_whose_length_has_shrunk():
    with staged() as scene, patch.object(timers, "LEASE", timers.LEASE):
        scene.hold("GET", "k")
        work = scene.holder.node.coordinator.roster.work
        timers.LEASE = timers.Timer(401, 0)
        for _ in range(60):
            scene.cluster.wait_ms(50)
            assert work.promise_after_ms >= grantor_of(scene.others[0]).left_ms()
        assert work.promise_after_ms == 401


def test_a_restarted_node_lets_no_move_end_while_a_forgotten_lease_may_run():
    with staged() as scene:
        scene.hold("GET", "k")
        wait_ms = wait_after_restart_ms(scene.others[0])
        repairer = scene.others[0].node.whole.repairer
        scene.cluster.wait_ms(wait_ms - 50)
        assert not repairer.knows(0, repairer.saved_epoch) & KNOWS
        scene.cluster.wait_ms(100)
        assert repairer.knows(0, repairer.saved_epoch) & KNOWS


def test_a_read_at_quorum_does_not_delay_the_local_writes_of_small_centres_for_long():
    with simulated("aabb", 70) as cluster:
        holder = cluster.replicas_of("k")[0]
        cluster.connect(holder).call("GET", "k")
        cluster.wait_ms(3000)
        client = cluster.connect((holder + 2) % 4)
        client.call("KV.CONSISTENCY", "WRITE", "LOCAL_QUORUM")
        client.call("SET", "k", "v")
        assert client.round_trips == 0
