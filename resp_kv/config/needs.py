"""What must be true of a configuration for a directive to have an effect.

Each row of directives.py names its needs. A node starts even if one is not met, since a file may be shared by
nodes of several kinds. But the log and the tools then say so. Only seeds without a cluster prevent the start
(cli/processes.py), since each of those nodes would serve the same applications with data of its own.

A directive that asks for what is in force anyway, as `cluster-shared-users yes` does on a standalone cluster,
misleads nobody, and is not reported. A value that is only shown, as a level is on a single node, counts as
having no effect.
"""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

Values = Mapping[str, Any]


class Need(NamedTuple):
    """`lack` completes the sentence "... has no effect, since". It quotes no value, which may be secret."""

    is_met: Callable[[Values], object]
    lack: str


Needs = tuple[Need, ...]


def need(is_met: Callable[[Values], object], lack: str) -> Needs:
    return (Need(is_met, lack),)


def given(name: str) -> Needs:
    """Return the need for another directive that is off by default, such as a port."""
    return need(lambda values: values[name], f"{name} is not set")


def never(reason: str) -> Needs:
    return need(lambda _: False, reason)


def either(needs: Needs, *others: Needs) -> Needs:
    """Return `needs`, of which none counts if all needs of one of the others are met."""
    def relaxed(first: Need) -> Need:
        return Need(lambda values: first.is_met(values) or any(
            not lack_in(values, other) for other in others), first.lack)

    return tuple(map(relaxed, needs))


def lack_in(values: Values, needs: Needs) -> str:
    """Return the lack of the first need that is not met, or ""."""
    return next((each.lack for each in needs if not each.is_met(values)), "")


ALWAYS: Needs = ()

SINGLE_NODE = need(lambda values: not values["cluster-enabled"], "this node is a member of a cluster")
CLUSTER = need(lambda values: values["cluster-enabled"],
               "cluster-enabled is no: this is a single node, and nothing is replicated")
CLUSTER_CLIENTS = CLUSTER + need(lambda values: not values["cluster-standalone"],
                                 "cluster-standalone is yes, which admits no cluster clients")
REDIRECTS = CLUSTER + need(lambda values: values["cluster-redirect"] == "yes", "cluster-redirect is not yes")
WHOLE_FALLBACKS = (
    CLUSTER + need(lambda values: values["sloppy-quorum"] != "no", "sloppy-quorum is no")
    + need(lambda values: values["cluster-whole-databases"], "cluster-whole-databases is empty"))
SAVED_USERS = either(
    need(lambda values: values["cluster-shared-users"], "cluster-shared-users is no"),
    given("cluster-standalone"), given("shared-port"), SINGLE_NODE)
OWN_PORT = need(lambda values: not values["shared-port"], "shared-port is set, which means one process")

TCP = either(need(lambda values: values["port"], "port is 0, and tls-port is not set"),
             given("tls-port"), given("shared-port"))
CONSOLE = given("console-port")

SENTINEL = either(given("sentinel-port"), given("sentinel-read-port"))
HOST_NAMES = need(lambda values: values["cluster-preferred-endpoint-type"] == "hostname",
                  "cluster-preferred-endpoint-type is not hostname")

NO_TLS = "tls-port is not set: clients connect without TLS"
TLS = either(need(lambda values: values["tls-port"], NO_TLS), given("tls-cluster"))
BOTH_PROTOCOLS = need(lambda values: values["tls-port"], NO_TLS) + need(
    lambda values: values["port"], "port is 0: all clients connect with TLS")
TLS_SERVER = either(need(lambda values: values["tls-port"], NO_TLS), CLUSTER + given("tls-cluster"))
# The console asks the other nodes over TLS if they have no plain port.
TLS_CLIENT = TLS + either(need(lambda values: values["tls-cluster"], "tls-cluster is no"),
                          CONSOLE + need(lambda values: not values["port"], "port is set"))
TLS_1_2 = need(lambda values: set(values["tls-protocols"].upper().split()) != {"TLSV1.3"},
               "tls-protocols allows only TLS 1.3")

COMPRESSION = need(lambda values: values["compression"] != "none", "compression is none")
EVENT_CHANNEL = need(lambda values: {"K", "E"} & set(values["notify-keyspace-events"]),
                     "it has neither K nor E")
SLOW_LOG = need(lambda values: values["slowlog-log-slower-than"] >= 0, "slowlog-log-slower-than is -1")
LATENCY_TRACKING = need(lambda values: values["latency-tracking"], "latency-tracking is no")
NO_RDB_FILE = never("no RDB file is written (docs/backup.md)")
