"""The tickets of this node's blocked clients, and what it answers the replicas that ask about their pops.

    take_ticket ─▶ AWAITED ─┬─ the client has its reply, or nothing was taken ──────────────────▶ ended
                            ├─ the client is gone, or the outcome is unknown ─▶ RETURNING ─ put back ─▶ ended
                            └─ the outcome is unknown, and there is no receipt ─▶ IN_DOUBT

A ticket with a receipt has a lane, which is free again when it has ended. A ticket without one has no
session either. Its number counts from a random start, so it tells whether this process has given it out.
Ended tickets take no memory.
"""

from collections import deque
from enum import Enum
from typing import Any

from resp_kv.routing.blocking.messages import (
    LANE_BITS,
    LANE_MASK,
    NO_SESSION,
    Message,
    Ticket,
    make_ticket,
)

DOUBTS_MAX = 100_000


class Stage(Enum):
    AWAITED = 1                      # its client may still get elements
    RETURNING = 2                    # this node has them put back
    IN_DOUBT = 3                     # only the replicas know what to put back


class OwnPops:
    """The tickets without a receipt are numbered from `start` on."""

    def __init__(self, roster: Any, session: int, start: int) -> None:
        self.roster, self.session = roster, session
        self.stages: dict[Ticket, Stage] = {}
        self.doubts: deque[Ticket] = deque()           # the oldest first
        self.start = self.last = start
        self.free_lanes: list[int] = []
        self.lanes = self.sequence = 0

    def take_ticket(self) -> Ticket | None:
        """Return a ticket for a command that leaves a receipt, or None if all lanes are in use."""
        if not self.free_lanes:
            if self.lanes > LANE_MASK:
                return None
            self.free_lanes.append(self.lanes)
            self.lanes += 1
        self.sequence += 1
        ticket = make_ticket(self.roster.me, self.session, self.sequence << LANE_BITS | self.free_lanes.pop())
        self.stages[ticket] = Stage.AWAITED
        return ticket

    def take_plain_ticket(self) -> Ticket:
        """Return a ticket for a pop that leaves no receipt."""
        self.last += 1
        ticket = Ticket(self.roster.me, NO_SESSION, self.last)
        self.stages[ticket] = Stage.AWAITED
        return ticket

    def begin_return(self, ticket: Ticket) -> None:
        """The ticket may also be of an earlier session."""
        self.stages[ticket] = Stage.RETURNING

    def is_returning(self, ticket: Ticket) -> bool:
        return self.stages.get(ticket) is Stage.RETURNING

    def doubt(self, ticket: Ticket) -> None:
        """The doubt stays, since a replica that is down may hold the pop and ask much later."""
        self.stages[ticket] = Stage.IN_DOUBT
        self.doubts.append(ticket)
        if len(self.doubts) > DOUBTS_MAX:
            self.stages.pop(self.doubts.popleft(), None)

    def end(self, ticket: Ticket) -> None:
        """Note that a ticket can take nothing any more, and that nothing of it has to be put back."""
        if self.stages.get(ticket) in (Stage.AWAITED, Stage.RETURNING):
            del self.stages[ticket]
            if ticket.session == self.session:
                self.free_lanes.append(ticket.number & LANE_MASK)

    def answer_about(self, ticket: Ticket) -> Message:
        """Return OPEN, DELIVERED or RETURNED. Nobody knows whether a client of an earlier session has got its
        elements, so they are to be put back."""
        stage = self.stages.get(ticket)
        if stage is not None:
            return Message.RETURNED if stage is Stage.IN_DOUBT else Message.OPEN
        is_known = (ticket.session == self.session if ticket.has_receipt
                    else self.start < ticket.number <= self.last)
        return Message.DELIVERED if is_known else Message.RETURNED
