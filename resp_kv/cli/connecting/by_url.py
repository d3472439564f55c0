"""Logins, TLS ports and causes of failure for the tools that take a URL."""

from contextlib import suppress
from typing import Any

from redis import AuthenticationError, RedisError, ResponseError, SSLConnection
from redis.connection import parse_url
from redis.exceptions import NoPermissionError

from resp_kv.cli.connecting import environment
from resp_kv.cli.connecting.causes import Remedies, network_cause, reason_of, tls_cause
from resp_kv.cli.connecting.environment import TlsFiles
from resp_kv.cli.connecting.links import Options, ask_once, fields
from resp_kv.cli.connecting.node_connection import NodeConnection, SharedContext
from resp_kv.cli.connecting.tls_ports import TlsPorts
from resp_kv.cli.connecting.urls import split_url, unquoted
from resp_kv.config.addresses import Address

ASK_S = 5.0
TLS_OPTIONS = ("ssl_ca_certs", "ssl_certfile", "ssl_keyfile")          # in the order of TlsFiles
REMEDIES = Remedies(
    tls="write rediss://, and set RESP_KV_CACERT", plain="write redis://",
    certificate="add ssl_certfile=FILE&ssl_keyfile=FILE to the URL, or set RESP_KV_CERT and RESP_KV_KEY")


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
        ask_once(options, "PING")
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
    reason = reason_of(error)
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
        options = {**self.options, "decode_responses": True, "socket_timeout": ASK_S}
        with suppress(RedisError):
            self.tls_ports.learn(map(fields, ask_once(options, "KV.NODES")))
            self.seen.update(self.tls_ports.ports)

    def options_for(self, address: Address) -> dict[str, Any]:
        """Return the options for a node that CLUSTER SLOTS, KV.NODES or MOVED names."""
        options = dict(self.options)
        url_host, _ = address_in(options)
        if options.pop("path", None):
            del options["connection_class"]
        options |= {"host": address[0] or url_host, "port": address[1]}
        if self.tls_ports.ports:
            options["port"] = self.tls_port_of(address_in(options))
        return options

    def tls_port_of(self, address: Address) -> int:
        if address not in self.seen:       # it may have joined since
            self.seen.add(address)
            self.learn_tls_ports()
        return self.tls_ports.of_member(address)


def uses_tls(options: Options) -> bool:
    return options.get("connection_class") is SSLConnection


def address_in(options: Options) -> Address:
    return options.get("host", "localhost"), options.get("port", 6379)
