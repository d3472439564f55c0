"""Collecting the entries of all databases from their sources (protocol.py) into a spool.

Parts are read one after the other. If one fails, its database is read again, from the nodes that are the best
choice by then.
"""

import asyncio
import logging
import secrets
from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from cluster.placement.databases import is_whole
from cluster.placement.keys import stored_key
from cluster.quorum.levels import LOCAL_QUORUM, QUORUM
from resp_kv.resp.encoding import encoded_commands
from resp_kv.routing.execute.forwarding import ReplySink
from resp_kv.routing.scan.all_nodes import ANY_KEY, slot_ranges
from resp_kv.shell.dumps.dump_file import DumpFile
from resp_kv.shell.dumps.protocol import DUMP_REQUEST, DumpFailed, Message, Part
from resp_kv.shell.dumps.source import Source, Then
from resp_kv.shell.dumps.together import Together
from resp_kv.shell.dumps.turns import called_back, turn

log = logging.getLogger("resp_kv.dumps")

HERE = -1                      # in place of a member, on a single node
BUSY_S, RETRY_S = 0.02, 0.2
TRIES_MIN = 3
PATIENCE = 3                   # times write-request-timeout, from the first failure of a database
PATIENCE_S_MAX = 15.0
REDIRECTS_MAX = 3


class Collector:
    """Fills one DumpFile. `check()` is called often, and raises to give up."""

    def __init__(self, server: Any, source: Source, file: DumpFile, check: Callable[[], None]) -> None:
        self.server, self.source, self.file, self.check = server, source, file, check
        self.coordinator: Any = server.node.cluster and server.node.cluster.coordinator
        self.failures: Counter[int] = Counter()            # by member

    async def collect(self) -> None:
        """Raises DumpFailed, and OSError for the spool."""
        if self.coordinator is None:
            await self.read_part(HERE, Part())
            return
        for database in range(len(self.server.node.keyspaces)):
            await self.read_with_retries(database)

    async def read_with_retries(self, database: int) -> None:
        start = self.file.size
        patience_s = min(PATIENCE * self.coordinator.defaults.write_timeout_ms / 1000, PATIENCE_S_MAX)
        failed_s: list[float] = []
        while True:
            try:
                return await self.read_database(database)
            except DumpFailed as error:
                failed_s.append(self.server.loop.time())
                if len(failed_s) == 1:
                    log.info("database %d is read again for a dump: %s", database, error)
                if len(failed_s) >= TRIES_MIN and failed_s[-1] - failed_s[0] > patience_s:
                    raise DumpFailed(f"database {database} cannot be read: {error}") from None
            await self.file.truncate(start)
            await asyncio.sleep(RETRY_S)
            self.check()

    async def read_database(self, database: int) -> None:
        roster, physical = self.coordinator.roster, self.server.node.keyspaces[database].database
        if is_whole(physical):
            await self.read_at_leader(database, roster.plan_for(stored_key(physical, b"")))
            return
        shares: dict[int, list[int]] = {}
        for plan in roster.plans:
            shares.setdefault(self.best_replica(plan), []).append(plan.partition)
        parts = {member: Part(QUORUM, database, tuple(slot_ranges(partitions, len(roster.plans))))
                 for member, partitions in shares.items()}
        await Together(self, parts).read()

    async def read_at_leader(self, database: int, plan: Any) -> None:
        """Begin where commands go, so that the dump moves no leader."""
        level = LOCAL_QUORUM if self.coordinator.defaults.write_level == LOCAL_QUORUM else QUORUM
        member: int | None = self.coordinator.roster.responsive(plan, level)
        if member is None or member < 0 or member in self.failures:
            member = self.best_replica(plan)
        for _ in range(REDIRECTS_MAX):
            if (member := await self.read_part(member, Part(level, database))) is None:
                return
        raise DumpFailed("its leader keeps changing")

    def best_replica(self, plan: Any) -> int:
        """Prefer one that has failed least often, then a current one, then one in this data centre."""
        roster = self.coordinator.roster
        members: list[int] = [one for one in plan.replicas[:plan.readable] if roster.is_responsive(one)]
        if not members:
            raise DumpFailed("some keys have no replica that is alive")
        return min(members, key=lambda member: (self.failures[member], roster.is_demoted(plan, member),
                                                roster.dcs[member] != roster.dcs[roster.me]))

    # -- one part -----------------------------------------------------------------------------

    async def read_part(self, member: int, part: Part) -> int | None:
        """Add a part to the file and return None, or return the member to ask instead."""
        id = secrets.token_hex(8).encode()
        try:
            await self.open(member, b"OPEN", id, part)
            last = await self.receive(member, id)
        finally:
            self.tell([member], b"CLOSE", id)
        return int(last[1:]) if last.startswith(Message.ELSEWHERE) else None

    async def open(self, member: int, request: bytes, id: bytes, part: Part) -> None:
        while await self.ask(member, request, id, *part.words()) == Message.BUSY:
            await asyncio.sleep(BUSY_S)

    async def receive(self, member: int, id: bytes) -> bytes:
        """Add the entries that a source sends to the file, and return its last message."""
        start = self.file.size
        while True:
            reply = await self.ask(member, b"READ", id)
            match reply[:1]:
                case Message.BEGIN:
                    await self.file.truncate(start)
                case Message.ENTRIES:
                    await self.file.append(reply[1:])
                case Message.END:
                    self.file.version = max(self.file.version, int(reply[1:]))
                    return reply
                case Message.ELSEWHERE:
                    await self.file.truncate(start)
                    return reply
                case Message.READY | Message.AGAIN:
                    return reply

    async def ask(self, member: int, *words: bytes) -> bytes:
        self.check()
        reply, error = await called_back(self.server.driver, partial(self.send, member, list(words)))
        if error is not None:
            self.failures[member] += 1
            raise DumpFailed(str(error).removeprefix("ERR "))
        return bytes(reply[reply.index(b"\n") + 1:-2])

    def tell(self, members: Iterable[int], *words: bytes) -> None:
        """Send a request whose answer does not matter."""
        if not self.server.stopping.is_set():
            with turn(self.server.driver):
                for member in members:
                    self.send(member, list(words), lambda *_: None)

    def send(self, member: int, words: list[bytes], then: Then) -> None:
        body, coordinator = DUMP_REQUEST + encoded_commands([words]), self.coordinator
        if member == HERE or member == coordinator.roster.me:
            self.source.answer(body, then)
        elif not coordinator.execute(member, ANY_KEY, body, QUORUM, coordinator.defaults.read_timeout_ms, 0,
                                     ReplySink(then)):
            then(None, "a node cannot be reached")
