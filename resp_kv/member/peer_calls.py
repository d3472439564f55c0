"""Calls from one node to the others, for state that Redis keeps per server: clients, code and subscriptions.

A call and its answer are `B` frames of CALL_KIND (relay.py). The key is "?" or "!" and the number of the
call; number 0 wants no answer. The body of a call is one RESP command, that of an answer its reply:

    PING                        a barrier: the callee has handled all that the caller has sent before
    CLIENT LIST, KILL, ...      CLIENT_COMMANDS, for the clients of the callee
    CONFIG SET ...              refused unless all of its directives are shared ones

Other protocols register calls of their own (protocol.py). Any other call is answered with an error.

The caller waits for a time-out. A member that has let that pass is still called, but not waited for until it
answers again, so a frozen node delays commands once.
"""

from collections.abc import Callable, Generator, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from cluster.bus.wire import BadFrame, frame_of
from cluster.timing import timers
from resp_kv.commands.other_nodes import is_shared
from resp_kv.commands.portions import UNTIL_WOKEN
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.member.protocol import CallHandler, MessageHandler, PeerProtocol
from resp_kv.messages.channels import CALL_KIND
from resp_kv.resp.encoding import decoded_commands, encoded_commands, encoded_reply, is_reply

CLIENT_COMMANDS = frozenset(f"client|{name}" for name in ("list", "kill", "pause", "unpause", "unblock"))
CLIENT_IDS_A_MEMBER = 10**12
PING, PING_REPLY = encoded_commands([[b"PING"]]), b":1\r\n"
ABSTAINS = -1                        # the answer of a member that must not count for a majority
ABSTAINS_REPLY = b":%d\r\n" % ABSTAINS

Replies = dict[int, bytes]           # member -> encoded reply


@dataclass(slots=True)
class Call:
    then: Callable[[], None]
    awaited: set[int] = field(default_factory=set)
    replies: Replies = field(default_factory=dict)
    timer: Any = None
    enough: int | None = None        # so many votes end it, without waiting for the others
    end_ms: int = 0                  # of its time-out
    is_barrier: bool = False         # it holds back the confirmations of subscriptions

    def has_enough(self) -> bool:
        return self.enough is not None and self.enough <= sum(
            [reply != ABSTAINS_REPLY for reply in self.replies.values()])


@dataclass(slots=True)
class PeerClient:
    """The client that a handler sees when it runs for another node."""

    node: Any
    is_peer = True


