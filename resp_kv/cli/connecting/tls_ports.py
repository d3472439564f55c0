"""The port at which each member of a cluster speaks TLS.

A member is named by the address that it announces, which has its plain port if there is one. KV.NODES and
KV.TOPOLOGY STATUS add its `tls-port`. That is missing for a member that the asked node has not heard since
its own start. Such a member is taken to be set up like another one that announces the same port.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from resp_kv.config.addresses import Address, split_address


class TlsPorts:
    """What a tool has learnt about one cluster."""

    def __init__(self) -> None:
        self.ports: dict[Address, int] = {}        # by announced address; 0 if it is not known

    def learn(self, members: Iterable[Mapping[str, Any]]) -> None:
        for member in members:
            address = split_address(member["address"])
            self.ports[address] = member.get("tls-port") or self.ports.get(address, 0)

    def of_member(self, address: Address) -> int:
        """Return its TLS port, or else the port of the address."""
        alike = [tls_port for (_, port), tls_port in self.ports.copy().items() if port == address[1]]
        return self.ports.get(address) or max(alike, default=0) or address[1]
