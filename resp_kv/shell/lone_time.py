"""The time of a node without a cluster, which follows the same rules as a cluster of one member.

It has no topology document, so it keeps its ClockSetting in a file, from the first step of its clock on:

    kv-clock-setting := shift_ms " " due_ms          in decimal
"""

import asyncio
import logging
import os
import time
from collections.abc import Callable
from typing import Any

from cluster.members.clock_jumps import FILE as STEP_FILE
from cluster.members.system_time import FILE as REACHED_FILE
from cluster.members.system_time import SystemTime
from cluster.members.timekeeper import Timekeeper
from cluster.placement.clock_setting import ClockSetting
from resp_kv.shell.durable_file import read_file, replace_file

FILE = "kv-clock-setting"
LOOK_S = 0.25

log = logging.getLogger(__name__)


class LoneTime:
    """The environment of a SystemTime. Making it sets the clock to the store's time."""

    def __init__(self, directory: str, clock: Any, store: Any, loop: asyncio.AbstractEventLoop) -> None:
        self.directory, self.clock, self.store, self.loop = directory, clock, store, loop
        self.driver: Any = None
        self.timer: asyncio.TimerHandle | None = None
        self.keeper = Timekeeper(1, 0, clock.drift_ms_max)
        clock.now_ms = self.keeper.now_ms(time.time_ns() // 1_000_000, self.monotonic_ms)
        self.system_time = SystemTime(
            self, self.keeper, read_file(os.path.join(directory, STEP_FILE)),
            read_file(os.path.join(directory, REACHED_FILE)), self.watch_step, lambda: None, self.adopt)
        self.system_time.use_setting(stored_setting(directory), 0, [0])

    def attach(self, driver: Any) -> None:
        """Have this driver keep the clock from now on."""
        self.driver = driver
        driver.timekeeper, driver.after_jump = self.keeper, self.system_time.note_jump
        self.watch_step()

    def stop(self) -> None:
        if self.timer is not None:
            self.timer.cancel()

    def watch_step(self) -> None:
        """An idle node has no turns, so a timer runs while a step forward does not count yet."""
        if self.timer is None and self.system_time.lead_ms > self.clock.drift_ms_max // 2:
            self.timer = self.loop.call_later(LOOK_S, self.follow_step)

    def follow_step(self) -> None:
        self.timer = None
        self.driver.begin_outside()
        self.system_time.follow_step()
        self.driver.finish_outside()
        self.watch_step()

    def adopt(self, done: Callable[[], None]) -> None:
        if (setting := self.system_time.wanted_setting()) is not None:
            log.warning("the system clock was set: the store's time is %+d ms from it", self.clock.offset_ms)
            self.keep(FILE, b"%d %d" % setting, lambda: None)
            self.system_time.use_setting(setting, 0, [0])
        done()

    # -- as in cluster/environment.pyx --------------------------------------------------------

    @property
    def monotonic_ms(self) -> int:
        return time.monotonic_ns() // 1_000_000

    def slept_ms(self) -> int:
        return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000 - self.monotonic_ms

    def call_later(self, delay_ms: int, callback: Callable[[], None]) -> None:
        """Nothing has to wait, since the node is its own majority."""

    def keep(self, name: str, content: bytes, then: Callable[[], None]) -> None:
        keep_file(self.directory, name, content)
        then()


def stored_setting(directory: str) -> ClockSetting:
    """Without a readable file there is no shift, and the start goes by the latest time on the disk."""
    try:
        setting = ClockSetting(*map(int, (read_file(os.path.join(directory, FILE)) or b"").split()))
    except (TypeError, ValueError):
        return ClockSetting()
    return setting if setting.is_valid else ClockSetting()


def keep_file(directory: str, name: str, content: bytes) -> None:
    """A node serves and stops without its files about the time, so a failure is only logged."""
    try:
        replace_file(os.path.join(directory, name), content)
    except OSError as error:
        log.warning("%s cannot be written to %s: %s", name, directory, error.strerror)
