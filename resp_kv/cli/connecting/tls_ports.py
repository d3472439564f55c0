"""The port at which each member of a cluster speaks TLS.

A member is named by the address that it announces, which has its plain port if there is one. KV.NODES and
KV.TOPOLOGY STATUS add its `tls-port`. That is missing for a member that the asked node has not heard since
its own start. Such a member is taken to be set up like the asked node, which its node id has to confirm, or
is asked on its plain port. No password is ever sent there. See decision 0034.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from resp_kv.cli.connecting.causes import Address, Rejected, plain_reply
from resp_kv.cli.failure import Failure

PORT_MAX = 65_535
INFO = ("INFO", "server", "resp_kv")
NODE_ID, CLIENT_PORT, TLS_PORT = r"^node_id:(\w+)", r"^tcp_port:(\d+)", r"^listener\d:name=tls,.*port=(\d+)"


class TlsPorts:
    """What a tool has learnt about one cluster."""

    def __init__(self) -> None:
        self.ids: dict[Address, str] = {}          # by announced address
        self.ports: dict[str, int] = {}            # by node id
        self.asked_port = 0                        # the plain port of the asked node
        self.offset = 0                            # from there to its TLS port; 0 if it announces that one

    def learn(self, members: Iterable[Mapping[str, Any]], port: int, info: Callable[[], str]) -> None:
        """Note the members that a node has listed at its TLS `port`. `info` returns its reply to INFO."""
        ids = {}
        for member in members:
            ids[split_address(member["address"])] = member["id"]
            if member.get("tls-port"):
                self.ports[member["id"]] = member["tls-port"]
        self.ids = ids
        if self.ports.keys() >= set(ids.values()) or port in [announced for _, announced in ids]:
            return
        text = info()
        if client_port := field(CLIENT_PORT, text):
            tls_port = int(field(TLS_PORT, text) or port)
            self.asked_port = int(client_port)
            self.offset = tls_port - self.asked_port
            if self.offset:
                self.ports.setdefault(field(NODE_ID, text), tls_port)

    def find(self, address: Address, info_at: Callable[[int], str], timeout_s: float) -> int:
        """Return the TLS port of a member. Any other address keeps its port.

        `info_at(port)` returns the reply to INFO over TLS at that port of the member's host, or raises
        Failure. Raises OSError if the member is unreachable, and Rejected if its port cannot be found."""
        node_id = self.ids.get(address)
        if node_id is None:
            return address[1]
        if node_id not in self.ports and self.offset:
            self.ports[node_id] = self.search(address, node_id, info_at, timeout_s)
        return self.ports.get(node_id, address[1])

    def search(self, address: Address, node_id: str, info_at: Callable[[int], str], timeout_s: float) -> int:
        likely = address[1] + self.offset
        is_alike = address[1] == self.asked_port           # the usual case needs no open plain port
        if not is_alike and (port := ask_plain_port(address, timeout_s)):
            return port
        try:
            if 0 < likely <= PORT_MAX and field(NODE_ID, info_at(likely)) == node_id:
                return likely
            attempt = f"it is not {likely}"
        except Failure as failure:
            if is_alike and isinstance(failure, Rejected):
                raise
            attempt = str(failure)
        if is_alike and (port := ask_plain_port(address, timeout_s)):
            return port
        raise Rejected(f"cannot find the tls-port of {address[0]}:{address[1]} ({attempt}). Give all nodes "
                       "the same ports, or use the plain port")


def ask_plain_port(address: Address, timeout_s: float) -> int:
    """Return a member's TLS port, or 0 if it does not tell without a login. Raises OSError and Rejected."""
    text = plain_reply(address, " ".join(INFO), timeout_s)
    if not text:
        return address[1]                  # the announced port is no plain one
    if "\nlistener0:" in text and not field(TLS_PORT, text):
        raise Rejected(f"{address[0]}:{address[1]} has no tls-port: give it one, or use the plain port")
    return int(field(TLS_PORT, text) or 0)


def field(pattern: str, info: str) -> str:
    found = re.search(pattern, info, re.MULTILINE)
    return found[1] if found else ""


def split_address(address: str) -> Address:
    """Raises Failure unless it is HOST:PORT."""
    host, _, port = address.rpartition(":")
    if set(address) & set("/@?#") or not port.isdecimal() or int(port) > PORT_MAX:
        raise Failure("write the address as HOST:PORT, such as 127.0.0.1:6379")
    return host.strip("[]") or "127.0.0.1", int(port)
