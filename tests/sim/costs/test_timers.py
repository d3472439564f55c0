"""Distance alone causes no election and no error, and a failed or slow node is still replaced."""

import pytest

from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated
from tests.sizes import long

pytestmark = pytest.mark.slow

CHASING = """local key = KEYS[1]
for _ = 1, 6 do key = redis.call('GET', key) end
return redis.call('INCR', key)"""


def total(cluster, name):
    return sum(machine.node.coordinator.stats()[name] for machine in cluster.machines)


def elections(cluster):
    return total(cluster, "commit_log_elections")


def errors_in(replies):
    return [str(reply) for reply in replies if isinstance(reply, ReplyError)]


@pytest.mark.parametrize("round_trip_ms, jitter", [long(200, 0.1), (300, 0.3)])
def test_plain_writes_do_not_depose_a_distant_leader(round_trip_ms, jitter):
    with simulated("aaabbb", round_trip_ms, jitter=jitter) as cluster:
        clients = [cluster.connect(node % 6) for node in range(12)]
        clients[0].call("INCR", "{t}first")
        replies = cluster.load(clients, lambda client: [
            ("INCR", f"{{t}}{client.number}") if client in clients[:6] else
            ("SET", f"{{t}}{client.number}", "v")], 12_000, pause_ms=50)
        assert (errors_in(replies), elections(cluster), total(cluster, "slow_members")) == ([], 1, 0)
        assert len(replies) > 60


def session(tag):
    """Return pipelines of all kinds on keys of one slot, each with its last reply."""
    def key(name):
        return f"{{{tag}}}{name}"

    many = [b"%0100d" % number for number in range(300)]
    return [
        ([("EVAL", "return redis.call('INCR', KEYS[1])", 1, key("n"))], 1),
        ([("SET", key(step), key(step + 1)) for step in range(6)], b"OK"),
        ([("EVAL", CHASING, 1, key(0))], 1),
        ([("WATCH", key("n")), ("MULTI",), ("INCR", key("n")), ("EXEC",)], [2]),
        ([("WAIT", 2, 0)], lambda count: count >= 2),
        ([("SADD", key("set"), *many)], 300),
        ([("RENAME", key("set"), key("other")), ("SCARD", key("other"))], 300),
        ([("BLMOVE", key("list"), key("to"), "LEFT", "LEFT", 0.1)], None),
        ([("RPUSH", key("list"), "e"), ("BLPOP", key("list"), 0.1)], [key("list").encode(), b"e"]),
        ([("XADD", key("x"), "1-1", "f", "v"), ("XREAD", "BLOCK", 100, "STREAMS", key("x"), 0)], bool),
        ([("SCAN", 0, "MATCH", key("n"), "COUNT", 10_000)], [b"0", [key("n").encode()]]),
        ([("ACL", "SETUSER", tag, "on")], b"OK"),
        ([("DEL", key("n"), key("other"), key("x"), key(6))], 4),
    ]


def run_sessions(cluster, clients):
    """Let all clients run their sessions side by side, and return the wrong replies."""
    def go_on(client, steps):
        def take(reply):
            if errors_in([reply]) or not (expected(reply) if callable(expected) else reply == expected):
                wrong.append((client.number, commands[-1][:2], reply))
            go_on(client, steps[1:])

        if steps:
            commands, expected = steps[0]
            client.ask(commands, take)
        else:
            ended.append(client)

    wrong, ended = [], []
    for client in clients:
        go_on(client, session(f"c{client.number}"))
    cluster.loop.run(cluster.loop.now_ms + 200_000, lambda: len(ended) == len(clients))
    assert len(ended) == len(clients)
    return wrong


@pytest.mark.parametrize("dcs", ["abc", "aaabbb", long("aaabbbccc")])
def test_no_command_fails_for_distance(dcs):
    with simulated(dcs, 300, jitter=0.3) as cluster:
        nodes = 0, len(dcs) // 2, len(dcs) - 1
        clients = [cluster.connect(node, database) for node in nodes for database in (0, 1)]
        assert run_sessions(cluster, clients) == []


def test_the_first_script_of_a_partition_needs_one_attempt():
    with simulated("aaabbbccc", 300, jitter=0.3) as cluster:
        leader = cluster.replicas_of("{t}")[0]
        client = cluster.connect((leader + 3) % 9)
        client.pipeline(*[("SET", f"{{t}}{step}", f"{{t}}{step + 1}") for step in range(6)])
        assert (client.call("EVAL", CHASING, 1, "{t}0"), total(cluster, "timeouts")) == (1, 0)


@pytest.mark.parametrize("dcs, round_trip_ms", [("abc", 120), ("abcab", 300)])
def test_distant_replicas_elect_leaders_after_all_have_lost_power(dcs, round_trip_ms):
    """All of them campaign then, and each election needs the answers of all."""
    with simulated(dcs, round_trip_ms, jitter=0.1) as cluster:
        cluster.connect(0).call("INCR", "k")
        cluster.wait_ms(2000)
        for machine in cluster.machines:
            machine.crash(True)
        for machine in cluster.machines:
            machine.start()
        cluster.wait_until(lambda: total(cluster, "commit_logs_without_vote"))
        cluster.wait_ms(8000)
        assert total(cluster, "commit_logs_without_vote") == 0
        assert cluster.connect(0).call("INCR", "k") == 2


