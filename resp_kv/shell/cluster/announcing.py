"""The place that a node announces to its cluster, and the mistakes in it that can be seen at the start.

A node that announces an address where nobody finds it starts without complaint, and then counts as down for
ever. So the address is chosen with the seeds in mind, and what cannot work is refused.
"""

import ipaddress
import json
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster.placement.document import DOCUMENT_FILE, from_json
from cluster.topology.relocation import may_change_dc
from resp_kv.config.addresses import (
    ANY_IPV4,
    ANY_IPV6,
    bus_port,
    client_port,
    cluster_client_port,
    is_loopback,
    plain_address,
    split_address,
)
from resp_kv.shell.identity import FILE as IDENTITY_FILE

WILDCARDS = (ANY_IPV4, ANY_IPV6)


def seeds_of(config: Any) -> list[tuple[str, int]]:
    return list(map(split_address, config.get("cluster-seeds")))


def announced_ip(config: Any) -> str:
    """Return `cluster-announce-ip`, or else the address of `bind` at which the seeds can reach this node."""
    if config.get("cluster-announce-ip"):
        return str(config.get("cluster-announce-ip"))
    bound, seeds = list(map(plain_address, config.get("bind"))), seeds_of(config)
    named: list[str] = [host for host in bound if host not in WILDCARDS]
    remote = remote_seeds(config)
    if remote or not seeds:
        outward = [host for host in named if not is_loopback(host)]
        routed = [source for seed in remote if (source := source_address(*seed))
                  and (source in named or (ANY_IPV6 if ":" in source else ANY_IPV4) in bound)]
        named = [host for host, _ in seeds if host in outward] + routed + outward + named
    return named[0] if named else "::1" if bound == [ANY_IPV6] else "127.0.0.1"


def mistakes(config: Any) -> Iterator[str]:
    """Yield a sentence for each reason why a node with `cluster-enabled yes` must not start."""
    ip, remote = announced_ip(config), remote_seeds(config)
    if ip in WILDCARDS:
        yield f"cluster-announce-ip {ip} is no address that others can connect to: name one of this machine"
    elif remote and is_loopback(ip):
        yield (f"this node would announce {ip}, where the seed {remote[0][0]} cannot reach it: " + (
            "set cluster-announce-ip to the address of this machine" if listens_outward(config) else
            "set bind to the address of this machine, and requirepass and cluster-secret as on the others"))
    if not config.get("port"):
        yield from unheard_port(config, ip, "cluster-announce-port", config.get("tls-port"))
    yield from changed_data_centre(config)


def doubts(config: Any) -> Iterator[str]:
    """Yield a warning for each thing that works only behind a proxy, or only on one machine."""
    ip = announced_ip(config)
    if is_loopback(ip) and listens_outward(config) and not config.get("cluster-seeds"):
        yield f"this node announces {ip}: nodes on other machines can join only with cluster-announce-ip set"
    if not is_loopback(ip) and not listens_outward(config):
        yield f"this node announces {ip}, but listens on this machine only: add the address to bind"
    yield from unheard_port(config, ip, "cluster-announce-port", client_port(config.get))
    yield from unheard_port(config, ip, "cluster-announce-bus-port", bus_port(config.get))
    if port := cluster_client_port(config.get):
        yield from unheard_port(config, ip, "cluster-announce-client-port", port)
        if config.get("cluster-client-port") and config.get("cluster-announce-port") and (
                not config.get("cluster-announce-client-port")):
            yield (f"cluster-announce-port is set, but cluster clients are told the real port {port}: behind "
                   "a NAT, set cluster-announce-client-port as well")
    if port := config.get("sentinel-read-port"):
        yield from unheard_port(config, ip, "sentinel-announce-read-port", port)
        if config.get("cluster-announce-port") and not config.get("sentinel-announce-read-port"):
            yield (f"cluster-announce-port is set, but Sentinels name the real read port {port}: behind a "
                   "NAT, set sentinel-announce-read-port as well")


def unheard_port(config: Any, ip: str, directive: str, real: int) -> Iterator[str]:
    """Behind a NAT the ports may differ, but then the announced address is not this machine's own."""
    port = config.get(directive)
    if port and port not in (real, config.get("tls-port"), config.get("shared-port")) and is_vacant(ip, port):
        yield (f"{directive} is {port}, but nobody listens on {ip} port {port}: remove the directive, or set "
               f"it to {real}")


def changed_data_centre(config: Any) -> Iterator[str]:
    folder = Path(config.get("dir"))
    try:
        document = from_json((folder / DOCUMENT_FILE).read_bytes())
        own = document.members[document.indices[json.loads((folder / IDENTITY_FILE).read_bytes())["node_id"]]]
    except (OSError, ValueError, KeyError, TypeError):
        return                 # it is no member, or opening the data will report the damage
    if own.dc != config.get("node-dc") and not may_change_dc(document):
        address = f"{own.ip}:{own.port}"
        yield (f"node-dc is {config.get('node-dc')}, but this node is a member in data centre {own.dc}: "
               f"start it with --node-dc {own.dc}. To move it, let it leave then, and start it with the new "
               f"node-dc and an empty directory: resp-kv cluster leave {address} --at {address}")


def listens_outward(config: Any) -> bool:
    return not all(is_loopback(plain_address(word)) for word in config.get("bind"))


# -- the network ----------------------------------------------------------------------------------

def remote_seeds(config: Any) -> list[tuple[str, int]]:
    """Return the seeds that are not at a loopback address. A name that does not resolve yet may be one, for a
    node that listens on this machine only."""
    remote = []
    for host, port in seeds_of(config):
        address = resolved(host)
        if not is_loopback(address) if address else listens_outward(config):
            remote.append((address or host, port))
    return remote


def resolved(host: str) -> str:
    """Return the first address of a host, or "" if it has none."""
    try:
        return str(socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)[0][4][0])
    except (OSError, UnicodeError):
        return ""


def source_address(host: str, port: int) -> str:
    """Return this machine's address on the route to another address, or "". No packet is sent."""
    try:
        family = socket.AF_INET6 if ipaddress.ip_address(host).version == 6 else socket.AF_INET
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((host, port))
            return str(probe.getsockname()[0])
    except (OSError, ValueError):
        return ""


def is_vacant(ip: str, port: int) -> bool:
    """Return whether the address belongs to this machine, and nothing listens on its port."""
    try:
        with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind((ip, port))
    except (OSError, UnicodeError):
        return False
    return True
