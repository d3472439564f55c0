"""The time that a command takes is no reason to run it again (cluster/atomic/long_command.py).

Each run of these scripts takes seconds, in which their node only signals that it is busy. A script runs once
under the read lease. Without that it runs twice, because the first run only names its keys.
"""

from contextlib import contextmanager
from functools import partial

import pytest

from resp_kv.commands.table import COMMANDS
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import CountedNode, SimulatedCluster
from tests.sim.costs.test_long_scripts import DRAIN, SPREAD, WHOLE, machines_of, queue_in
from tests.sim.failover.canaries import Honest
from tests.sim.failover.world import SIGNAL_MS, BusyNode

pytestmark = pytest.mark.slow

JOBS = 100
SLOWLY = "redis.call('LOLWUT') "
DRAINING = ("EVAL", SLOWLY + DRAIN, 1, "{q}wait")
RUN_MS = 7000                  # longer than a Deadline


class SlowNode(BusyNode, CountedNode):
    """Its steady clock advances within a turn, as that of a server does."""

    worked_ms = 0
    is_starved = False         # so its signals do not leave

    def steady_ms(self):
        return super().steady_ms() + self.worked_ms

    def end_long_turn(self, _work):
        self.coordinator.roster.was_busy()
        self.frames[:0], self.held_frames = self.held_frames, ()

    def awaits_signal_of(self, _member):
        return False

    def signal(self, *arguments):
        if not self.is_starved:
            super().signal(*arguments)
        elif self.loop.now_ms < self.busy_until_ms:
            self.after(SIGNAL_MS, self.signal, *arguments)
        for other in self.others():
            other.deliver(other.whole.membership.note_busy, self.number)

    def signal_busy(self, work):
        for other in self.others():
            other.deliver(other.coordinator.roster.hear_busy, self.number, work)

    def others(self):
        return [machine.node for machine in self.world.machines if machine.node not in (None, self)]

    def note_turn(self):
        super().note_turn()
        if self.worked_ms:
            self.take_long(self.worked_ms)
            self.worked_ms = 0


@pytest.fixture
def runs(monkeypatch):
    """Give the nodes of all slow runs so far."""
    monkeypatch.setattr(SimulatedCluster, "node_class", SlowNode)
    return []


@contextmanager
def slow_queue(runs, database, *arguments, jobs=JOBS, run_ms=RUN_MS, **changes):
    def work(*_):
        runs.append(cluster.running.number)
        cluster.running.worked_ms += run_ms
        return 0

    with queue_in(database, *arguments, jobs=jobs, **changes) as (cluster, client), (
            pytest.MonkeyPatch.context()) as patch:
        cluster.canary = Honest(cluster)
        patch.setattr(COMMANDS[b"lolwut"], "handler", work)
        yield cluster, client


def beside_others(cluster, client, commands, database, other_command):
    """Return the last reply to some commands. Meanwhile a client at each node keeps sending another command,
    which must not fail."""
    def send(other, answer=None):
        assert not isinstance(answer, ReplyError), answer
        if replies:
            others.remove(other)
        else:
            cluster.loop.call_later(20, other.ask, [other_command], partial(send, other))

    replies, others = [], [cluster.connect(number, database) for number in range(len(cluster.machines))]
    for other in others:
        send(other)
    cluster.loop.call_later(100, client.ask, commands, replies.append)
    cluster.wait_until(lambda: not others)
    return replies[0]


def elections_of(cluster):
    return sum(machine.node.whole.logs.elections for machine in cluster.machines)


@pytest.mark.parametrize("rank", [0, 1], ids=["at the leader", "forwarded"])
@pytest.mark.parametrize("database", [SPREAD, WHOLE])
@pytest.mark.parametrize("has_lease", [True, False])
@pytest.mark.parametrize("other_command", [("INCR", "{q}visits"), ("SET", "{q}seen", 1)], ids=["INCR", "SET"])
def test_those_who_wait_for_a_slow_script_do_not_depose_its_leader(runs, other_command, has_lease, database,
                                                                   rank):
    with slow_queue(runs, database, rank=rank, lease_reads=has_lease, delay_ms=10) as (cluster, client):
        elections = elections_of(cluster)
        assert beside_others(cluster, client, [DRAINING], database, other_command) == JOBS
        assert (len(runs), elections_of(cluster)) == (1 if has_lease else 2, elections)


