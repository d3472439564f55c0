"""A backup as running nodes on this machine, for as long as its keys are read.

Files of a backup hold replicas, which may differ. Nodes know how to merge them, so nodes are asked. They
listen on the loopback interface, with a password that is drawn for the occasion.
"""

import contextlib
import errno
import os
import random
import secrets
import shutil
import signal
import socket
import tempfile
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from redis import Redis, RedisError

from resp_kv.cli.backups.restoring import fetch_cluster, members_at
from resp_kv.cli.connecting.links import fields
from resp_kv.cli.failure import Failure
from resp_kv.cli.files.leftovers import is_abandoned, try_lock
from resp_kv.cli.local.layout import BUS_OFFSET
from resp_kv.cli.local.node import ADDRESS, PROGRAM, NodeProcess, why_unavailable
from resp_kv.cli.output import progress
from resp_kv.cli.processes import end_with_parent
from resp_kv.config.addresses import CLUSTER_CLIENT_OFFSET
from resp_kv.shell.sizing.limits import SystemLimits

OFFSETS = (0, CLUSTER_CLIENT_OFFSET, BUS_OFFSET)
PORTS = range(8200, 9000)              # their bus ports lie below those of outgoing connections
SETTINGS = ("read-request-timeout 60000", "write-request-timeout 60000")
SMALL_BUDGETS = ("memtable-bytes 64mb", "block-cache-bytes 32mb")      # where no limit sizes them
PREFIX, MARK = "resp-kv-restore-", "resp-kv-restore.lock"
UNEQUAL = (b"waiting", b"comparing", b"unverified", b"refilling")
LOOK_S = 0.1
STUCK_S = 600.0


@contextlib.contextmanager
def running(target, point, folder, port, check=lambda folder: None):
    """Gives the URL of a node. Afterwards processes and files are gone. Raises Failure.

    `folder`: where the files may lie, None for the system's choice; `port`: the first, None for any.
    `check` is called with the folder of each node before any of them starts."""
    with contextlib.ExitStack() as afterwards:
        home = Path(afterwards.enter_context(temporary(folder)))
        port = port or afterwards.enter_context(reserved_ports(len(members_at(point))))
        layout = fetch_cluster(target, point, home, port)
        password = secrets.token_hex(16)
        budgets = () if SystemLimits().read().source else SMALL_BUDGETS
        own = [f"requirepass {password}"]
        if point.tables["cluster"]:        # `resp-kv local` would take ports that were not looked at
            own.append(f"cluster-client-port {port + CLUSTER_CLIENT_OFFSET}")
        layout = replace(layout, settings=(*layout.settings, *SETTINGS, *budgets, *own),
                         standalone=False)         # its keys are read as those of any cluster
        kind = NodeProcess if point.tables["cluster"] else LoneNode
        nodes = [kind(number, layout, home / f"node-{number}") for number in range(1, len(layout.places) + 1)]
        for node in nodes:
            check(node.folder)
        for node in nodes:                 # or another server would be taken for it
            if reason := why_unavailable(node.place.port):
                raise Failure(f"cannot use port {node.place.port} ({reason}): choose another --port")
        for node in nodes:
            node.start(end_with_parent)
            afterwards.callback(kill, node)
        wait("starting the backup's nodes", nodes, kind.lacks)
        if point.tables["cluster"]:
            wait("finishing transactions", nodes, transactions_left)
        if len(nodes) > 1:
            make_equal(nodes)
        yield url_of(members(nodes)[0])


class LoneNode(NodeProcess):
    """Of a backup that is of no cluster."""

    def command(self):
        return [*PROGRAM, "-", *self.layout.directives(), "--bind", ADDRESS, "--port", str(self.place.port),
                "--dir", self.data]

    def lacks(self):
        return None if ask(self, "PING") else "does not answer"


def make_equal(nodes):
    """SCAN shows what one replica has, so each must have everything, and stay where it is."""
    wait("finishing moves of partitions", nodes, moves_left)
    for node in members(nodes):
        ask(node, "KV.REPAIR", "ALL")
    wait("merging replicas", nodes, comparisons_left)


