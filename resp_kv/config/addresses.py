"""Where a node is found: its ports, and the words of `bind`.

    an address, `*` for all of IPv4, `::*` for all of IPv6; `-` in front: it may be missing
"""

import ipaddress
from collections.abc import Callable
from typing import Any

ANY_IPV4, ANY_IPV6 = "0.0.0.0", "::"
BUS_PORT_OFFSET = 10_000
NAMES = {"*": ANY_IPV4, "::*": ANY_IPV6}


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
    return get("cluster-client-port") if get("cluster-enabled") and not get("cluster-standalone") else 0


def speaks_tls(get, directive):
    """Whether the port of a directive takes only clients with TLS. A client of a Sentinel has one setting for
    master and replicas, so the read port is like the port that the Sentinel names for the master."""
    if directive == "sentinel-read-port":
        return bool(get("tls-port") and (get("sentinel-tls") or not get("port")))
    return directive in ("tls-port", "cluster-client-port") and bool(get("tls-port"))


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
