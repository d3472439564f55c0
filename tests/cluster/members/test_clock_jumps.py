"""Single rules about jumps, at one node. Whole clusters are in tests/sim/clocks."""

from types import SimpleNamespace

import pytest

from cluster.members.clock_jumps import FILE, STEADY_MS, WAKE_MS, ClockJumps
from cluster.members.clock_report import STEADY, UNCONFIRMED, ClockReport
from cluster.members.timekeeper import Timekeeper
from cluster.versions.hlc import Clock, first_timestamp

START_MS = 1_700_000_000_000
HOUR_MS = 3_600_000


class Node:
    """Member 0, and its environment. `ahead_ms` is how far its time is ahead of the line from START_MS."""

    def __init__(self, members=3, stepped_ms=0, stored=None, stored_ms=0):
        self.monotonic_ms, self.stepped_ms, self.asleep_ms = 0, stepped_ms, 0
        self.clock, self.files, self.timers = Clock(START_MS + stepped_ms), {}, []
        self.store = SimpleNamespace(greatest_hlc=lambda: first_timestamp(stored_ms))
        self.keeper = Timekeeper(members, 0, self.clock.drift_ms_max)
        self.jumps = ClockJumps(self, self.keeper, stored, lambda: None, lambda: None)
        self.wait(0)

    def slept_ms(self):
        return self.asleep_ms

    def keep(self, name, content, then):
        self.files[name] = content

    def call_later(self, delay_ms, callback):
        self.timers.append(callback)

    @property
    def ahead_ms(self):
        return self.clock.now_ms - START_MS - self.monotonic_ms

    def wait(self, ms):
        self.monotonic_ms += ms
        system_ms = START_MS + self.monotonic_ms + self.stepped_ms
        self.clock.now_ms = self.keeper.now_ms(system_ms, self.monotonic_ms)
        while ms and self.timers:
            self.timers.pop()()

    def jump(self, by_ms, slept_ms=0):
        self.stepped_ms += by_ms
        self.asleep_ms += slept_ms
        self.wait(0)
        self.jumps.note_jump(by_ms)

    def hear(self, member, time_ms=0, system_ms=None, flags=0):
        """Both clocks are relative to the line. Without `system_ms`, the member has an older release."""
        report = ClockReport(START_MS + time_ms, 0 if system_ms is None else START_MS + system_ms, flags)
        self.jumps.hear(member, report.later(self.monotonic_ms))


def running(members=3):
    node = Node(members)
    node.keeper.trust()
    return node


def test_a_step_needs_reports_from_after_its_minute():
    node = running()
    node.jump(HOUR_MS)
    node.wait(STEADY_MS - 1)
    node.hear(1, 0, HOUR_MS, STEADY)
    node.wait(1)
    node.jumps.follow_step()
    assert node.ahead_ms == 0
    node.hear(1, 0, HOUR_MS, STEADY)
    assert node.ahead_ms == HOUR_MS and node.files[FILE] == b""


def test_members_of_an_older_release_share_no_step():
    node = running()
    node.jump(HOUR_MS)
    for _ in range(3):
        node.wait(STEADY_MS)
        node.hear(1)
        node.hear(2)
    assert node.ahead_ms < node.clock.drift_ms_max and not node.files


def test_those_that_have_not_followed_yet_pull_nobody_back():
    node = running(5)
    node.jump(HOUR_MS)
    node.wait(STEADY_MS)
    for _ in range(2):
        for member, system_ms in (3, 0), (4, 0), (1, HOUR_MS), (2, HOUR_MS):
            node.hear(member, 0, system_ms, STEADY)
    assert node.ahead_ms == HOUR_MS


@pytest.mark.parametrize("by_ms", [HOUR_MS, -HOUR_MS])
def test_a_starting_member_does_not_make_a_step_count(by_ms):
    node = running()
    node.jump(by_ms)
    node.hear(1, by_ms, by_ms, UNCONFIRMED)
    assert node.ahead_ms == 0


def test_a_clock_that_is_corrected_before_the_agreement_counts_at_once():
    node = Node(2, stepped_ms=HOUR_MS)
    node.hear(1, 0, 0, UNCONFIRMED)
    assert not node.keeper.agreed
    node.jump(-HOUR_MS)
    node.hear(1, 0, 0, UNCONFIRMED)
    assert node.keeper.agreed and node.ahead_ms == 0


@pytest.mark.parametrize(("stored_ms", "ahead_ms"), [(START_MS, 0), (START_MS + HOUR_MS, HOUR_MS)])
def test_a_start_joins_a_correction_unless_its_disk_is_later(stored_ms, ahead_ms):
    node = Node(stepped_ms=HOUR_MS, stored_ms=stored_ms)
    node.hear(1, 0, HOUR_MS)
    assert node.keeper.agreed and node.ahead_ms == ahead_ms


@pytest.mark.parametrize(("stepped_ms", "ahead_ms"), [
    (HOUR_MS + 5000, 5000), (HOUR_MS + STEADY_MS, HOUR_MS + STEADY_MS), (5000, 5000)])
def test_a_saved_step_holds_only_in_its_minute(stepped_ms, ahead_ms):
    before = running()
    before.jump(HOUR_MS)
    before.hear(1, 0, HOUR_MS)
    assert Node(stepped_ms=stepped_ms, stored=before.files[FILE]).ahead_ms == ahead_ms


@pytest.mark.parametrize("stored", [
    b"\xff", b"1", b"1 2 3", b"-9000 %d" % START_MS, b"%d %d" % (1 << 70, START_MS)])
def test_a_damaged_file_is_dropped(stored):
    node = Node(stored=stored)
    assert node.ahead_ms == 0 and node.files == {FILE: b""}


def test_a_suspend_is_not_undone_by_messages_from_before_it():
    node = running()
    node.jump(HOUR_MS, slept_ms=HOUR_MS)
    node.hear(1, 0, 0)
    node.hear(2, 0, 0)
    node.hear(1, HOUR_MS, HOUR_MS)
    assert not node.jumps.is_waking
    node.hear(1, 0, 0)
    node.hear(2, 0, 0)
    assert node.ahead_ms == HOUR_MS


@pytest.mark.parametrize(("others_ms", "ahead_ms"), [
    ([], HOUR_MS), ([0], 0), ([HOUR_MS - 2000] * 2, HOUR_MS - 2000)])
def test_a_suspend_that_nobody_confirms(others_ms, ahead_ms):
    node = running()
    node.jump(HOUR_MS, slept_ms=HOUR_MS)
    for member, time_ms in enumerate(others_ms, 1):
        node.hear(member, time_ms, time_ms)
    assert node.jumps.is_waking
    node.wait(WAKE_MS)
    assert not node.jumps.is_waking and node.ahead_ms == ahead_ms
    assert node.keeper.agreed == bool(others_ms)


def test_rounding_makes_no_suspend_of_a_step():
    node = running()
    node.jump(HOUR_MS, slept_ms=1)
    assert not node.jumps.is_waking


def test_of_a_suspend_and_a_step_together_only_the_suspend_counts():
    node = running(1)
    node.jump(3 * HOUR_MS, slept_ms=HOUR_MS)
    assert node.ahead_ms == HOUR_MS
