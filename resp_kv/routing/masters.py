"""The slots of which this node is the master, and the other masters that clients may be sent to.

Each node works out the map of slots by itself (node/cluster_view.py), so for a moment after a change two
nodes may name each other. Every node therefore tells the others which partitions it takes for its own: its
*claim*. A client is sent only to a node that claims the slot and answers, and that has not just returned
(member/returns.py). Otherwise its command is served where it is.

    B   with CLAIM_KIND (member/relay.py), body: a bit for each partition, the lowest first
"""

from collections.abc import Callable
from typing import Any

from cluster.placement.keys import SLOTS
from resp_kv.messages.channels import CLAIM_KIND

PROBE_MS = 100


class Masters:
    """`changed()` is called when clients may have to be sent elsewhere than before."""

    def __init__(self, node: Any, coordinator: Any, changed: Callable[[], None]) -> None:
        self.node, self.coordinator, self.changed = node, coordinator, changed
        self.own_slots = bytearray(SLOTS)        # 1 for each; all pipelines share it
        self.own_claim = 0
        self.claims: dict[int, int] = {}         # of the other members
        self.next_probe_ms: dict[int, int] = {}
        self.is_retiring = False

    def refresh(self) -> None:
        """Follow the map of slots, which has changed."""
        masters, me = self.node.cluster.masters, self.coordinator.roster.me
        width = SLOTS // len(masters)
        self.own_slots[:] = b"".join([bytes([master == me]) * width for master in masters])
        self.claim(sum([1 << partition for partition, master in enumerate(masters) if master == me]))
        self.changed()

    def retire(self) -> None:
        """Give up the claim, because this node takes no more connections."""
        self.is_retiring = True
        self.claim(0)

    def redirect_target(self, slot: int) -> int | None:
        """Return the other node that is the master of a slot, if it agrees and answers."""
        view = self.node.cluster
        partition = view.partition_of(slot)
        member: int | None = view.masters[partition]
        if member is None or member in view.unannounced or not self.claims.get(member, 0) >> partition & 1:
            return None
        return member if self.coordinator.roster.is_responsive(member) else None

    def probe(self, member: int) -> None:
        """Ask a master for a sign of life. If it is frozen, a client that comes back from it is served."""
        now_ms = self.coordinator.env.monotonic_ms
        if now_ms >= self.next_probe_ms.get(member, 0):
            self.next_probe_ms[member] = now_ms + PROBE_MS
            self.coordinator.remote.suspect(member, 0)

    # -- between nodes ------------------------------------------------------------------------

    def claim(self, partitions: int) -> None:
        self.own_claim = 0 if self.is_retiring else partitions
        for member in self.node.others.members:
            self.tell(member)

    def tell(self, member: int) -> None:
        body = self.own_claim.to_bytes((self.own_claim.bit_length() + 7) // 8, "little")
        self.node.others.send(member, CLAIM_KIND, b"", body)

    def heard(self, member: int, body: bytes) -> None:
        claim = int.from_bytes(body[:SLOTS // 8], "little")
        if self.claims.get(member) != claim:
            self.claims[member] = claim
            self.changed()

    def forget(self, member: int) -> None:
        self.claims.pop(member, None)
