"""Whether this start may found a cluster by itself.

A node with an empty folder and no seed but itself cannot tell whether it is new, or the first node of a
cluster that has lost its disk. So it waits for a member's call (cluster/callers.py), unless the operator
tells it to found. That option is no directive, since a file would repeat it after the loss. For the same
reason it is refused once the cluster exists: it cannot stay in a unit file.

The variable carries it to a trial or restart of this process. `resp-kv local` and `processes` set it for the
nodes that they start.
"""

import os

from resp_kv.config.config import Config
from resp_kv.shell.folder_version import has_topology
from resp_kv.shell.preflight import CannotStart

OPTION, VARIABLE = "--new-cluster", "RESP_KV_NEW_CLUSTER"


def is_allowed() -> bool:
    return os.environ.get(VARIABLE) == "yes"


def allow(config: Config, processes: int) -> None:
    """Follow OPTION. Raises CannotStart."""
    if is_allowed():
        return
    if processes == 1 and not config.get("cluster-enabled"):
        raise CannotStart(f"{OPTION} needs cluster-enabled yes")
    if has_topology(config.get("dir")):
        raise CannotStart(f"{config.get('dir')} belongs to a cluster already: start without {OPTION}, which "
                          "would found a second one after the loss of this folder")
    os.environ[VARIABLE] = "yes"
