"""Every directive at both ends of what its documentation allows: the node starts, and serves.

The values come from the kinds of the directives, so a new directive is tried without a word here. Those that
CONFIG SET may change are tried one by one on a node that runs; the others together, least and greatest.
"""

import pytest
import redis

from resp_kv.config import kinds
from resp_kv.config.choices import UserChoices
from resp_kv.config.config import Config
from resp_kv.config.directives import DIRECTIVES
from resp_kv.config.loader import ConfigurationError
from resp_kv.config.sentinel import MasterNames
from tests.e2e.server import Node, eventually

# The test needs its own of these.
OWN = {"bind", "port", "dir", "logfile", "pidfile", "unixsocket", "cluster-port", "cluster-enabled",
       "cluster-seeds", "cluster-absent-members", "requirepass", "cluster-secret", "cluster-old-secret",
       "aclfile", "processes", "shared-port", "metrics-port", "metrics-bind", "console-port", "console-bind",
       "sentinel-port", "sentinel-tls", "sentinel-requirepass", "sentinel-read-port",
       *[name for name in DIRECTIVES if name.startswith("tls-")]}
TURNS_AWAY = {"maxclients"}               # at its least, one client is all there is
LONGEST_LABEL = "x" * kinds.LABEL_BYTES_MAX


def ends(row):
    """Texts of the least and of the greatest value."""
    kind = row.kind.kind if isinstance(row.kind, kinds.OrAuto) else row.kind
    match kind:
        case kinds.Only():
            return [kind.show(kind.value)] * 2
        case kinds.Integer():
            return [kind.show(kind.least), kind.show(kind.most)]
        case kinds.Enum():
            return [kind.choices[0], kind.choices[-1]]
        case kinds.Level():
            return ["ONE", "EACH_QUORUM"]
        case kinds.YesNo():
            return ["no", "yes"]
        case kinds.Weight():
            return ["0.000000001", kind.show(kind.most)]
        case kinds.Databases():
            return ["", "0-15"]
        case kinds.Percentiles():
            return ["", "0 100"]
        case kinds.OutputLimits():
            return ["normal 0 0 0", f"normal {kinds.LONG_MAX} {kinds.LONG_MAX} {kinds.INT_MAX}"]
        case kinds.EventClasses():
            return ["", "AKEnm"]
        case kinds.SavePoints():
            return ["", f"{kinds.INT_MAX} {kinds.INT_MAX}"]
        case UserChoices():
            return ["", "default READ EACH_QUORUM WRITE ANY SLOPPY no TIMEOUT 600000"]
        case MasterNames():
            return ["m", f"{'m' * 128} 15"]
        case kinds.Label():
            return ["", LONGEST_LABEL]
    raise AssertionError(f"{row.name}: a kind whose ends are not known here")


def live():
    return [row for row in DIRECTIVES.values() if row.mutable and row.name not in OWN]


def serves(node):
    """A time-out of one millisecond is missed now and then, and the node's log or its error says so."""
    def is_served():
        try:
            with node.client() as client:
                return client.set("key", "value") and client.get("key") == b"value"
        except redis.RedisError as error:
            assert "within 1 ms" in f"{error} {node.log}", error
            return False

    return eventually(is_served)


@pytest.mark.parametrize("end", [0, 1], ids=["least", "greatest"])
@pytest.mark.parametrize("cluster", ["no", "yes"])
def test_a_node_starts_with_all_of_them(tmp_path, end, cluster):
    chosen = {"cluster-enabled": cluster}
    for row in DIRECTIVES.values():
        if row.name not in OWN | TURNS_AWAY:
            tried = {**chosen, row.name: ends(row)[end]}
            try:
                Config(tried)
            except ConfigurationError as refusal:
                assert "\n" not in str(refusal)          # two that exclude each other: said, and left out
            else:
                chosen = tried
    options = [word for name, text in chosen.items() for word in (f"--{name}", text)]
    with Node(tmp_path, *options) as node:
        assert serves(node)


def test_each_live_one_is_set_on_a_node_that_runs(cluster_node):
    with cluster_node.client() as client:
        for row in live():
            before = client.config_get(row.name)[row.name]
            for text in ends(row):
                client.config_set(row.name, text)
                if row.name not in TURNS_AWAY:
                    assert serves(cluster_node), f"{row.name} {text}"
            client.config_set(row.name, before)
    assert "Traceback" not in cluster_node.log
