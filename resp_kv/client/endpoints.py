"""Where the nodes are, and how to connect to each: from addresses, URLs and redis-py's options.

As in redis-py, what a URL says wins over an option. Any part of a faulty URL may be a password, so no error
repeats one.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlparse

from redis.connection import parse_url

OWN_DECISIONS = ("decode_responses", "retry", "retry_on_timeout", "retry_on_error")
# An @ behind the address shows that a password has been cut at one of these characters.
CUT_PASSWORD = re.compile(r"[/?#].*@|#", re.DOTALL)
DATABASE = re.compile(r"/?[0-9]*/?")
BAD_URL = ("a node's URL is not of the form redis://USER:PASSWORD@HOST:PORT/DB, rediss://... or "
           "unix://PATH. Special characters of a password need percent-encoding, such as %2F for /, %23 for "
           "# and %40 for @")


@dataclass(frozen=True)
class Endpoint:
    """One node. `options` are those of a redis-py connection, with `host` and `port`, or with `path`."""

    is_tls: bool
    options: Mapping[str, Any] = field(repr=False)

    def moved_to(self, address: tuple[str, int]) -> "Endpoint":
        """Return the node at another address, with the same login, database and TLS."""
        options = {name: value for name, value in self.options.items() if name != "path"}
        return Endpoint(self.is_tls, options | {"host": address[0], "port": address[1]})


def endpoints(nodes: str | Iterable[str], options: Mapping[str, Any]) -> list[Endpoint]:
    """Return an Endpoint for each "host:port" or URL. Raises ValueError, or TypeError for a wrong option."""
    given = {name: value for name, value in options.items() if value is not None}
    found = [_endpoint(text, given) for text in ([nodes] if isinstance(nodes, str) else nodes)]
    if not found:
        raise ValueError("at least one node is needed, such as '127.0.0.1:7001'")
    return found


def _endpoint(text: str, given: dict[str, Any]) -> Endpoint:
    options = given | (_options_in_url(text) if "://" in text or "@" in text else _options_in_address(text))
    for name in OWN_DECISIONS:
        if options.pop(name, None):
            raise TypeError(f"{name} is decided by {__package__}: see codec and retries")
    wants_tls = options.pop("ssl", None)
    if wants_tls and "path" in options:
        raise ValueError("a Unix socket has no TLS")
    if wants_tls:
        return Endpoint(True, options)
    plain = {name: value for name, value in options.items() if not name.startswith("ssl_")}
    if wants_tls is None and len(plain) < len(options):
        raise ValueError("options for TLS need ssl=True, or URLs that begin with rediss://")
    return Endpoint(False, plain)


def _options_in_address(text: str) -> dict[str, Any]:
    host, _, port = text.rpartition(":")
    if not host or not port.isdecimal():
        raise ValueError(f"{text!r} is no address such as '127.0.0.1:7001'")
    return {"host": host.strip("[]"), "port": int(port)}


def _options_in_url(url: str) -> dict[str, Any]:
    try:
        parts = urlparse(url)
        options: dict[str, Any] = parse_url(url)  # type: ignore[no-untyped-call]
    except ValueError:
        raise ValueError(BAD_URL) from None
    has_place = "path" in options if parts.scheme == "unix" else DATABASE.fullmatch(parts.path)
    if not has_place or CUT_PASSWORD.search(url.partition("://")[2]):
        raise ValueError(BAD_URL)
    options.pop("connection_class", None)
    if "ssl" in options:
        raise ValueError("a URL with TLS begins with rediss://, and has no option ssl")
    return options | {"ssl": True} if parts.scheme == "rediss" else options
