"""How often a cluster node does its regular work. Time-outs do not depend on it (sockets/driver.pyx).

    at rest   nothing has happened for REST_AFTER_S, and nothing waits for a tick        twice a second
    calm      there may be requests, but there was no trouble for TROUBLE_PERIOD_S       every CALM_TICK_S
    idle      there is trouble, and no request                                           every IDLE_TICK_S
    busy      there is trouble, and requests or elections since the last tick            every BUSY_TICK_S

Trouble is a change of members or connections, or whatever `ClusterNode.is_calm` finds.
"""

from asyncio import TimerHandle
from collections.abc import Callable
from typing import Any

from resp_kv.shell.periodic import Sleepers, until_next

BUSY_TICK_S, IDLE_TICK_S = 0.01, 0.05
CALM_TICK_S, TROUBLE_PERIOD_S = 0.2, 0.3
TICK_PHASE_S = 0.05                            # no command shall wait for this tick and the server's
REST_AFTER_S = 3.0
REST_PERIOD_S, REST_PERIODS_MAX = 0.1, 5       # activity ends a rest within one period


class Ticker:
    """Calls `work()`, and `light_work()` halfway between the ticks of a calm node. `is_at_rest()` says
    whether the rest of the node can do without frequent ticks."""

    def __init__(self, sleepers: Sleepers, node: Any, cluster_node: Any, work: Callable[[], None],
                 light_work: Callable[[], None], is_at_rest: Callable[[], bool]) -> None:
        self.sleepers, self.loop, self.node, self.cluster_node = sleepers, sleepers.loop, node, cluster_node
        self.requests, self.work, self.is_at_rest = cluster_node.coordinator.requests, work, is_at_rest
        self.light_work = light_work
        self.seen_id = 0                               # of the last request
        self.seen: tuple[int, int] | None = None       # the counters at the last tick
        self.active_s = 0.0                            # when they had changed
        self.troubled_s = self.loop.time()
        self.calm_timer: TimerHandle | None = None

    def start(self) -> None:
        self.loop.call_later(BUSY_TICK_S, self.tick)

    def end_rest(self) -> None:
        """Also end a calm, so that a failover waits for no slow tick."""
        self.seen = None
        self.troubled_s = self.loop.time()
        self.sleepers.alert()
        if self.calm_timer is not None:
            self.calm_timer.cancel()
            self.calm_timer = None
            self.loop.call_later(0, self.tick)

    def tick(self, _late_s: float = 0.0) -> None:
        """The next timer is set first, so that an error in the work does not end the ticks."""
        is_busy, now_s = self.is_busy(), self.loop.time()
        self.calm_timer = None
        if (counters := self.counters()) != self.seen or is_busy:
            self.seen_id, self.seen, self.active_s = self.requests.next_id, counters, now_s
        if not self.cluster_node.is_calm():
            self.troubled_s = now_s
        if now_s >= self.active_s + REST_AFTER_S and self.is_at_rest():
            self.sleepers.call_after_sleep(REST_PERIOD_S, self.is_quiet, REST_PERIODS_MAX, self.tick)
        elif now_s >= self.troubled_s + TROUBLE_PERIOD_S:
            self.call_calmly(self.tick_lightly)
        else:
            self.loop.call_later(BUSY_TICK_S if is_busy else until_next(self.loop, IDLE_TICK_S), self.tick)
        self.work()

    def tick_lightly(self) -> None:
        self.call_calmly(self.tick)
        self.light_work()

    def call_calmly(self, callback: Callable[[], None]) -> None:
        self.calm_timer = self.loop.call_later(until_next(self.loop, CALM_TICK_S / 2, TICK_PHASE_S), callback)

    def is_busy(self) -> bool:
        return bool(self.requests.under_way or self.cluster_node.logs.campaigns
                    or self.requests.next_id != self.seen_id)

    def is_quiet(self) -> bool:
        return not self.is_busy() and self.counters() == self.seen

    def counters(self) -> tuple[int, int]:
        return self.node.activity, self.cluster_node.replica.writes
