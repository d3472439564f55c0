"""Keeps a member that has lost its disk from founding a second cluster.

A node with an empty directory cannot tell whether it is new. If its seeds do not lead to the cluster, as with
the first node of a cluster that grew from one, only the other members know. They keep calling its address,
and say in the handshake which member they expect there. So a node listens for a moment before it founds:

    a member calls in time    this node founds nothing, and rejoins and refills like any that lost its disk
    a member calls later      all were down or cut off. This node has waited for that, unless it was told to
                              found a cluster of one (shell/new_cluster.py). Then it stops, and leaves a file
                              that keeps it from starting until an operator has decided

A cluster of several nodes only refuses such a call. Its address is more likely to have been given out again
than all of its founders are to have lost their disks, and one stray caller must not take it down.
"""

import asyncio
import logging
import os
from collections.abc import Collection
from typing import Any

from resp_kv.shell import new_cluster
from resp_kv.shell.cluster.handshake import Identity
from resp_kv.shell.durable_file import read_file, replace_file
from resp_kv.shell.migration.roll_call import ANSWER_S, check_seeds
from resp_kv.shell.preflight import CannotStart
from resp_kv.shell.storage.own_files import CONFLICT_FILE

log = logging.getLogger("resp_kv.cluster")

LISTEN_S = 1.5                       # a member calls at least once a second (peers.py)


class Callers:
    """`server` is the Server. Raises CannotStart in a directory that was found to be a second cluster."""

    def __init__(self, server: Any, membership: Any) -> None:
        self.server, self.membership, self.founding = server, membership, membership.founding
        self.path = os.path.join(server.directory, CONFLICT_FILE)
        if (caller := read_file(self.path)) is not None:
            raise CannotStart(self.conflict(caller.decode(errors="replace").strip()))
        self.founding.is_listening = membership.document is None
        self.founding.may_found_alone = new_cluster.is_allowed()

    def listen(self, strangers: Collection[object]) -> None:
        """The bus port is open from now on. `strangers` holds the connections that are in their handshake."""
        if self.founding.is_listening:
            self.server.loop.call_later(LISTEN_S, self.stop_listening, strangers)
            self.server.start(self.watch_seeds())

    async def watch_seeds(self) -> None:
        """Stop if the seeds turn out to run an older cluster, which may have started after this node."""
        try:
            while self.membership.document is None:
                if self.server.cluster.peers.complaints:
                    await check_seeds(self.server.config, self.server.tls)
                await asyncio.sleep(ANSWER_S)
        except CannotStart as refusal:
            if self.membership.document is None:
                log.error("%s", refusal)
                self.server.status = 1
                self.server.request_stop(None)

    def stop_listening(self, strangers: Collection[object]) -> None:
        """The handshake of a distant member takes several round trips, so it is waited for once."""
        if strangers and self.founding.may_be_alone():
            self.server.loop.call_later(LISTEN_S, self.stop_listening, ())
        else:
            self.founding.is_listening = False

    @property
    def is_founding_alone(self) -> bool:
        """Whether this node is about to be a cluster of one, so that its clients had better wait."""
        is_alone = self.founding.may_be_alone() if self.founding.is_listening else not self.founding.others
        return self.membership.document is None and is_alone and not (
            self.founding.claimed_by or self.membership.refusal or self.founding.lacks_permission())

    def called_by(self, other: Identity, host: str) -> None:
        """A node that knows the secret has opened a connection, whether it is let in or not."""
        if other.expects in ("", self.membership.me.node_id):
            return
        document, caller = self.membership.document, f"a member of cluster {other.cluster} at {host}"
        if document is None:
            if not self.founding.claimed_by:
                log.warning("%s knows this address as member %s: this node founds no cluster, and waits to "
                            "be let in", caller, other.expects)
            self.founding.claimed_by = caller
        elif other.cluster != document.cluster_id and len(document.members) == 1:
            self.stop(caller)

    def stop(self, caller: str) -> None:
        if self.server.stopping.is_set():
            return
        log.error("%s", self.conflict(caller))
        try:
            replace_file(self.path, caller.encode() + b"\n")
        except OSError as error:
            log.error("cannot write %s: %s", self.path, error)
        self.server.status = 1
        self.server.request_stop(None)

    def conflict(self, caller: str) -> str:
        return (f"this node has founded a second cluster, and serves nothing: {caller} knows this address as "
                f"one of its own members. To rejoin, move {self.server.directory} away and start again. To "
                f"keep what was written here, delete {self.path} and serve the directory on other ports")
