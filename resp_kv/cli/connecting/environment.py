"""The login and the certificates that the tools take from the environment."""

import os
import ssl
from typing import NamedTuple

from resp_kv.cli.failure import as_failure


class TlsFiles(NamedTuple):
    authorities: str | None
    certificate: str | None
    key: str | None

    def context(self) -> ssl.SSLContext:
        """Return a context that checks no host names, as between nodes. Raises Failure."""
        with as_failure(OSError, prefix="cannot read RESP_KV_CACERT, RESP_KV_CERT or RESP_KV_KEY: "):
            context = ssl.create_default_context(cafile=self.authorities)
            if self.certificate:
                context.load_cert_chain(self.certificate, self.key)
        context.check_hostname = False
        # From Python 3.13 on this is set, and refuses authorities that the nodes and redis-cli accept.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        return context


def tls_files() -> TlsFiles:
    names = "RESP_KV_CACERT", "RESP_KV_CERT", "RESP_KV_KEY"
    return TlsFiles(*[os.environ.get(name) or None for name in names])


def user() -> str:
    return os.environ.get("RESP_KV_USER", "")


def password() -> str:
    return os.environ.get("REDISCLI_AUTH", "")
