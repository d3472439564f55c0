"""How many replicas have the writes of a connection, for WAIT and WAITAOF.

Writes leave no receipts, since that would slow every SET. A connection only notes which slots it has written,
at which levels, and since when. From that follow three numbers:

    the least    an acknowledged write is on as many servers as its level asks for
    all          every replica of those partitions says that no write has been missed since then, or that
                 anti-entropy has proved the replicas equal afterwards (cluster/leases/gaps.pyx)
    the present  some replicas are absent, and the others have been brought up to date (catch_up.py)

WAIT reports one of the three, less one for the copy that Redis calls the master. So its reply is never too
high, and can be too low while a replica is behind.
"""

from collections.abc import Callable, Generator
from contextlib import suppress
from typing import Any

from cluster.placement.keys import SLOTS
from cluster.quorum import levels
from resp_kv.routing.durability.catch_up import CatchUp, may_hold_alone
from resp_kv.routing.durability.questions import POLL_MS, Kind, Questions, readable_of

SLOTS_PER_BIT = 256
LEVELS = (*range(1, levels.REPLICAS_MAX + 1), *range(levels.QUORUM, levels.SERIAL + 1))
ASK_AGAIN_MS = 100
PAUSE_SHARE = 8            # a pause is an eighth of the time that has been waited for an answer


