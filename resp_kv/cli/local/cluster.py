"""`resp-kv local`: a cluster of real node processes on this machine, in one command.

    settle the layout -> find what runs -> start what is missing -> wait until all are ready
        -> table -> watch: a node that ends is one line, the others go on
        -> Ctrl-C, SIGTERM, SIGQUIT or SIGHUP: stop the nodes that were started here

Whoever starts a node stops it. A second `resp-kv local` on the same folder starts only what is
missing and, at its end, stops only that; `--stop` stops all, whoever started them. Starting is
done by one at a time (a lock on DIR/lock), so that no node is started twice.
"""

import contextlib
import fcntl
import json
import os
import signal
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from cluster.members.founding import PREPARING
from resp_kv.cli.failure import Failure
from resp_kv.cli.local import layout as local_layout
from resp_kv.cli.local.node import ADDRESS, NodeProcess
from resp_kv.cli.output import print_table, shell_word, tell
from resp_kv.cli.signals import Signals
from resp_kv.config.sentinel import databases_by_name
from resp_kv.member.users.saved import FILE as USERS_FILE

POLL_S = 0.1
STOP_S = 30.0                    # a node flushes its memtable; then it is killed
KILL_S = 10.0
AS_ASKED = ("stopped", "ended", "was killed by SIGTERM", "was killed by SIGKILL")


def local(folder: Path, wish: local_layout.Wish, wait_s: float, as_json=False) -> int:
    """Runs until it is told to stop or no node that it started is left; the exit status."""
    say = partial(_message, as_json)
    local_layout.settle(folder, wish)      # a folder that is refused gets no lock file
    with Signals() as signals, contextlib.ExitStack() as until_stopped:
        with alone(folder):
            layout = local_layout.settle(folder, wish)
            nodes = _members(nodes_of(folder, layout), say)
            missing = [node for node in nodes if not node.find()]
            for node in missing:
                node.check_ports()
                _say_lacking_ports(node, layout, say)
            local_layout.write(folder, layout)      # not before: other ports may be asked for next
            if layout.refuses_shared_users:
                _end_sharing(nodes, missing, say)
            until_stopped.callback(_stop, missing, signals, say)
            for node in missing:
                node.start()
            if missing:
                say(f"starting {_names(missing)}; each writes its log to {folder}/node-N/node.log")
            if not _wait_until_ready(nodes, signals, wait_s):
                return 0
        (_print_json if as_json else _print_table)(nodes, missing)
        say(f"for any Redis client: redis://{ADDRESS}:{nodes[0].place.port}")
        _say_sentinels(nodes, layout, say)
        _say_console(nodes, say)
        if not missing:
            say("nothing to start: all run already; "
                f"resp-kv local --stop --dir {shell_word(folder)} stops them")
            return 0
        port = nodes[0].place.port
        as_cluster = "" if layout.is_standalone else f", or redis-cli -c -p {port}"
        say(f"to try it: redis-cli -p {port}{as_cluster}; Ctrl-C stops {_names(missing)}")
        status = _watch(nodes, missing, signals, folder, say)
        until_stopped.close()
        _say_who_goes_on(nodes, folder, say)
        return status


def stop(folder: Path, as_json=False) -> None:
    """Stops every node of the folder, whoever started it."""
    layout = local_layout.read(folder)
    if layout is None:
        raise Failure(f"{folder} holds no local cluster: there is no {folder}/cluster.json")
    say = partial(_message, as_json)
    with Signals() as signals:
        nodes = [node for node in nodes_of(folder, layout) if node.find()]
        if not nodes:
            say("no node runs")
        _stop(nodes, signals, say)


@contextlib.contextmanager
def alone(folder):
    """While nodes are started here, by nobody else."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        lock = os.open(folder / "lock", os.O_CREAT | os.O_WRONLY)
    except OSError as error:
        raise Failure(f"cannot use the folder {folder}: {error.strerror}") from None
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    except BlockingIOError:
        raise Failure(f"another resp-kv local is just starting the nodes of {folder}; "
                      "try again when it is done") from None
    finally:
        os.close(lock)


def nodes_of(folder, layout):
    return [NodeProcess(number, layout, folder / f"node-{number}")
            for number in range(1, len(layout.places) + 1)]


def _members(nodes, say):
    """Those that have left are not started."""
    for node in nodes:
        if node.has_left():
            say(f"node {node.number} has left the cluster; without {node.folder} it joins as a new one")
    return [node for node in nodes if not node.has_left()]


def _end_sharing(nodes: list[NodeProcess], missing: list[NodeProcess], say: Callable[[str], None]) -> None:
    """Nodes go on sharing their users while any of them runs, or has the file of saved users."""
    files = [path for node in nodes if (path := node.folder / USERS_FILE).exists()]
    if files and missing != nodes:
        say("the users stay shared until all nodes have been stopped")
    elif files:
        for path in files:
            path.replace(f"{path}.old")
        say(f"the users are no longer shared; those that were saved are set aside in node-N/{USERS_FILE}.old")


def _wait_until_ready(nodes, signals, wait_s):
    """True when all are ready, False when a signal came first; Failure names who is not. The time in which a
    single node's data is converted does not count."""
    end = time.monotonic() + wait_s
    waiting = list(nodes)
    while waiting and not signals.asked:
        for node in signals.wait(nodes, POLL_S):
            words = node.last_words()
            raise Failure(f"node {node.number} did not come up: it {node.end()}; its log {node.log} "
                          f"ends with: {words}")
        lacks = {node.number: node.lacks() for node in waiting}
        waiting = [node for node in waiting if lacks[node.number]]
        if all(PREPARING in lacks[node.number] for node in waiting):
            end = time.monotonic() + wait_s
        if waiting and time.monotonic() > end:
            node = waiting[0]
            raise Failure(f"node {node.number} (process {node.pid}) {lacks[node.number]} after "
                          f"{wait_s:g} seconds; see its log {node.log}")
    return not waiting


