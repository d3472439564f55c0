"""Settings that would leave a way around a password.

    requirepass beside a line `user default`    the line wins, so the password may protect nothing
    a login, and no cluster-secret              any process of the machine could join as a node

A start refuses such a gap, and so does a command that would open one. Each sentence names the way out.
"""

from collections.abc import Mapping
from typing import Any

from resp_kv.config.contradictions import MAKE_A_SECRET

OPEN_BUS = ("cluster-secret is missing: where clients must log in, nodes must too, or any process of this "
            f"machine could join and read everything; {MAKE_A_SECRET}. A running cluster gains it node by "
            "node with `cluster-old-secret none` beside it (docs/security.md)")


def overridden_password(config: Any, default: Any, where: str) -> str:
    """Return the refusal, or "". `default` is that User as the line at `where` defines it."""
    if not (config.get("requirepass") and default.is_open):
        return ""
    return (f"requirepass is set, but the user default has nopass in {where}, which would let everybody in: "
            "write >PASSWORD there in place of nopass, or remove that line or requirepass")


def stale_password(config: Any, default: Any, where: str) -> str:
    """Return the refusal, or "", with the same arguments."""
    if agrees(default, config.get("requirepass")):
        return ""
    return (f"requirepass is not a password of the user default in {where}, whose own passwords would "
            "stay valid. If requirepass is outdated, as after ACL SAVE without CONFIG REWRITE, remove it or "
            "give it the present password. Only if it is the newer one, write >PASSWORD in that line in "
            "place of the others, or remove the line")


def agrees(default: Any, digest: str) -> bool:
    """Return whether a file may have this hash in requirepass beside a line for this User."""
    return not (digest and default.enabled) or digest.encode() in default.passwords


def has_open_bus(config: Any) -> bool:
    return bool(config.get("cluster-enabled") and not config.get("cluster-secret"))


def needs_login(users: Mapping[bytes, Any]) -> bool:
    """Return whether these Users, by name, give a client more after a login than without one."""
    default = users[b"default"]
    return not default.is_open or (
        default.restricted and any(user.enabled and not user.any_password for user in users.values()))


def needs_certificate(config: Any) -> bool:
    """Return whether every client needs a certificate, and no node does."""
    return config.get("tls-auth-clients") == "yes" and not (config.get("port") or config.get("tls-cluster"))
