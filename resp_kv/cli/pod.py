"""`resp-kv pod`: what a pod of a StatefulSet does before its node starts, and before it is stopped.

A StatefulSet stops a pod for two reasons, and tells neither. If the pod is to come back (an update, a
drained machine), the node's data waits on its volume. If the set is to have fewer pods, the node must hand
over its data first. The number of the pod says which it is: pod 4 of a set that shall have 4 is one too many.

    kv-0  kv-1  kv-2  kv-3 | kv-4          spec.replicas: 4
                           |  leaves

A set that is deleted or scaled to zero is shut down, not emptied: there would be nobody to take the data. A
pod that may not leave, because too few would be left, keeps its data too; it first waits for those that do
leave, since their partitions may be on the way to it.

Unless the set is shut down, a node that stays a member waits until the others can do without it
(running/stopping.py). Kubernetes does not see to that: with the policy Parallel, a rollout waits only for the
pods with higher numbers, and a disruption budget limits only evictions.

A volume outlives its pod. When the set grows again, the pod finds on it what the node that left had; that
is emptied, and the node joins as a new one.
"""

import socket
import time
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer

from resp_kv.cli.address_options import one_address
from resp_kv.cli.asking import Connection, LoginRefused, MissingRight
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import say
from resp_kv.cli.running.stopping import wait_for_turn

NAMESPACE = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
POLL_S = 1.0
STALLED_S = 600.0              # for so long a handover may wait for nodes that are down
WAIT_S = 600                   # and a stop

app = typer.Typer(no_args_is_help=True, help="For pods of Kubernetes: see deploy/kubernetes.")
Folder = Annotated[Path, typer.Argument(help="The node's data folder.")]


@app.command()
def prepare(folder: Folder) -> None:
    """Before the node starts: empty the folder of one that has handed over its data and left."""
    from resp_kv.cli import departure

    if departure.may_be_emptied(folder):
        departure.empty(folder)
        say("the node that had this volume has left the cluster: a new one begins")


@app.command()
def stop(
    folder: Folder,
    at: Annotated[str, typer.Option("--at", metavar="HOST:PORT", callback=one_address,
                                    help="The node of this pod.")] = "127.0.0.1:6379",
    password: Annotated[str, typer.Option("--password", envvar="REDISCLI_AUTH")] = "",
    wait_s: Annotated[int, typer.Option(
        "--wait", envvar="RESP_KV_STOP_WAIT", metavar="SECONDS", min=0,
        help="For how long to wait until the other nodes can do without this one.")] = WAIT_S,
) -> None:
    """Before the pod is stopped: leave the cluster if the set shall have fewer pods, and otherwise wait until
    the other nodes can do without this one."""
    from resp_kv.cli import departure

    name, _, number = socket.gethostname().rpartition("-")
    wait = partial(wait_for_turn, at, password, wait_s, partial(is_shut_down, name))
    try:
        count = wanted(name)
    except Failure:
        wait()
        raise
    if int(number) < count or not count:
        say("this pod comes back: its node stops and keeps its data")
    else:
        leave(folder, at, password)
        wait_for_handovers(name, at, password)
    if count and not departure.has_left(folder):
        wait()


def leave(folder: Path, at: str, password: str) -> None:
    from resp_kv.cli import departure

    try:
        with departure.sent_away(folder), Connection(at, password) as node:
            node.ask("KV.LEAVE")
    except Failure as failure:
        say(f"its node cannot leave, and keeps its data: {str(failure).partition('. To ')[0]}")


def wait_for_handovers(name: str, at: str, password: str) -> None:
    """Return when the node has stopped by itself, or no member is leaving. Raises Failure where that would
    take until the end of the grace period."""
    moved_s = time.monotonic()
    while (topology := topology_at(at, password)) and any(
            member["standing"] == "leaving" for member in topology["members"]):
        if not topology["in-the-way"]:
            moved_s = time.monotonic()
        elif time.monotonic() - moved_s > STALLED_S or is_shut_down(name):
            raise Failure(f"the node stops and keeps its data, since {topology['in-the-way'][0]}")
        time.sleep(POLL_S)


def is_shut_down(name: str) -> bool:
    try:
        return not wanted(name)
    except Failure:
        return False


def wanted(name: str) -> int:
    """How many pods the StatefulSet of this one shall have, which is none once it is deleted."""
    from resp_kv.autoscale.kubernetes import Deleted, StatefulSets
    from resp_kv.autoscale.scaler import CannotChange

    try:
        return StatefulSets({"": f"{NAMESPACE.read_text().strip()}/{name}"}).asked_for()[""]
    except Deleted:
        return 0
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
