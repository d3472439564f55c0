"""When a member that was down gets its slots back, and when clients are redirected to it.

A returned member is a replica at once, and coordinates its partitions as soon as it has caught up. Only the
map of slots waits, because cluster clients are not ready for the member (decision 0034):

    down          other replicas are the masters of its slots
    waiting       it is a master without slots. Lettuce doubles the delay between its attempts to reconnect,
                  and holds back the commands for that address meanwhile. Its next attempt comes within as
                  long as the member was away, and within BACKOFF_MS_MAX
    unannounced   the map names it, but no MOVED does, for NOTICE_MS. Redisson reads the map every five
                  seconds, and cannot follow MOVED to a master that it has not read of

A member that has not restarted has closed no connections, and skips the wait.

Only the nodes that saw the member down know how long it was away. They tell all others, including the member,
and every node goes by the latest end that it has heard of.

    B   with RETURNS_KIND (relay.py), body: (member u16, milliseconds until it is announced u32)*
"""

import struct
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from math import ceil
from typing import Any

from cluster.bus.wire import BadFrame
from cluster.members.detector import DOWN, UNREACHABLE, UP
from cluster.node import ClusterNode
from cluster.placement.document import Document
from cluster.timing import timers
from resp_kv.member.protocol import MessageHandler, PeerProtocol
from resp_kv.messages.channels import RETURNS_KIND

BACKOFF_MS_MAX = 30_000
CONNECT_MS = 2000              # for a client's last attempt to succeed
NOTICE_MS = 7000
RETURN_MS_MAX = BACKOFF_MS_MAX + CONNECT_MS + NOTICE_MS
ENTRY = struct.Struct("<HI")


@dataclass(slots=True)
class Absence:
    """From a member's failure until it is announced again."""

    since_ms: float
    generation: int            # that it had before
    is_back: bool = False
    end_ms: float = 0          # when it is announced

    def is_waiting(self, now_ms: float) -> bool:
        return not self.is_back or now_ms < self.end_ms - NOTICE_MS

    def is_unannounced(self, now_ms: float) -> bool:
        return self.is_back and now_ms < self.end_ms


class Returns(PeerProtocol):
    """Keeps `waiting` and `unannounced` of the node's LiveView."""

    def __init__(self, node: Any, cluster_node: ClusterNode) -> None:
        self.node, self.env, self.membership = node, cluster_node.env, cluster_node.membership
        self.absences: dict[int, Absence] = {}

    def messages(self) -> Mapping[int, MessageHandler]:
        return {RETURNS_KIND: lambda _member, _key, body: self.heard(body)}

    def on_document(self, document: Document) -> None:
        """The number of a removed member may be given out again."""
        self.update()

    def on_change(self, member: int, state: str) -> None:
        """Follow the failure detector."""
        if self.node.mode != "cluster":
            return
        now_ms, absence = self.env.monotonic_ms, self.absences.get(member)
        row = self.membership.view_of(member, now_ms)
        if absence is not None and absence.is_waiting(now_ms) and state in (DOWN, UNREACHABLE):
            absence.is_back = False            # clients may not have reconnected in between
        elif state == DOWN:
            self.absences[member] = Absence(now_ms - row.age_ms, row.generation)
        elif state == UP and absence is not None and not absence.is_back:
            absence.is_back = True
            wait_ms = min(now_ms - absence.since_ms, BACKOFF_MS_MAX) + CONNECT_MS
            must_wait = row.generation != absence.generation
            self.postpone(absence, NOTICE_MS + (wait_ms if must_wait else 0))
            for other in self.node.others.members:
                self.repeat(other)
        self.update()

    def postpone(self, absence: Absence, left_ms: float) -> None:
        end_ms = self.env.monotonic_ms + left_ms
        if end_ms > absence.end_ms + self.env.timers.anywhere(timers.RETURN_ECHO):
            absence.end_ms = end_ms
            for at_ms in end_ms - NOTICE_MS, end_ms:
                self.env.call_later(max(0, at_ms - self.env.monotonic_ms), partial(self.update_at, at_ms))

    def update_at(self, at_ms: float) -> None:
        if (early_ms := at_ms - self.env.monotonic_ms) > 0:
            self.env.call_later(ceil(early_ms), partial(self.update_at, at_ms))
        else:
            self.update()

    def update(self) -> None:
        self.absences = {member: absence for member, absence in self.absences.items()
                         if member in self.node.cluster.document.present}
        now_ms, view, absences = self.env.monotonic_ms, self.node.cluster, self.absences.items()
        waiting = frozenset([member for member, one in absences if one.is_waiting(now_ms)])
        unannounced = frozenset([member for member, one in absences if one.is_unannounced(now_ms)])
        if (waiting, unannounced) != (view.waiting, view.unannounced):
            view.waiting, view.unannounced = waiting, unannounced
            view.refresh()
            self.node.dispatcher.router.masters_changed()

    # -- between nodes ------------------------------------------------------------------------

    def repeat(self, member: int) -> None:
        now_ms = self.env.monotonic_ms
        body = b"".join([ENTRY.pack(returned, int(absence.end_ms - now_ms))
                         for returned, absence in self.absences.items() if absence.end_ms > now_ms])
        if body:
            self.node.others.send(member, RETURNS_KIND, b"", body)

    def heard(self, body: bytes) -> None:
        """Take what another node knows. Raises BadFrame."""
        if len(body) % ENTRY.size:
            raise BadFrame("a damaged list of returned members")
        now_ms = self.env.monotonic_ms
        for member, left_ms in ENTRY.iter_unpack(body):
            if member in self.node.cluster.document.present:
                row = self.membership.view_of(member, now_ms)
                absence = self.absences.setdefault(member, Absence(now_ms, row.generation, is_back=True))
                self.postpone(absence, min(left_ms, RETURN_MS_MAX))
        self.update()
