"""A script that finds thousands of keys runs at most twice, and needs a frame for each thousand of them."""

from contextlib import contextmanager
from dataclasses import replace

import pytest

from cluster.bus.wire import NOTHING, frame_of
from cluster.placement.keys import stored_key
from cluster.versions.version import Version
from tests.sim.costs.cluster import simulated
from tests.sim.run import failure_of, options_of_seed
from tests.sim.search import reaching
from tests.sizes import long

pytestmark = pytest.mark.slow

SPREAD, WHOLE = 0, 1
JOBS = 500                     # of three keys each, two of which do not exist
FILL = """for id = 1, ARGV[1] do
  redis.call('HSET', '{q}' .. id, 'name', 'mail')
  redis.call('RPUSH', KEYS[1], id)
end"""
DRAIN = """local removed = 0
for _, id in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do
  local job = '{q}' .. id
  if redis.call('EXISTS', job .. ':lock') == 0 and redis.call('HGET', job, 'name') then
    removed = removed + redis.call('DEL', job, job .. ':logs')
  end
end
redis.call('DEL', KEYS[1])
return removed"""
DRAINING = ("EVAL", DRAIN, 1, "{q}wait")
WALK = """local steps, key = 0, KEYS[1]
while key do steps, key = steps + 1, redis.call('GETDEL', key) end
return steps"""


@contextmanager
def queue_in(database, dcs="aaa", round_trip_ms=0, rank=1, jobs=JOBS, **changes):
    """Yield a cluster with waiting jobs, and a client at the replica of this rank. The first one leads."""
    with simulated(dcs, round_trip_ms, **changes) as cluster:
        client = cluster.connect(cluster.replicas_of("q", database)[rank], database)
        client.call("EVAL", FILL, 1, "{q}wait", jobs)
        cluster.wait_ms(500)
        yield cluster, client


def measure(cluster, client, *commands):
    """Return the last reply, the runs of all attempts, and the most READ frames that one node has got."""
    def has_reply():
        for machine in cluster.machines:
            if machine.node is not None:
                executions.update(machine.node.whole.locks.running)
        return replies

    replies, executions = [], set()
    with cluster.counting() as traffic:
        client.ask(commands, replies.append)
        cluster.wait_until(has_reply)
    reads = max(traffic.frame_count(kinds="R", target=machine.number) for machine in cluster.machines)
    return replies[0], sum(execution.runs for execution in executions), reads


def machines_of(cluster, database):
    return [cluster.machines[number] for number in cluster.replicas_of("q", database)]


def restart_all(cluster):
    """Afterwards a lease covers only the keys that have been read, since each start is a gap."""
    for machine in cluster.machines:
        machine.crash(False)
        machine.start()
    cluster.wait_ms(3000)


def store_at(cluster, machines, database, keys):
    """Give strings to some replicas only, as a write does that the others have missed."""
    clock, actor = machines[0].node.coordinator.clock, machines[0].node.coordinator.roster.actor
    versions = [Version(stored_key(cluster.databases[database], key.encode()), clock.last + 1, actor,
                        value=b"held") for key in keys]
    for machine in machines:
        machine.node.deliver(machine.node.coordinator.replica.apply_all, versions)


@pytest.mark.sampled
@pytest.mark.parametrize("rank", [0, 1], ids=["at the leader", "forwarded"])
@pytest.mark.parametrize("database", [SPREAD, WHOLE])
@pytest.mark.parametrize("lease", ["held", "off", "after a restart"])
def test_a_queue_is_drained_in_two_runs_and_a_few_frames(lease, database, rank):
    with queue_in(database, rank=rank, lease_reads=lease != "off") as (cluster, client):
        if lease == "after a restart":
            restart_all(cluster)
            client = cluster.connect(client.machine.number, database)
        removed, runs, reads = measure(cluster, client, DRAINING)
        assert (removed, runs) == (JOBS, 1 if lease == "held" else 2) and reads <= 6
        assert client.call("EXISTS", "{q}wait", "{q}1", f"{{q}}{JOBS}") == 0


