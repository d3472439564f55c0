"""Which jumps of the system clock count, and when.

The Timekeeper cancels every jump, and compares the nodes' corrected times. If all clocks jump together, each
node then confirms the others' old time. So nodes also report their system clocks (clock_report.py), and a
node moves forward in these cases:

    a suspend      counts as soon as a confirmed member, or a majority, shows the new time. The node asks all
                   members, and its clients wait. After WAKE_MS it counts anyway, unless a majority shows the
                   old time: the length of a suspend comes from a hardware clock, which can be wrong too.
                   So the node then stamps nothing until a majority agrees, as after a start.
    a shared step  counts when a majority of system clocks is there, and has not been set for STEADY_MS. Once
                   one confirmed member has moved, the others follow it without waiting for their own minute.

A step back never moves this time, since timestamps cannot go back. Clients see it through system_time.py.

A start must not cut that minute short. So a starting node takes the corrected time of the members whose
system clocks equal its own, and a running node ignores a starting one that shows another time. For the case
that all nodes restart, each keeps its correction in a file while a shared step does not count yet:

    kv-clock-step := lead_ms " " set_ms         in decimal; empty without such a step

`lead_ms` is how far the system clock is ahead, and `set_ms` is what it showed just after the step. The file
holds only while the system clock shows a time of the following minute.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

from cluster.members.clock_report import STEADY, UNCONFIRMED, ClockReport
from cluster.versions.hlc import wall_ms

FILE = "kv-clock-step"
STEADY_MS = 60_000
WAKE_MS = 1000
REPORT_MS = 60_000             # an older report is no evidence
MOVES_KEPT = 16


class ClockJumps:
    """Sets the correction of a Timekeeper, and keeps `env.clock.now_ms` in step with it.

    `stored` is the content of FILE at the start, or None. `on_change()` is called when the time, its
    agreement or `is_waking` has changed. `tell_all()` sends this node's report to all members."""

    def __init__(self, env: Any, keeper: Any, stored: bytes | None, on_change: Callable[[], None],
                 tell_all: Callable[[], None]) -> None:
        self.env, self.clock, self.keeper = env, env.clock, keeper
        self.on_change, self.tell_all = on_change, tell_all
        self.heard: dict[int, tuple[ClockReport, int]] = {}    # since the last jump: the report, and when
        self.shift_ms = 0                          # the agreed lead of the time over the system clocks
        self.set_ms = self.system_ms               # just after its last jump, or at the start
        self.slept_ms: int = env.slept_ms()        # as of the last jump
        self.sleep_ms = 0                          # of a suspend that does not count yet
        self.moves: deque[tuple[int, int]] = deque(maxlen=MOVES_KEPT)      # of the time: when, and how far
        self.is_saved = bool(stored)               # FILE is not empty
        if stored and not self.resume(stored):
            self.erase_step()

    @property
    def is_waking(self) -> bool:
        return self.sleep_ms > 0

    @property
    def system_ms(self) -> int:
        return int(self.clock.now_ms + self.lead_ms)

    @property
    def lead_ms(self) -> int:
        """How far the system clock is ahead of this node's time."""
        return int(-self.keeper.correction_ms)

    @property
    def astray_ms(self) -> int:
        """How far the system clock is ahead of where it should be."""
        return self.lead_ms + self.shift_ms

    @property
    def steady_ms(self) -> int:
        """For how long the system clock is known not to have been set."""
        return self.system_ms - self.set_ms

    def report(self) -> ClockReport:
        flags = UNCONFIRMED if self.is_waking or not self.keeper.agreed else 0
        if self.steady_ms >= STEADY_MS:
            flags |= STEADY
        return ClockReport(self.clock.now_ms + self.sleep_ms, self.system_ms, flags)

    def reports(self, age_ms_max: int = REPORT_MS) -> dict[int, ClockReport]:
        """Return what the members' clocks show now, by their recent reports."""
        now_ms = self.env.monotonic_ms
        return {member: report.later(now_ms - heard_ms) for member, (report, heard_ms) in self.heard.items()
                if now_ms - heard_ms <= age_ms_max}

    def gained_ms(self, since_ms: int) -> int:
        """Return how much more time has passed since a recent moment than the monotonic clock shows."""
        return self.sleep_ms + sum(by_ms for at_ms, by_ms in self.moves if at_ms >= since_ms)

    def stats(self) -> dict[str, int]:
        """Return the fields for INFO, from which `resp-kv status` chooses its advice."""
        now_ms = self.clock.now_ms
        apart_ms = [report.time_ms - now_ms for report in self.reports().values()]
        return {"clock_steady_ms": self.steady_ms, "clock_apart_ms": max(apart_ms, key=abs, default=0),
                "clock_stamped_ahead_ms": max(0, wall_ms(self.clock.last) - now_ms),
                "clock_drift_max_ms": self.clock.drift_ms_max, "clock_shift_ms": self.shift_ms}

    # -- events -------------------------------------------------------------------------------

    def note_jump(self, by_ms: int) -> None:
        """The Timekeeper has just cancelled a jump of the system clock."""
        before_ms, self.slept_ms = self.slept_ms, self.env.slept_ms()
        sleep_ms = min(by_ms, self.slept_ms - before_ms)
        if sleep_ms > self.clock.drift_ms_max // 2:
            self.sleep_ms += sleep_ms
        self.set_ms = self.system_ms
        self.heard.clear()
        self.erase_step()
        if not self.keeper.agreed:             # it has no time to keep yet
            self.end_waking(self.astray_ms)
        elif self.is_waking and self.keeper.is_majority(()):
            self.end_waking(self.sleep_ms)
        elif self.is_waking:
            self.env.call_later(WAKE_MS, self.decide_alone)
        if self.is_waking or self.lead_ms > self.clock.drift_ms_max:
            self.env.call_later(0, self.tell_all)
        self.save_step()
        self.on_change()

    def hear(self, member: int, report: ClockReport) -> None:
        self.heard[member] = report, self.env.monotonic_ms
        if self.is_waking:
            self.confirm_sleep()
        elif not self.keeper.agreed:
            self.join_correction()
        self.follow_step()
        if not self.is_waking and self.pass_on(member, report):
            self.on_change()
        self.save_step()

    def follow_step(self) -> None:
        """Move forward to the system clock if its step counts by now. Call this every second."""
        if self.is_waking or self.lead_ms <= self.clock.drift_ms_max // 2:
            return
        sharers = self.sharers()
        is_led = any(report.is_confirmed and self.is_near(report.time_ms, self.system_ms)
                     for report in sharers.values())
        lately = self.sharers(min(REPORT_MS, self.steady_ms - STEADY_MS))      # since its own minute ended
        voters = [member for member, report in lately.items() if report.flags & STEADY]
        has_lasted = self.steady_ms >= STEADY_MS and self.keeper.is_majority(voters)
        if has_lasted or (is_led and self.keeper.is_majority(sharers)):
            self.move(self.lead_ms, {member: report.system_ms for member, report in sharers.items()})
            self.erase_step()
            self.on_change()
            self.tell_all()

    # -- a suspend ----------------------------------------------------------------------------

    def confirm_sleep(self) -> None:
        showing = self.showing(self.clock.now_ms + self.sleep_ms)
        if self.keeper.is_majority(showing) or any(report.is_confirmed for report in showing.values()):
            self.end_waking(self.sleep_ms)
            self.on_change()
            self.tell_all()

    def decide_alone(self) -> None:
        """Nobody has confirmed the suspend in time. The Timekeeper may still find a majority elsewhere."""
        if not self.is_waking or self.steady_ms < WAKE_MS // 2:        # a later jump has its own timer
            return
        if self.keeper.is_majority(self.showing(self.clock.now_ms)):
            self.end_waking(0)
        else:
            self.end_waking(self.sleep_ms)
            self.keeper.distrust()
            self.clock.agreed = False
        for member, report in self.reports().items():
            self.pass_on(member, report)
        self.on_change()

    def end_waking(self, by_ms: int) -> None:
        self.sleep_ms = 0
        showing = self.showing(self.clock.now_ms + by_ms)
        self.move(by_ms, {member: report.time_ms for member, report in showing.items()})

    # -- a start ------------------------------------------------------------------------------

    def save_step(self) -> None:
        if self.lead_ms <= self.clock.drift_ms_max:
            self.erase_step()
        elif (self.steady_ms < STEADY_MS and not (self.is_saved or self.is_waking)
              and self.keeper.is_majority(self.sharers())):
            self.is_saved = True
            self.env.keep(FILE, b"%d %d" % (self.lead_ms, self.set_ms), lambda: None)

    def erase_step(self) -> None:
        if self.is_saved:
            self.is_saved = False
            self.env.keep(FILE, b"", lambda: None)

    def resume(self, stored: bytes) -> bool:
        """Take up the correction of the last process if its step is in its first minute, and say so."""
        try:
            lead_ms, set_ms = map(int, stored.split())
        except ValueError:
            return False
        is_young = 0 <= self.system_ms - set_ms < STEADY_MS
        if not (is_young and 0 < lead_ms < set_ms and self.is_usable(self.system_ms - lead_ms)):
            return False
        self.set_ms = set_ms
        self.move(-lead_ms, {})
        return True

    def join_correction(self) -> None:
        """Agree on a corrected time, which the Timekeeper does only if the others are a majority alone."""
        sharers = self.sharers()
        # A starting member that is ahead of its system clock may go by an outdated shift.
        others = [report for report in sharers.values()
                  if report.is_confirmed or report.time_ms < report.system_ms]
        known = [report for report in (ClockJumps.report(self), *others)
                 if report.is_confirmed or self.is_corrected(report)]
        if any(map(self.is_corrected, known)) and self.keeper.is_majority(sharers):
            time_ms = max(report.time_ms for report in known)
            time_ms = time_ms if self.is_usable(time_ms) else max(time_ms, self.system_ms + self.shift_ms)
            self.move(time_ms - self.clock.now_ms, {})
        elif not (self.astray_ms and self.keeper.is_majority(self.showing(self.clock.now_ms))):
            return
        self.keeper.trust()
        self.on_change()

    def is_usable(self, time_ms: int) -> bool:
        """Return whether nothing on this node's disk would lie in the future at that time."""
        return bool(wall_ms(self.env.store.greatest_hlc()) <= time_ms + self.clock.drift_ms_max)

    # -- the Timekeeper -----------------------------------------------------------------------

    def pass_on(self, member: int, report: ClockReport) -> bool:
        """Give the Timekeeper a member's time, and return whether that has changed anything. A differing
        time that is not confirmed counts only at a node that knows no better."""
        knows_time = self.keeper.agreed or self.astray_ms
        if knows_time and not report.is_confirmed and not self.is_near(report.time_ms, self.clock.now_ms):
            return False
        lead_ms = self.lead_ms
        has_changed: bool = self.keeper.heard(member, report.time_ms, self.env.monotonic_ms, self.shift_ms)
        self.note_move(lead_ms - self.lead_ms)
        return has_changed

    def move(self, by_ms: int, times_ms: dict[int, int]) -> None:
        self.keeper.move(by_ms, times_ms, self.env.monotonic_ms)
        self.note_move(by_ms)

    def note_move(self, by_ms: int) -> None:
        self.clock.now_ms += by_ms
        if by_ms > self.clock.drift_ms_max:
            self.moves.append((self.env.monotonic_ms, by_ms))

    # -- comparing ----------------------------------------------------------------------------

    def showing(self, time_ms: int) -> dict[int, ClockReport]:
        """Return the reports of the members that go by this time."""
        return {member: report for member, report in self.reports().items()
                if self.is_near(report.time_ms, time_ms)}

    def sharers(self, age_ms_max: int = REPORT_MS) -> dict[int, ClockReport]:
        """Return the reports of the members whose system clock equals this node's."""
        return {member: report for member, report in self.reports(age_ms_max).items()
                if self.is_near(report.system_ms, self.system_ms)}

    def is_corrected(self, report: ClockReport) -> bool:
        return not self.is_near(report.time_ms, report.system_ms + self.shift_ms)

    def is_near(self, one_ms: int, other_ms: int) -> bool:
        return bool(abs(one_ms - other_ms) <= self.clock.drift_ms_max)
