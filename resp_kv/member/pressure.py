"""Members tell each other how much they would like writes to slow down, because their compactions lag.

    B, PRESSURE_KIND    body: microseconds for each KiB, as a decimal number

Each node delays the writes of its own clients by the greatest of these (shell/storage/brake.pyx). So no node
has to stop reading its connections to other nodes, which carry reads, too. It still does that when its memory
is full.

A report is repeated while its sender writes, and lapses soon. Nobody slows down for a node whose disk is bad,
nor for a distant data centre.
"""

import math
from collections.abc import Mapping
from typing import Any

from cluster.bus.wire import BadFrame
from resp_kv.member.protocol import MessageHandler, PeerProtocol
from resp_kv.messages.channels import PRESSURE_KIND

REPEAT_MS, VALID_MS = 20, 250
USEC_PER_KIB_MAX = 1000.0          # that an engine asks for


class SharedPressure(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local: Any) -> None:
        self.local, self.env = local, local.env
        self.reports: dict[int, tuple[float, float]] = {}          # member -> its delay, and when that lapses
        self.repeat_ms = 0
        self.timer: Any = None

    def messages(self) -> Mapping[int, MessageHandler]:
        return {PRESSURE_KIND: self.heard}

    def on_joined(self) -> None:
        self.local.host.report_pressure_to(self.report)

    def report(self, usec_per_kib: float) -> None:
        """This node's engine asks for a delay. It is called before the frames of a turn leave."""
        if self.env.monotonic_ms < self.repeat_ms or self.local.cluster_node.standings.disk_judge.cause:
            return
        self.repeat_ms = self.env.monotonic_ms + REPEAT_MS
        roster = self.local.coordinator.roster
        for member in self.local.others():
            if roster.dcs[member] == roster.dcs[roster.me] or not self.env.timers.distance_ms(member):
                self.local.relay.send_one(member, PRESSURE_KIND, b"", b"%.3f" % usec_per_kib)

    def heard(self, member: int, _key: bytes, body: bytes) -> None:
        """Raises BadFrame."""
        try:
            usec_per_kib = float(body)
        except ValueError:
            usec_per_kib = math.nan
        if not 0 <= usec_per_kib <= USEC_PER_KIB_MAX:
            raise BadFrame("a damaged report of write pressure")
        self.reports[member] = usec_per_kib, self.env.monotonic_ms + VALID_MS
        self.update()

    def update(self) -> None:
        now_ms = self.env.monotonic_ms
        self.reports = {member: report for member, report in self.reports.items() if report[1] > now_ms}
        self.local.host.delay_writes(max([delay for delay, _ in self.reports.values()], default=0))
        if self.reports and self.timer is None:
            self.timer = self.env.call_later(VALID_MS, self.let_lapse)

    def let_lapse(self) -> None:
        self.timer = None
        self.update()
