"""Calls from one node to the others, for state that Redis keeps per server: clients, code and subscriptions.

A call and its answer are `B` frames of CALL_KIND (relay.py). The key is "?" or "!" and the number of the
call; number 0 wants no answer. The body of a call is one RESP command, that of an answer its reply:

    PING                        a barrier: the callee has handled all that the caller has sent before
    CLIENT LIST, KILL, ...      CLIENT_COMMANDS, for the clients of the callee
    USERS ...                   shell/users/shared.py; refused unless the callee has cluster-standalone
    CONFIG SET ...              refused unless all of its directives are shared ones
    REDIRECT id                 :1 if that client exists. The caller will send invalidations for it
    INVALIDATE id key ...       pass an invalidation to that client; without keys, of all keys
    GONE id                     the answer to INVALIDATE if the client has left
    TLS-PORT node-id port       where the caller speaks TLS with clients. Releases before 0.5.0 ignore it

The caller waits for TIMEOUT_MS. A member that has let that pass is still called, but not waited for until it
answers again, so a frozen node delays commands once.
"""

from collections.abc import Callable, Generator, Iterable
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from cluster.bus.wire import BadFrame
from resp_kv.commands.other_nodes import is_shared
from resp_kv.commands.portions import UNTIL_WOKEN
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.messages.channels import CALL_KIND
from resp_kv.resp.encoding import decoded_commands, encoded_commands, encoded_reply, is_reply

TIMEOUT_MS = 1000
CLIENT_COMMANDS = frozenset(f"client|{name}" for name in ("list", "kill", "pause", "unpause", "unblock"))
CLIENT_IDS_A_MEMBER = 10**12

Replies = dict[int, bytes]           # member -> encoded reply


@dataclass(slots=True)
class Call:
    then: Callable[[], None]
    awaited: set[int] = field(default_factory=set)
    replies: Replies = field(default_factory=dict)
    timer: Any = None


@dataclass(slots=True)
class PeerClient:
    """The client that a handler sees when it runs for another node."""

    node: Any
    is_peer = True


