"""Keeps a channel beside each link that this node has opened, and passes the signals that arrive to all who
judge a member by its silence: the roster, the failure detector, the Sentinels and the links.

A channel ends with its link, because only the link has the traffic that shows a dead connection.

stalls.pyx signals while the loop does not turn. A node also stops reading its links while its memtable is
full, as after a large entry. Then the loop signals itself, for as long as the flush uses the processor.
It also does between the steps of a long command (cluster/atomic/long_command.py).
"""

import socket
import time
from typing import Any

from cluster.bus.work import NO_WORK
from resp_kv.member.protocol import PeerProtocol
from resp_kv.shell.busy.channels import BrokenChannel, Channel, Kind, Message, WatchedChannel
from resp_kv.shell.busy.scripts import OwnScript, RemoteScripts
from resp_kv.shell.busy.stalls import StallDetector

REOPEN_MS = 1000
FLUSHING_NS_MIN = 1_000_000    # CPU time of the other threads between two ticks
CHANNELS_OF_A_NODE_MAX = 4     # that it may have opened to this one; dead ones linger after a cut


class BusySignals(PeerProtocol):
    """`shell` is the ClusterShell."""

    def __init__(self, shell: Any) -> None:
        self.shell, self.roster, self.driver = shell, shell.coordinator.roster, shell.driver
        self.detector = StallDetector(self.driver, self.roster.work, shell.server.disk_health.gauge)
        self.outgoing: dict[Any, Channel] = {}         # by the link that it is beside
        self.missing: dict[Any, int] = {}              # links without one -> when to try again, in ms
        self.incoming: list[Channel] = []
        self.background_ns: int | None = None          # CPU time of the other threads, while there is no room
        self.own_script = shell.node.host.own_script = OwnScript(self)
        self.remote_scripts = shell.node.host.remote_scripts = RemoteScripts(self)
        self.driver.after_stall = self.after_stall

    def stop(self) -> None:
        self.detector.stop()
        for channel in [*self.outgoing.values(), *self.incoming]:
            self.close(channel)

    # -- opening and closing ------------------------------------------------------------------

    def open_beside(self, link: Any) -> None:
        self.missing[link] = self.shell.peers.now_ms + REOPEN_MS
        self.shell.peers.open_channel(link)

    def tick(self) -> None:
        self.remote_scripts.update()
        if self.is_flushing():
            self.signal_flush()
        for link, due_ms in list(self.missing.items()):
            if due_ms <= self.shell.peers.now_ms:
                self.open_beside(link)

    def opened(self, link: Any, sock: socket.socket, keys: tuple[bytes, bytes]) -> None:
        """Take the channel that this node has opened beside a link."""
        if self.missing.pop(link, None) is None:
            sock.close()
            return
        channel = self.outgoing[link] = WatchedChannel(sock, link.node_id, keys, self.detector)
        self.shell.loop.add_reader(sock.fileno(), self.read, channel)     # late requests are dropped

    def accepted(self, node_id: str, sock: socket.socket, keys: tuple[bytes, bytes]) -> None:
        same = [channel for channel in self.incoming if channel.node_id == node_id]
        if len(same) >= CHANNELS_OF_A_NODE_MAX:
            self.close(same[0])
        channel = Channel(sock, node_id, keys)
        self.incoming.append(channel)
        self.shell.loop.add_reader(sock.fileno(), self.listen_in_turn, channel)

    def link_lost(self, link: Any) -> None:
        self.own_script.link_lost(link)
        if link in self.outgoing:
            self.close(self.outgoing[link])
        self.missing.pop(link, None)

    def close(self, channel: Channel) -> None:
        self.shell.loop.remove_reader(channel.sock.fileno())
        channel.close()
        if channel in self.incoming:
            self.incoming.remove(channel)
            self.remote_scripts.forget(channel)
            if (member := self.member_at(channel)) is not None:
                self.roster.end_excuse(member)
        for link in [link for link, beside in self.outgoing.items() if beside is channel]:
            del self.outgoing[link]
            self.missing[link] = 0

    def read(self, channel: Channel) -> list[Message]:
        """Return the messages that have arrived, or close a broken channel."""
        try:
            return channel.receive()
        except BrokenChannel:
            self.close(channel)
            return []

    def member_at(self, channel: Channel) -> int | None:
        document = self.shell.cluster_node.document
        return None if document is None else document.indices.get(channel.node_id)

    # -- signals ------------------------------------------------------------------------------

    def listen_in_turn(self, channel: Channel) -> None:
        self.driver.begin_outside()
        self.listen(channel)
        self.driver.finish_outside()

    def listen(self, channel: Channel) -> None:
        messages, member = self.read(channel), self.member_at(channel)
        if member is None:
            return
        for message in messages:
            if message.kind == Kind.BUSY:
                self.hear_busy(member, as_int32(message.first), message.second)
            if message.kind == Kind.DISK_HANGS:
                self.roster.end_excuse(member)
                self.shell.disk_judge.hear_stall(member, message.first, message.second)
            else:
                self.remote_scripts.receive(channel, member, message)

    def hear_busy(self, member: int, work: int, keys: int) -> None:
        excused_ms = self.roster.hear_busy(member, work, keys)
        self.shell.membership.note_busy(member)
        self.shell.member.heartbeats.monitor.hear_busy(member, self.shell.node.monotonic_ms, excused_ms)
        self.shell.peers.spare(member)

    def is_flushing(self) -> bool:
        """Return whether links have waited for room since the last tick, while other threads have worked."""
        before_ns = self.background_ns
        if not self.driver.waits_for_room:
            self.background_ns = None
            return False
        self.background_ns = time.process_time_ns() - time.thread_time_ns()
        return before_ns is not None and self.background_ns >= before_ns + FLUSHING_NS_MIN

    def signal(self, work: int) -> None:
        for channel in self.outgoing.values():
            channel.send(Kind.BUSY, work % (1 << 32))

    def signal_flush(self) -> None:
        """The others' heartbeats wait in the sockets, too, so their absence accuses nobody."""
        self.signal(NO_WORK)
        self.roster.was_busy()
        for member in self.shell.member.others():
            self.shell.member.heartbeats.monitor.hear_busy(member, self.shell.node.monotonic_ms)

    def after_stall(self) -> None:
        """The loop is back, and has read the clocks. The others have waited for it."""
        self.roster.was_busy()
        self.shell.member.heartbeats.monitor.was_busy(self.shell.node.monotonic_ms)


def as_int32(word: int) -> int:
    return (word + (1 << 31)) % (1 << 32) - (1 << 31)
