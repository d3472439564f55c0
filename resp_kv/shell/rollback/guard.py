"""A member that has lost a position which it had reported counts again only when it has caught up.

Nothing in a folder shows that it is an older copy, so the other members are its memory:

    report     a member tells all others how far its log is safe, by a frame of its own (`report`)
    remember   each keeps the latest position of each other member (heard.py)
    compare    every handshake tells both sides what the other has heard of them, before any request. A member
               that starts waits a moment for all others (inquiry.py)
    distrust   a member whose folder lacks that position (runs.py) leaves the bus and starts again, as a
               suspect (cluster/repair/suspect.py)

**Invariant: a member reports only what its next start either finds, or is suspect without.** With
`appendfsync always` that is what is synced. Otherwise it is what is written, since
shell/cluster/unsynced.py notices when the kernel may have lost it. So no crash looks like a rollback.

A report overwrites what its receiver has heard before, so it goes only over links whose handshake has been
compared. Under `always` it leaves before the answers that its sync releases. Any report after a snapshot
reveals that snapshot, so a busy member sends only some.

docs/decisions/0039-disk-faults.md has the reasons and the limits.
"""

import logging
import time
from typing import Any

from cluster.bus.wire import frame_of
from cluster.members.seeds import Address
from resp_kv.shell.rollback.heard import HeardPositions
from resp_kv.shell.rollback.inquiry import Inquiry
from resp_kv.shell.rollback.runs import Position, Runs

log = logging.getLogger("resp_kv.cluster")

FRAME_S = 0.005                # of the budget that each frame with a report uses up
BURST_S = 0.2                  # of the budget that a quiet member saves up


class RollbackGuard:
    """`shell` is the ClusterShell, whose ClusterNode exists. Raises OSError."""

    def __init__(self, shell: Any, recovered_sequence: int) -> None:
        self.shell, self.engine, self.driver = shell, shell.server.engine, shell.driver
        # A restored folder has yet to give up its generation and its votes, if a witness turns up.
        is_settled = shell.unsynced.is_suspect and not shell.unsynced.is_restored
        self.runs = Runs(shell.directory, shell.generation, recovered_sequence, is_settled)
        self.heard = HeardPositions(shell.directory, shell.loop, shell.environment.keeper.pool)
        self.inquiry = Inquiry(self.other_members)
        self.safe_sequence = self.reported_sequence = recovered_sequence
        self.reported_to: dict[str, int] = {}          # by node id
        self.next_report_s = 0.0

    def other_members(self) -> dict[str, Address]:
        membership = self.shell.membership
        members = () if membership.document is None else membership.document.surviving
        return {membership.place_of(member).node_id: membership.address_of(member)
                for member in members if member != membership.index}

    # -- reports ------------------------------------------------------------------------------

    def advance(self, sequence: int) -> None:
        """The writes up to this one are safe. Report that, if the budget allows. Call it in a batch."""
        self.safe_sequence = max(self.safe_sequence, sequence)
        if self.safe_sequence > self.reported_sequence and (now_s := time.monotonic()) >= self.next_report_s:
            self.reported_sequence = self.safe_sequence
            frames = self.report(self.shell.environment.links)
            self.next_report_s = max(self.next_report_s, now_s - BURST_S) + frames * FRAME_S

    def tick(self) -> None:
        """Report what the budget has held back, or what no sync is going to announce."""
        waits_for_sync = self.shell.config.get("appendfsync") == "always"
        self.advance(self.safe_sequence if waits_for_sync else self.engine.written_sequence)

    def greet(self, link: Any) -> None:
        """An outgoing link leads to a member from now on. It gets a report with the next tick."""
        if link.state.other.run:
            self.reported_sequence = -1

    def report(self, links: list[Any]) -> int:
        """Send the position over these outgoing links, and return how many frames that took. Nodes of 0.6.0
        name no run in their handshake, and get none."""
        if not self.runs.is_stored:
            return 0
        links = [link for link in links if link is not None and link.state.other.run]
        frame = frame_of("G", annotation=self.safe_sequence)
        for link in links:
            self.reported_to[link.node_id] = self.safe_sequence
            self.driver.send_ahead(link, frame)
        return len(links)

    def receive(self, link: Any, sequence: int) -> None:
        if link.member >= 0:
            other = link.state.other
            self.heard.note(link.member, link.node_id, Position(other.generation, other.run, sequence))

    # -- handshakes ---------------------------------------------------------------------------

    def compare(self, node_id: str, position: Position) -> None:
        """Another node has heard this position of this member. One in the present run can be lost, too, by a
        virtual machine that is restored together with its memory."""
        if position.run == self.runs.run:
            has_lost = position.sequence > self.reported_to.get(node_id, -1)
        else:
            has_lost = self.runs.has_lost(position)
        if has_lost:
            log.warning("member %s has heard of later writes of this node than its folder has, as after a "
                        "snapshot was restored. This node starts again, and catches up", node_id[:8])
            self.shell.on_rolled_back(position.generation)
