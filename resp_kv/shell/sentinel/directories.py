"""The Directory (resp_kv/sentinel/directory.py) of a node on its own, and that of a member of a cluster."""

from collections.abc import Mapping, Sequence
from typing import Any

from resp_kv.config.sentinel import databases_by_name
from resp_kv.errors import CommandError
from resp_kv.member.heartbeats import Heartbeats, separate_tls_port
from resp_kv.sentinel.directory import NO_SUCCESSOR, Directory, Instance, Master


def directory_of(server: Any) -> Directory:
    if server.cluster is None:
        return SingleNode(server.node)
    return ClusterMember(server.cluster.member.heartbeats)


class SingleNode:
    """It is the master of every name."""

    def __init__(self, node: Any) -> None:
        self.node = node

    def masters(self) -> Mapping[bytes, Master | None]:
        get = self.node.config.get
        host, port, _ = self.node.announce
        if get("cluster-preferred-endpoint-type") == "hostname":
            host = get("cluster-announce-hostname") or host
        instance = Instance(self.node.node_id, host, (get("sentinel-tls") and separate_tls_port(get)) or port)
        return dict.fromkeys(databases_by_name(get), Master(instance, 1, 1))

    def sentinels(self) -> Sequence[Instance]:
        return []

    def fail_over(self, name: bytes) -> None:
        raise CommandError(NO_SUCCESSOR)


class ClusterMember:
    """It answers with what its Monitor has found, at the addresses that the members announce."""

    def __init__(self, heartbeats: Heartbeats) -> None:
        self.heartbeats, self.monitor, self.local = heartbeats, heartbeats.monitor, heartbeats.local
        self.databases = databases_by_name(self.local.node.config.get)

    def masters(self) -> Mapping[bytes, Master | None]:
        return {name: self.master_of(database) for name, database in self.databases.items()}

    def master_of(self, database: int) -> Master | None:
        group = self.monitor.groups.get(database)
        if group is None or group.claim is None or not group.has_quorum:
            return None
        epoch, member, _ = group.claim
        if member not in self.local.membership.document.present:
            return None
        status = self.monitor.own if member == self.heartbeats.me else self.monitor.statuses.get(member)
        tls_port = status.tls_port if status is not None and self.local.node.config.get("sentinel-tls") else 0
        return Master(self.instance(member, tls_port), epoch, group.quorum, self.followers(database, member))

    def followers(self, database: int, master: int) -> tuple[Instance, ...]:
        """Return the read ports of the other replicas."""
        ports = self.monitor.read_ports | {self.heartbeats.me: self.heartbeats.read_port}
        return tuple(
            self.instance(member, ports[member])._replace(is_up=self.monitor.is_eligible(member, database))
            for member in self.heartbeats.replicas(database).candidates
            if member != master and ports.get(member))

    def sentinels(self) -> Sequence[Instance]:
        """Those of another data centre are left out where each one has its own master."""
        roster = self.local.coordinator.roster
        return [self.instance(member, status.sentinel_port)._replace(is_up=roster.is_alive(member))
                for member, status in sorted(self.monitor.statuses.items())
                if status.sentinel_port and self.heartbeats.counts(member)]

    def fail_over(self, name: bytes) -> None:
        self.heartbeats.failovers.begin(self.databases[name])

    def instance(self, member: int, port: int) -> Instance:
        """Return a member's address with another port, or with its client port for 0."""
        place = self.local.membership.place_of(member)
        by_name = self.local.node.config.get("cluster-preferred-endpoint-type") == "hostname"
        return Instance(place.node_id, (by_name and place.hostname) or place.ip, port or place.port)
