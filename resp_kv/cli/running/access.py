"""What `resp-kv doctor` finds about who can get into a node, and about certificates that will lock all out.

Whether a login is needed is tested with a connection that sends none. It goes to the port that `doctor` uses
anyway, since all client ports of a node have the same users. The settings tell who can reach those ports.
"""

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from resp_kv.cli.asking import Connection, LoginRefused, MissingRight
from resp_kv.cli.connecting import environment
from resp_kv.cli.running.advice import ASK_S
from resp_kv.config.addresses import is_loopback, plain_address
from resp_kv.shell.certificates import read_certificates

SETTINGS = ("bind", "protected-mode", "port", "tls-auth-clients", "tls-cluster", "cluster-enabled",
            "cluster-secret", "cluster-old-secret")
HARMLESS_RULES = ("+ping", "+auth", "+hello", "+quit", "+reset")
DAY_S = 86_400
URGENT_DAYS, SOON_DAYS = 14, 30
SET_PASSWORD = "give the user default one, as with requirepass (docs/security.md)"

Node = Mapping[str, Any]                   # as doctor.about gives it
Remark = tuple[bool, str]                  # whether it is a fault, and the sentence


def access_to(node: Connection, info: Mapping[str, str]) -> dict[str, Any]:
    """Return the facts that `of_access` needs beside the settings. Raises Failure."""
    expiry_s = info.get("tls_certificate_expiry") or None
    return {"is_remote": not is_loopback(node.sock.getsockname()[0]), "is_open": is_open(node),
            "expiry_s": None if expiry_s is None else int(expiry_s),
            "expiring": info.get("tls_certificate_directive")}


def is_open(node: Connection) -> bool:
    """Return whether a client without a login can do more than a health check does."""
    try:
        with Connection(node.address, None, ASK_S):
            pass
    except LoginRefused:
        return False
    with suppress(MissingRight):
        [line] = [line for line in node.ask("ACL", "LIST") if line.startswith("user default ")]
        return any(rule.startswith("+") and rule not in HARMLESS_RULES for rule in line.split())
    return True


def of_access(nodes: Sequence[Node]) -> tuple[list[str], list[str]]:
    """Return findings and recommendations."""
    remarks = [remark for node in nodes for check in (of_strangers, of_secret, of_certificate)
               for remark in check(node)]
    if path := environment.tls_files().certificate:
        for own in read_certificates("RESP_KV_CERT", Path(path))[:1]:
            remarks += of_expiry("the certificate in RESP_KV_CERT", own.not_after.timestamp(), "renew it")
    return ([sentence for is_fault, sentence in remarks if is_fault],
            [sentence for is_fault, sentence in remarks if not is_fault])


def of_strangers(node: Node) -> Iterator[Remark]:
    address, settings = node["address"], node["settings"]
    if not lets_strangers_in(node):
        return
    is_public = not all(is_loopback(plain_address(word)) for word in settings["bind"].split())
    if node["is_remote"] or (is_public and settings["protected-mode"] == "no"):
        yield True, f"{address} accepts remote clients without a password: {SET_PASSWORD}"
    elif is_public:
        yield False, (f"{address} accepts local clients without a password, and protected-mode refuses all "
                      f"remote ones, even with a login: {SET_PASSWORD}")


def lets_strangers_in(node: Node) -> bool:
    """A stranger has no client certificate either."""
    settings = node["settings"]
    return bool(node["is_open"]) and (settings["port"], settings.get("tls-auth-clients")) != ("0", "yes")


def of_secret(node: Node) -> Iterator[Remark]:
    """A node without a secret listens on its own machine only. That is a fault if it undoes a password."""
    address, settings = node["address"], node["settings"]
    has_certificates = settings.get("tls-cluster") == settings.get("tls-auth-clients") == "yes"
    if settings.get("cluster-enabled") == "yes" and not settings.get("cluster-secret"):
        yield not lets_strangers_in(node), (
            f"{address} has no cluster-secret, so any process on its machine"
            f"{' with a client certificate' * has_certificates} can join the cluster: give all nodes the "
            "same one (docs/security.md)")
    if settings.get("cluster-old-secret"):
        yield True, (f"{address} still lets in whoever has the old cluster secret: once all nodes have the "
                     "new one, remove cluster-old-secret and restart them")


def of_certificate(node: Node) -> Iterator[Remark]:
    if node["expiry_s"] is not None:
        yield from of_expiry(f"a certificate in the {node['expiring']} of {node['address']}",
                             node["expiry_s"], "renew it, and send the node SIGHUP")


def of_expiry(subject: str, expiry_s: float, remedy: str) -> Iterator[Remark]:
    days = (expiry_s - time.time()) / DAY_S
    if days < SOON_DAYS:
        verb = "expires" if days > 0 else "expired"
        yield days < URGENT_DAYS, (f"{subject} {verb} on {datetime.fromtimestamp(expiry_s, UTC):%F %R} UTC: "
                                   f"{remedy} (docs/security.md)")
