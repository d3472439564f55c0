"""How many replicas have the writes of a connection, for WAIT and WAITAOF.

Writes leave no receipts, since that would slow every SET. A connection only notes which slots it has written,
at which levels, and since when. From that follow two numbers:

    the least    an acknowledged write is on as many servers as its level asks for
    all          every replica of those partitions says that no write has been missed since then, or that
                 anti-entropy has proved the replicas equal afterwards (cluster/leases/gaps.pyx)

WAIT reports one of the two, less one for the copy that Redis calls the master. So its reply is never too
high, and can be too low while a replica is down or behind.

The question travels as the body of an `X` frame, and is answered :1 or :0:

    "!" | kind u8 | since ms u64 | (partition u32, epoch u32)*       kind: 0 are there gaps, 1 sync your log

A missed FLUSHDB leaves no gap. After one, kind 2 asks as well whether a replica's sweeps have the checksum
that stands in place of the time.
"""

from collections.abc import Callable, Generator
from struct import Struct
from typing import Any
from zlib import crc32

from cluster.bus.wire import BadFrame
from cluster.leases.gaps import ASKED, TOLD
from cluster.placement.keys import SLOTS, stored_key
from cluster.quorum import levels
from resp_kv.routing.execute.forwarding import ReplySink

DURABILITY = b"!"
HEAD = Struct("<cBQ")
GAPS, SYNC, SWEEPS = 0, 1, 2
YES, NO = b":1\r\n", b":0\r\n"
ANY_KEY = stored_key(0, b"")           # every `X` frame has one
SLOTS_PER_BIT = 256
LEVELS = (*range(1, levels.REPLICAS_MAX + 1), *range(levels.QUORUM, levels.SERIAL + 1))
POLL_MS, ASK_AGAIN_MS = 1, 100

Reply = Callable[[bytes | None, str | None], object]


