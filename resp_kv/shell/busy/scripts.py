"""Long scripts on a cluster: BUSY and SCRIPT KILL at every node.

A node that runs a script reads none of its links, so all of this goes over the channels:

    the script's node                          every other node
    SCRIPT (running)             ---------->   SCRIPT KILL waits, as it does in Redis
    FUNCTION (which one)         ---------->   FUNCTION STATS names it
    SCRIPT (overdue)             ---------->   past busy-reply-threshold: BUSY in its whole database
                                 <----------   WITHDRAW: do not run the commands that wait in your socket
    WITHDRAWN (those not begun)  ---------->   their clients get BUSY, and nothing was done
                                 <----------   KILL
    SCRIPT (ended or killed)     ---------->   SCRIPT KILL is answered

What a node knows of another's script counts only while that node's busy signals keep coming.
"""

from collections.abc import Generator, Iterable
from dataclasses import dataclass
from enum import IntFlag
from functools import partial
from typing import Any
from zlib import crc32

from cluster.placement.databases import is_whole
from cluster.quorum.failure import Failure
from resp_kv.commands.routes import Route
from resp_kv.commands.scripts.scripts import BUSY, NOT_BUSY
from resp_kv.errors import CommandError
from resp_kv.shell.busy.channels import Channel, Kind, Message

ANNOUNCED_AFTER_MS = 50
REQUESTS_EVERY_MS = 10         # the script's node reads its channels
KILL_LOOK_MS = 10
SILENT_MS_MAX = 1000
KILL_SHARED_MS = 1000          # for a cluster client to send its SCRIPT KILL to the remaining masters
STATE_BITS = 8                 # of a SCRIPT message's second field; the number of the database is above them
UNANSWERED = "TIMEOUT the node that runs the script does not answer"


class State(IntFlag):
    FUNCTION = 1
    OVERDUE = 2
    ENDED = 4
    KILLED = 8


def killer_of(state: State) -> str:
    return "FUNCTION" if State.FUNCTION in state else "SCRIPT"


class OwnScript:
    """Tells the other nodes of the script that runs here, and serves their requests in the middle of it.
    `signals` are the BusySignals."""

    def __init__(self, signals: Any) -> None:
        self.signals, self.node, self.peers = signals, signals.shell.node, signals.shell.peers
        self.run: Any = None                           # the Run that they were told of
        self.number, self.state, self.served_ms = 0, State(0), 0
        self.begun: dict[str, int] = {}                # node id -> the last command of its ended links

    def goes_on(self, run: Any, is_overdue: bool) -> None:
        """Called about every millisecond of a script."""
        if run is not self.run:
            is_long = is_overdue or run.running_ms >= ANNOUNCED_AFTER_MS
            if not is_long or run is not self.node.scripts.running:        # or a library is being loaded
                return
            self.run, self.number, self.served_ms = run, self.number + 1, 0
            self.announce(State.FUNCTION if run.command else State(0))
            if run.command:
                for channel in self.signals.outgoing.values():
                    channel.send(Kind.FUNCTION, crc32(run.name.encode()), run.running_ms)
        if is_overdue and State.OVERDUE not in self.state:
            self.announce(self.state | State.OVERDUE)
        if is_overdue and run.running_ms >= self.served_ms + REQUESTS_EVERY_MS:
            self.served_ms = run.running_ms
            self.serve_requests()

    def ended(self, run: Any) -> None:
        if run is not self.run:
            return
        self.announce(self.state | State.ENDED | (State.KILLED if run.killed else State(0)))
        self.run = None

    def announce(self, state: State) -> None:
        self.state = state
        for channel in self.signals.outgoing.values():
            channel.send(Kind.SCRIPT, self.number, self.run.client.home.db << STATE_BITS | state)

    def serve_requests(self) -> None:
        for channel in list(self.signals.outgoing.values()):
            for message in self.signals.read(channel):
                if message.kind == Kind.KILL and message.first == self.number:
                    self.run.killed = True
                    self.signals.remote_scripts.note_kill(self.state)
                elif message.kind == Kind.WITHDRAW:
                    self.withdraw(channel, message.first)

    def withdraw(self, channel: Channel, through: int) -> None:
        """Promise to refuse a node's commands up to a request id, except those that have been read."""
        links = [link for link in self.peers.incoming if link.ready and link.node_id == channel.node_id]
        for link in links:
            link.withdrawn = max(link.withdrawn, through)
        begun = max([self.begun.get(channel.node_id, 0), *[link.last_command for link in links]])
        channel.send(Kind.WITHDRAWN, begun, through)

    def link_lost(self, link: Any) -> None:
        """Its node may not know yet, and would take the commands of that link for withdrawn."""
        if link.last_command:
            self.begun[link.node_id] = max(link.last_command, self.begun.get(link.node_id, 0))


@dataclass(slots=True)
class RemoteScript:
    number: int
    database: int
    state: State
    heard_ms: int
    name_crc: int | None = None        # of a function
    began_ms: int = 0


