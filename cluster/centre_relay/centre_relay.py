"""A node's three parts in the centre relay: as a sender, as a relay, and as a replica behind one.

The relay keeps nothing and judges nothing. It passes a frame on before its own replica looks at it, so its
disk and its topology do not matter to the others.

Sources: Apache Cassandra forwards a mutation through one replica of each other data centre.
"""

from collections.abc import Callable, Hashable
from typing import Any

from cluster.bus.wire import BadFrame, frame_of
from cluster.centre_relay.format import (
    ALIVE,
    FRAME_BYTES_MAX,
    PASS_ON,
    PASSED,
    PLACEHOLDER,
    PROBE,
    RELAYED,
    RESENT,
    check_relayed,
    members_in,
    numbers_in,
)
from cluster.centre_relay.receiver import Receiver
from cluster.centre_relay.sender import Sender


class CentreRelay:
    """`deliver` is that of the Receiver."""

    def __init__(self, env: Any, roster: Any, deliver: Callable[[int, Any, Any], object]) -> None:
        self.env, self.roster = env, roster
        self.sender, self.receiver = Sender(env, roster), Receiver(env, roster, deliver)
        self.passed_on = 0

    def receive(self, member: int, link: Hashable, header: dict[str, int], key: bytes, body: bytes) -> None:
        """Take a frame of the kind RELAYED. Raises BadFrame."""
        step, actor, number = header["status"], header["actor"], header["request"]
        if body or step in (PASS_ON, PASSED):
            check_relayed(body)
        if step == PASS_ON:
            self.pass_on(members_in(key), frame_of(
                RELAYED, body=body, status=PASSED, member=member, actor=actor, request=number))
            self.receiver.take_in_order(member, link, body)
        elif step == PASSED:
            self.receiver.hear_from(member)
            self.receiver.take_frame((header["member"], actor, number), body)
        elif step == RESENT:
            self.receiver.take_frame((member, actor, number), body)
        elif step == PLACEHOLDER and 0 < header["annotation"] <= FRAME_BYTES_MAX:
            self.receiver.take_placeholder(
                (member, actor, number), link, header["member"], header["annotation"])
        elif step == PROBE:
            self.env.send_to(member, frame_of(RELAYED, status=ALIVE))
        elif step == ALIVE:
            self.receiver.hear_from(member)
        else:
            raise BadFrame("a step of the centre relay that no node sends")

    def receive_report(self, member: int, awaited: int, key: bytes, body: bytes) -> None:
        self.sender.take_report(member, awaited, numbers_in(key), numbers_in(body))

    def pass_on(self, members: list[int], frame: bytes) -> None:
        """A neighbour with a backlog is left out, or this node's clients would have to wait for it."""
        dcs, me = self.roster.dcs, self.roster.me
        for member in members:
            is_neighbour = member != me and member < len(dcs) and dcs[member] == dcs[me]
            if is_neighbour and not self.env.has_backlog(member):
                self.passed_on += self.env.send_to(member, frame)

    def stats(self) -> dict[str, int]:
        kept = sum(unconfirmed.size for unconfirmed in self.sender.unconfirmed.values())
        held = sum(queue.size for queue in self.receiver.queues.values())
        return {
            "centre_relay_sent": self.sender.relayed, "centre_relay_passed_on": self.passed_on,
            "centre_relay_failures": self.sender.routes.failures,
            "centre_relay_bytes": kept + held + self.receiver.arrivals.size,
        }
