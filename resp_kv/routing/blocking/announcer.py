"""Sending the messages about a pop (pending_pops.py) to the nodes that hold it.

Those are the replicas of its key. Its end also goes to recent replicas, since a partition may move in
between. A leader serves many clients in one entry, so their confirmations are gathered for ANNOUNCE_MS.
"""

from collections import deque
from typing import Any

from cluster.placement.keys import DATABASE_AT
from resp_kv.routing.blocking.at_leader.wakeups import send_soon
from resp_kv.routing.blocking.messages import (
    HELD_MS,
    Message,
    Messenger,
    Ticket,
    frame_for,
    packed_numbers,
)
from resp_kv.routing.blocking.receipts import database_key

ANNOUNCE_MS = 5


class Announcer:
    """`session` is that of this node's tickets."""

    def __init__(self, messenger: Messenger, session: int) -> None:
        self.messenger, self.session = messenger, session
        self.env, self.roster = messenger.env, messenger.roster
        self.gathered: dict[int, list[int]] = {}       # whole database -> the numbers of delivered tickets
        self.has_timer = False
        self.plans = self.roster.plans
        self.former_plans: deque[tuple[Any, int]] = deque()        # with the time at which they ended

    def send(self, member: int, message: Message, ticket: Ticket, key: bytes) -> None:
        """Send any message but HELD. One to this node is handled at once."""
        body = packed_numbers([ticket.number]) if message is Message.DELIVERED else b""
        self.messenger.send(member, message, ticket, key, body)

    def send_held(self, ticket: Ticket, key: bytes, frame: bytes) -> None:
        """The frame leaves with the writes of the pop. The origin can go by the receipt, if there is one,
        and needs the frame only to store it."""
        skips_origin = ticket.has_receipt and not stores_at_once(self.roster)
        for member in self.roster.plan_for(key).replicas:
            if member != self.roster.me and not (member == ticket.origin and skips_origin):
                send_soon(self.env, member, frame)

    def holders_of(self, key: bytes) -> list[int]:
        """Return the current and recent replicas of a stored key."""
        self.note_plans()
        plan = self.roster.plan_for(key)
        holders = dict.fromkeys(plan.replicas)
        for plans, _ in self.former_plans:
            holders.update(dict.fromkeys(plans[plan.partition].replicas))
        return list(holders)

    def note_plans(self) -> None:
        plans, now_ms = self.roster.plans, self.env.monotonic_ms
        if plans is not self.plans:
            if self.plans:
                self.former_plans.append((self.plans, now_ms))
            self.plans = plans
        while self.former_plans and self.former_plans[0][1] + HELD_MS <= now_ms:
            self.former_plans.popleft()

    # -- gathered confirmations ---------------------------------------------------------------

    def gather(self, ticket: Ticket, key: bytes) -> None:
        """Send DELIVERED soon for one of this session's tickets in a whole database."""
        self.gathered.setdefault(key[DATABASE_AT], []).append(ticket.number)
        if not self.has_timer:
            self.has_timer = True
            self.env.call_later(ANNOUNCE_MS, self.flush)

    def take_along(self, ticket: Ticket, key: bytes) -> bytes:
        """Return the body of a ticket's HELD: the gathered numbers of its session and database."""
        numbers = self.gathered.pop(key[DATABASE_AT], None) if ticket.session == self.session else None
        return packed_numbers(numbers) if numbers else b""

    def flush(self) -> None:
        gathered, self.gathered, self.has_timer = self.gathered, {}, False
        for database, numbers in gathered.items():
            key, me = database_key(database), self.roster.me
            frame = frame_for(Message.DELIVERED, Ticket(me, self.session, 0), key, packed_numbers(numbers))
            for member in self.holders_of(key):
                if member != me:
                    self.env.send_to(member, frame)


def stores_at_once(roster: Any) -> bool:
    """Return whether replicas store HELD as it comes (pending_pops.py)."""
    return bool(roster.farthest_ms or roster.defaults.wait_for_sync)
