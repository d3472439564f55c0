"""`resp-kv pod`: what a pod of a StatefulSet does before its node starts, and before it is stopped.

A StatefulSet stops a pod for two reasons, and tells neither. If the pod is to come back (an update, a
drained machine), the node just stops: its data waits on its volume. If the set is to have fewer pods, the
node must hand over its data first. The number of the pod says which it is: pod 4 of a set that shall have 4
is one too many.

    kv-0  kv-1  kv-2  kv-3 | kv-4          spec.replicas: 4
                           |  leaves

A volume outlives its pod. When the set grows again, the pod finds on it what the node that left had; that
is emptied, and the node joins as a new one.
"""

import socket
import time
from pathlib import Path
from typing import Annotated

import typer

from resp_kv.cli import departure
from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import say

NAMESPACE = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
POLL_S = 1.0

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
    if int(number) < wanted(name):
        say("this pod comes back: its node stops and keeps its data")
        return
    with departure.sent_away(folder), Connection(at, password) as node:
        node.ask("KV.LEAVE")
    while answers(at, password):           # it stops by itself when nothing is left to hand over
        time.sleep(POLL_S)


def wanted(name: str) -> int:
    """How many pods the StatefulSet of this one shall have."""
    from resp_kv.autoscale.kubernetes import StatefulSets
    from resp_kv.autoscale.scaler import CannotChange

    try:
        return StatefulSets({"": f"{NAMESPACE.read_text().strip()}/{name}"}).asked_for()[""]
    except (CannotChange, OSError) as error:
        raise Failure(f"does this pod come back? Its node keeps its data, since {error}") from None


def answers(at, password):
    try:
        with Connection(at, password) as node:
            node.ask("PING")
    except Failure:
        return False
    return True

