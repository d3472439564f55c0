"""Members tell each other their TLS ports, which the tools need (decision 0034). The call (peer_calls.py) is

    TLS-PORT node-id port       where the caller speaks TLS with clients
"""

from collections.abc import Mapping

from resp_kv.config.addresses import announced_tls_port
from resp_kv.member.peer_calls import PeerCalls, refusal
from resp_kv.member.protocol import CallHandler, PeerProtocol
from resp_kv.node.node import Node


class SharedTlsPorts(PeerProtocol):
    def __init__(self, node: Node, peer_calls: PeerCalls) -> None:
        self.node = node
        self.peer_calls = peer_calls
        self.own_port: int = announced_tls_port(node.config.get)
        self.ports: dict[str, int] = {}        # by node id, that of this node included

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {b"TLS-PORT": self.receive}

    def on_joined(self) -> None:
        self.ports[self.node.node_id] = self.own_port

    def repeat(self, member: int) -> None:
        if self.own_port:
            self.peer_calls.notify(member, [b"TLS-PORT", self.node.node_id.encode(), b"%d" % self.own_port])

    def receive(self, member: int, args: list[bytes]) -> object:
        match args:
            case [node_id, port] if 0 < int(port) < 1 << 16:
                self.ports[node_id.decode()] = int(port)
                return 1
        return refusal()
