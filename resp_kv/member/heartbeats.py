"""Runs a member's Monitor (resp_kv/sentinel/monitor.py) on the bus, and sheds clients when it is cut off.

Half of the Sentinel clients ask for the master again only when their connection ends. So a node that has been
a master and loses its quorum closes its client connections, or they would get NOQUORUM for as long as the cut
lasts. That comes before their commands time out, and an error would end a Celery worker. It repeats this for
a few seconds, because some clients come back before the other side has switched. Connections that have chosen
their own consistency levels stay, and so do the tools, with which an operator mends the cluster. Any other
replica does the same with the connections to its read port.
"""

import logging
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from cluster.bus.wire import BadFrame, frame_of
from cluster.placement.document import Document
from cluster.placement.keys import stored_key
from cluster.quorum import levels
from cluster.timing import timers
from resp_kv.config.sentinel import databases_by_name
from resp_kv.member.failovers import Failovers, follows_sentinels
from resp_kv.member.protocol import FrameHandler, Header, PeerProtocol
from resp_kv.sentinel.monitor import HEARTBEAT_MS, Monitor, Replicas
from resp_kv.sentinel.status import (
    FAILOVER_MARK,
    READ_PORT_MARK,
    Status,
    decoded,
    failover_in,
    read_port_in,
)

log = logging.getLogger("resp_kv.sentinel")

SHED_MS = 3000                         # after the quorum was lost
NO_MAJORITY_LEVELS = (1, levels.LOCAL_ONE, levels.ANY)


class Heartbeats(PeerProtocol):
    """`local` is the LocalMember. This is the Monitor's Cluster."""

    def __init__(self, local: Any) -> None:
        self.local, self.node, self.config = local, local.node, local.node.config
        get = self.config.get
        port = get("sentinel-port") and (get("sentinel-announce-port") or get("sentinel-port"))
        monitored = tuple(sorted(set(databases_by_name(get).values()))) if port else ()
        own = Status(port, separate_tls_port(get), monitored, {})
        self.monitor = Monitor(self, own, self.node.monotonic_ms)
        self.failovers = Failovers(self)
        self.read_port: int = get("sentinel-read-port") and (
            get("sentinel-announce-read-port") or get("sentinel-read-port"))
        self.on_update: Callable[[], None] = lambda: None
        self.is_beating = self.is_update_due = False
        self.use_level(get("write-consistency"))
        self.config.subscribe("write-consistency", self.use_level)

    def use_level(self, name: str) -> None:
        self.write_level: int = levels.code_of(name, writing=True)

    # -- what the member reports --------------------------------------------------------------

    def frames(self) -> Mapping[str, FrameHandler]:
        return {"s": self.receive}

    def on_document(self, document: Document) -> None:
        self.update_soon()

    def greet(self, member: int) -> None:
        self.monitor.greet(member)

    def receive(self, member: int, _letter: str, _header: Header, _key: bytes, body: bytes) -> None:
        """Take a frame `s`. Raises BadFrame."""
        try:
            if body.startswith(READ_PORT_MARK):
                self.monitor.read_ports[member] = read_port_in(body)
                self.update_soon()
                return
            if body.startswith(FAILOVER_MARK):
                self.monitor.accept_appointment(*failover_in(body))
                self.update_soon()
                return
            status = decoded(body)
        except ValueError as error:
            raise BadFrame(str(error)) from None
        if self.monitor.receive(member, status, self.node.monotonic_ms):
            self.update()

    def on_member_lost(self, member: int) -> None:
        self.monitor.lose(member)
        self.update_soon()

    def update_soon(self) -> None:
        """Update in a turn of its own, since the caller may be in the middle of a change."""
        if not self.is_update_due:
            self.is_update_due = True
            self.node.host.call_later(0, self.update)

    # -- regular work -------------------------------------------------------------------------

    def update(self, beat: bool = False) -> None:
        self.is_update_due = False
        if self.node.cluster is None:
            return
        self.monitor.tell_read_port(self.read_port)
        self.monitor.update(self.node.monotonic_ms, beat)
        self.failovers.follow_claims()
        if self.monitor.groups and not self.is_beating:
            self.is_beating = True
            self.node.host.call_later(self.local.host.until_next_ms(HEARTBEAT_MS), self.beat)
        self.on_update()

    def beat(self) -> None:
        self.is_beating = False
        self.update(beat=True)
        if (left_ms := self.monitor.until_next_failure()) is not None:
            self.node.host.call_later(left_ms + 1, self.update)
        lost = [group for group in self.monitor.groups.values() if group.quorum_lost_ms is not None
                and self.monitor.clock_ms <= group.quorum_lost_ms + SHED_MS]
        if lost:
            self.shed_clients(any(group.has_been_master for group in lost))

    def shed_clients(self, has_been_master: bool) -> None:
        clients = [client for client in self.node.clients.values()
                   if (has_been_master or client.on_read_port) and follows_sentinels(client)]
        if clients:
            log.warning("too few replicas are heard: closing %d client connections, so that their clients "
                        "ask a Sentinel for the master", len(clients))
        for client in clients:
            self.node.host.close_client(client)

    # -- the Monitor's Cluster ----------------------------------------------------------------

    @property
    def me(self) -> int:
        return int(self.local.membership.index)

    @property
    def is_serving(self) -> bool:
        return bool(self.local.env.clock.agreed and not self.local.host.is_stopping()
                    and not self.local.env.broken_invariant)

    @property
    def silence_ms(self) -> int:
        """Commands stay with a silent leader for half of the write time-out, so its clients may as well."""
        return int(max(self.length_ms(timers.SENTINEL_SILENCE),
                       self.config.get("write-request-timeout") // 2))

    def length_ms(self, timer: timers.Timer) -> int:
        return int(self.local.env.timers.among(timer, filter(self.counts, self.local.env.timers.distances)))

    def others(self) -> Sequence[int]:
        return list(self.local.others())

    def replicas(self, database: int) -> Replicas:
        coordinator, plan = self.local.coordinator, self.plan_of(database)
        holders = list(filter(self.counts, plan.replicas)) or plan.replicas
        candidates = [member for member in plan.replicas[:plan.readable] if member in holders]
        candidates.sort(key=lambda member: coordinator.roster.is_outlying(plan, member))
        quorum = 1 if self.write_level in NO_MAJORITY_LEVELS else len(candidates) // 2 + 1
        # A busy member may miss plain writes, but its clients stay with it until their command has ended.
        demoted = [member for member in candidates
                   if coordinator.roster.is_demoted(plan, member) and not coordinator.roster.is_busy(member)]
        return Replicas(candidates, holders, quorum, coordinator.replica.is_refilling(plan.partition),
                        demoted)

    def plan_of(self, database: int) -> Any:
        """A spread database has no single leader; that of one of its partitions stands for it."""
        number = self.local.membership.document.databases[database]
        return self.local.coordinator.roster.plan_for(stored_key(number, b""))

    def counts(self, member: int) -> bool:
        """Return whether a member counts at the default write level, which may be local to a data centre."""
        dcs = self.local.coordinator.roster.dcs
        return self.write_level not in levels.LOCAL or dcs[member] == dcs[self.me]

    def send(self, member: int, body: bytes) -> None:
        self.local.send(member, frame_of("s", body=body))

    def suspect(self, member: int) -> None:
        """Clients that wait at a frozen leader send nothing from which this node could learn of it."""
        self.local.coordinator.remote.suspect(member, self.silence_ms)


def separate_tls_port(get: Callable[[str], Any]) -> int:
    """Return the TLS port, unless it is the only client port and therefore the announced one."""
    return int(get("port") and get("tls-port"))
