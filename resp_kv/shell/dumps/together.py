"""Snapshots at several nodes that together have each transaction across slots whole, or not at all.

    PIN     each source takes a snapshot with all acknowledged writes, and without a held part
    CHECK   then each gets all acknowledged writes again, and finds that it has stored no part meanwhile

Suppose that one snapshot has a commit. All holds of that attempt were acknowledged before, so each source has
its own by the CHECK, and therefore had them at the PIN. There they were no longer held, and so committed.

So that this succeeds under load, all nodes are asked to begin no attempts meanwhile. One that does not hear
of it can only make the two steps start again.
"""

import asyncio
import secrets
from typing import Any

from resp_kv.shell.dumps.protocol import DumpFailed, Message, Part

RENEW_S = 0.25
AGAIN_S = 0.005
PAUSE_MS_MAX = 15_000


class Together:
    """Reads `parts`, by member, into the file of a Collector."""

    def __init__(self, collector: Any, parts: dict[int, Part]) -> None:
        self.collector = collector
        self.parts = parts
        self.local = collector.server.cluster.member
        self.env = collector.coordinator.env
        self.id = secrets.token_hex(8).encode()
        self.joined: list[int] = []
        self.paused_until_ms = 0

    async def read(self) -> None:
        """All dumps take their sources in one order, so they cannot deadlock. Raises DumpFailed."""
        start = self.collector.file.size
        renewals = asyncio.create_task(self.renew())
        try:
            for member in sorted(self.parts):
                self.joined.append(member)
                await self.collector.open(member, b"JOIN", self.id, self.parts[member])
            for member in self.joined:
                await self.collector.receive(member, self.id)
            while True:
                await self.pin_all()
                if all([await self.run(member, b"SEND") for member in self.joined]):
                    return
                await self.collector.file.truncate(start)
        finally:
            renewals.cancel()
            self.collector.tell(self.joined, b"CLOSE", self.id)

    async def pin_all(self) -> None:
        timeout_ms = min(self.collector.coordinator.defaults.write_timeout_ms, PAUSE_MS_MAX)
        self.pause_until(self.env.steady_ms() + max(timeout_ms, self.local.open_transactions.drain_ms()))
        try:
            while not (await self.run_all(b"PIN") and await self.run_all(b"CHECK")):
                if self.env.steady_ms() >= self.paused_until_ms:
                    raise DumpFailed("its transactions across slots do not end")
                await asyncio.sleep(AGAIN_S)
        finally:
            self.pause_until(0)

    async def run_all(self, step: bytes) -> bool:
        results = await asyncio.gather(*[self.run(one, step) for one in self.joined], return_exceptions=True)
        for result in results:
            if isinstance(result, BaseException):
                raise result
        return all(results)

    async def run(self, member: int, step: bytes) -> bool:
        """Return False if all sources need new snapshots."""
        await self.collector.ask(member, step, self.id)
        return bool(await self.collector.receive(member, self.id) != Message.AGAIN)

    def pause_until(self, until_ms: int) -> None:
        self.paused_until_ms = until_ms
        pause_ms = max(0, until_ms - self.env.steady_ms())
        self.collector.tell(self.local.membership.document.present, b"PAUSE", self.id, b"%d" % pause_ms)

    async def renew(self) -> None:
        while True:
            await asyncio.sleep(RENEW_S)
            self.collector.tell(self.joined, b"KEEP", self.id)
            if self.paused_until_ms:
                self.pause_until(self.paused_until_ms)