class PeerCalls:
    """`is_alive(member)` says whether a member is worth waiting for."""

    def __init__(self, node: Any, relay: Any, is_alive: Callable[[int], bool]) -> None:
        self.node, self.relay, self.is_alive = node, relay, is_alive
        self.tracking = node.observers.tracking
        self.calls: dict[int, Call] = {}
        self.number = node.now_ms << 16          # answers to the last run's calls may still arrive
        self.overdue: set[int] = set()
        self.listeners: dict[int, set[int]] = {}       # member -> clients here that it sends invalidations to
        self.unsent: set[int] = set()                  # clients elsewhere that have missed an invalidation
        self.barriers: list[Any] = []                  # that wait for the end of this batch of commands
        self.tls_ports: dict[str, int] = {}            # by node id, that of this node included
        self.tls_port = 0
        relay.calls, self.tracking.forward = self, self.invalidate

    # -- the caller ---------------------------------------------------------------------------

    def call(self, client: Any, args: list[bytes], members: Iterable[int] | None = None,
             timeout_ms: int = TIMEOUT_MS) -> Generator[int, None, Replies]:
        """Call the members, or all others, and pause the client's command until they have answered. Inside a
        transaction nothing can pause, so no reply is returned."""
        call = Call(partial(self.node.traffic.woken.append, client))
        self.send(call, args, self.relay.others if members is None else members,
                  max(timeout_ms, TIMEOUT_MS) if client.may_wait else 0)
        while call.awaited:
            yield UNTIL_WOKEN
        return call.replies

    def send(self, call: Call, args: list[bytes], members: Iterable[int], timeout_ms: int) -> None:
        """`call.then` is called when the members have answered, unless `call.awaited` is empty at once."""
        self.number += 1
        body = encoded_commands([args])
        for member in members:
            is_sent = self.relay.send_one(member, CALL_KIND, b"?%d" % self.number, body)
            if is_sent and timeout_ms and self.is_alive(member) and member not in self.overdue:
                call.awaited.add(member)
        if call.awaited:
            self.calls[self.number] = call
            call.timer = self.node.host.call_later(timeout_ms, partial(self.time_out, self.number))

    def hold_replies(self, client: Any) -> None:
        """Hold back the reply to the client's command, and all later ones, until the other nodes have handled
        what this one has sent them. The client's next commands run meanwhile."""
        self.barriers.append(client.hold_replies())

    def send_barrier(self) -> None:
        """At the end of a batch of commands: one call serves all replies that it has held back."""
        if not self.barriers:
            return
        barriers, self.barriers = self.barriers, []
        self.relay.tell_changes()
        self.when_handled(self.relay.others, TIMEOUT_MS, partial(release, barriers))

    def when_handled(self, members: Iterable[int], timeout_ms: int, then: Callable[[], None]) -> None:
        """Call `then` when the members have handled what this node has sent them, or after a time-out."""
        call = Call(then)
        self.send(call, [b"PING"], members, timeout_ms)
        if not call.awaited:
            call.then()

    def time_out(self, number: int) -> None:
        if number in self.calls:
            self.overdue |= self.calls[number].awaited
            self.end(number)

    def answered(self, member: int, number: int, reply: bytes | None) -> None:
        self.overdue.discard(member)
        call = self.calls.get(number)
        if call is not None and member in call.awaited:
            call.awaited.remove(member)
            if reply is not None:
                call.replies[member] = reply
            if not call.awaited:
                self.end(number)

    def end(self, number: int) -> None:
        call = self.calls.pop(number)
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
            else:
                [args], _ = decoded_commands(body)
                self.run(member, args, partial(self.answer, member, int(key.removeprefix(b"?"))))
        except (ValueError, ProtocolError) as error:
            raise BadFrame(f"a damaged call: {error}") from None

    def answer(self, member: int, number: int, value: Any) -> None:
        if number:
            self.relay.send_one(member, CALL_KIND, b"!%d" % number, encoded_reply(value, False))

    def run(self, member: int, args: list[bytes], answer: Callable[[Any], None]) -> None:
        match args:
            case [b"PING"]:
                answer(1)
            case [b"REDIRECT", word]:
                known = self.listeners.get(member, set()) | {int(word)}
                self.listeners[member] = known & self.node.clients.keys()
                answer(int(int(word) in self.node.clients))
            case [b"INVALIDATE", word, *keys]:
                if not self.tracking.redirect(int(word), keys or None):
                    self.notify(member, [b"GONE", word])
            case [b"GONE", word]:
                self.tracking.redirect_gone(int(word))
            case [b"TLS-PORT", node_id, port] if 0 < int(port) < 1 << 16:
                self.tls_ports[node_id.decode()] = int(port)
            case [b"USERS", *words] if self.node.shared_users is not None:
                answer(self.node.shared_users.receive(member, words))
            case [_, _, *_] if (command := row_of(args)) is not None and self.may_run(command, args):
                self.step(command.handler(PeerClient(self.node), args), answer)
            case _:
                answer(CommandError("ERR this command is not run for another node"))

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

    # -- TLS ports, for the tools -------------------------------------------------------------

    def tell_tls_port(self, member: int) -> None:
        if self.tls_port:
            self.notify(member, [b"TLS-PORT", self.node.node_id.encode(), b"%d" % self.tls_port])

    # -- tracking with REDIRECT to a client of another node -----------------------------------

    def notify(self, member: int, args: list[bytes]) -> bool:
        return bool(self.relay.send_one(member, CALL_KIND, b"?0", encoded_commands([args])))

    def invalidate(self, client_id: int, keys: Iterable[bytes] | None) -> bool:
        """Forward an invalidation. Return False if the id is not that of another member's client."""
        member = self.member_of(client_id)
        if member is not None and not self.notify(member, [b"INVALIDATE", b"%d" % client_id, *(keys or ())]):
            self.unsent.add(client_id)
        return member is not None

    def tick(self) -> None:
        """Invalidate all keys for the clients that have missed an invalidation."""
        unsent, self.unsent = self.unsent, set()
        for client_id in unsent:
            self.invalidate(client_id, None)

    def member_lost(self, member: int) -> None:
        """A member's connection has ended, and answers and invalidations may be lost with it."""
        for number in list(self.calls):
            self.answered(member, number, None)
        for client_id in self.listeners.get(member, ()):
            self.tracking.redirect(client_id, None)


def release(barriers: list[Any]) -> None:
    for barrier in barriers:
        barrier.release()
