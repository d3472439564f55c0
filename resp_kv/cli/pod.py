"""`resp-kv pod`: what a pod of a StatefulSet does before its node starts, and before it is stopped.

A StatefulSet stops a pod for two reasons, and tells neither. If the pod is to come back (an update, a
drained machine), the node just stops: its data waits on its volume. If the set is to have fewer pods, the
node must hand over its data first. The number of the pod says which it is: pod 4 of a set that shall have 4
is one too many.

    kv-0  kv-1  kv-2  kv-3 | kv-4          spec.replicas: 4
                           |  leaves

A set that is scaled to zero is shut down, not emptied: there would be nobody to take the data. A pod that may
not leave, because too few would be left, keeps its data too; it first waits for those that do leave, since
their partitions may be on the way to it.

A volume outlives its pod. When the set grows again, the pod finds on it what the node that left had; that
is emptied, and the node joins as a new one.
"""

import socket
import time
from pathlib import Path
from typing import Annotated, Any

import typer

from resp_kv.cli import departure
from resp_kv.cli.asking import Connection, LoginRefused, MissingRight
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import say

NAMESPACE = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
POLL_S = 1.0
STALLED_S = 600.0              # for so long a handover may wait for nodes that are down

app = typer.Typer(no_args_is_help=True, help="For pods of Kubernetes: see deploy/kubernetes.")
Folder = Annotated[Path, typer.Argument(help="The node's data folder.")]


@app.command()
def prepare(folder: Folder) -> None:
    """Before the node starts: empty the folder of one that has handed over its data and left."""
    if departure.may_be_emptied(folder):
        departure.empty(folder)
        say("the node that had this volume has left the cluster: a new one begins")


@app.command()
def stop(
    folder: Folder,
    at: Annotated[str, typer.Option("--at", metavar="HOST:PORT", help="The node of this pod.")]
    = "127.0.0.1:6379",
    password: Annotated[str, typer.Option("--password", envvar="REDISCLI_AUTH")] = "",
) -> None:
    """Before the pod is stopped: if the set shall have fewer pods, leave the cluster and wait for that."""
    name, _, number = socket.gethostname().rpartition("-")
    count = wanted(name)
    if int(number) < count or not count:
        say("this pod comes back: its node stops and keeps its data")
        return
    try:
        with departure.sent_away(folder), Connection(at, password) as node:
            node.ask("KV.LEAVE")
    except Failure as failure:
        say(f"its node cannot leave, and keeps its data: {str(failure).partition('. To ')[0]}")
    wait_for_handovers(name, at, password)


def wait_for_handovers(name: str, at: str, password: str) -> None:
    """Return when the node has stopped by itself, or no member is leaving. Raises Failure where that would
    take until the end of the grace period."""
    moved_s = time.monotonic()
    while (topology := topology_at(at, password)) and any(
            member["standing"] == "leaving" for member in topology["members"]):
        if not topology["in-the-way"]:
            moved_s = time.monotonic()
        elif time.monotonic() - moved_s > STALLED_S or is_scaled_to_zero(name):
            raise Failure(f"the node stops and keeps its data, since {topology['in-the-way'][0]}")
        time.sleep(POLL_S)


def is_scaled_to_zero(name: str) -> bool:
    try:
        return not wanted(name)
    except Failure:
        return False


def wanted(name: str) -> int:
    """How many pods the StatefulSet of this one shall have."""
    from resp_kv.autoscale.kubernetes import StatefulSets
    from resp_kv.autoscale.scaler import CannotChange

    try:
        return StatefulSets({"": f"{NAMESPACE.read_text().strip()}/{name}"}).asked_for()[""]
    except (CannotChange, OSError) as error:
        raise Failure(f"does this pod come back? Its node keeps its data, since {error}") from None


def topology_at(at: str, password: str) -> Any:
    """Return None if the node does not answer. Raises Failure if it refuses this user."""
    try:
        with Connection(at, password) as node:
            return node.ask("KV.TOPOLOGY", "STATUS")
    except (LoginRefused, MissingRight):
        raise
    except Failure:
        return None
