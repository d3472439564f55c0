"""Monitors on a virtual clock: whom they name, and when that changes."""

import itertools
import random
from collections import deque
from types import SimpleNamespace

import pytest

from resp_kv.sentinel.monitor import HEARTBEAT_MS, SETTLE_MS, Monitor, Replicas
from resp_kv.sentinel.status import (
    Claim,
    Report,
    Status,
    decoded,
    failover_in,
    failover_request,
    read_port_in,
)
from tests.sizes import seeds

DATABASE, SILENCE_MS = 1, 1250
FAILOVER_MS = SILENCE_MS + HEARTBEAT_MS


class Member:
    silence_ms = SILENCE_MS

    def __init__(self, net, me, has_sentinel):
        self.net, self.me, self.is_serving, self.is_refilling = net, me, True, False
        self.inbox, self.suspected = deque(), []
        own = Status(26379, 0, (DATABASE,), {}) if has_sentinel else Status(0, 0, (), {})
        self.monitor = Monitor(self, own, net.now_ms)

    def length_ms(self, timer):
        return timer.near_ms

    def others(self):
        return [member for member in range(self.net.count) if member != self.me]

    def replicas(self, database):
        replicas = self.net.replicas
        return Replicas(replicas, replicas, len(replicas) // 2 + 1, self.is_refilling, self.net.demoted)

    def send(self, member, body):
        if member in self.net.members and frozenset((self.me, member)) not in self.net.cuts:
            self.net.members[member].inbox.append((self.me, body))
            self.net.sent += 1

    def suspect(self, member):
        self.suspected.append(member)


class Net:
    def __init__(self, count=3, sentinels=None, replicas=(0, 1, 2), demoted=()):
        self.count, self.replicas, self.demoted = count, replicas, demoted
        self.sentinels = range(count) if sentinels is None else sentinels
        self.members, self.frozen, self.cuts, self.now_ms, self.sent = {}, set(), set(), 0, 0
        for number in reversed(range(count)):
            self.start(number)
        self.run(HEARTBEAT_MS)

    def start(self, number):
        member = self.members[number] = Member(self, number, number in self.sentinels)
        member.monitor.update(self.now_ms)
        for other in member.others():
            if other in self.members:
                member.monitor.greet(other)
                self.members[other].monitor.greet(number)
        self.deliver()

    def kill(self, number):
        del self.members[number]
        self.frozen.discard(number)
        for member in self.members.values():
            member.inbox.append((number, None))
        self.deliver()

    def cut(self, number, *others):
        self.cuts |= {frozenset((number, other)) for other in others}

    def awake(self):
        return [member for number, member in self.members.items() if number not in self.frozen]

    def deliver(self):
        while member := next((member for member in self.awake() if member.inbox), None):
            sender, body = member.inbox.popleft()
            if body is None:
                member.monitor.lose(sender)
            if body is None or member.monitor.receive(sender, decoded(body), self.now_ms):
                member.monitor.update(self.now_ms)

    def run(self, for_ms):
        for _ in range(0, for_ms, HEARTBEAT_MS):
            self.now_ms += HEARTBEAT_MS
            for member in self.awake():
                member.monitor.update(self.now_ms, beat=True)
            self.deliver()

    def group(self, number):
        return self.members[number].monitor.groups[DATABASE]

    def fail_over(self, asked):
        claim = self.group(asked).claim
        successor = self.members[asked].monitor.successor(DATABASE, claim.master)
        self.members[successor].monitor.accept_appointment(
            *failover_in(failover_request(DATABASE, claim.epoch)))
        self.run(HEARTBEAT_MS)

    def answers(self):
        """The master that each running member names, in their order; None where it has no quorum."""
        groups = [self.group(number) for number in sorted(self.members.keys() - self.frozen)]
        return [group.claim.master if group.has_quorum and group.claim else None for group in groups]


def test_all_name_the_first_replica_although_it_started_last():
    net = Net(5, replicas=(0, 3, 1))
    assert net.answers() == [0] * 5
    assert net.group(4).claim == Claim(1, 0)


@pytest.mark.parametrize("demoted, still_demoted, master", [
    ((0,), (), 0), ((0, 1), (), 0), ((0,), (0,), 1), ((0, 1), (0, 1), 2)])
def test_the_others_wait_for_the_first_replica_when_all_start(demoted, still_demoted, master):
    net = Net(demoted=demoted)
    net.demoted = still_demoted
    net.run(FAILOVER_MS)
    assert net.answers() == [master] * 3 and net.group(2).claim.epoch == 1


@pytest.mark.parametrize("seed", range(50))
@pytest.mark.parametrize("count", [3, 5])
def test_only_the_first_replica_claims_in_whatever_order_the_first_statuses_arrive(count, seed):
    """Each link keeps its order. A claim can come through a third member before its maker's greeting."""
    chance, net = random.Random(seed), Net(count, replicas=range(count))
    net.members = {number: Member(net, number, True) for number in range(count)}
    for member in net.members.values():
        member.monitor.update(net.now_ms)
    while waiting := [member for member in net.awake() if member.inbox]:
        member = chance.choice(waiting)
        sender, _ = chance.choice(member.inbox)
        message = next(message for message in member.inbox if message[0] == sender)
        member.inbox.remove(message)
        member.monitor.receive(sender, decoded(message[1]), net.now_ms)
        member.monitor.update(net.now_ms)
    assert [net.group(number).claim for number in range(count)] == [Claim(1, 0)] * count


def test_a_busy_master_stays_the_master_and_keeps_its_quorum():
    net = Net()
    net.frozen.add(0)
    for _ in range(3):                     # long commands, between which it reads nothing
        for _ in range(20):
            for member in net.awake():
                member.monitor.hear_busy(0, net.now_ms)
            net.run(HEARTBEAT_MS)
        net.members[0].monitor.was_busy(net.now_ms)
        net.members[0].monitor.update(net.now_ms)
    net.frozen.clear()
    assert net.answers() == [0, 0, 0] and net.group(1).claim == Claim(1, 0)
    assert not any(member.suspected for member in net.awake())


def test_a_demoted_master_is_replaced_unless_that_passes_at_once():
    net = Net()
    net.run(SETTLE_MS)
    for demoted, beats, master in ((0,), 1, 0), ((), 1, 0), ((0,), 3, 1):
        net.demoted = demoted
        net.run(beats * HEARTBEAT_MS)
        assert net.answers() == [master] * 3


def test_a_demoted_replica_takes_over_only_if_no_other_can():
    net = Net(5, replicas=range(5))
    net.demoted = (1,)
    net.kill(0)
    assert net.answers() == [2] * 4
    net.demoted = (1, 3, 4)
    net.kill(2)
    assert net.answers() == [1] * 3


def test_the_next_replica_takes_over_as_soon_as_the_connections_break():
    net = Net(4)
    net.kill(0)
    assert net.answers() == [1, 1, 1]


def test_the_next_replica_takes_over_from_a_master_that_stops():
    net = Net()
    net.members[0].is_serving = False
    net.members[0].monitor.update(net.now_ms)
    net.deliver()
    assert net.answers() == [1, 1, 1]


def test_a_frozen_master_is_replaced_and_accuses_nobody_when_it_wakes():
    net = Net()
    net.frozen.add(0)
    net.run(2 * HEARTBEAT_MS)
    assert net.answers() == [0, 0]
    assert net.members[1].monitor.until_next_failure() == SILENCE_MS - 2 * HEARTBEAT_MS
    net.run(HEARTBEAT_MS)
    assert net.answers() == [1, 1]
    net.run(SETTLE_MS)
    net.frozen.clear()
    net.members[0].monitor.update(net.now_ms, beat=True)
    assert net.group(0).has_quorum
    net.run(HEARTBEAT_MS)
    assert net.answers() == [1, 1, 1]
    assert [net.members[number].suspected for number in range(3)] == [[], [0], [0]]


def test_a_master_that_is_cut_off_names_nobody():
    net = Net()
    net.cut(0, 1, 2)
    net.run(FAILOVER_MS)
    assert net.answers() == [None, 1, 1]
    assert net.group(0).has_been_master and net.group(0).quorum_lost_ms is not None


def test_one_broken_link_causes_no_failover():
    net = Net()
    net.cut(0, 1)
    net.run(2 * SETTLE_MS)
    assert net.answers() == [0, 0, 0]
    assert net.group(1).claim.epoch == 1


def test_a_returned_replica_takes_over_only_when_it_has_had_all_data_for_a_while():
    net = Net()
    net.kill(0)
    net.start(0)
    net.members[0].is_refilling = True
    net.run(2 * SETTLE_MS)
    net.members[0].is_refilling = False
    net.run(SETTLE_MS - HEARTBEAT_MS)
    assert net.answers() == [1, 1, 1]
    net.run(HEARTBEAT_MS)
    assert net.answers() == [0, 0, 0]


def test_an_appointed_master_stays_until_the_next_failover_also_when_the_first_replica_restarts():
    net = Net(4)
    net.fail_over(asked=3)
    net.run(2 * SETTLE_MS)
    assert net.answers() == [1] * 4
    net.kill(0)
    net.start(0)
    net.run(2 * SETTLE_MS)
    assert net.answers() == [1] * 4 and net.group(0).claim.epoch == 2
    net.fail_over(asked=1)
    assert net.answers() == [0] * 4


def test_an_appointment_ends_when_the_master_fails():
    net = Net()
    net.fail_over(asked=0)
    net.kill(1)
    assert net.answers() == [0] * 2
    net.start(1)
    net.run(2 * SETTLE_MS)
    assert net.answers() == [0] * 3


def test_only_a_replica_that_is_current_and_heard_is_a_successor():
    net = Net()
    net.demoted = (1,)
    assert net.members[0].monitor.successor(DATABASE, 0) == 2
    net.kill(2)
    assert net.members[0].monitor.successor(DATABASE, 0) is None


def test_a_request_for_a_claim_that_is_replaced_already_is_ignored():
    net = Net()
    net.fail_over(asked=0)
    net.members[2].monitor.accept_appointment(DATABASE, 1)
    net.run(HEARTBEAT_MS)
    assert net.answers() == [1] * 3


@pytest.mark.parametrize("body", [b"f", b"f[1]", b"f[1, -1]", b"f[999, 1]", b"f7", b'f[1, "1"]'])
def test_a_damaged_request_for_a_failover_is_refused(body):
    with pytest.raises(ValueError, match="damaged"):
        failover_in(body)


def test_the_master_follows_a_move_of_the_database():
    net = Net(4)
    net.replicas = (3, 1, 2)
    net.run(2 * HEARTBEAT_MS)
    assert len(set(net.answers())) == 1 and net.answers()[0] != 0
    net.run(SETTLE_MS)
    assert net.answers() == [3] * 4


def test_a_member_that_is_no_replica_follows_replicas_that_have_all_restarted():
    net = Net(4)
    net.kill(0)
    net.kill(1)
    net.kill(2)
    assert net.answers() == [None]
    for number in range(3):
        net.start(number)
    assert net.answers() == [0] * 4


def test_one_sentinel_is_enough_to_have_the_replicas_report():
    net = Net(4, sentinels=[3])
    net.kill(0)
    assert net.answers() == [1, 1, 1]


def test_without_any_sentinel_nothing_is_sent():
    net = Net(sentinels=[])
    before = net.sent
    net.run(SETTLE_MS)
    assert net.sent == before and not net.members[0].monitor.groups


@pytest.mark.parametrize("seed", seeds(30, in_ci=10))
def test_after_any_faults_all_agree_and_return_to_the_first_replica(seed):
    chance, net = random.Random(seed), Net(4)
    for _ in range(12):
        number, other = chance.sample(range(4), 2)
        fault = chance.choice(["kill", "freeze", "cut", "heal"])
        if number not in net.members:
            net.start(number)
        elif fault == "kill":
            net.kill(number)
        elif fault == "freeze":
            net.frozen ^= {number}
        elif fault == "cut":
            net.cut(number, other)
        else:
            net.cuts.clear()
        net.run(chance.randrange(3000))
    net.frozen.clear()
    net.cuts.clear()
    for number in set(range(4)) - net.members.keys():
        net.start(number)
    for number, other in itertools.permutations(range(4), 2):
        net.members[number].monitor.greet(other)
    net.run(FAILOVER_MS)
    assert len(set(net.answers()) - {None}) == 1 and None not in net.answers()
    net.run(SETTLE_MS + HEARTBEAT_MS)
    assert net.answers() == [0] * 4


def test_a_status_survives_its_encoding():
    status = Status(26379, 6380, (0, 15), {0: Report(Claim(7, 2), (1, 2)), 15: Report(None, ())})
    assert decoded(status.encoded()) == status


@pytest.mark.parametrize("body", [
    b"", b"\xff", b"{}", b"[1,2,3,4]", b"[70000,0,[],[]]", b"[1,0,[16],[]]", b"[true,0,[],[]]",
    b'[1,0,[1],[[1,[["a",0],[]]]]]', b"[1,0,[1],[[1,[null]]]]", b"[1,0,[1],[[1,[[1,1000],[]]]]]",
    b"[" * 9999], ids=len)
def test_a_damaged_status_is_refused(body):
    with pytest.raises(ValueError, match="damaged"):
        decoded(body)


def test_the_greeting_has_the_read_port_only_once_that_may_be_told():
    sent = []
    cluster = SimpleNamespace(others=lambda: [1], send=lambda member, body: sent.append(body))
    monitor = Monitor(cluster, Status(26379, 0, (1,), {}), 0)
    monitor.greet(1)
    for _ in range(2):
        monitor.tell_read_port(8379)
    assert sent == [b"[26379, 0, [1], []]"] * 2 + [b"r8379"] and read_port_in(sent[-1]) == 8379


@pytest.mark.parametrize("body", [b"r", b"r-1", b"r65536", b"rr1", b"r\xff"])
def test_a_damaged_read_port_is_refused(body):
    with pytest.raises(ValueError, match="damaged"):
        read_port_in(body)