class PeerCalls(PeerProtocol):
    """`is_alive(member)` says whether a member is worth waiting for."""

    def __init__(self, node: Any, relay: Any, is_alive: Callable[[int], bool],
                 lengths: timers.Timers) -> None:
        self.node, self.relay, self.is_alive = node, relay, is_alive
        self.lengths = lengths
        self.handlers: dict[bytes, CallHandler] = {}
        self.pending: dict[int, Call] = {}
        self.number = node.now_ms << 16          # answers to the last run's calls may still arrive
        self.overdue: set[int] = set()
        self.unanswered: set[int] = set()              # members to which an answer could not be sent
        self.barriers: list[Any] = []                  # that wait for the end of this batch of commands

    def messages(self) -> Mapping[int, MessageHandler]:
        return {CALL_KIND: self.receive}

    # -- the caller ---------------------------------------------------------------------------

    @property
    def timeout_ms(self) -> int:
        return self.lengths.anywhere(timers.PEER_CALL)

    def call(self, client: Any, args: list[bytes], members: Iterable[int] | None = None,
             timeout_ms: int = 0) -> Generator[int, None, Replies]:
        """Call the members, or all others, and pause the client's command until they have answered. Inside a
        transaction nothing can pause, so no reply is returned."""
        call = Call(partial(self.node.traffic.woken.append, client))
        self.send(call, args, self.relay.others if members is None else members,
                  max(timeout_ms, self.timeout_ms) if client.may_wait else 0)
        while call.awaited:
            yield UNTIL_WOKEN
        return call.replies

    def send(self, call: Call, args: list[bytes], members: Iterable[int], timeout_ms: int) -> None:
        """`call.then` is called when the members have answered, unless `call.awaited` is empty at once."""
        self.number += 1
        frame = frame_of("B", b"?%d" % self.number, encoded_commands([args]), flags=CALL_KIND)
        for member in members:
            is_sent = self.relay.send(member, frame)
            if is_sent and timeout_ms and self.is_alive(member) and member not in self.overdue:
                call.awaited.add(member)
        if call.awaited:
            self.pending[self.number] = call
            call.end_ms = self.node.monotonic_ms + timeout_ms
            call.timer = self.node.host.call_later(timeout_ms, partial(self.time_out, self.number))

    def send_for_majority(self, call: Call, args: list[bytes], members: Iterable[int], *,
                          abstains: bool = False) -> None:
        """`send` a call that ends once those who have voted are a majority, with this node unless it
        `abstains`. Any answer but ABSTAINS is a vote. It waits as long as a write does."""
        call.enough = (len(self.relay.local.counted_others()) + 1) // 2 + abstains
        self.send(call, args, members, max(self.node.config.get("write-request-timeout"), self.timeout_ms))

    def notify(self, member: int, args: list[bytes]) -> bool:
        """Make a call that wants no answer. Return False if no connection takes it."""
        return bool(self.relay.send_one(member, CALL_KIND, b"?0", encoded_commands([args])))

    def hold_replies(self, client: Any) -> None:
        """Hold back the reply to the client's command, and all later ones, until the other nodes have handled
        what this one has sent them. The client's next commands run meanwhile."""
        self.barriers.append(client.hold_replies())

    def send_barrier(self) -> None:
        """At the end of a batch of commands: one call serves all replies that it has held back."""
        if not self.barriers:
            return
        barriers, self.barriers = self.barriers, []
        self.relay.counts.tell_changes()
        call = Call(partial(release, barriers), is_barrier=True)
        self.send(call, [b"PING"], self.relay.others, self.timeout_ms)
        if not call.awaited:
            call.then()

    def patience_ms(self, member: int) -> int:
        """Return for how long from now every barrier waits for a member that does not answer."""
        if member in self.overdue or not self.is_alive(member) or member not in self.relay.others:
            return 0
        for call in self.pending.values():
            if member in call.awaited:
                return int(min(max(call.end_ms - self.node.monotonic_ms, 0), timers.PEER_CALL.near_ms))
        return timers.PEER_CALL.near_ms

    def when_handled(self, members: Iterable[int], timeout_ms: int, then: Callable[[], None]) -> None:
        """Call `then` when the members have handled what this node has sent them, or after a time-out."""
        call = Call(then)
        self.send(call, [b"PING"], members, timeout_ms)
        if not call.awaited:
            call.then()

    def time_out(self, number: int) -> None:
        """The silent members are called once more, since only their answer may have been lost."""
        if call := self.pending.get(number):
            self.overdue |= call.awaited
            self.send(Call(call.then), [b"PING"], sorted(call.awaited), 0)
            self.end(number)

    def answered(self, member: int, number: int, reply: bytes | None) -> None:
        self.overdue.discard(member)
        call = self.pending.get(number)
        if call is not None and member in call.awaited:
            call.awaited.remove(member)
            if reply is not None:
                call.replies[member] = reply
            if not call.awaited or call.has_enough():
                self.end(number)

    def on_connected(self, member: int) -> None:
        """An answer to no call tells a member that this node answers again."""
        self.overdue.discard(member)
        if member in self.unanswered and self.relay.send_one(member, CALL_KIND, b"!0", PING_REPLY):
            self.unanswered.remove(member)

    def on_link_lost(self, member: int) -> None:
        """The answer that a member is overdue with ends with either connection, and will never come. A
        barrier goes on waiting while the subscriptions before it may still be on their way."""
        self.overdue.discard(member)
        for number, call in list(self.pending.items()):
            if not (call.is_barrier and self.relay.local.is_connected(member)):
                self.answered(member, number, None)

    def on_disconnected(self, member: int) -> None:
        for number in [number for number, call in self.pending.items() if call.is_barrier]:
            self.answered(member, number, None)

    def end(self, number: int) -> None:
        call = self.pending.pop(number)
        call.awaited.clear()
        call.timer.cancel()
        call.then()

    def member_of(self, client_id: int) -> int | None:
        """Return the other member that has given out a client id, if any."""
        member = client_id // CLIENT_IDS_A_MEMBER - 1
        return member if member in self.relay.others else None

    # -- the callee ---------------------------------------------------------------------------

    def receive(self, member: int, key: bytes, body: bytes) -> None:
        """Raises BadFrame."""
        try:
            if key.startswith(b"!") and is_reply(body):
                self.answered(member, int(key[1:]), body)
            elif body == PING:
                self.send_reply(member, int(key.removeprefix(b"?")), PING_REPLY)
            else:
                [args], _ = decoded_commands(body)
                self.run(member, args, partial(self.answer, member, int(key.removeprefix(b"?"))))
        except (ValueError, ProtocolError) as error:
            raise BadFrame(f"a damaged call: {error}") from None

    def answer(self, member: int, number: int, value: Any) -> None:
        if number:
            self.send_reply(member, number, encoded_reply(value, False))

    def send_reply(self, member: int, number: int, reply: bytes) -> None:
        if not self.relay.send(member, frame_of("B", b"!%d" % number, reply, flags=CALL_KIND)):
            self.unanswered.add(member)

    def run(self, member: int, args: list[bytes], answer: Callable[[Any], None]) -> None:
        match args:
            case [name, *words] if name in self.handlers:
                answer(self.handlers[name](member, words))
            case [_, _, *_] if (command := row_of(args)) is not None and self.may_run(command, args):
                self.step(command.handler(PeerClient(self.node), args), answer)
            case _:
                answer(refusal())

    def may_run(self, command: Any, args: list[bytes]) -> bool:
        if command.name == "config|set":
            return all(is_shared(name) for name in args[2::2])
        return bool(command.arity_fits(len(args)) and command.name in CLIENT_COMMANDS)

    def step(self, steps: Generator[Any, None, Any], answer: Callable[[Any], None]) -> None:
        """Run a handler up to its next pause."""
        try:
            next(steps)
        except StopIteration as stop:
            answer(stop.value)
        except CommandError as error:
            answer(error)
        else:
            self.node.host.call_later(0, partial(self.step, steps, answer))


def refusal() -> CommandError:
    return CommandError("ERR this command is not run for another node")


def release(barriers: list[Any]) -> None:
    for barrier in barriers:
        barrier.release()
