"""Asking a running node, as a client does: replies as Python values.

It speaks RESP3, in which a map is a map. It does without redis-py, whose import alone would make a short
command such as `resp-kv status` much slower, and add ten megabytes to each node that has a console.

With RESP_KV_CACERT in the environment, a file of authorities, it speaks TLS; RESP_KV_CERT and RESP_KV_KEY are
its own certificate, for nodes that want one. RESP_KV_USER is the user to log in as.

Tools name a member by the address that it announces. Over TLS, each reply to KV.TOPOLOGY STATUS is noted in
TLS_PORTS, and later connections to a member go to its TLS port.
"""

import contextlib
import os
import socket
from collections.abc import Callable, Mapping
from typing import Any

from resp_kv.cli.connecting import environment
from resp_kv.cli.connecting.causes import PROBE_S, Rejected, Remedies, network_cause, tls_cause
from resp_kv.cli.connecting.releases import check_release
from resp_kv.cli.connecting.tls_ports import INFO, TlsPorts, split_address
from resp_kv.cli.failure import Failure
from resp_kv.config.sentinel import TOOL_NAME

TIMEOUT_S = 30.0
CONNECT_S_MAX = 10.0
TLS_PORTS = TlsPorts()
REMEDIES = Remedies(tls="set RESP_KV_CACERT", plain="unset RESP_KV_CACERT",
                    certificate="set RESP_KV_CERT and RESP_KV_KEY")
ATOMS: dict[bytes, Callable[[bytes], Any]] = {
    b"+": os.fsdecode, b":": int, b",": float, b"(": int, b"#": b"t".__eq__, b"_": lambda line: None,
}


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
    leads to this node as the value of --at. With `is_exact`, the address is not looked up in TLS_PORTS."""

    def __init__(self, address, password="", timeout_s=TIMEOUT_S, *, is_exact=False):
        host, port = split_address(address)
        self.address = self.dialled = address
        self.user = environment.user() or "default"
        files = environment.tls_files()
        self.tls: environment.TlsFiles | None = files if files.authorities else None
        context = self.tls and self.tls.context()
        connect_s = min(timeout_s, CONNECT_S_MAX)

        def info_at(port: int) -> str:
            with Connection(f"{host}:{port}", password, connect_s, is_exact=True) as node:
                return node.describe()

        try:
            if self.tls and not is_exact:
                port = TLS_PORTS.find((host, port), info_at, connect_s)
                self.dialled = f"{address.rpartition(':')[0]}:{port}"
            self.sock = socket.create_connection((host, port), connect_s)
        except (OSError, ValueError) as error:
            raise self.unreachable(error) from None
        try:
            if context:
                self.sock = context.wrap_socket(self.sock)
            self.sock.settimeout(timeout_s)
            self.stream = self.sock.makefile("rwb")
            self.log_in(password)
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

    def log_in(self, password: str | None) -> None:
        if password == "":
            password = environment.password()
        try:
            hello = self.ask("HELLO", "3", *(("AUTH", self.user, password) if password else ()),
                             "SETNAME", TOOL_NAME)
            if not isinstance(hello, dict):
                raise NoAnswer("its reply to HELLO is no map")
            if "resp_kv_version" in hello:
                check_release(self.address, hello["resp_kv_version"])
        except Failure as failure:
            self.__exit__()
            if type(failure) is Failure:           # such as protected mode, or too many clients
                raise Rejected(f"{self.address} refuses this client: {failure}") from None
            raise

    def describe(self) -> str:
        """Return the sections of INFO that have the node's id and ports, or "" without the right."""
        try:
            return self.ask(*INFO)
        except MissingRight:
            return ""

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
        with contextlib.suppress(OSError):
            self.stream.close()
        self.sock.close()

    def ask(self, *words, raw=False):
        """The reply as Python values; `raw`: bytes where it would be text."""
        encoded = [os.fsencode(str(word)) for word in words]
        try:
            self.stream.write(b"*%d\r\n" % len(encoded) + b"".join(
                [b"$%d\r\n%s\r\n" % (len(word), word) for word in encoded]))
            self.stream.flush()
            reply = self.reply(raw)
        except UnknownCommand:
            # Every resp-kv has HELLO and INFO.
            if words[0] in ("HELLO", "INFO") or "resp_kv_version:" not in self.ask("INFO", "server"):
                raise not_ours(self.address) from None
            raise
        except (OSError, EOFError, ValueError) as error:
            raise NoAnswer(f"{self.address} does not answer: {network_cause(error)}") from error
        if self.tls and words == ("KV.TOPOLOGY", "STATUS") and not raw:
            TLS_PORTS.learn(reply["members"], split_address(self.dialled)[1], self.describe)
        return reply

    def reply(self, raw=False):
        line = self.stream.readline(65_536)
        if not line.endswith(b"\r\n"):
            raise EOFError("the connection ended")
        kind, text = line[:1], line[1:-2]
        if kind == b"-":
            raise self.failure_for(text.decode("utf-8", "backslashreplace"))
        if kind in ATOMS:
            return ATOMS[kind](text)
        count = int(text)
        if kind in (b"$", b"="):
            text = None if count < 0 else self.bulk(count)[4 if kind == b"=" else 0:]
            return text if raw or text is None else text.decode("utf-8", "replace")
        if kind == b"%":
            return {self.reply(raw): self.reply(raw) for _ in range(count)}
        if kind in (b"*", b"~"):
            return [self.reply(raw) for _ in range(count)]
        raise ValueError(f"a reply that begins with {kind!r}")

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

    def bulk(self, count):
        text = self.stream.read(count + 2)
        if len(text) < count + 2:
            raise EOFError("the connection ended")
        return text[:-2]


class SocketConnection(Connection):
    """Over a socket that is connected already, and has its time-out. It takes nothing from the environment.
    Raises Failure."""

    def __init__(self, address: str, sock: socket.socket, user: str, password: str) -> None:
        self.address = self.dialled = address
        self.user = user
        self.tls = None
        self.sock = sock
        self.stream = sock.makefile("rwb")
        self.log_in(password or None)
