"""How the time that clients see follows the system clocks of the majority, in both directions.

ClockJumps keeps the store's time. This class measures how far that is from the majority's system time, and
gives the offset to the clock, which translates for clients (cluster/versions/unix_time.pyx). Invariants:

    monotonic   The store's time does not go back with the system clocks, also over a restart. So timestamps
                keep their order, and an expired key does not return.
    current     Clients see the system time that a majority shares, as soon as it does. A minority changes
                nothing. Without such a majority the last agreed shift holds.
    exact       After a step back all nodes use the same offset, so that a deadline reads as it was written.
    full        A TTL that begins after a step does not end early through that step.

Each member votes with its correction, the difference of the two clocks in its report, which no delay
falsifies. When a node's own clock is set, its votes may be outdated. It then asks all members, and its
clients wait for the answers, for WAKE_MS at most.

A step back becomes the `shift_ms` of the topology document, and a node starts at its system clock plus that.
A later step forward uses up the shift first, so undoing a step back never costs a key any time.

The clocks may also be set back while the nodes are stopped. A starting node whose disk has a later time than
its clock reports that time. If a majority does, they go on from the latest. Until that is decided, nobody
agrees on a time. Earlier releases could leave timestamps far ahead of all deadlines, so a disk counts only if
it has this file:

    kv-clock-reached := time_ms      in decimal; empty if the disk had timestamps from the future

It is made when the node first knows the time. The shell keeps it up to date.

A step forward during a stop looks like a longer stop, and a shift that is added to a corrected clock would
end live keys. So a stop uses up the shift too (`time_after_stop`). A starting node for which that matters
reports the time on its disk, and nobody agrees until a majority with equal system clocks has been heard.
"""

from collections.abc import Callable, Collection
from functools import partial
from typing import Any

from cluster.members.clock_jumps import REPORT_MS, STEADY_MS, WAKE_MS, ClockJumps
from cluster.members.clock_report import AFTER_STOP, FROM_DISK, ClockReport
from cluster.placement.clock_setting import TIME_MS_MAX, ClockSetting
from cluster.versions.hlc import wall_ms
from cluster.versions.unix_time import UnixClock

FILE = "kv-clock-reached"
FILE_AGE_MS_MAX = 2000         # after a crash, while there is a shift
STOP_MS_MAX = 60_000           # so much of a stop counts before the rest uses up the shift


