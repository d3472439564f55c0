"""One Deadline bounds all waits of a command, and only work puts it off."""


import pytest

from cluster.atomic.task import Levels
from cluster.bus.deadline import new_deadline
from cluster.placement.keys import stored_key
from cluster.quorum.levels import QUORUM
from tests.cluster.nodes import Asked, increment
from tests.cluster.tasks import FunctionTask, execution_of

TIMEOUT_MS, READ_TIMEOUT_MS, SPAN_MS = 2000, 5000, 5500


def parts_of(nodes):
    roster = nodes[0].coordinator.roster
    return roster, roster.plans[0]


def time_until_over(nodes, deadline):
    began_ms = nodes[0].monotonic_ms
    while not deadline.is_over(*parts_of(nodes)):
        nodes.pass_ms(50)
    return nodes[0].monotonic_ms - began_ms


@pytest.mark.parametrize("timeout_ms, read_timeout_ms, longest_ms", [
    (TIMEOUT_MS, READ_TIMEOUT_MS, 7500), (1000, 1000, 6500), (4000, 4000, 15_000), (50, 50, 2050),
    (TIMEOUT_MS, 20_000, 22_000)])
def test_the_longest_wait(nodes, timeout_ms, read_timeout_ms, longest_ms):
    deadline = new_deadline(parts_of(nodes)[0], timeout_ms, read_timeout_ms)
    assert time_until_over(nodes, deadline) == longest_ms


def test_the_last_attempt_has_its_whole_time_out(nodes):
    roster, plan = parts_of(nodes)
    deadline = new_deadline(roster, TIMEOUT_MS, READ_TIMEOUT_MS)
    assert deadline.wait_ms(roster, plan, READ_TIMEOUT_MS) == READ_TIMEOUT_MS
    nodes.pass_ms(SPAN_MS)
    assert deadline.may_begin(roster, plan) and deadline.wait_ms(roster, plan, READ_TIMEOUT_MS) == TIMEOUT_MS
    nodes.pass_ms(1)
    assert not deadline.may_begin(roster, plan) and deadline.for_part(roster).may_begin(roster, plan)


def test_an_overload_puts_it_off_but_not_for_ever(nodes):
    roster, _ = parts_of(nodes)
    roster.overload_ms = nodes[0].monotonic_ms + 100_000
    assert time_until_over(nodes, new_deadline(roster, TIMEOUT_MS)) == 22_000


@pytest.mark.parametrize("timeout_ms, longest_ms", [(TIMEOUT_MS, 22_000), (500, 2500)])
def test_a_queue_puts_it_off_no_further_than_an_overload(nodes, timeout_ms, longest_ms):
    roster, _ = parts_of(nodes)
    deadline, waited_ms = new_deadline(roster, timeout_ms), 0
    while waited_ms < longest_ms and deadline.renew_in_queue(roster, timeout_ms):
        nodes.pass_ms(1000)
        waited_ms += 1000
    assert waited_ms + deadline.remaining_ms(roster) == longest_ms


def test_work_and_pauses_do_not_count(nodes):
    roster, _ = parts_of(nodes)
    renewed, extended, paused = (new_deadline(roster, TIMEOUT_MS) for _ in range(3))
    nodes.pass_ms(7000)
    nodes[0].coordinator.requests.discount_pause(1000)
    renewed.renew(roster)
    extended.extend(roster, 300)
    assert [one.remaining_ms(roster) for one in (renewed, extended, paused)] == [7500, 2300, 1500]


@pytest.mark.parametrize("worked_ms, renewals", [(10, 0), (TIMEOUT_MS // 2 - 1, 0), (TIMEOUT_MS // 2, 1)])
def test_only_long_work_renews_it(nodes, monkeypatch, worked_ms, renewals):
    renewed = []
    monkeypatch.setattr(FunctionTask, "prolong", lambda task: renewed.append(task) or 0)
    nodes.hold(0, 1)
    nodes.hold(0, 2)
    execution = execution_of(nodes[0].coordinator, nodes[0].locks, [stored_key(0, b"a")], increment(b"a"),
                             Levels(QUORUM, QUORUM, READ_TIMEOUT_MS, TIMEOUT_MS), print, 10_000, 100)
    execution.start()
    nodes.pass_ms(worked_ms)
    execution.note_progress()
    assert len(renewed) == renewals


def test_a_request_ends_with_the_deadline_of_its_command(nodes):
    asked = Asked()
    asked.deadline = new_deadline(parts_of(nodes)[0], TIMEOUT_MS, READ_TIMEOUT_MS)
    nodes.pass_ms(7000)
    nodes.hold(0, 1)
    nodes.hold(0, 2)
    nodes[0].coordinator.read(stored_key(0, b"a"), QUORUM, READ_TIMEOUT_MS, asked)
    nodes.pass_ms(499)
    assert not asked.done
    nodes.pass_ms(1)
    assert asked.text.startswith("TIMEOUT the read was given up")
