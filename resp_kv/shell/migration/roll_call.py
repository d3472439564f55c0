"""What a node finds out before it opens a folder that has an older cluster version than OLDEST, or none.

This release cannot speak such a version, and the older one must be able to start again. So the node changes
nothing in its folder, and only greets the members and the seeds. The first line that applies decides:

    a member runs at OLDEST or later     raise the folder (raising.py): the others have decided already
    a member runs at an older version    refuse to start, even if it was named as absent
    all members wait here too            raise it, and tell them. `cluster-absent-members` are left out

A member waits for as long as its connection stays open, so one that has gone back to the older release does
not count. Neither does one that waits with another release, which would raise its folder to another version.
Only a node with the newest topology document among them knows all members, and so the others leave the last
line to it.

A node that is no member yet calls each seed (and again in callers.py), and has no folder to raise.
"""

import asyncio
import contextlib
import logging
import secrets
import ssl
import time
from collections.abc import Callable, Coroutine
from typing import Any

from cluster.members.gossip_format import DOCUMENT, ROUND, Header, decode_document, encode_round
from cluster.members.seeds import Address
from cluster.placement.cluster_version import FIRST, OLDEST
from cluster.placement.document import Document, DocumentError, Member
from engine.files.disk import Disk
from engine.files.folder import locked
from resp_kv import __version__
from resp_kv.config.addresses import speaks_tls
from resp_kv.shell import supervisor
from resp_kv.shell.cluster.announcing import seeds_of
from resp_kv.shell.cluster.early_link import EarlyLink
from resp_kv.shell.cluster.handshake import TWO_WAYS, Identity, OlderCluster, Refusal
from resp_kv.shell.host import is_loopback, written
from resp_kv.shell.identity import Identity as StoredIdentity
from resp_kv.shell.migration.raising import older_document, raise_folder
from resp_kv.shell.preflight import CannotStart, listening

log = logging.getLogger("resp_kv.cluster")

Handler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Coroutine[Any, Any, None]]

ANSWER_S = 3.0
PAUSE_S = 0.2                  # between two calls of an address; see LISTEN_S in callers.py
PATIENCE_S = 5.0               # nodes that are started together have met by then, and no client sees an error
RAISED = b"raised"             # the only thing that waiting nodes say after the handshake
LOADING = (b"-LOADING this node waits until all members run the new release. Its log names them, and says "
           b"how to go on without them\r\n")


async def check_seeds(config: Any, tls: Any) -> None:
    """For a node that is no member yet. Raises CannotStart if its seeds lead only to an older cluster."""
    roll_call = RollCall(config, tls, Identity("", secrets.token_hex(20), 0, 0, oldest=FIRST))
    await asyncio.gather(*map(roll_call.call, seeds_of(config)))
    roll_call.refuse_older()


async def raise_with_others(config: Any, tls: Any) -> None:
    """Return when an older member's folder is raised. Raises CannotStart, DirectoryInUse, OSError,
    DocumentError and IdentityError."""
    directory = config.get("dir")
    with locked(Disk(), directory):
        stored = StoredIdentity(directory, renews=False)
        document = older_document(directory, stored.databases)
        if stored.node_id not in document.indices:
            raise DocumentError(f"this node ({stored.node_id}) is no member of the cluster whose topology "
                                "document it has: move its directory away, and it can join as a new node")
        roll_call = RollCall(config, tls, Identity(
            document.cluster_id, stored.node_id, stored.generation, 0, oldest=FIRST,
            waiting_epoch=document.epoch))
        try:
            await roll_call.wait_for(document)
            raise_folder(directory, document)
            log.warning("%s is raised from cluster version %d to %d", directory, document.cluster_version,
                        OLDEST)
            for link in roll_call.waiting:
                link.writer.write(RAISED)
        finally:
            await roll_call.end()


