"""Directives that are fine one by one and cannot work together.

Whatever would only show later, as a node that starts and never serves, is refused here.
"""

from cluster.placement.copies import copies_in
from cluster.placement.databases import COUNT as DATABASE_COUNT
from cluster.quorum.levels import text_of
from resp_kv.config.addresses import (
    ANY_IPV4,
    ANY_IPV6,
    BUS_PORT_OFFSET,
    PORT_MAX,
    bus_port,
    client_port,
    cluster_client_port,
    is_loopback,
    plain_address,
)
from resp_kv.config.choices import Choices
from resp_kv.config.kinds import Copies, Level, Password
from resp_kv.config.secrets import NO_SECRET

SECRET_CHARACTERS_MIN = 32       # whoever answers at a member's address may try secrets at home
PLACEHOLDER = "change-me"        # in the sample files
MAKE_A_SECRET = "make one with `openssl rand -hex 32`, the same for every node"


def contradictions(values):
    """(name, what is wrong with it beside the others), one after another."""
    yield from _levels(values)
    yield from _ports(values)
    yield from _tls(values)
    yield from _sentinel(values)
    yield from _read_port(values)
    yield from _cluster_clients(values)
    if values["requirepass"] == Password().parse_word(PLACEHOLDER):
        yield "requirepass", "is still the one of the sample file: choose a password"
    if values["cluster-standalone"] and len(values["cluster-whole-databases"]) < DATABASE_COUNT:
        yield "cluster-whole-databases", "cannot leave out a database with cluster-standalone yes: remove it"
    old_secret = values["cluster-old-secret"]
    if values["cluster-enabled"]:
        yield from _strangers(values["cluster-secret"], old_secret, values["bind"])
    if 0 < len(old_secret) < SECRET_CHARACTERS_MIN and old_secret != NO_SECRET:
        yield "cluster-old-secret", f"must have {SECRET_CHARACTERS_MIN} characters or more, like every secret"
    elif old_secret and not values["cluster-secret"]:
        yield "cluster-old-secret", f"needs a new cluster-secret beside it: {MAKE_A_SECRET}"


def _levels(values):
    copies = values["replication-factor"]
    for name in ("read-consistency", "write-consistency"):
        if Level.least_copies(values[name]) > copies_in(copies):
            yield name, f"{values[name]} can never be met with replication-factor {Copies().show(copies)}"
    for user, choices in values["user-consistency"].items():
        for level in unmet_levels(choices, copies):
            yield "user-consistency", (f"{level} of user {user} can never be met with replication-factor "
                                       f"{Copies().show(copies)}")


def unmet_levels(choices: Choices, copies: object) -> list[str]:
    """Return the levels of a user that need more copies than this value of replication-factor has."""
    levels = map(text_of, filter(None, (choices.read, choices.write)))
    return [level for level in levels if Level.least_copies(level) > copies_in(copies)]


def _ports(values):
    port, chosen = client_port(values.get), values["cluster-port"]
    if not values["unixsocket"] and not (port and values["bind"]):
        yield ("port" if not port else "bind"), "leaves no way in: there is no unixsocket either"
    yield from _addresses([plain_address(word) for word in values["bind"]])
    if not values["cluster-enabled"]:
        return
    if not port:
        yield "port", "0 is not possible on a cluster: the other nodes tell clients the port"
    elif not chosen and port + BUS_PORT_OFFSET > PORT_MAX:
        yield "port", (f"{port} leaves no bus port, which would be {port + BUS_PORT_OFFSET}: set "
                       "cluster-port or take a port up to 55535")
    elif port == chosen:
        yield "cluster-port", f"{chosen} is the port of the clients, too"


