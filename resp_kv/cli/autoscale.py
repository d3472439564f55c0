"""`resp-kv autoscale`: a policy, and somebody who makes nodes, put together."""

import time
from datetime import datetime
from functools import partial
from pathlib import Path

from resp_kv.autoscale.observer import Observer
from resp_kv.autoscale.policy import PolicyError, read
from resp_kv.autoscale.scaler import Autoscaler, CannotChange
from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure, UsageFailure, as_failure
from resp_kv.cli.local.scaling import LocalNodes
from resp_kv.cli.output import tell

ASK_S = 5.0


def autoscale(file: Path, folder: Path, at: str, password: str, dry_run: bool, as_json=False) -> None:
    """Until it is stopped, or killed: nothing has to be put in order at the end."""
    with as_failure(PolicyError):
        policy = read(file)
    if policy.provisioner == "local":
        provisioner = LocalNodes(folder, password)
        password = provisioner.password
        at = at or ",".join(provisioner.addresses())
    else:
        provisioner = stateful_sets(policy)
    if not at:
        raise UsageFailure("--at HOST:PORT is missing: a node of the cluster that can be asked")
    observer = Observer(
        policy, at.split(","),
        lambda address: Connection(address, password, ASK_S), (Failure,), provisioner.shares_disk)
    say = partial(log_line, as_json)
    scaler = Autoscaler(policy, observer, provisioner, say, dry_run)
    say(f"checking the cluster at {at} every {policy.every_seconds:g} s")
    try:
        while True:
            began = time.monotonic()
            scaler.round(began)
            time.sleep(max(0.0, began + policy.every_seconds - time.monotonic()))
    except KeyboardInterrupt:
        say("stopped; the nodes keep running")


def stateful_sets(policy):
    try:
        from resp_kv.autoscale.kubernetes import StatefulSets
    except ModuleNotFoundError:
        raise Failure("the Kubernetes client is missing: pip install kubernetes") from None
    with as_failure(CannotChange):
        return StatefulSets(policy.kubernetes)


def log_line(as_json, line):
    now = datetime.now().astimezone()
    tell(as_json, {"time": now.isoformat(timespec="seconds"), "message": line}, f"{now:%F %T} {line}")
