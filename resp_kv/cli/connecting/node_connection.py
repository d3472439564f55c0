"""TLS to the nodes that a cluster names in CLUSTER SLOTS, KV.NODES or MOVED.

Nodes mostly announce IP addresses, while certificates mostly have only DNS names. The user has vouched for
the name in the URL, so a certificate for that name is accepted from any node. So is one for the node's own
address.
"""

import ipaddress
import ssl
import time
from dataclasses import dataclass
from typing import Any

from redis import SSLConnection

from resp_kv.cli.connecting.causes import NAME_MISMATCHES

CONTEXT_S = 60.0                 # after that the files are read again, since they may have been renewed


@dataclass
class SharedContext:
    """redis-py reads all of the system's authorities for each connection, unless one context serves all."""

    context: ssl.SSLContext | None = None
    until_s: float = 0.0


class NodeConnection(SSLConnection):
    """A connection to `host`, whose certificate may be for that or for `url_host`."""

    def __init__(self, *, url_host: str, shared: SharedContext, **options: Any) -> None:
        super().__init__(**options)
        self.shared = shared
        # The first name is also sent as SNI, by which a proxy may choose the node.
        names = [url_host, self.host] if is_ip_address(self.host) else [self.host, url_host]
        self.names = list(dict.fromkeys(names))

    def _connect(self) -> Any:
        try:
            return super()._connect()  # type: ignore[no-untyped-call]
        except ssl.SSLCertVerificationError as error:
            if error.verify_code not in NAME_MISMATCHES or len(self.names) == 1:
                raise
        self.names.reverse()
        return super()._connect()  # type: ignore[no-untyped-call]

    def _wrap_socket_with_ssl(self, sock: Any) -> Any:
        """redis-py has no option for the expected name: it always takes `host`."""
        if self.shared.context and time.monotonic() < self.shared.until_s:
            return self.shared.context.wrap_socket(sock, server_hostname=self.names[0])
        host, self.host = self.host, self.names[0]
        try:
            secured = super()._wrap_socket_with_ssl(sock)  # type: ignore[no-untyped-call]
        finally:
            self.host = host
        if not (self.ssl_validate_ocsp or self.ssl_validate_ocsp_stapled):     # checked outside the context
            self.shared.context = secured.context
            self.shared.until_s = time.monotonic() + CONTEXT_S
        return secured


def is_ip_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