def _tls(values):
    """What it needs: a certificate with its key, and an authority for those of others."""
    port = values["tls-port"]
    if port and port == values["port"]:
        yield "tls-port", f"{port} is the port without TLS, too"
    if port and values["processes"] != 1:
        yield "tls-port", "is not possible with several processes: set processes 1, or put a proxy in front"
    if not port and not values["tls-cluster"]:
        return
    wants = "tls-port" if port else "tls-cluster"
    if not values["tls-cert-file"]:
        yield "tls-cert-file", f"is missing: {wants} needs a certificate, and tls-key-file its key"
    if (values["tls-cluster"] or values["tls-auth-clients"] != "no") and not (
            values["tls-ca-cert-file"] or values["tls-ca-cert-dir"]):
        yield "tls-ca-cert-file", ("is missing: it says whose certificates are good, those of clients (or "
                                   "set tls-auth-clients no) and of other nodes")


def _sentinel(values):
    port = values["sentinel-port"]
    if not port:
        return
    if not client_port(values.get) or not values["bind"]:
        yield "sentinel-port", "needs a TCP port to send clients to: set port and bind"
    others = {name: values[name] for name in ("port", "tls-port", "metrics-port", "console-port")}
    others["cluster-port"] = values["cluster-enabled"] and bus_port(values.get)
    for name in [name for name, other in others.items() if other == port]:
        yield "sentinel-port", f"{port} is this node's {name}, too"
    if values["sentinel-tls"] and not values["tls-port"]:
        yield "sentinel-tls", "needs a tls-port to send clients to"
    count = min(values["databases"], DATABASE_COUNT)
    for database in values["sentinel-master"].values():
        if database is not None and database >= count:
            yield "sentinel-master", f"names database {database}, but databases is {count}"


def _read_port(values):
    port = values["sentinel-read-port"]
    if not port:
        return
    if not client_port(values.get) or not values["bind"]:
        yield "sentinel-read-port", "needs a TCP port for the master: set port and bind"
    others = {name: values[name] for name in (
        "port", "tls-port", "shared-port", "sentinel-port", "metrics-port", "console-port")}
    others["cluster-port"] = values["cluster-enabled"] and bus_port(values.get)
    others["cluster-client-port"] = cluster_client_port(values.get)
    for name in [name for name, other in others.items() if other == port]:
        yield "sentinel-read-port", f"{port} is this node's {name}, too"


def _cluster_clients(values):
    port = cluster_client_port(values.get)
    if not port:
        return
    others = {name: values[name] for name in (
        "port", "tls-port", "shared-port", "sentinel-port", "metrics-port", "console-port")}
    others["cluster-port"] = bus_port(values.get)
    for name in [name for name, other in others.items() if other == port]:
        yield "cluster-client-port", f"{port} is this node's {name}, too"


def _addresses(hosts):
    """The kernel gives an address and port once."""
    for host in dict.fromkeys(hosts):
        if hosts.count(host) > 1:
            yield "bind", f"names {host} {hosts.count(host)} times"
        elif host != ANY_IPV4 and ":" not in host and ANY_IPV4 in hosts:
            yield "bind", f"names {host} beside *, which covers it"
        elif host != ANY_IPV6 and ":" in host and ANY_IPV6 in hosts:
            yield "bind", f"names {host} beside ::*, which covers it"


def _strangers(secret, old_secret, bind):
    """Whoever is let in on the port between nodes may read and change everything."""
    others = [word for word in bind if not is_loopback(plain_address(word))]
    if secret.startswith(PLACEHOLDER):
        yield "cluster-secret", f"is still the one of the sample file: {MAKE_A_SECRET}"
    elif 0 < len(secret) < SECRET_CHARACTERS_MIN:
        yield "cluster-secret", (f"has {len(secret)} characters, {SECRET_CHARACTERS_MIN} are needed: "
                                 f"{MAKE_A_SECRET}")
    elif others and not secret:
        yield "cluster-secret", (
            f"is missing: with bind {others[0]} other machines reach the port between nodes, and whoever "
            f"does could read and change everything; {MAKE_A_SECRET}, or bind to 127.0.0.1 alone")
    elif others and old_secret == NO_SECRET:
        yield "cluster-old-secret", (
            f"{NO_SECRET} lets in nodes without a secret, and with bind {others[0]} those of other machines: "
            "bind to 127.0.0.1 alone until it is removed")