def _watch(nodes, started, signals, folder, say):
    """Until a signal comes (0) or all that were started here have ended (0 if each did well)."""
    running, own, status = list(nodes), set(started), 0
    while own and not signals.asked:
        for node in signals.wait(running):
            running.remove(node)
            own.discard(node)
            how = node.end()
            status |= node in started and how != "stopped"
            say(f"node {node.number} has left the cluster and {how}" if node.has_left() else
                f"node {node.number} {how}, see {node.log}; "
                f"resp-kv local --dir {shell_word(folder)} starts it again")
    return 0 if own else int(status)


def _stop(nodes, signals, say):
    """SIGTERM to all at once, SIGKILL to those that take too long or when asked again."""
    asked = signals.asked
    running = [node for node in nodes if node.pidfd is not None]
    if running:
        say(f"stopping {_names(running)}")
    for node in running:
        node.signal(signal.SIGTERM)
    running = _wait_for_ends(running, signals, STOP_S, lambda: signals.asked > asked, say)
    for node in running:
        say(f"node {node.number} (process {node.pid}) does not stop: killed, see {node.log}")
        node.signal(signal.SIGKILL)
    for node in _wait_for_ends(running, signals, KILL_S, lambda: False, say):
        say(f"node {node.number} (process {node.pid}) cannot be killed")


def _wait_for_ends(running, signals, seconds, is_enough, say):
    end = time.monotonic() + seconds
    while running and not is_enough() and time.monotonic() < end:
        for node in signals.wait(running, end - time.monotonic()):
            running.remove(node)
            how = node.end()
            if how not in AS_ASKED:
                say(f"node {node.number} {how}, see {node.log}")
    return running


def _say_lacking_ports(node, layout, say):
    for name, usual, port in (
            ("cluster-client-port", layout.cluster_client_port(node.number), node.cluster_client_port),
            ("sentinel-read-port", layout.read_port(node.number), node.read_port),
            ("console-port", layout.console_port(node.number), node.console_port)):
        if port != usual:
            got = f"{name} {port}" if port else f"no {name}"
            say(f"node {node.number} gets {got}, since {usual} is in use; choose another first one with "
                f"--set '{name} PORT'")


def _say_sentinels(nodes, layout, say):
    """Print a URL as Celery writes it. Other clients take the same addresses as a list."""
    nodes = [node for node in nodes if node.sentinel_port]
    if nodes:
        for name, database in databases_by_name(local_layout.config_of(layout).get).items():
            url = ";".join(f"sentinel://{ADDRESS}:{node.sentinel_port}/{database}" for node in nodes)
            say(f"for clients that fail over, with the master name {name.decode()}: {url}")


def _say_console(nodes: list[NodeProcess], say: Callable[[str], None]) -> None:
    if url := next(filter(None, map(NodeProcess.console_url, nodes)), None):
        say(f"the console: {url}")


def _say_who_goes_on(nodes, folder, say):
    others = [node for node in nodes if node.pidfd is not None or node.find()]
    if others:
        say(f"still running, since not started here: {_names(others)}; resp-kv local --stop --dir "
            f"{shell_word(folder)} stops all")


def _print_json(nodes, started):
    rows = [{"node": node.number, "address": f"{ADDRESS}:{node.place.port}", "bus_port": node.place.bus_port,
             "dc": node.place.dc, "weight": float(node.place.weight), "pid": node.pid,
             "started": node in started, "dir": str(node.folder), "log": str(node.log),
             "sentinel_port": node.sentinel_port, "cluster_client_port": node.cluster_client_port,
             "sentinel_read_port": node.read_port, "console": node.console_url()}
            for node in nodes]
    print(json.dumps({"ready": True, "nodes": rows}), flush=True)


def _print_table(nodes, started):
    rows = [(node.number, f"{ADDRESS}:{node.place.port}", node.place.bus_port, node.place.dc,
             node.place.weight, f"{node.pid}{'' if node in started else ' (ran already)'}", node.folder,
             node.log) for node in nodes]
    print_table(("node", "address", "bus", "dc", "weight", "pid", "data", "log"), rows, boxed=True)


def _names(nodes):
    numbers = ", ".join(str(node.number) for node in nodes)
    return f"node {numbers}" if len(nodes) == 1 else f"nodes {numbers}"


def _message(as_json, line):
    tell(as_json, {"message": line}, line)
