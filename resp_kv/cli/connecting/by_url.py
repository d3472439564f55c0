"""Logins, TLS ports and causes of failure for the tools that take a URL, and connect with redis-py."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from redis import AuthenticationError, ConnectionPool, RedisError, ResponseError, SSLConnection
from redis import ConnectionError as RedisConnectionError
from redis import TimeoutError as RedisTimeoutError
from redis.connection import parse_url
from redis.exceptions import NoPermissionError

from resp_kv.cli.connecting import environment
from resp_kv.cli.connecting.causes import Address, Remedies, network_cause, tls_cause
from resp_kv.cli.connecting.environment import TlsFiles
from resp_kv.cli.connecting.node_connection import NodeConnection, SharedContext
from resp_kv.cli.connecting.tls_ports import INFO, TlsPorts
from resp_kv.cli.connecting.urls import split_url, unquoted
from resp_kv.cli.failure import Failure

ASK_S = 5.0
TLS_OPTIONS = ("ssl_ca_certs", "ssl_certfile", "ssl_keyfile")          # in the order of TlsFiles
REMEDIES = Remedies(
    tls="write rediss://, and set RESP_KV_CACERT", plain="write redis://",
    certificate="add ssl_certfile=FILE&ssl_keyfile=FILE to the URL, or set RESP_KV_CERT and RESP_KV_KEY")

Options = Mapping[str, Any]                # of redis-py's connections


def options_in(text: str) -> dict[str, Any]:
    """Return the options that a URL gives. Raises Failure and ValueError."""
    url = split_url(text)
    options: dict[str, Any] = parse_url(url.without_login)  # type: ignore[no-untyped-call]
    login = {"username": url.user, "password": url.password}
    return options | {name: unquoted(value) for name, value in login.items() if value}


def choose_login(options: Options, *, is_source: bool) -> dict[str, str]:
    """Return the options that complete the login of a URL from the environment. Raises RedisError.

    The variables may be meant for another server than this one. So a server that needs no login is used even
    if it refuses theirs, and the source of an import is sent the password only if it demands one."""
    if options.get("password") or not environment.password():
        return {}
    login = {"password": environment.password()}
    if user := options.get("username") or environment.user():
        login["username"] = user
    if not accepts(options):
        return login
    return login if user and not is_source and accepts({**options, **login}) else {}


def accepts(options: Options) -> bool:
    try:
        ask(options, "PING")
    except (AuthenticationError, ResponseError):
        return False
    return True


def cause_of(error: Exception, options: Options) -> str:
    """Return why the first command to a server has failed."""
    text = str(error).rstrip(".")
    if isinstance(error, AuthenticationError):
        if not options.get("password"):
            return "it needs a password: set REDISCLI_AUTH, or write it into the URL"
        return f"wrong password for user {options.get('username') or 'default'} ({text})"
    if isinstance(error, NoPermissionError):
        return f"a right is missing: {text}"
    if isinstance(error, ResponseError) or not isinstance(error, RedisError | OSError) or "path" in options:
        return text
    reason = error.__context__ if isinstance(error.__context__, OSError) else error
    if isinstance(error, RedisTimeoutError):
        reason = TimeoutError()
    files = TlsFiles(*map(options.get, TLS_OPTIONS)) if uses_tls(options) else None
    if files and isinstance(reason, FileNotFoundError):
        return f"cannot read one of {', '.join(filter(None, files))}: {reason.strerror}"
    return tls_cause(reason, address_in(options), files, REMEDIES) or network_cause(reason)


class Members:
    """The nodes of the cluster that a URL leads to."""

    def __init__(self, options: Options) -> None:
        self.options = dict(options)       # for the URL's own node
        if uses_tls(options):
            self.options |= {"connection_class": NodeConnection, "url_host": address_in(options)[0],
                             "shared": SharedContext()}
        self.tls_ports = TlsPorts()
        self.seen: set[Address] = set()

    def learn_tls_ports(self) -> None:
        """Ask the URL's node, which is a resp-kv. If it does not tell, the announced ports are used."""
        options = {**self.options, "protocol": 2, "decode_responses": True, "socket_timeout": ASK_S}
        with suppress(RedisError):
            rows = [dict(zip(row[::2], row[1::2])) for row in ask(options, "KV.NODES")]
            self.tls_ports.learn(rows, address_in(options)[1], lambda: ask(options, *INFO))
            self.seen.update(self.tls_ports.ids)

    def options_for(self, address: Address) -> dict[str, Any]:
        """Return the options for a node that CLUSTER SLOTS, KV.NODES or MOVED names. Raises RedisError."""
        options = dict(self.options)
        url_host, _ = address_in(options)
        if options.pop("path", None):
            del options["connection_class"]
        options |= {"host": address[0] or url_host, "port": address[1]}
        if self.tls_ports.ids:
            options["port"] = self.tls_port_of(options)
        return options

    def tls_port_of(self, options: Options) -> int:
        def info_at(port: int) -> str:
            try:
                reply = ask({**options, "port": port, "socket_timeout": ASK_S}, *INFO)
            except RedisError as error:
                raise Failure(str(error)) from None
            return str(reply.decode(errors="replace"))

        address = address_in(options)
        if address not in self.seen:       # it may have joined since
            self.seen.add(address)
            self.learn_tls_ports()
        if address not in self.tls_ports.ids:      # cluster clients may be told a host name instead
            address = next((known for known in self.tls_ports.ids if known[1] == address[1]), address)
        try:
            return self.tls_ports.find(address, info_at, ASK_S)
        except (OSError, Failure) as error:
            raise RedisConnectionError(
                f"cannot connect to {address[0]}:{address[1]}: {network_cause(error)}") from None


def ask(options: Options, *words: str) -> Any:
    """Return the reply to one command, on a connection of its own."""
    connection: Any = ConnectionPool(**options).make_connection()
    try:
        connection.send_command(*words)
        return connection.read_response()
    finally:
        connection.disconnect()


def uses_tls(options: Options) -> bool:
    return options.get("connection_class") is SSLConnection


def address_in(options: Options) -> Address:
    return options.get("host", "localhost"), options.get("port", 6379)
