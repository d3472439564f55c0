"""With `appendfsync always`, a write waits for one sync, and a power cut after its reply takes nothing."""

from statistics import median
from unittest.mock import patch

import pytest

from tests.sim.costs.cluster import simulated

SYNC_MS = 40
WRITES = {"SET": ("SET", "k", "v"), "INCR": ("INCR", "n"), "HSET": ("HSET", "h", "f", "x" * 3000)}


def slow_down(machines, sync_ms):
    for machine in machines:
        machine.sync_ms = sync_ms


def usual_ms(client, command):
    """The first commands elect a leader, and a few meet the sync of each second."""
    times_ms = []
    for _ in range(9):
        client.call(*command)
        times_ms.append(client.took_ms)
    return median(times_ms[2:])


def leader_of(cluster, key, database=0):
    return next(machine for machine in cluster.machines
                if getattr(machine.node.whole.logs.leaders.get(2 * cluster.partition_of(key, database)),
                           "term", 0))


@pytest.mark.parametrize("centres", ["aaa", "aaaaa"])
def test_a_write_waits_for_one_sync_at_any_node(centres):
    with simulated(centres, always=True) as cluster:
        slow_down(cluster.machines, SYNC_MS)
        for node in range(3):
            for database in (0, 1):
                client = cluster.connect(node, database)
                for name, command in WRITES.items():
                    assert SYNC_MS <= usual_ms(client, command) < 1.3 * SYNC_MS, (node, database, name)


def test_at_the_older_cluster_version_the_leader_syncs_first():
    with simulated("aaa", always=True, first_version=5) as cluster:
        cluster.upgrade.ask_once = lambda: None
        slow_down(cluster.machines, SYNC_MS)
        assert usual_ms(cluster.connect(0), WRITES["INCR"]) >= 2 * SYNC_MS


def test_a_slow_disk_at_the_leader_holds_nobody_up():
    with simulated("aaa", always=True) as cluster:
        slow_down(cluster.machines, 1)
        client = cluster.connect(0)
        client.call("INCR", "n")
        leader = leader_of(cluster, "n")
        leader.sync_ms = 150
        assert usual_ms(client, WRITES["INCR"]) < 15 and leader_of(cluster, "n") is leader


def test_the_logs_are_emptied_once_their_data_is_synced():
    with simulated("aaa", always=True) as cluster:
        client = cluster.connect(0)
        client.call("INCR", "n")
        client.call("INCR", "n")
        logs = [machine.node.whole.logs for machine in cluster.machines]
        assert leader_of(cluster, "n").node.whole.logs.stats()["commit_log_entries"]
        cluster.wait_ms(900)
        assert [one.stats()["commit_log_entries"] for one in logs] == [0, 0, 0]
        assert sum(one.elections for one in logs) == 1


def cut_power_after_a_reply(cluster, late):
    """Return the two machines that start again. None of the three has synced the key's data."""
    slow_down(cluster.machines, SYNC_MS)
    client = cluster.connect(0)
    client.call("INCR", "{k}elect")
    cluster.wait_ms(500)
    assert client.call("SET", "{k}lock", "mine", "NX") == b"OK"
    for machine in cluster.machines:
        with patch.object(machine.random, "choice", lambda _: "nothing"):
            machine.crash(True)
    returning = [machine for machine in cluster.machines if machine.number != late]
    for machine in returning:
        machine.start()
    assert any(machine.node.replica.unapplied for machine in returning)
    return returning


@pytest.mark.parametrize("late", range(3))
@pytest.mark.parametrize("read, found", [(("GET", "{k}lock"), b"mine"), (("EXISTS", "{k}lock"), 1)])
def test_after_a_power_cut_any_majority_shows_a_write_whose_data_was_not_synced(late, read, found):
    with simulated("aaa", always=True) as cluster:
        returning = cut_power_after_a_reply(cluster, late)
        cluster.wait_until(lambda: all(machine.node.clock.agreed for machine in returning))
        assert cluster.connect(returning[0].number).call(*read) == found


def test_without_the_guard_a_read_would_miss_it():
    with simulated("aaa", always=True) as cluster:
        returning = cut_power_after_a_reply(cluster, 2)
        for machine in returning:
            machine.node.replica.unapplied = None
        cluster.wait_until(lambda: all(machine.node.clock.agreed for machine in returning))
        assert cluster.connect(0).call("GET", "{k}lock") is None


def test_a_vote_that_leaves_before_its_sync_is_caught():
    with pytest.raises(AssertionError, match="before its promise is synced"), simulated(
            "aaa", always=True, canary="eager-voter") as cluster:
        cluster.connect(0).call("INCR", "n")


@pytest.mark.parametrize("database", [0, 1])
def test_a_power_cut_of_all_nodes_loses_no_element_that_a_blocked_client_has_not_got(database):
    """The leader's disk is the last to sync, so only the followers can know whom the pop was for."""
    with simulated("aaa", always=True) as cluster:
        slow_down(cluster.machines, 1)
        cluster.connect(0, database).call("RPUSH", "queue", "job")
        cluster.connect(0, database).call("INCR", "{queue}elect")
        leader = leader_of(cluster, "queue", database)
        cluster.wait_ms(20)
        leader.sync_ms, replies = SYNC_MS, []
        cluster.connect(leader.number, database).ask([("BLPOP", "queue", 0)], replies.append)
        cluster.wait_ms(SYNC_MS // 5)
        assert not replies
        for machine in cluster.machines:
            with patch.object(machine.random, "choice", lambda _: "nothing"):
                machine.crash(True)
        for machine in cluster.machines:
            machine.start()
        cluster.wait_ms(8000)
        assert cluster.connect(0, database).call("LRANGE", "queue", 0, -1) == [b"job"]
