"""The ports to which the map of slots and MOVED lead a client (docs/decisions/0034-cluster-clients.md).

The ordinary port shows all keys, so a cluster client that is led there finds each key once at every master.
From cluster version 6 the map therefore names cluster-client-port, or is refused. These are refused nothing,
and get an ordinary port where no other fits:

    our tools                 they ask for a node's share themselves
    cluster-redirect yes      the ordinary port then answers as a master does
    a script                  it connects to nobody
    cluster version 5         its firewall may know no new port, and running clients outlast the upgrade
"""

from collections.abc import Iterable
from typing import Any

from cluster.members.detector import DOWN
from cluster.placement.cluster_version import CLIENT_PORT_BY_DEFAULT
from resp_kv.config.addresses import TOOL_NAME, founding_version, has_both_protocols, speaks_tls
from resp_kv.errors import CommandError
from resp_kv.node.cluster_view import NodeLine

NO_PORT = ("ERR no map of slots: {} names no port for cluster clients. Set cluster-client-port there, or "
           "cluster-announce-client-port behind a NAT (docs/clients.md). KV.NODES lists the nodes")
ONLY_TLS = ("ERR no map of slots: cluster-client-port speaks TLS. Connect with TLS, or set "
            "cluster-client-tls no on all nodes")
ONLY_PLAIN = ("ERR no map of slots: cluster-client-port speaks no TLS. Connect without TLS, or set "
              "cluster-client-tls yes on all nodes")


def port_for(client: Any, place: Any) -> int:
    """Return the port of a member, or of its NodeLine, that this client is told."""
    get = client.node.config.get
    may_be_closed = is_tool(client) and not client.on_cluster_port and not get("cluster-client-port")
    is_usable = has_its_protocol(client) and not may_be_closed
    return int((is_usable and place.cluster_client_port) or place.port)


def check_ports(client: Any, lines: Iterable[NodeLine]) -> None:
    """Raise CommandError if a map of these members would lead a connection to an ordinary port."""
    node, get = client.node, client.node.config.get
    version = founding_version(get) if node.cluster is None else node.cluster.version
    if version < CLIENT_PORT_BY_DEFAULT or is_tool(client) or get("cluster-redirect") == "yes":
        return
    for line in lines:
        if not line.cluster_client_port and line.state != DOWN:
            raise CommandError(NO_PORT.format("this node" if line.is_myself else f"{line.ip}:{line.port}"))
    if not has_its_protocol(client):
        raise CommandError(ONLY_TLS if speaks_tls(get, "cluster-client-port") else ONLY_PLAIN)


def has_its_protocol(client: Any) -> bool:
    """Return whether a client that comes by either ordinary port can talk to cluster-client-port. The other
    members are taken to be set up as this one is."""
    get = client.node.config.get
    has_tls = bool(getattr(client, "has_tls", False))
    return not has_both_protocols(get) or has_tls == speaks_tls(get, "cluster-client-port")


def is_tool(client: Any) -> bool:
    return getattr(client, "name", None) == TOOL_NAME.encode()