@pytest.mark.parametrize("database", [SPREAD, WHOLE])
def test_the_lead_is_handed_over_only_after_a_slow_script(runs, database, monkeypatch):
    """The keys are compared one by one, which takes longer than the busy signal and any lease last."""
    monkeypatch.setattr("cluster.atomic.bulk_reader.COMPARED_KEYS_MAX", 1)
    monkeypatch.setattr("cluster.atomic.bulk_reader.COMPARISONS_MAX", 1)
    with slow_queue(runs, database, rank=0, lease_reads=False, delay_ms=5) as (cluster, client):
        leader, successor, _ = machines_of(cluster, database)
        other, replies = cluster.connect(successor.number, database), []
        client.ask([DRAINING], replies.append)
        cluster.wait_ms(RUN_MS // 2)
        for machine in cluster.machines:
            monkeypatch.setattr(machine.node.coordinator.affinity, "has_failed", lambda _: False)
            machine.node.coordinator.roster.favoured = successor.number
        while not replies:
            other.call("INCR", "{q}visits")
        assert (replies, runs) == ([JOBS], [leader.number] * 2)
        cluster.load([other], lambda _: [("INCR", "{q}visits")], 1000)
        assert successor.node.whole.logs.stats()["commit_logs_led"] == 1


@pytest.mark.parametrize("database", [SPREAD, WHOLE])
def test_a_sender_waits_for_the_keys_of_a_slow_script(runs, database):
    """The first answer of the other replicas comes after the sender would have given up."""
    with slow_queue(runs, database, "abc", 600, lease_reads=False) as (cluster, client):
        assert client.call(*DRAINING) == JOBS and len(runs) == 2


@pytest.mark.parametrize(("gap_ms", "is_replaced"), [(1500, False), (3500, True)])
def test_a_gap_in_the_signals_is_excused_for_a_while(runs, gap_ms, is_replaced):
    with slow_queue(runs, WHOLE) as (cluster, client):
        leader, replies = machines_of(cluster, WHOLE)[0].node, []
        client.ask([DRAINING], replies.append)
        cluster.wait_ms(3000)
        leader.is_starved = True
        cluster.wait_ms(gap_ms)
        leader.is_starved = False
        cluster.wait_until(lambda: replies)
        assert replies == [JOBS] and (runs != [leader.number]) == is_replaced


def test_an_excused_gap_prolongs_no_promise(runs, monkeypatch):
    """The last signal of one script says that a key is not in use. The next script uses it, and no further
    signal arrives. A SET must not go around that script."""
    monkeypatch.setattr(SlowNode, "signal_busy", lambda *_: None)
    script = "local n = redis.call('GET', KEYS[1]) " + SLOWLY + "return redis.call('SET', KEYS[1], n + 1)"
    with slow_queue(runs, SPREAD, rank=0, jobs=1, run_ms=1900) as (cluster, client):
        follower, replies = machines_of(cluster, SPREAD)[1].number, []
        waiter, writer = cluster.connect(follower, SPREAD), cluster.connect(follower, SPREAD)
        client.call("MSET", "{q}first", 0, "{q}second", 0)
        client.call("INCR", "{q}first")
        client.call("EVAL", script, 1, "{q}first")
        cluster.wait_ms(20)
        client.machine.node.is_starved = True
        client.ask([("EVAL", script, 1, "{q}second")], replies.append)
        cluster.wait_ms(50)
        waiter.ask([("INCR", "{q}visits")], lambda _: None)        # so that the leader counts as silent
        cluster.wait_ms(800)
        run_ends_ms = client.machine.node.busy_until_ms
        writer.call("SET", "{q}second", 100)
        assert cluster.loop.now_ms >= run_ends_ms
        cluster.wait_until(lambda: replies)
        assert writer.call("GET", "{q}second") in (b"100", b"101")


@pytest.mark.parametrize("form", ["script", "function", "transaction"])
def test_slow_work_may_come_before_a_key_that_was_not_named(runs, form):
    """The busy signal must not have let plain writes of that key pass."""
    body = SLOWLY + "return redis.call('INCR', KEYS[1] .. ':count')"
    commands = {"script": [("EVAL", body, 1, "{q}")], "function": [("FCALL", "count", 1, "{q}")],
                "transaction": [("MULTI",), ("EVAL", body, 1, "{q}"), ("EXEC",)]}[form]
    with slow_queue(runs, SPREAD, rank=0, jobs=1) as (cluster, client):
        client.call("FUNCTION", "LOAD",
                    f"#!lua name=slow\nredis.register_function('count', function(KEYS) {body} end)")
        assert client.pipeline(*commands) in (1, [1]) and len(runs) == 1


def test_a_run_in_a_term_that_has_ended_is_left_out(runs):
    with slow_queue(runs, WHOLE, rank=0, lease_reads=False, delay_ms=10) as (cluster, client):
        leader, replies = client.machine.node.whole.logs.leaders[2 * cluster.partition_of("q", WHOLE)], []
        client.ask([DRAINING], replies.append)
        cluster.wait_until(lambda: runs)
        client.machine.node.deliver(leader.drain)
        cluster.wait_until(lambda: replies)
        assert (replies, len(runs)) == ([JOBS], 2)


def test_a_slow_script_without_a_log_is_not_repeated(runs):
    with slow_queue(runs, SPREAD, lease_reads=False) as (cluster, client):
        client.call("KV.CONSISTENCY", "READ", "QUORUM", "WRITE", "ONE")
        script = DRAIN.replace("return", SLOWLY + "return")
        assert client.call("EVAL", script, 1, "{q}wait") == JOBS and len(runs) == 2


def test_a_slow_script_ends_if_its_leader_loses_the_majority(runs):
    with slow_queue(runs, WHOLE, rank=0, lease_reads=False) as (cluster, client):
        replies = []
        client.ask([DRAINING], replies.append)
        cluster.wait_until(lambda: runs)
        for follower in machines_of(cluster, WHOLE)[1:]:
            follower.pause(600_000)
        cluster.wait_until(lambda: replies)
        assert isinstance(replies[0], ReplyError) and len(runs) == 1