class SystemTime(ClockJumps):
    """Adds nothing to ClockJumps before `use_setting`, or if the environment's clock cannot translate.

    `reached` is the content of FILE at the start, or None. `propose(done)` shall have `wanted_setting()`
    agreed on and passed to `use_setting`, and call `done` whether or not that succeeds. `on_change()` also
    hears when `is_in_doubt` changes."""

    def __init__(self, env: Any, keeper: Any, stored: bytes | None, reached: bytes | None,
                 on_change: Callable[[], None], tell_all: Callable[[], None],
                 propose: Callable[[Callable[..., None]], None]) -> None:
        self.notify, self.propose = on_change, propose
        self.setting: ClockSetting | None = None
        self.me, self.voters = 0, frozenset([0])
        self.votes: dict[int, tuple[int, int]] = {}        # by member: its correction, and when it was heard
        self.question: object | None = None        # stands for the latest one, while clients wait for it
        self.is_informed = False                   # a majority had voted at the last decision
        self.is_proposing = False
        self.stepped_ms = 0                        # when this node learned of the pending step forward
        self.own_due_ms = 0                        # of that step, if this node saw it happen
        self.is_starting = True                    # it has not known the time yet
        self.starters: dict[int, tuple[ClockReport, int]] = {}     # the reports heard meanwhile, and when
        self.floor_ms = floor_of(reached, env.store.greatest_hlc())
        self.is_disk_sound: bool | None = None     # it has nothing from the future; None: not checked yet
        super().__init__(env, keeper, stored, self.tell_change, tell_all)

    @property
    def is_in_doubt(self) -> bool:
        """Whether clients have to wait."""
        return self.is_waking or self.question is not None

    def use_setting(self, setting: ClockSetting, me: int, voters: Collection[int]) -> None:
        """Go by an agreed setting. `voters` are the members whose clocks count, and include `me`."""
        if not isinstance(self.clock, UnixClock):
            return
        if self.is_starting and not self.astray_ms:
            by_ms = setting.shift_ms - self.shift_ms
            self.keeper.correction_ms += by_ms
            self.clock.now_ms += by_ms
            self.clock.offset_ms = setting.shift_ms
        is_news = self.setting not in (None, setting) and not self.is_starting
        self.setting, self.shift_ms = setting, setting.shift_ms
        self.me, self.voters = me, frozenset(voters)
        if self.is_starting:
            self.settle_start()
        if is_news and not self.confirms(setting):
            self.ask()
        self.decide()
        if is_news or self.question is not None:
            self.env.call_later(0, self.notify)

    def wanted_setting(self) -> ClockSetting | None:
        """Return what the setting should be by the votes, or None if it is that or they do not tell."""
        if self.setting is None or self.is_in_doubt or self.elected_ms() is None:
            return None
        wanted = ClockSetting(self.clock.offset_ms)
        if self.clock.offset_ms < 0:
            wanted = ClockSetting(0, self.clock.due_ms if self.own_due_ms else self.setting.due_ms)
        return None if wanted == self.setting else wanted

    def trust(self) -> None:
        """An operator says that this node's system clock is right, while most members are down."""
        if not self.keeper.agreed and self.report().flags & AFTER_STOP:
            self.start_at(time_after_stop(self.system_ms, self.floor_ms, self.shift_ms))
        self.keeper.trust()

    def reached(self) -> bytes | None:
        """Return the present content for FILE, or None if the file has to stay as it is."""
        return b"%d" % self.clock.now_ms if self.is_disk_sound and self.keeper.agreed else None

    # -- the events of ClockJumps -------------------------------------------------------------

    def report(self) -> ClockReport:
        report = super().report()
        if not self.is_starting or self.setting is None:
            return report
        if self.is_ahead(self.floor_ms):
            return ClockReport(self.floor_ms, report.system_ms, report.flags | FROM_DISK)
        if self.floor_ms and not self.astray_ms and not self.is_near(
                time_after_stop(self.system_ms, self.floor_ms, self.shift_ms), self.clock.now_ms):
            return ClockReport(self.floor_ms, report.system_ms, report.flags | AFTER_STOP)
        return report

    def hear(self, member: int, report: ClockReport) -> None:
        was_in_doubt = self.is_in_doubt
        if self.is_starting and self.setting is not None and report.system_ms:
            self.starters[member] = report, self.env.monotonic_ms
            if not self.settle_start():
                return
            if self.keeper.agreed:
                self.on_change()
        if report.flags & (FROM_DISK | AFTER_STOP):
            report = report._replace(time_ms=report.system_ms + self.shift_ms)
        if self.is_starting and self.has_other_shift(report):
            return
        super().hear(member, report)
        if report.system_ms and self.is_near(report.time_ms, self.clock.now_ms):
            self.votes[member] = report.time_ms - report.system_ms, self.env.monotonic_ms
        was_in_doubt |= self.is_in_doubt
        self.decide()
        if was_in_doubt and not self.is_in_doubt:
            self.notify()

    def note_jump(self, by_ms: int) -> None:
        if abs(by_ms) > self.clock.drift_ms_max:
            self.ask()
        super().note_jump(by_ms)

    def note_move(self, by_ms: int) -> None:
        super().note_move(by_ms)
        if self.setting is not None and abs(by_ms) > self.clock.drift_ms_max:
            if self.clock.offset_ms < 0 and self.is_near(by_ms, -self.clock.offset_ms):
                self.clock.offset_ms = 0
            self.votes.clear()
            if not self.is_near(-self.lead_ms, self.clock.offset_ms):
                self.ask()

    def follow_step(self) -> None:
        super().follow_step()
        if self.question is None:
            self.decide()

    def tell_change(self) -> None:
        self.decide()
        self.notify()

    # -- the offset ---------------------------------------------------------------------------

    def ask(self) -> None:
        """Drop all votes, and have clients wait for new ones."""
        if self.setting is not None:
            self.votes.clear()
            self.question = object()
            self.env.call_later(0, self.tell_all)
            self.env.call_later(WAKE_MS, partial(self.give_up, self.question))

    def give_up(self, question: object) -> None:
        if self.question in (question, None):
            self.question = None
            self.tell_change()

    def decide(self) -> None:
        """Set the clock's offset by the votes, and propose the setting that follows from it."""
        if not self.keeper.agreed or self.is_waking:
            return
        self.is_starting = False
        if self.setting is None:
            return
        if self.is_disk_sound is None:
            self.check_disk()
        elected_ms, count = self.elected_ms(), len(self.corrections_ms())
        if elected_ms is None and self.question is not None and count < len(self.voters):
            return
        self.question = None
        self.use_offset(self.shift_ms if elected_ms is None else elected_ms, self.setting.due_ms)
        self.is_informed = 2 * count > len(self.voters)
        if not self.is_proposing and self.wanted_setting() is not None:
            self.is_proposing = True
            self.propose(self.end_proposal)

    def end_proposal(self, _: str = "") -> None:
        self.is_proposing = False

    def use_offset(self, offset_ms: int, agreed_due_ms: int) -> None:
        """Only a node that saw a step happen can tell when it counts. Any other has to expect that at once,
        until the setting says more."""
        clock = self.clock
        if offset_ms < 0 and offset_ms != clock.offset_ms:
            self.stepped_ms = clock.now_ms
            self.own_due_ms = clock.now_ms + STEADY_MS - 2 * clock.drift_ms_max if self.is_informed else 0
        clock.offset_ms = offset_ms
        clock.due_ms = agreed_due_ms if agreed_due_ms >= self.stepped_ms else (
            self.own_due_ms or self.stepped_ms)

    def elected_ms(self) -> int | None:
        """Return the offset that a majority votes for, or None. Among near values, the agreed shift, none and
        the present offset are preferred in this order, so that the offset does not wander."""
        corrections_ms = sorted(self.corrections_ms())
        middle_ms = corrections_ms[len(corrections_ms) // 2]
        if 2 * sum(self.is_near(each_ms, middle_ms) for each_ms in corrections_ms) <= len(self.voters):
            return None
        # Without another node, nothing else would ever make up for a small step.
        tolerance_ms = self.clock.drift_ms_max // (2 if len(self.voters) == 1 else 1)
        return next(each_ms for each_ms in (self.shift_ms, 0, self.clock.offset_ms, middle_ms)
                    if abs(each_ms - middle_ms) <= tolerance_ms)

    def corrections_ms(self) -> list[int]:
        since_ms = self.env.monotonic_ms - REPORT_MS
        return [-self.lead_ms, *(correction_ms for member, (correction_ms, heard_ms) in self.votes.items()
                                 if heard_ms >= since_ms and member != self.me and member in self.voters)]

    def confirms(self, setting: ClockSetting) -> bool:
        """Return whether this node's offset fits a new setting. If not, its votes are probably older."""
        offset_ms = self.clock.offset_ms
        return self.is_near(max(offset_ms, 0), setting.shift_ms) and (offset_ms < 0) == (setting.due_ms > 0)

    # -- a start ------------------------------------------------------------------------------

    def settle_start(self) -> bool:
        """Allow for clocks that were set during the stop. Return False while too few members are heard."""
        return self.settle_disks() and self.settle_stop()

    def start_reports(self) -> list[ClockReport]:
        """Return this node's report, and then those of the other voters as they would be now."""
        reports = [self.report()]
        for member, (report, heard_ms) in self.starters.items():
            if member != self.me and member in self.voters:
                later = report.later(self.env.monotonic_ms - heard_ms)
                is_of_disk = report.flags & (FROM_DISK | AFTER_STOP)
                reports.append(later._replace(time_ms=report.time_ms) if is_of_disk else later)
        return reports

    def settle_disks(self) -> bool:
        """Go on from the latest disk if most are ahead of their clocks. Return False while that is open."""
        reports = self.start_reports()
        floors_ms = [report.time_ms for report in reports if report.flags & FROM_DISK
                     or (report.flags & AFTER_STOP and self.is_ahead(report.time_ms))]
        if not floors_ms or any(report.is_confirmed for report in reports[1:]):
            return True
        if 2 * len(floors_ms) <= len(self.voters):
            return 2 * (len(reports) - len(floors_ms)) >= len(self.voters)
        self.start_at(max(floors_ms))
        return True

    def settle_stop(self) -> bool:
        """Let the stop use up the shift, as far as every member's time allows. Return False while that is
        open. A running member with this node's system clock knows better, and is followed."""
        reports = self.start_reports()
        floors_ms = [report.time_ms for report in reports if report.flags & AFTER_STOP]
        if not floors_ms or not self.shift_ms or self.astray_ms:
            return True
        sharers = [report for report in reports if self.is_near(report.system_ms, self.system_ms)]
        running_ms = [report.time_ms for report in reports[1:] if report.is_confirmed]
        if 2 * len(sharers) <= len(self.voters) or any(report.is_confirmed for report in sharers[1:]):
            return bool(running_ms)
        times_ms = running_ms or [time_after_stop(self.system_ms, max(floors_ms), self.shift_ms),
                                  *(report.time_ms for report in reports if not report.flags & AFTER_STOP)]
        time_ms = max(self.system_ms, *times_ms)
        if time_ms < self.clock.now_ms - self.clock.drift_ms_max:
            self.start_at(time_ms)
        return True

    def start_at(self, time_ms: int) -> None:
        self.move(time_ms - self.clock.now_ms, {})
        self.clock.offset_ms = max(-self.lead_ms, 0)
        self.keeper.trust()

    def has_other_shift(self, report: ClockReport) -> bool:
        """Return whether a starting member lacks this node's shift. One of the two is about to get a newer
        topology document, so its time is no evidence."""
        return (self.shift_ms > 0 and not report.is_confirmed and self.is_corrected(report)
                and report.time_ms >= report.system_ms)

    def check_disk(self) -> None:
        latest_ms = max(self.floor_ms, wall_ms(self.env.store.greatest_hlc()))
        self.is_disk_sound = not self.is_ahead(latest_ms)
        if self.is_disk_sound != bool(self.floor_ms):
            self.env.keep(FILE, self.reached() or b"", lambda: None)

    def is_ahead(self, time_ms: int) -> bool:
        return bool(time_ms > self.clock.now_ms + self.clock.drift_ms_max)


def time_after_stop(system_ms: int, floor_ms: int, shift_ms: int) -> int:
    """Return the store's time at a start. `floor_ms` is the latest time on the disks.

    A system clock that has reached it may have been corrected, and needs no shift. Otherwise a short stop
    counts in full, so that a restart moves no deadline. The result is never before the time of the stop."""
    has_reached = system_ms >= floor_ms - FILE_AGE_MS_MAX
    time_ms = max(system_ms, floor_ms + (FILE_AGE_MS_MAX if has_reached else STOP_MS_MAX))
    return min(time_ms, system_ms + shift_ms)


def floor_of(reached: bytes | None, greatest_hlc: int) -> int:
    """Return the latest time that the store is known to have had, or 0."""
    if reached is None or not reached.isdigit() or len(reached) > len(str(TIME_MS_MAX)) - 1:
        return 0
    return max(int(reached), int(wall_ms(greatest_hlc)))
