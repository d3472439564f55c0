"""Whom a replica asks about a pop whose end it has not heard, and what the others remember for it.

Only the client's node, the *origin*, knows whether the elements have arrived. A replica that has lost its
connection to the origin cannot conclude that the origin is down, since the fault may be its own, or that of
one link. So it asks the other replicas, as *witnesses*. A witness that reaches the origin finds the answer
out. One that has lost it, too, says so, and only then are the elements put back.
"""

from collections import OrderedDict
from typing import Any

from cluster.placement.keys import DATABASE_AT
from cluster.quorum.levels import QUORUM
from resp_kv.routing.blocking.announcer import Announcer
from resp_kv.routing.blocking.messages import HELD_MS, LaneNumbers, Message, Ticket

PROBE_MS = 1000
EARLY_ENDS_MAX = 100_000


def whom_to_ask(roster: Any, key: bytes, origin: int) -> list[int]:
    """Return the origin if it can be reached, and otherwise the witnesses for a stored key that can."""
    if origin == roster.me or roster.is_alive(origin):
        return [origin]
    return [member for member in roster.plan_for(key).replicas
            if member != roster.me and roster.is_alive(member)]


class Witness:
    """The ends of pops that this node has heard. An end may overtake the HELD of its pop.

    One number in each lane stands for all its earlier tickets. Tickets without a receipt have no lane, so
    their ends are kept one by one, for HELD_MS."""

    def __init__(self, announcer: Announcer) -> None:
        self.announcer, self.roster, self.env = announcer, announcer.roster, announcer.env
        self.delivered = LaneNumbers()
        self.early_ends: OrderedDict[Ticket, tuple[Message, int]] = OrderedDict()     # -> (end, when)

    def note(self, ticket: Ticket, end: Message, is_held: bool) -> None:
        """Remember DELIVERED or RETURNED. Without a receipt, the end of a pop that this node has held says
        nothing about another attempt under the same ticket."""
        if ticket.has_receipt:
            if end is Message.DELIVERED:
                self.delivered.advance(ticket)
        elif not is_held:
            self.early_ends[ticket] = end, self.env.monotonic_ms
            if len(self.early_ends) > EARLY_ENDS_MAX:
                self.early_ends.popitem(last=False)

    def end_of(self, ticket: Ticket) -> Message | None:
        if ticket.has_receipt:
            return Message.DELIVERED if self.delivered.last_in(ticket) >= ticket.number else None
        return self.early_ends[ticket][0] if ticket in self.early_ends else None

    def take_end(self, ticket: Ticket) -> Message | None:
        """Return the end of a pop whose HELD has come only now."""
        end = self.end_of(ticket)
        if self.early_ends:
            self.early_ends.pop(ticket, None)
        return end

    def answer(self, member: int, ticket: Ticket, key: bytes) -> None:
        """Answer a question about another node's pop. Whoever asks the origin has the answer next time."""
        end = self.end_of(ticket)
        if end is None and self.roster.is_alive(ticket.origin):
            self.announcer.send(ticket.origin, Message.ASK, ticket, key)
        else:
            self.announcer.send(member, end or Message.ORIGIN_LOST, ticket, key)

    def tick(self) -> None:
        expired_ms = self.env.monotonic_ms - HELD_MS
        while self.early_ends and next(iter(self.early_ends.values()))[1] <= expired_ms:
            self.early_ends.popitem(last=False)


class Reach:
    """Tells whether the silence of others means anything, or is this node's own fault."""

    def __init__(self, coordinator: Any) -> None:
        self.coordinator, self.roster, self.env = coordinator, coordinator.roster, coordinator.env
        self.probe_ms = 0                # when silent members may be probed again

    def is_anybody_busy(self) -> bool:
        """A long command holds up replies and their confirmations."""
        return any(map(self.roster.is_busy, range(len(self.roster.members))))

    def is_away(self, key: bytes, level: int, flags: int) -> bool:
        """Return whether too few replicas answer this node for a stored key to be written. The silent members
        are then probed: one whose answer was lost in a cut stays silent until it is asked something else."""
        coordinator, roster = self.coordinator, self.roster
        plan = roster.plan_for(key)
        if coordinator.logs.has_majority(plan, QUORUM):
            is_away = not roster.is_worth_waiting(plan, level, coordinator.defaults.write_timeout_ms)
        else:
            is_away = not roster.can_meet(plan, level, True, key[DATABASE_AT], flags)
        if is_away and self.env.monotonic_ms >= self.probe_ms:
            self.probe_ms = self.env.monotonic_ms + PROBE_MS
            for member in filter(roster.is_silent, range(len(roster.members))):
                coordinator.remote.suspect(member, 0)
        return is_away