class Durability:
    """`line` is the Pipeline of a connection, and `until_ms` a monotonic time or None."""

    def __init__(self, node: Any, coordinator: Any) -> None:
        self.node, self.roster, self.questions = node, coordinator.roster, Questions(node, coordinator)

    def count(self, line: Any, wanted: int, until_ms: int | None, synced: bool) -> Generator[int, None, int]:
        """Yield pauses until `wanted` other replicas have the connection's writes, all have them, or the
        time is `until_ms`. Return how many copies there are; on disks if `synced`."""
        catch_up = line.catch_up = line.catch_up or CatchUp(self.questions)
        most = 0
        while True:
            plans = self.plans_of(line.written_slots)
            copies, absent = yield from self.count_once(line, plans, wanted, until_ms, synced)
            every = min(plan.readable for plan in plans)
            if copies >= every and synced:
                line.written_slots = line.recent_slots = line.written_levels = line.has_flushed = 0
                line.catch_up = None
            most = max(most, copies)
            if max(0, most - 1) >= wanted or copies >= every or self.is_late(until_ms):
                return most
            if catch_up.is_running or (
                    self.may_catch_up(line, plans, absent, most) and catch_up.start(plans, absent)):
                yield from self.wait(lambda: not catch_up.is_running, until_ms)
            else:
                yield self.pause_ms(ASK_AGAIN_MS, until_ms)

    def least(self, line: Any) -> int:
        """Return how many other replicas have the connection's writes for certain, without asking."""
        return max(0, self.least_copies(line, self.plans_of(line.written_slots)) - 1)

    def count_once(self, line: Any, plans: list[Any], wanted: int, until_ms: int | None,
                   synced: bool) -> Generator[int, None, tuple[int, frozenset[int]]]:
        """Return the number of copies, and the replicas that are down or have not synced."""
        replicas = frozenset(member for plan in plans for member in plan.replicas)
        absent = frozenset(member for member in replicas if not self.roster.is_alive(member))
        silent = frozenset(filter(self.roster.is_silent, replicas - absent))
        if silent and may_have_only_copies(absent | silent, line, plans):
            silent = frozenset()
        copies, every = self.least_copies(line, plans), min(plan.readable for plan in plans)
        is_caught_up = self.is_caught_up(line, plans)      # before the sync, which has to cover that
        if copies <= wanted and copies < every and not absent:
            agreed = yield from self.ask(Kind.GAPS, plans, line.written_ms, silent, until_ms)
            if line.has_flushed:
                agreed &= yield from self.ask(Kind.SWEEPS, plans, self.questions.checksum_of_sweeps(),
                                              silent, until_ms)
            copies = every if agreed == replicas else copies
        if synced:
            absent = replicas - (yield from self.ask(Kind.SYNC, plans, 0, silent, until_ms))
            if line.written_slots:         # any replica that has not synced may be one of the copies
                copies -= max(len(absent.intersection(plan.replicas)) for plan in plans)
        if is_caught_up:
            copies = max(copies, present_copies(plans, absent | line.catch_up.absent))
        return copies, absent

    # -- what the connection has written ------------------------------------------------------

    def plans_of(self, slots: int) -> list[Any]:
        """Return the plans of the partitions that have slots of these bits, or all if no bit is set."""
        plans = self.roster.plans
        size = SLOTS // len(plans)
        mask = (1 << max(1, size // SLOTS_PER_BIT)) - 1
        return [plan for plan in plans if not slots or slots >> plan.partition * size // SLOTS_PER_BIT & mask]

    def least_copies(self, line: Any, plans: list[Any]) -> int:
        if not line.written_slots:
            return min(sum(map(self.roster.is_alive, readable_of(plan))) for plan in plans)
        return int(min([need.total for _, need in needs_of(line, plans)] + [plan.readable for plan in plans]))

    def is_caught_up(self, line: Any, plans: list[Any]) -> bool:
        if line.catch_up.is_running:
            return False
        recent_slots, line.recent_slots = line.recent_slots, 0
        if not line.catch_up.compared:
            return False
        if recent_slots:
            line.catch_up.forget(self.plans_of(recent_slots))
        return not line.catch_up.lacking(plans)

    def may_catch_up(self, line: Any, plans: list[Any], absent: frozenset[int], copies: int) -> bool:
        """Return whether a catch-up without the absent members would prove more than so many copies."""
        return bool(absent and line.written_slots) and copies < present_copies(plans, absent) and (
            not may_have_only_copies(absent, line, plans))

    # -- waiting ------------------------------------------------------------------------------

    def ask(self, kind: Kind, plans: list[Any], number: int, silent: frozenset[int],
            until_ms: int | None) -> Generator[int, None, set[int]]:
        """Ask each live replica about its partitions, and return the members that have said yes.

        The `silent` ones are not waited for. Without them only a sync proves anything."""
        poll = self.questions.ask(kind, plans, number)
        if silent and kind != Kind.SYNC:
            return set()
        round_ms = self.node.monotonic_ms + self.questions.coordinator.defaults.write_timeout_ms
        yield from self.wait(lambda: poll.unanswered <= silent or self.is_late(round_ms), until_ms)
        return set(poll.agreed)

    def wait(self, is_over: Callable[[], bool], until_ms: int | None) -> Generator[int, None, None]:
        began_ms = self.node.monotonic_ms
        while not is_over() and not self.is_late(until_ms):
            yield self.pause_ms((self.node.monotonic_ms - began_ms) // PAUSE_SHARE, until_ms)

    def pause_ms(self, wanted_ms: int, until_ms: int | None) -> int:
        left_ms = ASK_AGAIN_MS if until_ms is None else until_ms - self.node.monotonic_ms
        return int(max(POLL_MS, min(wanted_ms, ASK_AGAIN_MS, left_ms)))

    def is_late(self, until_ms: int | None) -> bool:
        return until_ms is not None and self.node.monotonic_ms >= until_ms


def needs_of(line: Any, plans: list[Any]) -> list[tuple[Any, Any]]:
    """Return each plan with each Need that the connection's acknowledged writes may have met there."""
    needs = []
    for code in LEVELS:
        for plan in plans if line.written_levels >> code % 64 & 1 else ():
            with suppress(levels.BadLevel):        # such a write was refused
                needs.append((plan, plan.need_of(code, True)))
    return needs


def may_have_only_copies(members: frozenset[int], line: Any, plans: list[Any]) -> bool:
    return any(may_hold_alone(members, plan, need) for plan, need in needs_of(line, plans))


def present_copies(plans: list[Any], absent: frozenset[int]) -> int:
    return min(len(set(readable_of(plan)) - absent) for plan in plans)
