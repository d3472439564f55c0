"""What the node of a blocked client, the leader and the other replicas tell each other, in `Q` frames.

All of them may be lost. A frame names a Ticket, and its key is a stored key with the same replicas as those
of the command. The *origin* is the node of the client. docs/internals/wire-format.md has the other fields.

About a client that waits at the leader (at_leader/):

    JOIN       to the leader   wait in a demand that the leader has already, without running the command
    WITHDRAW   to the leader   the client does not wait any more
    RENEW      to the leader   these tickets still wait
    REFUSED    to the origin   that demand is gone; the ticket has not been in a queue
    DISMISSED  to the origin   the ticket is in no queue here. It may have been served: its receipt tells
    ENDED      to the origin   the ticket has left its queue without being served
    SERVED     to the origin   the reply, whose entry is complete

About any pop (pending_pops.py):

    HELD       to the replicas elements are about to be popped for the ticket. The body is as for DELIVERED,
                               or the command that puts them back if the ticket has no receipt
    ASK        to the origin   has the client got them? A replica that has lost the origin asks the others
    DELIVERED  to the replicas these tickets' elements are with their clients, or back in their keys
    ORIGIN_LOST  to who asks   the sender does not reach the origin either
    RETURNED   to the replicas put back the elements of a ticket without a receipt
    OPEN       to who asks     the origin is still working on a ticket without a receipt
"""

from collections.abc import Callable
from enum import IntEnum
from struct import pack, unpack
from typing import Any, NamedTuple

from cluster.bus.wire import BadFrame, frame_of
from resp_kv.resp.encoding import elements_of

LANE_BITS = 16
LANE_MASK = (1 << LANE_BITS) - 1
SESSIONS_KEPT = 2                    # of one member
NO_SESSION = 0
RENEW_MS = 5000
HELD_MS = 15_000                     # longer than any reply is in flight


class Message(IntEnum):
    """The status of the frame. Lower ones are those of key_queues.py."""

    JOIN = 16
    WITHDRAW = 17
    RENEW = 18
    REFUSED = 19
    DISMISSED = 20
    ENDED = 21
    SERVED = 22
    HELD = 23
    ASK = 24
    DELIVERED = 25
    ORIGIN_LOST = 26
    RETURNED = 27
    OPEN = 28


class Ticket(NamedTuple):
    """The name of one blocking command. The lowest bits of `number` are a lane, which the origin uses for no
    other command until this one has ended for certain. Numbers grow."""

    origin: int                      # the member that the client is connected to
    session: int                     # of that member's process; NO_SESSION for a pop that leaves no receipt
    number: int

    @property
    def has_receipt(self) -> bool:
        """Whether the command leaves a receipt if it takes anything. Otherwise it has no lane."""
        return self.session != NO_SESSION


Handler = Callable[[int, Ticket, bytes, bytes, dict[str, int]], None]      # sender, ticket, key, body, fields


class Messenger:
    """Sends messages, and passes those that arrive to `handlers`. One to this node is handled at once."""

    def __init__(self, coordinator: Any) -> None:
        self.env, self.roster = coordinator.env, coordinator.roster
        self.handlers: dict[int, Handler] = {}

    def send(self, member: int, message: Message, ticket: Ticket, key: bytes, body: bytes = b"",
             **fields: int) -> None:
        if member == self.roster.me:
            self.handlers[message](member, ticket, key, body, fields)
        else:
            self.env.send_to(member, frame_for(message, ticket, key, body, **fields))

    def receive(self, member: int, header: dict[str, int], key: bytes, body: bytes) -> None:
        """Raises BadFrame."""
        handler = self.handlers.get(header["status"])
        if handler is None or header["member"] >= len(self.roster.members):
            raise BadFrame("a damaged message about a blocked client")
        handler(member, ticket_in(header), key, body, header)


class LaneNumbers:
    """The greatest number that was noted in each lane of the members' last sessions."""

    def __init__(self) -> None:
        self.members: dict[int, dict[int, dict[int, int]]] = {}

    def advance(self, ticket: Ticket) -> bool:
        """Note a ticket, and return whether it is newer than all of its lane."""
        origin, session, number = ticket[0], ticket[1], ticket[2]
        sessions = self.members.setdefault(origin, {})
        if session not in sessions:
            sessions[session] = {}
            if len(sessions) > SESSIONS_KEPT:
                del sessions[next(iter(sessions))]
        lanes = sessions[session]
        if lanes.get(number & LANE_MASK, 0) >= number:
            return False
        lanes[number & LANE_MASK] = number
        return True

    def last_in(self, ticket: Ticket) -> int:
        """Return the greatest number in a ticket's lane, or 0."""
        sessions = self.members.get(ticket[0])
        lanes = None if sessions is None else sessions.get(ticket[1])
        return 0 if lanes is None else lanes.get(ticket[2] & LANE_MASK, 0)


def frame_for(message: Message, ticket: Ticket, key: bytes, body: bytes = b"", **fields: int) -> bytes:
    frame: bytes = frame_of("Q", key, body, status=message, member=ticket[0], actor=ticket[1],
                            request=ticket[2], **fields)
    return frame


def make_ticket(origin: int, session: int, number: int) -> Ticket:
    """`Ticket(...)` without the interpreter."""
    return tuple.__new__(Ticket, (origin, session, number))


def ticket_in(header: dict[str, int]) -> Ticket:
    return make_ticket(header["member"], header["actor"], header["request"])


def packed_numbers(numbers: list[int]) -> bytes:
    return pack(f">{len(numbers)}Q", *numbers)


def tickets_in(body: bytes, of: Ticket) -> list[Ticket]:
    """Return the tickets whose numbers a body lists, in the session `of` another one. Raises BadFrame."""
    if len(body) % 8:
        raise BadFrame("a damaged list of blocked clients")
    return [make_ticket(of[0], of[1], number) for number in unpack(f">{len(body) // 8}Q", body)]


def words_in(reply: bytes) -> list[bytes]:
    """Return the strings and numbers of an encoded array, those of nested arrays too. Raises ValueError."""
    words = []
    for element in elements_of(reply):
        if element.startswith(b"*"):
            words += words_in(element)
        else:
            words.append(element.partition(b"\r\n")[2][:-2] if element.startswith(b"$") else element[1:-2])
    return words
