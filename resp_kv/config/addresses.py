"""Where a node is found: its ports, and the words of `bind`.

    an address, `*` for all of IPv4, `::*` for all of IPv6; `-` in front: it may be missing
"""

import ipaddress
from collections.abc import Callable
from typing import Any

from cluster.placement.cluster_version import CLIENT_PORT_BY_DEFAULT, NEWEST

ANY_IPV4, ANY_IPV6 = "0.0.0.0", "::"
BUS_PORT_OFFSET = 10_000
CLUSTER_CLIENT_OFFSET = 1000
PORT_MAX = 65_535
OTHER_PORTS = ("port", "tls-port", "shared-port", "sentinel-port", "sentinel-read-port", "metrics-port",
               "console-port")
NAMES = {"*": ANY_IPV4, "::*": ANY_IPV6}
TOOL_NAME = "resp-kv-tool"     # the client name of the tools, which ask no Sentinel and are never sent to one

Address = tuple[str, int]


def split_address(address: str) -> Address:
    """Return the parts of HOST:PORT, without the brackets of an IPv6 address. Raises ValueError."""
    host, _, port = address.rpartition(":")
    if not port.isdecimal() or int(port) > PORT_MAX:
        raise ValueError("write the address as HOST:PORT, such as 127.0.0.1:6379")
    return host.strip("[]"), int(port)


def plain_address(word):
    """As the kernel takes it."""
    address = word.lstrip("-")
    return NAMES.get(address, address)


def client_port(get):
    """The port that others are told; with `get` of a Config."""
    return get("port") or get("tls-port")


def announced_tls_port(get: Callable[[str], Any]) -> int:
    """Return the port at which tools reach the node with TLS, or 0. Behind a NAT, the announced port is the
    only one that is known to lead here."""
    announced = get("cluster-announce-port")
    return get("tls-port") and (get("tls-port") if announced in (0, get("port")) else announced)


def cluster_client_port(get):
    """The port for cluster clients, or 0. A node that does not show itself as a cluster has none."""
    if not get("cluster-enabled") or get("cluster-standalone"):
        return 0
    return get("cluster-client-port") or default_cluster_client_port(get)


def default_cluster_client_port(get: Callable[[str], Any]) -> int:
    """Return 0 if the offset leads to no port or to another one of this node, or if nobody has said whether
    cluster clients speak TLS."""
    port: int = client_port(get) + CLUSTER_CLIENT_OFFSET
    is_taken = port in (bus_port(get), *map(get, OTHER_PORTS))
    return 0 if port > PORT_MAX or is_taken or has_both_protocols(get) else port


def announced_cluster_client_port(get: Callable[[str], Any], version: int) -> int:
    """Return the port for cluster clients that a member of a cluster with this version announces, or 0.
    Behind a NAT, only the operator knows a port that leads here."""
    port: int = cluster_client_port(get)
    if named := get("cluster-announce-client-port") or get("cluster-client-port"):
        return port and named
    return 0 if version < CLIENT_PORT_BY_DEFAULT or get("cluster-announce-port") else port


def founding_version(get: Callable[[str], Any]) -> int:
    """Return the cluster version with which this node would found a cluster."""
    return int(get("cluster-version") or NEWEST)


def has_both_protocols(get: Callable[[str], Any]) -> bool:
    """Return whether clients may connect both with and without TLS."""
    return bool(get("port") and get("tls-port"))


def speaks_tls(get, directive):
    """Whether the port of a directive takes only clients with TLS. A client of a Sentinel has one setting for
    master and replicas, so the read port is like the port that the Sentinel names for the master."""
    if directive == "sentinel-read-port":
        return bool(get("tls-port") and (get("sentinel-tls") or not get("port")))
    if directive == "cluster-client-port":
        return bool(get("tls-port") and (get("cluster-client-tls") or not get("port")))
    return directive == "tls-port" and bool(get("tls-port"))


def bus_port(get):
    """The port for other nodes."""
    return get("cluster-port") or client_port(get) + BUS_PORT_OFFSET


def is_optional(word):
    return word.startswith("-")


def is_loopback(host):
    """Whether an address, or `localhost`, leads to this machine alone."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