class Durability:
    """The questions of this node's clients, and the answers to those of other nodes."""

    def __init__(self, node: Any, coordinator: Any) -> None:
        self.node, self.coordinator, self.roster = node, coordinator, coordinator.roster

    # -- for a client -------------------------------------------------------------------------

    def count(self, line: Any, wanted: int, until_ms: int | None, synced: bool) -> Generator[int, None, int]:
        """Yield pauses until `wanted` other replicas have the connection's writes, all have them, or the
        monotonic time is `until_ms`. Return how many copies there are; on disks if `synced`."""
        most = 0
        while True:
            plans = self.plans_of(line)
            copies = self.least_copies(line, plans)
            every = min(plan.readable for plan in plans)
            if copies <= wanted and copies < every and self.are_alive(plans):
                agreed = yield from self.ask(plans, GAPS, line.written_ms, until_ms)
                if line.has_flushed:
                    agreed &= yield from self.ask(plans, SWEEPS, self.checksum_of_sweeps(), until_ms)
                copies = every if all(agreed.issuperset(plan.replicas) for plan in plans) else copies
            if synced:
                agreed = yield from self.ask(plans, SYNC, 0, until_ms)
                if line.written_slots:     # any replica that has not synced may be one of the copies
                    copies -= max(len(set(plan.replicas) - agreed) for plan in plans)
            if copies >= every and synced:
                line.written_slots = line.written_levels = line.has_flushed = 0
            most = max(most, copies)
            if max(0, most - 1) >= wanted or copies >= every or self.is_late(until_ms):
                return most
            yield ASK_AGAIN_MS if until_ms is None else min(ASK_AGAIN_MS, until_ms - self.node.monotonic_ms)

    def least(self, line: Any) -> int:
        """Return how many other replicas have the connection's writes for certain, without asking."""
        return max(0, self.least_copies(line, self.plans_of(line)) - 1)

    def plans_of(self, line: Any) -> list[Any]:
        """Return the plans of the partitions that it may have written, or all if it has written nothing."""
        plans, slots = self.roster.plans, line.written_slots
        size = SLOTS // len(plans)
        mask = (1 << max(1, size // SLOTS_PER_BIT)) - 1
        return [plan for plan in plans if not slots or slots >> plan.partition * size // SLOTS_PER_BIT & mask]

    def least_copies(self, line: Any, plans: list[Any]) -> int:
        if not line.written_slots:
            return min(sum(map(self.roster.is_alive, plan.replicas[:plan.readable])) for plan in plans)
        codes = [code for code in LEVELS if line.written_levels >> code % 64 & 1]
        return min(copies_at(plan, code) for plan in plans for code in codes)

    def are_alive(self, plans: list[Any]) -> bool:
        return all(self.roster.is_alive(member) for plan in plans for member in plan.replicas)

    def is_late(self, until_ms: int | None) -> bool:
        return until_ms is not None and self.node.monotonic_ms >= until_ms

    def ask(self, plans: list[Any], kind: int, since_ms: int,
            until_ms: int | None) -> Generator[int, None, set[int]]:
        """Ask each replica about its partitions, and return the members that have said yes."""
        parts: dict[int, list[bytes]] = {}
        for plan in plans:
            for member in filter(self.roster.is_alive, plan.replicas):
                parts.setdefault(member, []).append(ASKED.pack(plan.partition, plan.since))
        replies: dict[int, bytes | None] = {}
        timeout_ms = self.coordinator.defaults.write_timeout_ms
        for member, pairs in parts.items():
            def note(reply: bytes | None, error: str | None, member: int = member) -> None:
                replies[member] = reply

            body = HEAD.pack(DURABILITY, kind, since_ms) + b"".join(pairs)
            if member == self.roster.me:
                self.answer(body, note)
            elif not self.coordinator.execute(member, ANY_KEY, body, 1, timeout_ms, 0, ReplySink(note)):
                replies[member] = None
        round_ms = self.node.monotonic_ms + timeout_ms
        while len(replies) < len(parts) and not self.is_late(until_ms) and not self.is_late(round_ms):
            yield POLL_MS
        return {member for member, reply in replies.items() if reply == YES}

    # -- for any node -------------------------------------------------------------------------

    def answer(self, body: bytes, then: Reply) -> None:
        """Raises BadFrame."""
        pairs = body[HEAD.size:]
        if not pairs or len(pairs) % ASKED.size:
            raise BadFrame("a damaged question about writes")
        _, kind, since_ms = HEAD.unpack_from(body)
        if kind == SYNC:
            self.await_sync(self.node.host.sync(), then)
            return
        if kind == SWEEPS:
            then(YES if since_ms == self.checksum_of_sweeps() else NO, None)
            return

        def judge(told: bytes) -> None:
            gaps = [self.is_missed(partition, gap_hlc, since_ms)
                    for partition, _, gap_hlc in TOLD.iter_unpack(told)]
            then(YES if len(gaps) * ASKED.size == len(pairs) and not any(gaps) else NO, None)

        self.coordinator.leases.gaps.await_writes(pairs, judge)

    def checksum_of_sweeps(self) -> int:
        return crc32(repr(self.coordinator.replica.sweeps()).encode())

    def is_missed(self, partition: int, gap_hlc: int, since_ms: int) -> bool:
        """Return whether a replica may lack a write from that time on. If so, have the replicas compared as
        soon as that can prove them equal."""
        repairer = self.coordinator.repairer
        part = repairer.parts.get(partition)
        if part is None or part.refilling:
            return True
        if gap_hlc >> 16 < since_ms or gap_hlc < part.verified_hlc:
            return False
        if part.round is None and not part.asked and gap_hlc < repairer.safe_hlc(partition):
            repairer.repair(partition)
        return True

    def await_sync(self, token: Any, then: Reply) -> None:
        if token.done:
            then(NO if token.error else YES, None)
        else:
            self.coordinator.env.call_later(POLL_MS, lambda: self.await_sync(token, then))


def copies_at(plan: Any, code: int) -> int:
    """Return on how many servers a write is that was acknowledged at a level."""
    try:
        return int(plan.need_of(code, True).total)
    except levels.BadLevel:                # such a write was refused
        return int(plan.readable)
