"""Members tell each other how much they would like writes to slow down, because their compactions lag.

    B, PRESSURE_KIND    body: microseconds for each KiB, as a decimal number

Each node delays the writes of its own clients by the greatest of these (storage/brake.pyx). So no node has to
stop reading its connections to other nodes, which carry reads, too. It still does that when its memory is
full, and below the cluster version that has this frame.

A report is repeated while its sender writes, and lapses soon. Nobody slows down for a node whose disk is bad,
nor for another data centre.
"""

import math
from typing import Any

from cluster.bus.wire import BadFrame
from resp_kv.messages.channels import PRESSURE_KIND

REPEAT_S, VALID_S = 0.02, 0.25
USEC_PER_KIB_MAX = 1000.0          # that an engine asks for


class SharedPressure:
    def __init__(self, shell: Any) -> None:
        self.shell, self.loop, self.brake = shell, shell.loop, shell.driver.brake
        self.reports: dict[int, tuple[float, float]] = {}          # member -> its delay, and when that lapses
        self.repeat_s = 0.0
        self.timer: Any = None

    def turn_on(self) -> None:
        self.brake.on_pressure, self.shell.driver.shares_pressure = self.report, True

    def report(self, usec_per_kib: float) -> None:
        """This node's engine asks for a delay. It is called before the frames of a turn leave."""
        if self.loop.time() < self.repeat_s or self.shell.disk_judge.cause:
            return
        self.repeat_s = self.loop.time() + REPEAT_S
        for member, link in enumerate(self.shell.environment.links):
            if link is not None and not link.far:
                self.shell.relay.send_one(member, PRESSURE_KIND, b"", b"%.3f" % usec_per_kib)

    def heard(self, member: int, body: bytes) -> None:
        """Raises BadFrame."""
        try:
            usec_per_kib = float(body)
        except ValueError:
            usec_per_kib = math.nan
        if not 0 <= usec_per_kib <= USEC_PER_KIB_MAX:
            raise BadFrame("a damaged report of write pressure")
        self.reports[member] = usec_per_kib, self.loop.time() + VALID_S
        self.update()

    def update(self) -> None:
        now_s = self.loop.time()
        self.reports = {member: report for member, report in self.reports.items() if report[1] > now_s}
        self.brake.others_usec_per_kib = max([delay for delay, _ in self.reports.values()], default=0)
        if self.reports and self.timer is None:
            self.timer = self.loop.call_later(VALID_S, self.let_lapse)

    def let_lapse(self) -> None:
        self.timer = None
        self.update()