@pytest.mark.parametrize(("dcs", "has_lost_follower", "changes"), [
    ("aaa", True, {}), ("aaaaa", True, {}), ("aaa", False, {"cold_disks": True, "seal_chance": 0.3})])
def test_a_dead_follower_or_a_cold_disk_changes_nothing(dcs, has_lost_follower, changes):
    with queue_in(WHOLE, dcs, lease_reads=False, **changes) as (cluster, client):
        if has_lost_follower:
            machines_of(cluster, WHOLE)[2].crash(False)
        removed, runs, reads = measure(cluster, client, DRAINING)
        assert (removed, runs) == (JOBS, 2) and reads <= 6


@pytest.mark.parametrize("rank", [1, 2])
def test_a_follower_may_freeze_before_it_compares(rank):
    with queue_in(WHOLE, rank=0, lease_reads=False) as (cluster, client):
        machines_of(cluster, WHOLE)[rank].pause(60_000)
        removed, runs, reads = measure(cluster, client, DRAINING)
        assert (removed, runs) == (JOBS, 2) and reads <= 6


def test_a_lease_that_covers_some_keys_may_end_during_the_first_run():
    with queue_in(WHOLE) as (cluster, _):
        restart_all(cluster)
        leader = machines_of(cluster, WHOLE)[0].node
        client = cluster.connect(cluster.replicas_of("q", WHOLE)[0], WHOLE)
        for _ in range(3):
            client.call("EXISTS", *[f"{{q}}{number}" for number in range(1, JOBS + 1)])
            cluster.wait_ms(150)
        replies, leased = [], leader.coordinator.stats()["lease_reads"]
        client.ask([DRAINING], replies.append)
        cluster.wait_until(lambda: any(execution.runs for execution in leader.whole.locks.running))
        [execution] = leader.whole.locks.running
        assert leader.coordinator.stats()["lease_reads"] >= leased + JOBS // 2
        leader.coordinator.leases.holder.give_back()
        cluster.wait_until(lambda: replies)
        assert (replies, execution.runs) == ([JOBS], 2)


def test_other_clients_may_use_its_keys():
    with queue_in(WHOLE, "abc", 20, lease_reads=False) as (cluster, client):
        others = [cluster.connect(number % 3, WHOLE) for number in range(9)]
        replies, executions, locks = [], set(), machines_of(cluster, WHOLE)[0].node.whole.locks

        def update_job(other):
            executions.update(execution for execution in locks.running if len(execution.keys) > JOBS)
            return [("HINCRBY", f"{{q}}{other.number}", "tries", 1)]

        cluster.loop.call_later(200, client.ask, [DRAINING], replies.append)
        counts = cluster.load(others, update_job, 1500)
        assert replies == [JOBS] and counts.count(1) == 2 * len(others)
        assert [execution.runs for execution in executions] == [2]


def test_each_key_may_name_the_next():
    with queue_in(SPREAD, jobs=1, lease_reads=False) as (cluster, client):
        client.call("MSET", *[f"{{q}}link{number}" for step in range(999) for number in (step, step + 1)])
        cluster.wait_ms(500)
        steps, runs, reads = measure(cluster, client, ("EVAL", WALK, 1, "{q}link0"))
        assert (steps, runs) == (1000, 2) and reads <= 6


@pytest.mark.parametrize("is_cold", [False, True])
def test_sort_finds_its_weights_in_a_few_runs(is_cold):
    with queue_in(WHOLE, lease_reads=False, cold_disks=is_cold, seal_chance=0.3) as (cluster, client):
        names, runs, reads = measure(cluster, client, ("SORT", "{q}wait", "BY", "{q}*", "GET", "{q}*->name"))
        assert names == [b"mail"] * JOBS and runs <= 4 and reads <= 6