def transactions_left(node):
    """SCAN does not show the keys that a committed transaction has yet to create."""
    info = ask(node, "INFO", "cluster")
    if info.get("cross_slot_unsearched_partitions", 1):
        return "has not searched its partitions for transactions"
    left = info["cross_slot_open_parts"]
    return f"has {left} parts of transactions to finish" if left else None


def moves_left(node):
    status = fields(ask(node, "KV.TOPOLOGY", "STATUS"))
    left = status[b"moving"] + status[b"waiting"]
    return f"has {left} partitions to move" if left else None


def comparisons_left(node):
    repair = fields(ask(node, "KV.REPAIR"))
    left = sum([repair[b"partitions_" + state] for state in UNEQUAL])
    return f"has {left} partitions to compare" if left else None


def wait(title, nodes, lacks):
    """Until `lacks(node)`, a phrase, is None for each. Raises Failure when one dies, or nothing changes."""
    said, since = [], time.monotonic()
    with progress(title):
        while now := [phrase for node in members(nodes) if (phrase := asked(lacks, node))]:
            if now != said:
                said, since = now, time.monotonic()
            if time.monotonic() - since > STUCK_S:
                raise Failure(f"a node of the backup {now[0]} after {STUCK_S / 60:.0f} minutes. Restore into "
                              "a folder instead, start it, and read its logs")
            time.sleep(LOOK_S)


def asked(lacks, node):
    try:
        return lacks(node)
    except RedisError as error:
        return f"does not answer ({error})"


def members(nodes):
    """Without those that were leaving at the time of the backup, and have left now. Raises Failure."""
    staying = [node for node in nodes if not node.has_left()]
    for node in staying:
        if node.ended() and not node.has_left():
            raise Failure(f"a node of the backup has stopped: {node.last_words()}")
    return staying


def ask(node, *words):
    with Redis.from_url(url_of(node), socket_timeout=60) as client:
        return client.execute_command(*words)


def url_of(node):
    return f"redis://:{node.layout.value_of('requirepass')}@{ADDRESS}:{node.place.port}"


def kill(node):
    node.signal(signal.SIGKILL)
    node.end()


@contextlib.contextmanager
def temporary(folder):
    """Gives a new folder in this one, and first removes those that killed restores have left there."""
    with contextlib.ExitStack() as afterwards:
        try:
            for mark in filter(is_abandoned, Path(folder or tempfile.gettempdir()).glob(f"{PREFIX}*/{MARK}")):
                if mark.stat().st_size:    # an empty one is about to be locked
                    shutil.rmtree(mark.parent, ignore_errors=True)
            home = afterwards.enter_context(tempfile.TemporaryDirectory(prefix=PREFIX, dir=folder))
            lock = afterwards.enter_context(open(Path(home, MARK), "xb", 0))
            try_lock(lock.fileno())
            lock.write(b"%d\n" % os.getpid())
        except OSError as error:
            raise Failure(f"cannot unpack the backup ({error}): name another folder with --scratch") from None
        yield home


@contextlib.contextmanager
def reserved_ports(count: int) -> Iterator[int]:
    """Give the first of so many free ports in a row, and keep other restores from choosing them. Nothing
    listens on them until the backup is fetched. Raises Failure."""
    for first in random.sample(PORTS, len(PORTS)):
        with contextlib.ExitStack() as locks:
            if all(reserve(port, locks) and all(is_free(port + offset) for offset in OFFSETS)
                   for port in range(first, first + count)):
                yield first
                return
    raise Failure(f"found no {count} free ports in a row: name the first with --port")


def reserve(port: int, locks: contextlib.ExitStack) -> bool:
    """Return False if another restore has the port. The lock is an abstract socket, so it leaves no file."""
    try:
        locks.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0{PREFIX}{port}")
    except OSError as error:
        return error.errno != errno.EADDRINUSE
    return True


def is_free(port):
    with socket.socket() as probe, contextlib.suppress(OSError):
        probe.bind((ADDRESS, port))
        return True
    return False
