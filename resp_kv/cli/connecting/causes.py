"""Why a connection has failed, in words that say what to change.

The error alone often does not tell. A plain port answers a TLS handshake with silence or an error reply, a
TLS port just closes a plain connection, and under TLS 1.3 a reset can overtake the alert about a client's
certificate. So the same port is probed once more, and never with a password.
"""

import socket
import ssl
from typing import NamedTuple

import redis

from resp_kv.cli.connecting.environment import TlsFiles
from resp_kv.cli.connecting.links import SocketLink, exchange
from resp_kv.cli.failure import Failure
from resp_kv.config.addresses import Address

PROBE_S = 2.0
NOT_YET_VALID, EXPIRED = 9, 10   # OpenSSL's X509_V_ERR_CERT_NOT_YET_VALID and X509_V_ERR_CERT_HAS_EXPIRED
NAME_MISMATCHES = (62, 64)       # X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH
TURNED_AWAY = ("DENIED ", "ERR max number of clients")         # sent before any handshake


class Remedies(NamedTuple):
    """How the user of a tool turns TLS on, turns it off, and gives a client certificate."""

    tls: str
    plain: str
    certificate: str


def reason_of(error: BaseException) -> BaseException:
    """Return the system's error behind one of redis-py, if there is one."""
    if isinstance(error, redis.TimeoutError):
        return TimeoutError()
    is_wrapped = isinstance(error, redis.ConnectionError) and isinstance(error.__context__, OSError)
    return error.__context__ if is_wrapped and error.__context__ else error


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
        if (reply := plain_reply(address, probe_s)).startswith(TURNED_AWAY):
            return reply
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

def plain_reply(address: Address, timeout_s: float) -> str:
    """Return the reply or the error that PING gets without TLS and login, or "" if there is none."""
    try:
        with socket.create_connection(address, timeout_s) as sock:
            return str(exchange(SocketLink("", sock, protocol=2), "PING"))
    except redis.ResponseError as error:
        return str(error)
    except (OSError, ValueError, redis.RedisError):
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
