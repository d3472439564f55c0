"""Why a connection has failed, in words that say what to change.

The error alone often does not tell. A plain port answers a TLS handshake with silence or an error reply, a
TLS port just closes a plain connection, and under TLS 1.3 a reset can overtake the alert about a client's
certificate. So the same port is probed once more, and never with a password.
"""

import socket
import ssl
from contextlib import suppress
from typing import NamedTuple

from resp_kv.cli.connecting.environment import TlsFiles
from resp_kv.cli.failure import Failure

PROBE_S = 2.0
REPLY_BYTES_MAX = 65_536
NOT_YET_VALID, EXPIRED = 9, 10   # OpenSSL's X509_V_ERR_CERT_NOT_YET_VALID and X509_V_ERR_CERT_HAS_EXPIRED
NAME_MISMATCHES = (62, 64)       # X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH
TURNED_AWAY = ("-DENIED ", "-ERR max number of clients")       # sent before any handshake

Address = tuple[str, int]


class Rejected(Failure):
    """The server runs, but the login, its rights or the TLS settings do not fit. Waiting does not help."""


class Remedies(NamedTuple):
    """How the user of a tool turns TLS on, turns it off, and gives a client certificate."""

    tls: str
    plain: str
    certificate: str


def network_cause(error: BaseException) -> str:
    if isinstance(error, ConnectionRefusedError):
        return "connection refused"
    if isinstance(error, TimeoutError):
        return "timed out"
    if isinstance(error, socket.gaierror):
        return f"unknown host name ({error.strerror})"
    return str(getattr(error, "strerror", None) or error).rstrip(".")


def tls_cause(error: BaseException, address: Address, files: TlsFiles | None, remedies: Remedies,
              probe_s: float = PROBE_S) -> str:
    """Return how the TLS settings explain an error before the first reply, or "" if they do not.

    `files` is None if the connection was made without TLS."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return about_server_certificate(error)
    if files is None:
        if isinstance(error, TimeoutError) or not speaks_tls(address, probe_s):
            return ""
        return f"this port speaks only TLS: {remedies.tls}"
    if not (alert := alert_in(error)):
        with suppress(OSError):
            if (reply := plain_reply(address, "PING", probe_s)).startswith(TURNED_AWAY):
                return reply[1:]
            if reply:
                return f"this is a plain port, without TLS: name the node's tls-port, or {remedies.plain}"
        if not isinstance(error, TimeoutError):
            alert = alert_after_handshake(address, files, probe_s)
    return about_alert(alert, files, remedies) if alert else ""


def about_server_certificate(error: ssl.SSLCertVerificationError) -> str:
    detail = error.verify_message.rstrip(".")
    if error.verify_code == EXPIRED:
        return "its certificate has expired, or that of its authority has: renew it"
    if error.verify_code == NOT_YET_VALID:
        return "its certificate is not valid yet: check the clock of this machine"
    if error.verify_code in NAME_MISMATCHES:
        return f"its certificate is for another name ({detail}): use a name that the certificate lists"
    return f"its certificate is not trusted ({detail}): name its authority in RESP_KV_CACERT"


def about_alert(alert: str, files: TlsFiles, remedies: Remedies) -> str:
    if alert == "certificate required":
        return f"it wants a client certificate: {remedies.certificate}"
    if alert == "certificate expired":
        return f"the client certificate {files.certificate} has expired, or that of its authority has"
    if files.certificate and ("certificate" in alert or alert in ("unknown ca", "decrypt error")):
        return f"it does not trust the client certificate {files.certificate} ({alert})"
    if not files.certificate and alert == "handshake failure":         # TLS 1.2 has no better alert
        return f"it wants a client certificate, or other ciphers: {remedies.certificate}"
    return f"it has ended the TLS handshake ({alert})"


def alert_in(error: BaseException) -> str:
    """Return the TLS alert that the server has sent, such as "unknown ca", or ""."""
    return str(getattr(error, "reason", "")).partition("_ALERT_")[2].replace("_", " ").lower()


# -- probes ---------------------------------------------------------------------------------------

def plain_reply(address: Address, command: str, timeout_s: float) -> str:
    """Return the reply to a command without TLS or login, or "" if the port closes the connection or
    speaks no RESP. A status or an error keeps its first character. Raises OSError."""
    with (socket.create_connection(address, timeout_s) as sock, sock.makefile("rb") as stream,
          suppress(ConnectionError, ValueError)):
        sock.sendall(f"{command}\r\n".encode())
        line = stream.readline(REPLY_BYTES_MAX)
        if line.startswith(b"$"):
            return stream.read(min(max(int(line[1:]), 0), REPLY_BYTES_MAX)).decode(errors="replace")
        if line.startswith((b"+", b"-")):
            return line.decode(errors="replace").rstrip()
    return ""


def speaks_tls(address: Address, timeout_s: float) -> bool:
    """The probe trusts no authority, so it ends when the server has shown a certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    try:
        with socket.create_connection(address, timeout_s) as sock, context.wrap_socket(sock):
            return False                   # the ssl module skips the handshake on a connection that has ended
    except OSError as error:
        return isinstance(error, ssl.SSLCertVerificationError) or bool(alert_in(error))


def alert_after_handshake(address: Address, files: TlsFiles, timeout_s: float) -> str:
    try:
        with socket.create_connection(address, timeout_s) as sock, files.context().wrap_socket(sock) as tls:
            tls.recv(1)
    except (OSError, Failure) as error:
        return alert_in(error)
    return ""