def fail(cluster, node, fault):
    if fault == "kill":
        cluster.machines[node].crash(False)
    elif fault == "freeze":
        cluster.machines[node].pause(60_000)
    else:
        others = [other for other in range(len(cluster.machines)) if other != node]
        cluster.network.block([pair for other in others for pair in ((node, other), (other, node))], 1)


def failover_ms(dcs, round_trip_ms, fault, database, command):
    """Return how long the first command takes after the leader of its key has failed."""
    with simulated(dcs, round_trip_ms, break_ms=(3000, 3500)) as cluster:
        leader, *_, last = cluster.replicas_of("k", database)
        client = cluster.connect(last, database)
        cluster.load([client], lambda _: [("INCR", "k")], 500, pause_ms=50)
        fail(cluster, leader, fault)
        client.call(*command)
        return client.took_ms


@pytest.mark.sampled
@pytest.mark.parametrize("fault", ["kill", "freeze", "cut"])
@pytest.mark.parametrize("database, command", [(1, ("INCR", "k")), (0, ("SET", "k", 1))])
def test_near_zones_fail_over_within_a_second_and_distant_ones_without_an_error(fault, database, command):
    assert failover_ms("abc", 2, fault, database, command) < 1000
    assert failover_ms("abc", 200, fault, database, command) < 4000


@pytest.mark.parametrize("dcs, round_trip_ms", [("abc", 2), ("abc", 200), ("aaabbb", 70), ("a" * 8, 0)])
def test_a_leader_that_turns_slow_is_replaced_and_gets_no_more_time(dcs, round_trip_ms):
    with simulated(dcs, round_trip_ms, replication=3, jitter=0.2) as cluster:
        leader, other, _ = cluster.replicas_of("k")
        for stall in range(11):
            cluster.loop.call_later(1000 * stall, cluster.machines[leader].pause, 900)
        cluster.load([cluster.connect(other)], lambda _: [("INCR", "k")], 10_000, pause_ms=100)
        node = cluster.machines[other].node
        assert node.whole.standings.slow == 1 << leader
        assert node.timers.distance_ms(leader) <= 1.3 * round_trip_ms


def test_an_idle_cluster_learns_a_new_distance():
    with simulated("aabb", 20, jitter=0.2) as cluster:
        node = cluster.machines[0].node
        for round_trip_ms in 200, 70:
            cluster.options.distance_ms = round_trip_ms / 2
            cluster.wait_ms(7000)
            _, near, *distant = [row.round_trip_ms for row in node.whole.membership.members_table()]
            assert near <= 1 and all(round_trip_ms <= ms <= 1.25 * round_trip_ms for ms in distant)


def test_a_question_that_was_lost_with_its_connection_does_not_depose_a_distant_leader_later():
    with simulated("aaabbbccc", 300, break_ms=(1000, 1000)) as cluster:
        leader, _, *others = cluster.replicas_of("n")
        node = next(other for other in others if other // 3 != leader // 3)
        client, pairs = cluster.connect(node), [(node, leader), (leader, node)]
        assert client.call("INCR", "n") == 1
        cluster.wait_ms(1000)              # a follower with an unfinished entry would campaign
        cluster.network.block(pairs, 1)
        cluster.machines[node].node.coordinator.remote.suspect(leader, 0)
        cluster.wait_ms(1500)
        cluster.network.block(pairs, -1)
        cluster.wait_ms(2000)
        assert (client.call("INCR", "n"), elections(cluster)) == (2, 1)


def test_followers_stay_bound_to_a_new_leader_while_it_recovers_and_its_first_command_reads():
    """Otherwise some of them would vote for a rival that the leader itself turns away."""
    with simulated("aaabbbccc", 300, jitter=0.1) as cluster:
        first, *others = cluster.replicas_of("{t}n")
        cluster.connect(first).call("INCR", "{t}n")
        cluster.connect(first).ask([("INCR", "{t}n")], lambda _: None)
        cluster.wait_ms(200)
        cluster.machines[first].crash(False)
        nodes = [cluster.machines[other].node for other in others]
        logs = [next(leader.log for leader in node.coordinator.logs.leaders.values() if leader.log.accepted)
                for node in nodes]
        old_term, replies, unbound = logs[0].accepted, [], set()
        cluster.connect(others[0]).ask([("INCR", "{t}other")], replies.append)
        while not replies:
            cluster.wait_ms(10)
            unbound |= {node.coordinator.roster.me for node, log in zip(nodes, logs, strict=True)
                        if log.accepted > old_term and log.leader >= 0 and log.lease_holder() < 0}
        assert (replies, unbound) == ([1], set())
