"""Asking a running node, as a client does: replies as Python values.

No client library: the command line comes without one. It speaks RESP3, in which a map is a map.

With RESP_KV_CACERT in the environment, a file of authorities, it speaks TLS; RESP_KV_CERT and RESP_KV_KEY are
its own certificate, for nodes that want one. RESP_KV_USER is the user to log in as.
"""

import contextlib
import os
import socket
import ssl
from collections.abc import Callable
from typing import Any

from resp_kv.cli.failure import Failure

TIMEOUT_S = 30.0
PORT_MAX = 65_535
ATOMS: dict[bytes, Callable[[bytes], Any]] = {
    b"+": os.fsdecode, b":": int, b",": float, b"(": int, b"#": b"t".__eq__, b"_": lambda line: None,
}


class HungUp(Failure):
    """The other side has ended the connection, or speaks something else."""


class Unsupported(Failure):
    """The server is a Redis, or a resp-kv that is too old for this tool."""


class UnknownCommand(Failure):
    """The server does not have the command."""


class Fields(dict):
    """A map that a node has sent. A field that the node's version lacks raises Unsupported, not KeyError."""

    def __init__(self, address, pairs):
        super().__init__(pairs)
        self.address = address

    def __missing__(self, name):
        raise too_old(self.address, f"does not report {name}")


def too_old(address, lack):
    return Unsupported(f"{address} runs an older resp-kv, which {lack}: update it (docs/upgrading.md), or "
                       "use the tools of its own version")


def not_ours(address):
    return Unsupported(f"{address} is a Redis, not resp-kv: name a node with --at HOST:PORT")


def is_refused_login(failure):
    return str(failure).startswith("WRONGPASS") or " needs a password: " in str(failure)


def secured(sock):
    """With TLS, if the environment says so. Names are not looked at, as between nodes."""
    authorities, certificate = os.environ.get("RESP_KV_CACERT"), os.environ.get("RESP_KV_CERT")
    if not authorities:
        return sock
    try:
        context = ssl.create_default_context(cafile=authorities)
        if certificate:
            context.load_cert_chain(certificate, os.environ.get("RESP_KV_KEY"))
    except OSError as error:
        sock.close()
        raise Failure(f"cannot read RESP_KV_CACERT, RESP_KV_CERT or RESP_KV_KEY: {error}") from None
    context.check_hostname = False
    # From Python 3.13 on this is set, and refuses authorities that the nodes and redis-cli accept.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context.wrap_socket(sock)


class Connection:
    """To host:port. Raises Failure in a sentence when nobody answers, or for an error reply."""

    def __init__(self, address, password="", timeout_s=TIMEOUT_S):
        host, _, port = address.rpartition(":")
        if "/" in address or not port.isdecimal() or int(port) > PORT_MAX:
            raise Failure("write the address as HOST:PORT, such as 127.0.0.1:6379")
        self.address = address
        try:
            self.sock = secured(socket.create_connection(
                (host.strip("[]") or "127.0.0.1", int(port)), timeout_s))
        except ConnectionRefusedError:
            raise Failure(f"cannot connect to {address}: connection refused. Start the node, or name "
                          "another one with --at HOST:PORT") from None
        except (OSError, ValueError) as error:
            raise Failure(f"cannot connect to {address}: {error}") from None
        self.stream = self.sock.makefile("rwb")
        password = password or os.environ.get("REDISCLI_AUTH", "")
        user = os.environ.get("RESP_KV_USER") or "default"
        try:
            self.ask("HELLO", "3", *(("AUTH", user, password) if password else ()))
        except HungUp as failure:
            advice = ("If it wants a certificate of its clients, set RESP_KV_CERT and RESP_KV_KEY"
                      if isinstance(self.sock, ssl.SSLSocket) else "If it speaks TLS, set RESP_KV_CACERT")
            raise Failure(f"{failure}. {advice}") from None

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
            return self.reply(raw)
        except UnknownCommand:
            # Every resp-kv has HELLO and INFO.
            if words[0] in ("HELLO", "INFO") or "resp_kv_version:" not in self.ask("INFO", "server"):
                raise not_ours(self.address) from None
            raise too_old(self.address, f"has no {words[0]}") from None
        except (OSError, EOFError, ValueError) as error:
            kind = Failure if isinstance(error, TimeoutError) else HungUp
            raise kind(f"{self.address} does not answer: {error}") from None

    def reply(self, raw=False):
        line = self.stream.readline(65_536)
        if not line.endswith(b"\r\n"):
            raise EOFError("the connection ended")
        kind, text = line[:1], line[1:-2]
        if kind == b"-":
            if text.startswith(b"NOAUTH"):
                raise Failure(f"{self.address} needs a password: set REDISCLI_AUTH, or give --password")
            failure = UnknownCommand if text.startswith(b"ERR unknown command") else Failure
            raise failure(text.decode("utf-8", "backslashreplace").removeprefix("ERR "))
        if kind in ATOMS:
            return ATOMS[kind](text)
        count = int(text)
        if kind in (b"$", b"="):
            text = None if count < 0 else self.bulk(count)[4 if kind == b"=" else 0:]
            return text if raw or text is None else text.decode("utf-8", "replace")
        if kind == b"%":
            return Fields(self.address, [(self.reply(raw), self.reply(raw)) for _ in range(count)])
        if kind in (b"*", b"~"):
            return [self.reply(raw) for _ in range(count)]
        raise ValueError(f"a reply that begins with {kind!r}")

    def bulk(self, count):
        text = self.stream.read(count + 2)
        if len(text) < count + 2:
            raise EOFError("the connection ended")
        return text[:-2]
