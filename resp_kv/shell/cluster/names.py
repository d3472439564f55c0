"""Which address of a host name to connect to.

A name may have addresses at which no node listens, such as `::1` of `localhost`. So each attempt takes the
next one, beginning with IPv4, whatever the resolver's order.

Debian maps a machine's own name to 127.0.1.1, where a node that is bound to its real address does not listen.
That name therefore also stands for the addresses at which this node listens.

A name with addresses both on this machine and on others, such as that of a headless service, is *shared*. It
serves for joining a cluster, but names no founder: each node would find itself there, and found a cluster of
its own.
"""

import socket
from collections.abc import Iterable

from cluster.members.seeds import Address
from resp_kv.config.addresses import ANY_IPV4, ANY_IPV6, is_loopback
from resp_kv.shell.cluster.announcing import is_vacant

SHARED = ("this name has addresses on this machine and on others, so it names no founder: give each founder "
          "a name of its own, or set cluster-announce-hostname on the node that it stands for")


class Names:
    def __init__(self) -> None:
        self.attempts: dict[Address, int] = {}
        self.shared: set[Address] = set()

    def choose(self, address: Address, resolved: Iterable[str], listening: Iterable[str]) -> str:
        """Return the numeric host to try next. `resolved` are the name's hosts, `listening` the bus's."""
        hosts = sorted(set(resolved), key=lambda host: (":" in host, host))
        if len(hosts) > 1 and len(set(map(is_local, hosts))) > 1:
            self.shared.add(address)
        else:
            self.shared.discard(address)
        if is_own_name(address[0]) and all(map(is_loopback, hosts)):
            hosts += [host for host in listening if host not in (*hosts, ANY_IPV4, ANY_IPV6)]
        attempt = self.attempts.get(address, 0)
        self.attempts[address] = attempt + 1
        return hosts[attempt % len(hosts)]


def is_local(host: str) -> bool:
    return bool(is_loopback(host)) or is_vacant(host, 0)


def is_own_name(name: str) -> bool:
    return name.lower().partition(".")[0] == socket.gethostname().lower().partition(".")[0]
