"""An idle node skips most ticks, and none once there is work or trouble."""

import asyncio
from functools import partial
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from resp_kv.shell.cluster.cluster_shell import ClusterShell
from resp_kv.shell.cluster.ticker import Ticker
from resp_kv.shell.periodic import Sleepers, until_next


class VirtualLoop:
    """`wakes` counts the timers that have fired."""

    def __init__(self):
        self.now_ms, self.timers, self.wakes = 0, {}, 0

    def time(self):
        return self.now_ms / 1000

    def call_later(self, delay_s, callback, *arguments):
        call = partial(callback, *arguments)
        self.timers[call] = self.now_ms + round(delay_s * 1000)
        return SimpleNamespace(cancel=partial(self.timers.pop, call))

    def run_ms(self, ms):
        end_ms = self.now_ms + ms
        while self.timers and self.timers[call := min(self.timers, key=self.timers.get)] <= end_ms:
            self.now_ms, self.wakes = self.timers.pop(call), self.wakes + 1
            call()
        self.now_ms = end_ms


@pytest.fixture
def shell():
    shell = object.__new__(ClusterShell)
    for part in ("coordinator cluster_node node driver environment peers member "
                 "busy carrier membership readiness disk_judge rollback").split():
        setattr(shell, part, MagicMock())
    shell.peers_ms = shell.environment.monotonic_ms = 0
    shell.loop, shell.member.others = VirtualLoop(), lambda: [1, 2]
    shell.cluster_node.coordinator = shell.coordinator
    shell.environment.steady_ms.return_value = shell.coordinator.leases.holder.distant_ms = 0
    shell.coordinator.requests.under_way = shell.membership.document.unsettled = 0
    shell.member.blocked.pending_pops.pops, shell.cluster_node.logs.campaigns = {}, {}
    shell.cluster_node.repairer.has_work_due.return_value = False
    shell.cluster_node.is_calm.return_value = False
    shell.ticker = Ticker(Sleepers(shell.loop), shell.node, shell.cluster_node, shell.tick,
                          shell.tick_lightly, shell.is_at_rest)
    shell.ticker.start()
    ticks_in(shell, 5000)
    return shell


def ticks_in(shell, ms):
    before = shell.cluster_node.tick.call_count
    shell.loop.run_ms(ms)
    return shell.cluster_node.tick.call_count - before


def test_at_rest_it_wakes_twice_a_second(shell):
    before = shell.loop.wakes
    assert ticks_in(shell, 5000) == shell.loop.wakes - before == 10


def test_traffic_that_changes_nothing_does_not_end_the_rest(shell):
    for _ in range(50):
        shell.ticker.sleepers.alert()
        assert ticks_in(shell, 100) == (shell.loop.now_ms % 500 == 0)


@pytest.mark.parametrize("event", [
    lambda shell: setattr(shell.node, "activity", 1),
    lambda shell: setattr(shell.cluster_node.replica, "writes", 1),
    lambda shell: setattr(shell.coordinator.requests, "next_id", 1),
    lambda shell: shell.cluster_node.logs.campaigns.update(election=None),
])
def test_activity_in_a_turn_ends_the_rest_at_once(shell, event):
    shell.ticker.sleepers.alert()
    event(shell)
    assert ticks_in(shell, 100) == 1 and ticks_in(shell, 2000) >= 40


@pytest.mark.parametrize("event", [
    lambda shell: shell.link_lost(MagicMock(member=-1), "closed"),
    lambda shell: shell.on_change(1, "up", "suspect"),
])
def test_a_failure_ends_the_rest_at_once(shell, event):
    event(shell)
    assert ticks_in(shell, 100) == 1 and ticks_in(shell, 2000) == 40


@pytest.mark.parametrize("trouble", [
    lambda shell: shell.peers.are_sound.configure_mock(return_value=False),
    lambda shell: shell.coordinator.roster.is_alive.configure_mock(return_value=False),
    lambda shell: shell.cluster_node.repairer.has_work_due.configure_mock(return_value=True),
    lambda shell: shell.member.blocked.pending_pops.pops.update({1: None}),
    lambda shell: setattr(shell.disk_judge, "is_at_rest", False),
])
def test_it_does_not_rest_while_trouble_lasts(shell, trouble):
    trouble(shell)
    ticks_in(shell, 500)
    assert ticks_in(shell, 10_000) == 200


def ticks_under_load(shell, ms):
    shell.coordinator.requests.under_way = 1
    shell.ticker.sleepers.alert()
    return ticks_in(shell, ms)


def test_a_calm_node_ticks_five_times_a_second_under_load(shell):
    shell.cluster_node.is_calm.return_value = True
    ticks_under_load(shell, 1000)
    shell.coordinator.tick_requests.reset_mock()
    assert ticks_under_load(shell, 1000) == shell.coordinator.tick_requests.call_count == 5
    shell.cluster_node.is_calm.return_value = False
    ticks_under_load(shell, 200)
    assert ticks_under_load(shell, 1000) == 100


def test_a_failure_ends_a_calm_at_once(shell):
    shell.cluster_node.is_calm.return_value = True
    ticks_under_load(shell, 1000)
    shell.link_lost(MagicMock(member=-1), "closed")
    shell.on_change(1, "up", "suspect")
    assert ticks_in(shell, 0) == 1 and ticks_in(shell, 250) == 25


@pytest.mark.parametrize("now_s, delay_s", [(7.0, 0.1), (7.001, 0.099), (7.099, 0.001)])
def test_timers_are_due_at_multiples_of_their_period(now_s, delay_s):
    assert until_next(MagicMock(time=lambda: now_s), 0.1) == delay_s


@pytest.mark.parametrize("is_idle", [False, True])
def test_a_task_does_not_sleep_for_ever(is_idle):
    async def sleep():
        sleepers = Sleepers(asyncio.get_running_loop())
        return await sleepers.sleep(0.001, lambda: is_idle, 5), sleepers.unalerted

    late_s, unalerted = asyncio.run(sleep())
    assert late_s >= 0 and not unalerted
