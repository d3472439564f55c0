"""A node that is about to stop says so, and the others take over without waiting for its leases to end.

    Z   the sender has given back its leases, and wants no more commands
"""

from collections.abc import Mapping
from typing import Any

from cluster.bus.wire import frame_of
from resp_kv.member.protocol import FrameHandler, PeerProtocol


class Retirement(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local: Any) -> None:
        self.local = local
        self.coordinator = local.coordinator

    def frames(self) -> Mapping[str, FrameHandler]:
        return {"Z": self.receive}

    def begin(self) -> None:
        """Let the others run the commands from now on. Those that have begun here may end."""
        self.coordinator.roster.retires(self.coordinator.roster.me)
        self.local.router.redirects.masters.retire()
        self.coordinator.leases.holder.give_back()
        for member in self.local.others():
            self.local.send(member, frame_of("Z"))
        self.local.heartbeats.update_soon()

    def receive(self, member: int, *_frame: object) -> None:
        self.coordinator.roster.retires(member)
        self.coordinator.leases.grantor.returned(member)
