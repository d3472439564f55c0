"""Faults of the product that showed only with distant data centres among other faults."""

from dataclasses import replace

import pytest

from cluster.placement.keys import stored_key
from cluster.quorum.levels import QUORUM
from cluster.versions.version import Version
from resp_kv.routing.execute.plain_writes import Flag, PlainWrite, PlainWriteJob
from tests.sim.costs.cluster import PATIENCE_MS, simulated
from tests.sim.costs.test_timers import errors_in, fail
from tests.sim.run import options_of_seed
from tests.sim.search import marks

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("dcs", ["abc", "aaabbb"])
def test_plain_writes_outlast_the_election_that_holds_them_back(dcs):
    with simulated(dcs, 300, jitter=0.3) as cluster:
        leader, *others = cluster.replicas_of("{t}")
        clients = [cluster.connect(node) for node in others]
        cluster.load([cluster.connect(leader)], lambda _: [("INCR", "{t}n")], 3000)
        cluster.machines[leader].crash(False)
        replies = cluster.load(clients, lambda _: [("SET", "{t}k", "v")], 1000)
        assert set(replies) == {b"OK"}


def test_a_read_at_level_all_does_not_fetch_on_for_a_term_that_a_move_has_ended(search):
    """It kept its key locked for all round trips of that fetch, which renewed the deadlines of the others."""
    search.reach(lambda seed: options_of_seed("growth", seed, is_distant=True),
                 marks("a move ends a fetch from all replicas"), 460113659)


def test_no_deputy_campaigns_against_a_leader_that_answers():
    with simulated("aaabbb", 300) as cluster:
        leader, deputy, *_ = cluster.replicas_of("k")
        cluster.load([cluster.connect(leader)], lambda _: [("INCR", "k")], 2000)
        node = cluster.machines[deputy].node
        [election] = [one.election for one in node.leaders if one.log.leader == leader]
        with cluster.counting() as traffic:
            node.deliver(node.coordinator.leases.grantor.fence.call_election, election.plan, election)
            cluster.wait_ms(100)
        assert traffic.frame_count(kinds="v") == 0


def candidates_for_incr(cluster, client):
    with cluster.counting() as traffic:
        client.call("INCR", "k")
    return {source for source, _, kind in traffic.frames if kind == "v"}


def test_a_neighbour_that_hears_later_of_the_leaders_death_is_no_candidate():
    with simulated("aaabbb", 300) as cluster:
        leader, successor, *_ = cluster.replicas_of("k")
        client = cluster.connect(successor)
        cluster.load([cluster.connect(leader)], lambda _: [("INCR", "k")], 2000)
        cluster.machines[leader].crash(False)
        cluster.network.close(cluster.network.links[successor][leader])
        assert candidates_for_incr(cluster, client) == {successor}


def test_a_command_that_outwaits_a_campaign_begins_no_second_one():
    with simulated("abc", 300) as cluster:
        first, _, last = cluster.replicas_of("k")
        node = cluster.machines[first].node
        node.coordinator.leases.grantor.free_ms = node.steady_ms() + 2500
        assert candidates_for_incr(cluster, cluster.connect(last)) == {first}


def test_plain_writes_that_go_on_in_the_log_share_their_reads():
    """Every second one yields to the one before it, and so has to know whether that has a missed range."""
    with simulated("abc", 300, lease_reads=False) as cluster:
        leader = cluster.replicas_of("k")[0]
        cluster.connect(leader).call("INCR", "k")
        node, errors = cluster.machines[leader].node, []
        for number in range(20):
            write = PlainWrite(0, node.clock.last + number, 2, 1 if number % 2 else 2 ** 64 - 1, 0)
            job = PlainWriteJob(node.router.node, stored_key(0, b"k"), b"v", write, QUORUM, 2000)
            node.deliver(node.router.run, job, lambda _, error: errors.append(error))
        cluster.wait_ms(5 * 300)
        assert errors == [None] * 20


@pytest.mark.parametrize("fault", ["kill", "freeze"])
def test_sets_of_a_busy_key_outlast_their_coordinator(fault):
    with simulated("aaabbb", 300, jitter=0.3, break_ms=(3000, 3500), offset_ms=100) as cluster:
        leader, *others = cluster.replicas_of("k")
        clients = [cluster.connect(node) for node in others * 3]
        cluster.loop.call_later(3000, fail, cluster, leader, fault)
        replies = cluster.load(clients, lambda client: [
            ("APPEND" if client in clients[:2] else "SET", "k", "v")], 5000)
        assert errors_in(replies) == []


@pytest.mark.parametrize("dcs, is_seen, is_decided, value", [
    ("abc", True, True, b"setappended"), ("abc", False, True, b"again"),
    ("aaa", True, True, b"setappended"), ("aaa", False, False, b"set")])
def test_an_old_write_in_doubt_takes_effect_once(dcs, is_seen, is_decided, value):
    with simulated(dcs, 70) as cluster:
        leader, other, _ = cluster.replicas_of("k")
        node, client, errors = cluster.machines[leader].node, cluster.connect(other), []
        stored = Version(stored_key(0, b"k"), node.clock.stamp(), 0xABCD << 32 | 2, value=b"set")
        for machine in cluster.machines:   # no writer says that it has succeeded
            machine.node.deliver(machine.node.replica.apply_all, [stored])
        cluster.wait_ms(7000)
        if is_seen:
            client.call("APPEND", "k", "appended")
        write = PlainWrite(Flag.IN_DOUBT, stored.hlc, stored.actor, 2 ** 64 - 1, 0)
        job = PlainWriteJob(node.router.node, stored.key, b"again", write, QUORUM, 2000)
        node.deliver(node.router.run, job, lambda _, error: errors.append(error))
        cluster.wait_until(lambda: errors)
        assert (errors == [None], client.call("GET", "k")) == (is_decided, value)


def test_a_client_is_told_of_a_write_from_before_it_tracked_that_a_later_leader_commits(search):
    search.reach(lambda seed: replace(options_of_seed("distant", seed), markers=True),
                 marks("a recovered write is reported to tracking clients"), 866000059)


def test_a_replica_that_has_turned_a_set_down_does_not_count_when_it_is_asked_again():
    """The earlier SET has the later stamp. Its node holds the read lease, and is then cut off."""
    dcs = "aaabb"
    with simulated(dcs, 70, break_ms=(PATIENCE_MS, PATIENCE_MS)) as cluster:
        holder = next(node for node in cluster.replicas_of("k") if dcs[node] == "a")
        near, far = cluster.connect(holder), cluster.connect(dcs.index("b"))
        cluster.load([near], lambda _: [("SET", "k", "first", "GET")], 2000, pause_ms=100)
        cluster.machines[holder].offset_ms += 200
        near.call("SET", "k", "earlier")
        outward = [(holder, node) for node in range(len(dcs)) if node != holder]
        cluster.network.block(outward + [pair[::-1] for pair in outward], 1)
        assert far.call("SET", "k", "later") == b"OK"
        assert far.call("GET", "k") == b"later"
