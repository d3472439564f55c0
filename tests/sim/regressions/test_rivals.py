"""A distant leader meets a rival, as after it has frozen. One election has to settle that: each further one
takes round trips from the commands that wait."""

import pytest

from cluster.commits.logs import CLOSED, NOTICE
from cluster.commits.votes import MEMBER_BITS, Role
from tests.sim.costs.cluster import simulated
from tests.sim.costs.test_timers import errors_in

pytestmark = pytest.mark.slow

ROUND_TRIP_MS = 300
WHOLE = 1


class Command:
    """Waits for a leader, and keeps what it is told."""

    leader_due_ms = 1 << 62

    def __init__(self):
        self.outcome = None

    def start(self):
        self.outcome = "started"

    def redirect(self, member):
        self.outcome = "redirected"

    def refuse(self, error, is_disk_full):
        self.outcome = error


def election_at(cluster, number):
    return cluster.machines[number].node.whole.logs.leaders[2 * cluster.partition_of("k", WHOLE)].election


def campaign(cluster, number):
    command = Command()
    cluster.machines[number].node.deliver(election_at(cluster, number).wait, command)
    return command


def demote_everywhere(cluster, member):
    for machine in cluster.machines:
        election = election_at(cluster, machine.number)
        election.roster.demote(election.plan.partition, [member])


def test_a_new_leader_whose_commands_still_read_keeps_its_term():
    with simulated("abc", ROUND_TRIP_MS, lease_reads=False) as cluster:
        leader, rival, _ = cluster.replicas_of("k", WHOLE)
        client = cluster.connect(leader, WHOLE)
        cluster.loop.call_later(0.7 * ROUND_TRIP_MS, campaign, cluster, rival)
        with cluster.counting() as traffic:
            assert client.call("INCR", "k") == 1
        assert {source for source, _, kind in traffic.frames if kind == "v"} == {leader, rival}
        assert election_at(cluster, leader).leader.role is Role.LEADER


def test_a_new_leader_whose_lease_has_run_out_draws_no_commands_to_itself():
    """The third replica would vote for the rival, but answers later than the leader."""
    with simulated("abc", ROUND_TRIP_MS) as cluster:
        leader, rival, third = cluster.replicas_of("k", WHOLE)
        cluster.connect(leader, WHOLE).call("SET", "k", "v")
        cluster.wait_ms(3 * ROUND_TRIP_MS)
        election = election_at(cluster, leader)
        assert election.is_new_at_distance() and not election.leader.holds_lease()
        cluster.machines[third].pause(ROUND_TRIP_MS)
        command = campaign(cluster, rival)
        cluster.wait_until(lambda: command.outcome)
        assert command.outcome == "started"


def test_a_leader_that_has_given_way_sends_its_waiting_commands_to_the_winner():
    with simulated("abc", ROUND_TRIP_MS) as cluster:
        leader, rival, _ = cluster.replicas_of("k", WHOLE)
        first, second = cluster.connect(leader, WHOLE), cluster.connect(leader, WHOLE)
        first.call("SET", "k", "v")
        cluster.wait_ms(12 * ROUND_TRIP_MS)
        replies = []
        with cluster.counting() as traffic:
            campaign(cluster, rival)
            cluster.wait_ms(ROUND_TRIP_MS / 3)
            first.ask([("SET", "k", "in flight")], replies.append)
            cluster.wait_ms(ROUND_TRIP_MS / 3)
            second.ask([("SET", "other", "waiting")], replies.append)
            cluster.wait_until(lambda: len(replies) == 2)
        assert errors_in(replies) == []
        assert {source for source, _, kind in traffic.frames if kind == "v"} == {rival}
        assert election_at(cluster, rival).leader.role is Role.LEADER


@pytest.mark.parametrize("uptime_ms", [0, 10_000])
def test_a_demoted_candidate_is_turned_away_however_long_the_voter_has_run(uptime_ms):
    with simulated("abc", 2 * ROUND_TRIP_MS) as cluster:
        cluster.wait_ms(uptime_ms)
        _, voter, candidate = cluster.replicas_of("k", WHOLE)
        demote_everywhere(cluster, candidate)
        command = campaign(cluster, candidate)
        cluster.wait_until(lambda: command.outcome)
        assert command.outcome == "redirected"
        assert not election_at(cluster, voter).log.promised


def test_the_late_notice_of_a_resignation_leaves_the_next_vote_its_head_start():
    with simulated("abc", ROUND_TRIP_MS) as cluster:
        leader, rival, voter = cluster.replicas_of("k", WHOLE)
        cluster.connect(leader, WHOLE).call("SET", "k", "v")
        cluster.wait_ms(12 * ROUND_TRIP_MS)
        election = election_at(cluster, voter)
        log, ended = election.log, election.log.promised
        campaign(cluster, rival)
        cluster.wait_until(lambda: log.promised > ended)
        assert log.accepted == ended
        notice = NOTICE.pack(log.group, ended, log.last, CLOSED)
        election.logs.receive_notices(leader, notice)
        assert log.leader == rival


def test_a_demoted_candidate_is_sent_to_the_leader_and_not_to_a_near_follower():
    """The follower would campaign, and the candidate's vote for it would end the leader's term."""
    with simulated("abb", ROUND_TRIP_MS) as cluster:
        leader, follower, candidate = 0, 1, 2
        campaign(cluster, leader)
        cluster.wait_ms(2 * ROUND_TRIP_MS)
        demote_everywhere(cluster, candidate)
        cluster.machines[leader].node.deliver(election_at(cluster, leader).renew_lease)
        cluster.wait_until(lambda: election_at(cluster, follower).log.accepted)
        command = campaign(cluster, candidate)
        cluster.wait_until(lambda: command.outcome)
        assert election_at(cluster, candidate).target == leader


def test_a_leader_that_recovers_a_voters_tail_keeps_its_lease_although_its_own_log_was_closed():
    """Its request for votes overtakes the notice that it has closed its last term."""
    with simulated("abc", ROUND_TRIP_MS) as cluster:
        leader = cluster.replicas_of("k", WHOLE)[0]
        client, election = cluster.connect(leader, WHOLE), election_at(cluster, leader)
        client.call("SET", "k", "v")
        cluster.wait_ms(12 * ROUND_TRIP_MS)
        client.call("SET", "k", "w")
        cluster.machines[leader].node.deliver(election.leader.drain)
        command = campaign(cluster, leader)
        cluster.wait_until(lambda: command.outcome)
        cluster.wait_ms(4 * ROUND_TRIP_MS)
        assert election.leader.holds_lease()


def test_one_follower_that_has_voted_for_the_loser_does_not_end_a_new_term():
    """Commands wait for that term. The follower is brought back afterwards, although no command asks
    for that: plain writes may need it."""
    with simulated("aaabbb", ROUND_TRIP_MS) as cluster:
        leader, *_, loser, follower = cluster.replicas_of("k", WHOLE)
        election, log = election_at(cluster, leader), election_at(cluster, follower).log
        client = cluster.connect(leader, WHOLE)
        command = campaign(cluster, leader)
        cluster.wait_until(lambda: command.outcome)
        term = election.leader.term
        log.promise(((term >> MEMBER_BITS) + 1) << MEMBER_BITS | loser)
        assert [client.call("INCR", "k") for _ in range(2)] == [1, 2]
        assert election.leader.term == term
        cluster.wait_ms(14 * ROUND_TRIP_MS)
        assert log.accepted == election.log.accepted > term and not log.is_undecided
