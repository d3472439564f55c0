"""Syncs of up to half a second only make writes slower, and one slow disk does not even do that."""

from collections import defaultdict

import pytest

from cluster.timing import timers
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated
from tests.sim.costs.test_syncs import leader_of, slow_down

SLOW_MS, PAUSE_MS = 500, 70
WRITES = {
    "SET": [("SET", "hot", 1)], "INCR": [("INCR", "hot")],
    "script": [("EVAL", "return redis.call('incr', KEYS[1])", 1, "n")],
    "MULTI": [("MULTI",), ("INCR", "a"), ("INCR", "b"), ("EXEC",)], "pinned SET": [("SET", "a", 1)],
    "push": [("LPUSH", "q", 1)], "pop": [("BLPOP", "q", 1)]}
READS = {"changed": [("GET", "hot")], "unchanged": [("GET", "cold")]}


def elections(cluster):
    return sum(machine.node.whole.logs.elections for machine in cluster.machines)


class Load:
    """A client for each kind of commands, in both databases of the first three nodes. All begin together."""

    def __init__(self, cluster, kinds):
        self.cluster = cluster
        self.clients = {cluster.connect(node, database): (name, commands) for name, commands in kinds.items()
                        for node in range(3) for database in (0, 1)}

    def run(self, duration_ms):
        """Return the longest time of each kind. No command may fail."""
        def commands_of(client):
            sent_ms[client] = loop.now_ms
            return self.clients[client][1]

        def note(client, then, reply):
            name = self.clients[client][0]
            longest_ms[name] = max(longest_ms[name], loop.now_ms - sent_ms[client])
            then(reply)

        loop, sent_ms, longest_ms = self.cluster.loop, {}, defaultdict(int)
        for client in self.clients:
            client.ask = lambda commands, then, client=client: type(client).ask(
                client, commands, lambda reply: note(client, then, reply))
        replies = self.cluster.load(list(self.clients), commands_of, duration_ms, PAUSE_MS)
        assert not [reply for reply in replies if isinstance(reply, ReplyError)]
        return longest_ms


@pytest.mark.slow
@pytest.mark.parametrize("centres, version", [("aaa", 6), ("aaaaa", 6), ("aaa", 5)])
def test_when_all_disks_turn_slow_no_command_fails_and_no_election_begins(centres, version):
    with simulated(centres, always=True, first_version=version) as cluster:
        cluster.upgrade.ask_once = lambda: None
        load = Load(cluster, WRITES | READS)
        load.run(300)
        before = elections(cluster)
        slow_down(cluster.machines, SLOW_MS)
        load.run(1)                        # these reads share batches with writes, since no sync was slow yet
        longest_ms = load.run(2000)
        assert elections(cluster) == before
        assert version == 5 or longest_ms["unchanged"] < SLOW_MS / 10


@pytest.mark.parametrize("centres", ["aaa", "aaaaa"])
def test_the_first_commands_of_a_partition_elect_one_leader(centres):
    with simulated(centres, always=True) as cluster:
        slow_down(cluster.machines, SLOW_MS)
        Load(cluster, {name: WRITES[name] for name in ("SET", "INCR")}).run(1)
        assert elections(cluster) == 2


@pytest.mark.slow
@pytest.mark.parametrize("centres, slow", [("aaa", 0), ("aaa", 1), ("aaa", 2), ("aaaaa", 2)])
def test_no_command_waits_for_a_single_slow_disk(centres, slow):
    """Each node shares the read leases, so every write has to reach the slow one."""
    with simulated(centres, always=True, sharing=True) as cluster:
        slow_down(cluster.machines, 1)
        load = Load(cluster, {name: WRITES[name] for name in ("SET", "INCR", "script", "MULTI")} | READS)
        load.run(500)
        before = elections(cluster)
        cluster.machines[slow].sync_ms = SLOW_MS
        load.run(100)
        assert max(load.run(1000).values()) < SLOW_MS / 2
        assert elections(cluster) == before


def test_a_candidate_with_a_slow_disk_leads_by_the_votes_of_the_others():
    with simulated("aaa", always=True) as cluster:
        slow_down(cluster.machines, 1)
        candidate = cluster.machines[cluster.replicas_of("n")[0]]
        candidate.sync_ms = SLOW_MS
        client = cluster.connect(candidate.number)
        client.call("SET", "other", 1)
        cluster.wait_ms(2 * SLOW_MS)
        assert client.call("INCR", "n") == 1 and client.took_ms < SLOW_MS / 10
        assert leader_of(cluster, "n") is candidate


def test_timers_are_short_again_when_the_disk_is_quick_or_its_node_is_frozen():
    with simulated("aaa", always=True) as cluster:
        def are_short():
            return [lengths.of(timers.SILENT, member) == timers.SILENT.near_ms for member in (1, 2)]

        lengths, client = cluster.machines[0].node.timers, cluster.connect(0)
        slow_down(cluster.machines[1:], SLOW_MS)
        client.call("SET", "k", 1)
        assert are_short() == [False, False]
        cluster.machines[1].sync_ms, cluster.machines[2].paused = 1, True
        client.call("SET", "k", 2)
        cluster.wait_ms(5000)
        assert are_short() == [True, True]


def test_a_short_time_out_does_not_grow():
    with simulated("aaa", always=True) as cluster:
        slow_down(cluster.machines, SLOW_MS)
        client = cluster.connect(0)
        client.call("SET", "k", 1)
        client.call("KV.CONSISTENCY", "TIMEOUT", 100)
        with pytest.raises(ReplyError, match="TIMEOUT"):
            client.call("SET", "k", 2)
        assert client.took_ms < SLOW_MS


def test_a_follower_whose_sync_hangs_keeps_its_links_and_answers_later():
    with simulated("aaa", always=True) as cluster:
        client = cluster.connect(0)
        client.call("INCR", "n")
        follower = next(machine for machine in cluster.machines if machine is not leader_of(cluster, "n"))
        cluster.wait_ms(SLOW_MS)
        follower.sync_ms = SLOW_MS
        client.call("INCR", "n")
        cluster.wait_ms(SLOW_MS / 10)
        frames = follower.node.whole.logs.waiting_frames.frames
        follower.node.coordinator.commits.sync_failed("it hangs", only_hangs=True)
        assert frames
        cluster.wait_until(lambda: not frames)