def test_a_transaction_that_names_many_keys_needs_a_few_frames():
    with queue_in(WHOLE, lease_reads=False) as (cluster, client):
        commands = [("HINCRBY", f"{{q}}{number}", "tries", 1) for number in range(1, JOBS + 1)]
        replies, runs, reads = measure(cluster, client, ("MULTI",), *commands, ("EXEC",))
        assert replies == [1] * JOBS and runs <= 2 and reads <= 6


@pytest.mark.parametrize("database", [SPREAD, WHOLE])
def test_only_the_keys_that_the_leader_has_missed_are_read_one_by_one(database):
    with queue_in(database, lease_reads=False) as (cluster, client):
        store_at(cluster, machines_of(cluster, database)[1:], database,
                 [f"{{q}}{number}:lock" for number in range(1, 11)])
        removed, runs, reads = measure(cluster, client, DRAINING)
        assert (removed, runs) == (JOBS - 10, 2) and 10 <= reads <= 10 + 6
        assert client.call("EXISTS", *[f"{{q}}{number}" for number in range(1, 21)]) == 10


def test_a_plain_set_after_the_comparison_is_seen_without_a_third_run():
    with queue_in(SPREAD, "abc", 100, rank=0, lease_reads=False) as (cluster, client):
        replies, locks = [], client.machine.node.whole.locks
        client.ask([DRAINING], replies.append)
        cluster.wait_until(lambda: any(len(execution.keys) > JOBS for execution in locks.running))
        [execution] = locks.running
        cluster.wait_ms(75)
        store_at(cluster, cluster.machines, SPREAD, ["{q}7:lock"])
        cluster.wait_until(lambda: replies)
        assert (replies, execution.runs) == ([JOBS - 1], 2)


def test_reading_may_outlast_all_time_outs(monkeypatch):
    """Thirty round trips of 300 ms stand for the time that millions of keys take."""
    monkeypatch.setattr("cluster.atomic.bulk_reader.COMPARED_KEYS_MAX", 3 * JOBS // 30)
    monkeypatch.setattr("cluster.atomic.bulk_reader.COMPARISONS_MAX", 1)
    with queue_in(WHOLE, "abc", 300, lease_reads=False) as (cluster, client):
        waiter, lengths = cluster.connect(cluster.replicas_of("q", WHOLE)[2], WHOLE), []
        cluster.loop.call_later(1000, waiter.ask, [("RPUSH", "{q}wait", "new")], lengths.append)
        removed, runs, reads = measure(cluster, client, DRAINING)
        cluster.wait_until(lambda: lengths)
        assert (removed, lengths) == (JOBS, [1]) and runs <= 2 + 1 and reads >= 30


def test_replicas_that_do_not_compare_are_read_one_by_one(monkeypatch):
    class PlainAnswer:
        def __init__(self, grantor, replica, member, link, question, body):
            self.answer = link, frame_of("V", request=question["request"], since=question["since"],
                                         status=NOTHING)
            self.env = next(machine.node.coordinator.env for machine in cluster.machines
                            if machine.node.coordinator.leases.grantor is grantor)

        def begin(self):
            self.env.answer_to(*self.answer)

    with queue_in(WHOLE, "abc", 200, lease_reads=False) as (cluster, client):
        monkeypatch.setattr("cluster.requests.answers.ComparisonAnswer", PlainAnswer)
        monkeypatch.setattr("cluster.atomic.bulk_reader.READS_MAX", 50)
        removed, runs, reads = measure(cluster, client, DRAINING)
        assert (removed, runs) == (JOBS, 2) and reads >= 3 * JOBS // 2


@pytest.mark.parametrize("scenario", ["whole", long("transactions")])
def test_histories_stay_right_if_every_read_of_a_leader_is_a_comparison(scenario, monkeypatch):
    monkeypatch.setattr("cluster.atomic.bulk_reader.KEYS_MIN", 1)
    with reaching("a comparison ends"):
        assert not failure_of(replace(options_of_seed(scenario, 1), lease_reads=False))
