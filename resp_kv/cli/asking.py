"""Asking a running node, as a client does: replies as Python values.

It speaks RESP3, in which a map is a map.

With RESP_KV_CACERT in the environment, a file of authorities, it speaks TLS; RESP_KV_CERT and RESP_KV_KEY are
its own certificate, for nodes that want one. RESP_KV_USER is the user to log in as. No host name is checked,
so only those authorities may count. redis-py would add the system's, and therefore gets a finished socket.

Tools name a member by the address that it announces. Over TLS, each reply to KV.TOPOLOGY STATUS is noted in
TLS_PORTS, and later connections to a member go to its TLS port.
"""

import os
import socket
from collections.abc import Mapping

from redis import RedisError, ResponseError

from resp_kv.cli.connecting import environment
from resp_kv.cli.connecting.causes import PROBE_S, Remedies, network_cause, reason_of, tls_cause
from resp_kv.cli.connecting.links import SocketLink, log_in
from resp_kv.cli.connecting.tls_ports import TlsPorts
from resp_kv.cli.failure import Failure, Rejected
from resp_kv.config.addresses import split_address

TIMEOUT_S = 30.0
CONNECT_S_MAX = 10.0
TLS_PORTS = TlsPorts()
REMEDIES = Remedies(tls="set RESP_KV_CACERT", plain="unset RESP_KV_CACERT",
                    certificate="set RESP_KV_CERT and RESP_KV_KEY")


class NoAnswer(Failure):
    """The other side is unreachable or silent, has ended the connection, or speaks something else."""


class LoginRefused(Rejected):
    """The password is wrong or missing."""


class MissingRight(Rejected):
    """The user may not run a command."""


class Unsupported(Failure):
    """The server is a Redis."""


class UnknownCommand(Failure):
    """The server does not have the command."""


def sentence_in(info: Mapping[str, str], name: str) -> str:
    """Return a field of INFO, or "", with the commas and equals signs that INFO has escaped."""
    return info.get(name, "").replace(r"\x2c", ",").replace(r"\x3d", "=")


def not_ours(address):
    return Unsupported(f"{address} is a Redis, not resp-kv: name a node with --at HOST:PORT")


class Connection:
    """To host:port. Raises Failure in a sentence when nobody answers, or for an error reply.

    With a `password` of None it does not log in, whatever the environment says. `dialled` is the address that
    leads to this node as the value of --at."""

    def __init__(self, address, password="", timeout_s=TIMEOUT_S):
        self.address = self.dialled = address
        self.user = environment.user() or "default"
        files = environment.tls_files()
        self.tls: environment.TlsFiles | None = files if files.authorities else None
        context = self.tls and self.tls.context()
        try:
            host, port = split_address(address)
            if self.tls and (host, port) in TLS_PORTS.ports:
                port = TLS_PORTS.of_member((host, port))
                self.dialled = f"{address.rpartition(':')[0]}:{port}"
            host = host or "127.0.0.1"
            self.sock = socket.create_connection((host, port), min(timeout_s, CONNECT_S_MAX))
        except (OSError, ValueError) as error:
            raise self.unreachable(error) from None
        try:
            if context:
                self.sock = context.wrap_socket(self.sock)
            self.sock.settimeout(timeout_s)
            self.open(environment.password() if password == "" else password)
        except (OSError, NoAnswer) as error:
            reason = error.__cause__ or error
            if cause := tls_cause(reason, (host, port), self.tls, REMEDIES, min(timeout_s, PROBE_S)):
                raise Rejected(f"cannot connect to {self.name}: {cause}") from None
            raise NoAnswer(f"{self.name} does not answer: {network_cause(reason)}") from None

    @property
    def name(self) -> str:
        return self.address if self.dialled == self.address else f"{self.address} (TLS at {self.dialled})"

    def unreachable(self, error: Exception) -> NoAnswer:
        advice = ""
        if isinstance(error, ConnectionRefusedError):
            advice = ". Check that the node runs, and listens there"
        elif isinstance(error, TimeoutError):
            advice = ". Check its machine, and the firewall"
        return NoAnswer(f"cannot connect to {self.name}: {network_cause(error)}{advice}")

    def open(self, password: str | None) -> None:
        login = {"username": os.fsencode(self.user), "password": os.fsencode(password)} if password else {}
        self.link = SocketLink(self.address, self.sock, protocol=3, redis_connect_func=log_in, **login)
        try:
            self.link.connect()
        except ResponseError as error:
            failure = self.failure_for(str(error))
            if type(failure) is Failure:           # such as protected mode, or too many clients
                failure = Rejected(f"{self.address} refuses this client: {failure}")
            raise (not_ours(self.address) if isinstance(failure, UnknownCommand) else failure) from None
        except (RedisError, ValueError) as error:
            raise self.silence(error) from reason_of(error)

    def spare_keys(self) -> None:
        """Let its reads count neither as a use of a key nor for a cache's hit ratio. A refusal, as for a
        missing right, is no reason not to read."""
        try:
            self.ask("CLIENT", "NO-TOUCH", "ON")
        except NoAnswer:
            raise
        except Failure:
            pass

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.link.disconnect()

    def ask(self, *words, raw=False):
        """The reply as Python values; `raw`: bytes where it would be text."""
        try:
            self.link.send_command(*[os.fsencode(str(word)) for word in words])
            reply = self.link.read_response(disable_decoding=raw)
        except ResponseError as error:
            failure = self.failure_for(str(error))
            if isinstance(failure, UnknownCommand) and (           # every resp-kv has INFO
                    words[0] == "INFO" or "resp_kv_version:" not in self.ask("INFO", "server")):
                failure = not_ours(self.address)
            raise failure from None
        except (RedisError, ValueError) as error:
            raise self.silence(error) from None
        if self.tls and words == ("KV.TOPOLOGY", "STATUS") and not raw:
            TLS_PORTS.learn(reply["members"])
        return reply

    def silence(self, error: Exception) -> NoAnswer:
        return NoAnswer(f"{self.address} does not answer: {network_cause(reason_of(error))}")

    def failure_for(self, error: str) -> Failure:
        if error.startswith("LOADING"):
            return NoAnswer(error.removeprefix("LOADING "))
        if error.startswith("BUSY "):
            return Failure(f"{self.address} is held up by a long script ({error.rstrip('.')})")
        if error.startswith("NOAUTH"):
            return LoginRefused(f"{self.address} needs a password: set REDISCLI_AUTH, or give --password")
        if error.startswith("WRONGPASS"):
            return LoginRefused(f"{self.address} refuses the login: wrong password for user {self.user} "
                                f"({error.rstrip('.')})")
        if error.startswith("NOPERM"):
            return MissingRight(f"a right is missing at {self.address} ({error}): grant it, or name another "
                                "user in RESP_KV_USER")
        kind = UnknownCommand if error.startswith("ERR unknown command") else Failure
        return kind(error.removeprefix("ERR "))


class SocketConnection(Connection):
    """Over a socket that is connected already, and has its time-out. It takes nothing from the environment.
    Raises Failure."""

    def __init__(self, address: str, sock: socket.socket, user: str, password: str) -> None:
        self.address = self.dialled = address
        self.user = user
        self.tls = None
        self.sock = sock
        self.open(password)
