"""When the certificates that a node relies on are valid.

OpenSSL loads a certificate whatever its dates are, and only the other side of a handshake objects. The ssl
module does not show the dates of a loaded certificate, so they are read from the file here. Nothing is
verified: an issuer is found by its name alone.

A bundle may hold authorities that have expired and are not needed. So only the chain of the node's own
certificate counts, and of several issuers with one name the best.
"""

import base64
import re
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

PEM = re.compile(rb"-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----(.*?)-----END", re.DOTALL)


class Certificate(NamedTuple):
    """`directive` names its file. Subject and issuer are as they are encoded."""

    directive: str
    subject: bytes
    issuer: bytes
    not_before: datetime
    not_after: datetime

    @property
    def is_expired(self) -> bool:
        return datetime.now(UTC) > self.not_after

    @property
    def problem(self) -> str:
        """Return a sentence if it is not valid now, else ""."""
        if self.is_expired:
            return f"{self.directive}: the certificate expired on {self.not_after:%Y-%m-%d %H:%M:%S} UTC"
        if datetime.now(UTC) < self.not_before:
            return (f"{self.directive}: the certificate is not valid before "
                    f"{self.not_before:%Y-%m-%d %H:%M:%S} UTC")
        return ""


def read_certificates(directive: str, path: Path) -> list[Certificate]:
    """Return those of a file in their order. What cannot be read is left out: OpenSSL reports that."""
    found = []
    with suppress(OSError):
        for text in PEM.findall(path.read_bytes()):
            with suppress(ValueError):
                found.append(decode(directive, base64.b64decode(text)))
    return found


def chain_of(certificate: Certificate, issuers: list[Certificate]) -> list[Certificate]:
    """Return a certificate, its issuer, that one's issuer, and so on, as far as they are among `issuers`."""
    chain = [certificate]
    while chain[-1].issuer not in [one.subject for one in chain] and (
            candidates := [one for one in issuers if one.subject == chain[-1].issuer]):
        chain.append(best_of(candidates))
    return chain


def best_of(certificates: list[Certificate]) -> Certificate:
    """Return a valid one if there is any. A root ends a chain, so it goes before a cross-signed copy."""
    return max(certificates, key=lambda one: (not one.problem, one.subject == one.issuer, one.not_after))


def decode(directive: str, encoded: bytes) -> Certificate:
    """Raises ValueError. Only a node with TLS spends memory on the library, and loads it at its start."""
    from asn1crypto import x509

    parsed = x509.Certificate.load(encoded)
    return Certificate(directive, parsed.subject.dump(), parsed.issuer.dump(),
                       parsed.not_valid_before.replace(tzinfo=UTC),        # a time may lack its zone
                       parsed.not_valid_after.replace(tzinfo=UTC))
