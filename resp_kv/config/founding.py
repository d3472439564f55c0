"""Directives that count only when a cluster is founded, or when a node joins it.

Later the topology has the value, and an edit of the file changes nothing. Somebody who raises
`replication-factor` and restarts the nodes would believe in copies that do not exist.
"""

from collections.abc import Mapping
from typing import Any

from resp_kv.config.directives import DIRECTIVES

AT_FOUNDING = "it counts only when a cluster is founded"
REASONS = {
    "replication-factor": f"{AT_FOUNDING}. This one has {{}}, which `resp-kv cluster replication` changes",
    "cluster-partitions": f"{AT_FOUNDING}. This one has {{}}, which cannot be changed",
    "cluster-whole-databases": f"{AT_FOUNDING}. This one has '{{}}', which cannot be changed",
    "cluster-version": f"{AT_FOUNDING}. This one has version {{}} (docs/upgrading.md)",
    "node-weight": "it counts only when a node joins. This one has {}, which `resp-kv cluster weight` "
                   "changes",
}
PROMISING = {"replication-factor"}         # reported even if the file states the default


def overruled(name: str, values: Mapping[str, Any], of_cluster: Mapping[str, Any]) -> str:
    """Return why a directive has no effect if the cluster has another value, or ""."""
    if name not in of_cluster or of_cluster[name] == values[name]:
        return ""
    return REASONS[name].format(DIRECTIVES[name].kind.show(of_cluster[name]))
