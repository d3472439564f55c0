"""An idle node skips most ticks, and none once there is work or trouble."""

import asyncio
from unittest.mock import MagicMock

import pytest

from resp_kv.shell.cluster.cluster_shell import ClusterShell
from resp_kv.shell.periodic import sleep_while_idle, until_next


@pytest.fixture
def shell():
    shell = object.__new__(ClusterShell)
    for part in ("coordinator cluster_node node driver loop environment peers relay caching calls blocked "
                 "membership router").split():
        setattr(shell, part, MagicMock())
    shell.peers_ms = shell.seen_id = shell.active_ms = shell.skipped_ticks = 0
    shell.environment.monotonic_ms = 0
    shell.activity, shell.others = None, lambda: [1, 2]
    shell.coordinator.requests.under_way = shell.membership.document.unsettled = 0
    shell.blocked.pending_pops.pops, shell.cluster_node.logs.campaigns = {}, {}
    shell.cluster_node.repairer.has_work_due.return_value = False
    shell.loop.time.return_value = 0
    ticks_done(shell, 100)
    return shell


def ticks_done(shell, count):
    before = shell.cluster_node.tick.call_count
    for _ in range(count):
        shell.environment.monotonic_ms += 50
        shell.tick()
    return shell.cluster_node.tick.call_count - before


def test_at_rest_it_skips_four_ticks_in_five(shell):
    assert ticks_done(shell, 100) == 20


@pytest.mark.parametrize("event", [
    lambda shell: setattr(shell.node, "activity", 1),
    lambda shell: setattr(shell.cluster_node.replica, "writes", 1),
    lambda shell: setattr(shell.coordinator.requests, "next_id", 1),
    lambda shell: shell.cluster_node.logs.campaigns.update(election=None),
    lambda shell: shell.link_lost(MagicMock(member=-1), "closed"),
    lambda shell: shell.on_change(1, "up", "suspect"),
])
def test_an_event_ends_the_rest_at_once(shell, event):
    event(shell)
    assert ticks_done(shell, 40) == 40


@pytest.mark.parametrize("trouble", [
    lambda shell: shell.peers.are_sound.configure_mock(return_value=False),
    lambda shell: shell.coordinator.roster.is_alive.configure_mock(return_value=False),
    lambda shell: shell.cluster_node.repairer.has_work_due.configure_mock(return_value=True),
    lambda shell: shell.blocked.pending_pops.pops.update({1: None}),
])
def test_it_does_not_rest_while_trouble_lasts(shell, trouble):
    trouble(shell)
    ticks_done(shell, 10)
    assert ticks_done(shell, 200) == 200


@pytest.mark.parametrize("now_s, delay_s", [(7.0, 0.1), (7.001, 0.099), (7.099, 0.001)])
def test_timers_are_due_at_multiples_of_their_period(now_s, delay_s):
    assert until_next(MagicMock(time=lambda: now_s), 0.1) == delay_s


@pytest.mark.parametrize(("idle_looks", "looks"), [(0, 1), (2, 3), (9, 4)])
def test_a_task_sleeps_while_it_is_idle_but_not_for_ever(idle_looks, looks):
    is_idle = MagicMock(side_effect=[True] * idle_looks + [False])

    async def sleep():
        return await sleep_while_idle(asyncio.get_running_loop(), 0.001, is_idle, 5)

    assert asyncio.run(sleep()) >= 0 and is_idle.call_count == looks
