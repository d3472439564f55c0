"""What all tools add to the connections of redis-py, whether they take --at or a URL."""

import socket
from collections.abc import Mapping
from typing import Any

from redis import Connection, ConnectionPool, InvalidResponse
from redis._parsers import _RESP3Parser
from redis.utils import get_lib_version

from resp_kv import __version__
from resp_kv.cli.failure import Rejected
from resp_kv.config.addresses import TOOL_NAME

Options = Mapping[str, Any]                # of redis-py's connections

# Otherwise the first connection would read it, and a running node must read nothing of its installation.
get_lib_version()


class TooOld(Rejected):
    """The node runs a release that this tool does not serve."""


class Parser(_RESP3Parser):
    """Every error reply is a ResponseError with its whole text. redis-py would cut off many codes."""

    EXCEPTION_CLASSES = {}


class SocketLink(Connection):
    """Speaks over a socket that is connected already, so it cannot connect again by itself."""

    def __init__(self, name: str, sock: socket.socket, **options: Any) -> None:
        super().__init__(parser_class=Parser, decode_responses=True,  # type: ignore[no-untyped-call]
                         encoding_errors="replace", **options)
        self.name = name
        self.sock = sock

    def _connect(self) -> socket.socket:
        return self.sock

    def _host_error(self) -> str:
        return self.name


def log_in(link: Any) -> None:
    """The `redis_connect_func` for a node: log in, check its release, and select the database.

    The name keeps a tool's commands out of the slow ones in `doctor` and the console. redis-py's own login
    would need a right to set it, and HELLO needs none. Raises RedisError and TooOld."""
    link._parser.on_connect(link)
    login = ("AUTH", link.username or "default", link.password or "")
    link.send_command("HELLO", link.protocol, *(login if link.username or link.password else ()),
                      "SETNAME", TOOL_NAME)
    hello = link.read_response(disable_decoding=True)
    if not isinstance(hello, dict | list):
        raise InvalidResponse("its reply to HELLO is no map")
    if release := fields(hello).get(b"resp_kv_version"):
        check_release(link._host_error(), release.decode(errors="replace"))
    if link.db:
        exchange(link, "SELECT", link.db)


def check_release(name: str, release: str) -> None:
    """Raise TooOld unless a node has the tools' own release, the one before, or a later one."""
    major, minor = major_and_minor(__version__)
    if major_and_minor(release) < (major, minor - 1):
        raise TooOld(f"{name} runs an older resp-kv, {release}, and the tools of {__version__} serve only "
                     "their own release and the one before: update it (docs/upgrading.md), or use the tools "
                     "of its own release")


def major_and_minor(release: str) -> tuple[int, ...]:
    return tuple(int(number) for number in release.split(".")[:2] if number.isdecimal())


def exchange(link: Any, *words: str | bytes | int) -> Any:
    """Return the reply to a command, without the conversions of redis-py's client. Raises RedisError."""
    link.send_command(*words)
    return link.read_response()


def ask_once(options: Options, *words: str | bytes) -> Any:
    """The same on a connection of its own."""
    link: Any = ConnectionPool(**options).make_connection()
    try:
        return exchange(link, *words)
    finally:
        link.disconnect()


def fields(reply: Any) -> dict[Any, Any]:
    """Return a map, which RESP2 sends as a list."""
    return reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))