class RollCall:
    """`me` is what this node says in its handshakes."""

    def __init__(self, config: Any, tls: Any, me: Identity) -> None:
        self.config, self.tls, self.me = config, tls, me
        self.waiting: dict[EarlyLink, Identity] = {}
        self.has_met_current = False
        self.older = ""                            # the address of a member that runs an older version
        self.reasons: dict[Address, str] = {}      # why the last call has failed, or ""
        self.servers: list[asyncio.Server] = []
        self.tasks: set[asyncio.Task[None]] = set()

    async def wait_for(self, document: Document) -> None:
        """Return when the folder may be raised. Raises CannotStart."""
        members = [document.members[number] for number in document.surviving
                   if document.members[number].node_id != self.me.node]
        expected = dict.fromkeys(seeds_of(self.config), "") | {
            (member.ip, member.bus_port): member.node_id for member in members}
        await self.listen("cluster-port", self.answer, self.config.get("tls-cluster"))
        for address, node_id in expected.items():
            self.start(self.keep_calling(address, node_id))
        self.start(self.answer_clients())
        told = ""
        while not self.has_met_current:
            if self.reasons.keys() == expected.keys():
                self.refuse_older()
                if not (sentence := self.why_waiting(members)):
                    return
                if sentence != told:
                    told = sentence
                    log.warning("%s", sentence)
                    supervisor.report_ready()      # the other members may be started only after this one
            await asyncio.sleep(PAUSE_S / 4)

    def refuse_older(self) -> None:
        if self.older and not self.has_met_current:
            raise CannotStart(f"the node at {self.older} runs a cluster version below {OLDEST}, which "
                              f"resp-kv {__version__} cannot join. Nothing was changed. {TWO_WAYS}")

    def why_waiting(self, members: list[Member]) -> str:
        if any(other.waiting_epoch > self.me.waiting_epoch for other in self.waiting.values()):
            return "this node waits for a member that has a newer topology, whose log names the missing ones"
        shown = {other.node for other in self.waiting.values()}
        missing = {written((member.ip, member.port)): self.reasons[member.ip, member.bus_port]
                   for member in members if member.node_id not in shown}
        if missing.keys() <= set(self.config.get("cluster-absent-members")):
            return ""
        names = ", ".join(f"{name} ({why})" if why else name for name, why in missing.items())
        return (f"this folder needs to be raised to cluster version {OLDEST}, and stays unchanged until all "
                f"members run the new release. Waiting for {names}. To go on without members that are down, "
                f'start this node with --cluster-absent-members "{" ".join(missing)}"')

    async def end(self) -> None:
        for server in self.servers:
            server.close()
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)

    # -- connections --------------------------------------------------------------------------

    def start(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    async def listen(self, directive: str, handler: Handler, has_tls: bool) -> None:
        for sock in listening(self.config, directive):
            self.servers.append(await asyncio.start_server(
                lambda reader, writer: self.start(handler(reader, writer)), sock=sock,
                ssl=self.tls.server if has_tls else None))

    async def answer_clients(self) -> None:
        await asyncio.sleep(PATIENCE_S)
        with contextlib.suppress(CannotStart):     # the start will report a port that is lost
            for directive in ("port", "tls-port", "shared-port"):
                await self.listen(directive, turn_away, speaks_tls(self.config.get, directive))

    async def keep_calling(self, address: Address, node_id: str) -> None:
        while True:
            await self.call(address, node_id)
            await asyncio.sleep(PAUSE_S)

    async def call(self, address: Address, node_id: str = "") -> None:
        """`node_id` is the member that is expected there."""
        context = self.tls.client if self.config.get("tls-cluster") else None
        try:
            async with asyncio.timeout(ANSWER_S):
                reader, writer = await asyncio.open_connection(*address, ssl=context)
            await self.meet(EarlyLink(reader, writer, address, opens=True), node_id)
        except (Refusal, ssl.SSLError) as refusal:
            self.reasons[address] = str(refusal)
        except (OSError, ValueError):
            self.reasons[address] = ""

    async def answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, ValueError, Refusal):
            peer = writer.get_extra_info("peername")
            if peer and (self.config.get("cluster-secret") or is_loopback(peer[0])):
                await self.meet(EarlyLink(reader, writer, peer[:2], opens=False))

    async def meet(self, link: EarlyLink, node_id: str = "") -> None:
        """Note what the other side is, and return when the connection has ended."""
        me = self.me._replace(expects=node_id, clock_ms=time.time_ns() // 1_000_000)
        try:
            async with asyncio.timeout(ANSWER_S):
                other = await link.greet(self.config, me)
                if other.cluster and not other.waiting_epoch:
                    await self.note_running(link, other)
            if link.opens:
                self.reasons[link.address] = ""
            if other.waiting_epoch and me.waiting_epoch:
                self.waiting[link] = other
                if await link.reader.read(len(RAISED)) or link.received:
                    self.has_met_current = True
        except OlderCluster:
            self.older = written(link.address) if link.opens else self.older or link.address[0]
            raise
        finally:
            self.waiting.pop(link, None)
            link.writer.close()

    async def note_running(self, link: EarlyLink, other: Identity) -> None:
        """The release before shows OLDEST as soon as it has promised that, so its document has to tell.
        Only a member gets that."""
        if other.newest == OLDEST:
            if not (link.opens and self.me.cluster):
                return
            await check_document(link, self.me.cluster)
        self.has_met_current = True


async def check_document(link: EarlyLink, cluster_id: str) -> None:
    """Raise OlderCluster if the other side's topology document is of an older version. A member sends it to
    any other that shows an earlier epoch."""
    link.send("G", encode_round(ROUND, Header(bytes.fromhex(cluster_id[:16]), 0, bytes(8), 0, 0), [], []))
    if decode_document(await link.receive_next("G", DOCUMENT))[2].cluster_version < OLDEST:
        raise OlderCluster("its `cluster upgrade` was interrupted")


async def turn_away(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError):
        await asyncio.wait_for(reader.read(1 << 16), ANSWER_S)
        writer.write(LOADING)
