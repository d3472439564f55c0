"""The questions that WAIT and WAITAOF put to other nodes, and the answers of this node.

A question travels as the body of an `X` frame, and is answered :1 or :0:

    "!" | kind u8 | number u64 | count u16 | absent member u16 * count | (partition u32, epoch u32)*

    kind         the answer is 1 if
    0 GAPS       no replica has missed a write of these partitions since `number`, a time in milliseconds
    1 SYNC       the log has been synced
    2 SWEEPS     the sweeps have the checksum `number`; a missed FLUSHDB leaves no gap
    3 HINTS      no hint of these partitions is kept, other than for the absent members
    4 COMPARE    the partitions have been compared with each replica of a higher number that is not absent
"""

from collections.abc import Callable, Iterable
from enum import IntEnum
from functools import partial
from struct import Struct, pack, unpack_from
from typing import Any
from zlib import crc32

from cluster.bus.wire import BadFrame
from cluster.leases.gaps import ASKED, TOLD
from cluster.placement.keys import stored_key
from cluster.repair.comparisons import Comparisons
from cluster.repair.questions import ANSWER_MS
from resp_kv.routing.execute.forwarding import ReplySink

DURABILITY = b"!"
HEAD = Struct("<cBQH")
YES, NO = b":1\r\n", b":0\r\n"
ANY_KEY = stored_key(0, b"")           # every `X` frame has one
POLL_MS = 1

Reply = Callable[[bytes | None, str | None], object]
Verdict = Callable[[bool], object]


class Kind(IntEnum):
    GAPS, SYNC, SWEEPS, HINTS, COMPARE = range(5)


class Poll:
    """One question to several members. `agreed` are those that have said yes so far."""

    def __init__(self, members: Iterable[int], then: Verdict | None) -> None:
        self.asked, self.then = frozenset(members), then
        self.unanswered = set(self.asked)
        self.agreed: set[int] = set()

    def note(self, member: int, reply: bytes | None, error: str | None) -> None:
        self.unanswered.remove(member)
        if reply == YES:
            self.agreed.add(member)
        self.end_if_complete()

    def end_if_complete(self) -> None:
        if not self.unanswered and self.then is not None:
            self.then(self.agreed == self.asked)


class Questions:
    def __init__(self, node: Any, coordinator: Any) -> None:
        self.node, self.coordinator, self.roster = node, coordinator, coordinator.roster
        self.comparisons = Comparisons(coordinator.repairer)

    # -- asking -------------------------------------------------------------------------------

    def ask(self, kind: Kind, plans: list[Any], number: int = 0, absent: frozenset[int] = frozenset(),
            then: Verdict | None = None) -> Poll:
        """Ask the members concerned, other than absent ones. `then(True)` is called if all say yes."""
        parts: dict[int, list[bytes]] = {}
        for plan in plans:
            for member in self.concerned(kind, plan):
                if member not in absent:
                    parts.setdefault(member, []).append(ASKED.pack(plan.partition, plan.since))
        poll = Poll(parts, then)
        poll.end_if_complete()
        head = HEAD.pack(DURABILITY, kind, number, len(absent)) + pack(f"<{len(absent)}H", *sorted(absent))
        timeout_ms = ANSWER_MS if kind == Kind.COMPARE else self.coordinator.defaults.write_timeout_ms
        for member, pairs in parts.items():
            body, note = head + b"".join(pairs), partial(poll.note, member)
            if member == self.roster.me:
                self.answer(body, note)
            elif not self.coordinator.execute(member, ANY_KEY, body, 1, timeout_ms, 0, ReplySink(note)):
                note(None, None)
        return poll

    def concerned(self, kind: Kind, plan: Any) -> Iterable[int]:
        if kind == Kind.COMPARE:           # a replica that has just died must not pass for compared
            return readable_of(plan)
        return filter(self.roster.is_alive, plan.fallbacks if kind == Kind.HINTS else plan.replicas)

    # -- answering ----------------------------------------------------------------------------

    def answer(self, body: bytes, then: Reply) -> None:
        """Raises BadFrame."""
        _, kind, number, count = HEAD.unpack_from(body.ljust(HEAD.size))
        pairs = body[HEAD.size + 2 * count:]
        if not pairs or len(pairs) % ASKED.size or kind >= len(Kind):
            raise BadFrame("a damaged question about writes")
        absent = unpack_from(f"<{count}H", body, HEAD.size)

        def tell(is_so: bool) -> None:
            then(YES if is_so else NO, None)

        if kind == Kind.GAPS:
            self.look_for_gaps(pairs, number, tell)
        elif kind == Kind.SYNC:
            self.await_sync(self.node.host.sync(), tell)
        elif kind == Kind.SWEEPS:
            tell(number == self.checksum_of_sweeps())
        elif kind == Kind.HINTS:
            tell(not self.keeps_hints([partition for partition, _ in ASKED.iter_unpack(pairs)], absent))
        else:
            self.compare(list(ASKED.iter_unpack(pairs)), absent, tell)

    def look_for_gaps(self, pairs: bytes, since_ms: int, tell: Verdict) -> None:
        def judge(told: bytes) -> None:
            gaps = [self.is_missed(partition, gap_hlc, since_ms)
                    for partition, _, gap_hlc in TOLD.iter_unpack(told)]
            tell(len(gaps) * ASKED.size == len(pairs) and not any(gaps))

        self.coordinator.leases.gaps.await_writes(pairs, judge)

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

    def await_sync(self, token: Any, tell: Verdict) -> None:
        if token.done:
            tell(not token.error)
        else:
            self.coordinator.env.call_later(POLL_MS, lambda: self.await_sync(token, tell))

    def checksum_of_sweeps(self) -> int:
        return crc32(repr(self.coordinator.replica.sweeps()).encode())

    def keeps_hints(self, partitions: list[int], absent: tuple[int, ...]) -> bool:
        hints = self.coordinator.hints
        return hints.counting is not None or any(
            tally.partitions[partition] for member, tally in enumerate(hints.tallies)
            if tally.count and member not in absent for partition in partitions)

    def compare(self, asked: list[tuple[int, int]], absent: tuple[int, ...], tell: Verdict) -> None:
        """A comparison works in both directions, so each pair of replicas needs only one."""
        if not all(self.comparisons.is_complete(partition, since) for partition, since in asked):
            tell(False)
            return
        self.comparisons.request([(partition, since, member) for partition, since in asked
                                  for member in readable_of(self.roster.plans[partition])
                                  if member > self.roster.me and member not in absent], tell)


def readable_of(plan: Any) -> tuple[int, ...]:
    """Return the replicas of a plan without one that is coming or going."""
    return tuple(plan.replicas[:plan.readable])