class RemoteScripts:
    """The last long script of each other node, and what that means for the clients here."""

    def __init__(self, signals: Any) -> None:
        self.signals, self.shell, self.node = signals, signals.shell, signals.shell.node
        self.scripts: dict[Channel, RemoteScript] = {}
        self.killed_ms: dict[str, int] = {}            # killer -> when a client of another node has succeeded

    # -- what the other nodes say -------------------------------------------------------------

    def receive(self, channel: Channel, member: int, message: Message) -> None:
        script, now_ms = self.scripts.get(channel), self.shell.peers.now_ms
        if message.kind == Kind.SCRIPT:
            state = State(message.second & (1 << STATE_BITS) - 1)
            if script is None or script.number != message.first:
                script = RemoteScript(message.first, message.second >> STATE_BITS, state, now_ms)
            self.scripts[channel], script.state = script, state
            if State.KILLED in state:
                self.note_kill(state)
        if script is None:
            return
        script.heard_ms = now_ms
        if message.kind == Kind.FUNCTION:
            script.name_crc, script.began_ms = message.first, now_ms - message.second
        elif message.kind == Kind.WITHDRAWN:   # in a turn of its own, since a command may be under way
            self.node.host.call_later(0, partial(
                self.shell.coordinator.remote.withdrawn, member, message.first, message.second,
                Failure(BUSY % killer_of(script.state), True)))
        elif self.is_running(script) and State.OVERDUE in script.state and message.kind == Kind.BUSY:
            # Only the busy signal names the script's partition, whose commands must get BUSY.
            channel.send(Kind.WITHDRAW, self.shell.coordinator.requests.next_id)
        self.update()

    def forget(self, channel: Channel) -> None:
        if (script := self.scripts.pop(channel, None)) is not None:
            script.heard_ms = 0
            self.update()

    def is_running(self, script: RemoteScript) -> bool:
        return State.ENDED not in script.state and self.shell.peers.now_ms < script.heard_ms + SILENT_MS_MAX

    def catch_up(self) -> None:
        """Read what has arrived: a client may have had a script's reply before its end is read here."""
        for channel in [channel for channel, script in self.scripts.items() if self.is_running(script)]:
            self.signals.listen(channel)

    def running_function(self, names: Iterable[str]) -> tuple[str, int] | None:
        """Return which of these functions runs at another node, and for how many ms, or None."""
        self.catch_up()
        began_ms = {script.name_crc: script.began_ms for script in self.scripts.values()
                    if self.is_running(script)}
        for name in names if began_ms else ():
            if (checksum := crc32(name.encode())) in began_ms:
                return name, self.shell.peers.now_ms - began_ms[checksum]
        return None

    # -- BUSY ---------------------------------------------------------------------------------

    def update(self) -> None:
        """Send all commands through `refusal` for as long as it may have one."""
        is_blocked = any(self.blocking())
        if is_blocked != self.node.has_busy_database:
            self.node.has_busy_database = is_blocked
            self.node.follow_pause()

    def blocking(self) -> Iterable[RemoteScript]:
        keyspaces = self.node.keyspaces
        return (script for script in self.scripts.values()
                if State.OVERDUE in script.state and self.is_running(script)
                and script.database < len(keyspaces) and is_whole(keyspaces[script.database].database))

    def refusal(self, client: Any, row: Any) -> CommandError | None:
        """Return the error for a command that one Redis would refuse now, or None. A client can still
        connect, and the node can still be looked at."""
        is_standalone = self.node.config.get("cluster-standalone")
        if "allow_busy" in row.flags or not (
                row.first_key or row.movable_keys or row.is_write or row.route in (Route.SCAN, Route.EXEC)
                or (is_standalone and row.name == "ping")):
            return None
        self.catch_up()
        for script in self.blocking():
            if is_standalone or script.database == client.db:
                return CommandError(BUSY % killer_of(script.state))
        return None

    # -- SCRIPT KILL and FUNCTION KILL --------------------------------------------------------

    def kill(self, client: Any, killer: str) -> Generator[int, None, None]:
        """End a script of another node, once it is overdue. Raises CommandError."""
        self.catch_up()
        if not any(map(self.is_running, self.scripts.values())):
            if self.was_just_killed(client, killer):
                return
            yield 2 * ANNOUNCED_AFTER_MS       # one may have begun a moment ago
        running = {channel: script for channel, script in self.scripts.items() if self.is_running(script)}
        while running := {channel: script for channel, script in running.items() if self.is_running(script)}:
            overdue = [(channel, script) for channel, script in running.items()
                       if State.OVERDUE in script.state]
            for channel, script in overdue:
                if killer_of(script.state) == killer:
                    return (yield from self.kill_at(channel, script))
            if overdue:
                raise CommandError(BUSY % killer_of(overdue[0][1].state))
            yield KILL_LOOK_MS
        raise CommandError(NOT_BUSY)

    def kill_at(self, channel: Channel, script: RemoteScript) -> Generator[int, None, None]:
        channel.send(Kind.KILL, script.number)
        while self.is_running(script):
            yield KILL_LOOK_MS
        if State.KILLED not in script.state:
            raise CommandError(NOT_BUSY if State.ENDED in script.state else UNANSWERED)
        self.killed_ms.clear()

    def note_kill(self, state: State) -> None:
        self.killed_ms[killer_of(state)] = self.shell.peers.now_ms

    def was_just_killed(self, client: Any, killer: str) -> bool:
        """A cluster client sends the command to all masters, and some take any error for a failure. So
        each other node confirms a kill once."""
        killed_ms = self.killed_ms.pop(killer, None)
        if killed_ms is None or self.shell.peers.now_ms >= killed_ms + KILL_SHARED_MS:
            return False
        return bool(self.node.others.is_cluster_client(client))
