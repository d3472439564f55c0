"""The clients of one node that wait for the same keys, registered once at the coordinator of each key.

Idle workers repeat one command for ever, such as BRPOP on fifty queues with a time-out of two seconds. So the
registration belongs to the group, and clients join and leave without a message. A notification goes to the
client that has waited longest. When that client has acted on it, the group registers for the key again, and
is notified again if something is left. The consumers of one consumer group share a WaitGroup, too. An XREAD
has ids of its own, so its group belongs to its connection.

**Between two commands** a group stays registered for a moment. It leaves only the keys that notify it, so the
next command registers only for those, and for keys that are new.

**Order between nodes.** A coordinator serves the group whose first client has waited longest, and is not told
when that client times out. So a notification says since when the next group waits. If that is earlier, the
group corrects its registration instead of popping.

**Skipping the first pop.** After EMPTY_POPS commands have found nothing, the next ones join without trying
the keys. If a write has just come, its notification is on the way, so only commands that can wait for
it do this. The count begins again when a notification is in vain, at each notification if there
are several keys, and when the live members change, so that a node which has lost its quorum says so.
"""

from collections import OrderedDict
from collections.abc import Hashable, Iterable
from itertools import islice
from typing import Any

from cluster.timing import timers
from resp_kv.routing.blocking.arguments import READING
from resp_kv.routing.blocking.key_filter import Versions
from resp_kv.routing.blocking.key_queues import LEAVE, REGISTER, RENEW, SERVED, SPARE_MAX
from resp_kv.routing.blocking.waiter import BlockedClient

EMPTY_POPS = 3
DISTANT_CONSUMERS = 2                # look after each that is served, so that their number doubles each round


class WaitGroup:
    """`blocked` is the node's BlockedClients, which finds the group by `signature` and by `number`."""

    def __init__(self, blocked: Any, signature: Hashable, number: int, first: BlockedClient) -> None:
        self.blocked, self.signature, self.number = blocked, signature, number
        self.turn, self.level = first.turn, first.client.pipeline.write_level
        self.keys: dict[bytes, None] = {}
        self.is_reader = first.command.name in READING
        self.clients: OrderedDict[BlockedClient, None] = OrderedDict()     # the longest waiting first
        self.registered: dict[bytes, tuple[int, int]] = {}         # stored key -> (member, since_ms told)
        self.seen: Versions = {}         # the versions at which the keys had nothing
        self.notified: Versions = {}     # notifications that no client has been given yet
        self.empty_pops = self.renew_ms = 0

    def may_skip_pop(self, timeout_ms: int) -> bool:
        first = next(iter(self.clients), None)
        is_quiet = not self.notified and (first is None or not first.is_busy)
        return is_quiet and self.empty_pops >= EMPTY_POPS and not self.is_reader and (
            not 0 < timeout_ms < self.blocked.env.timers.anywhere(timers.NOTIFICATION))

    # -- clients ------------------------------------------------------------------------------

    def add(self, client: BlockedClient, seen: Versions) -> None:
        """A reader registers again where it has seen less than the one before, which had other ids."""
        client.group, client.since_ms = self, self.blocked.node.now_ms
        self.clients[client] = None
        self.empty_pops += 1
        if len(self.clients) > 1:
            self.dispatch()
            return
        self.keys = dict.fromkeys(client.keys)
        if dropped := [key for key in self.seen if key not in self.keys]:
            self.seen = {key: hlc for key, hlc in self.seen.items() if key in self.keys}
            self.leave(dropped, [])
        self.resume([key for key in self.keys if key not in self.registered
                     or (self.is_reader and seen.get(key, 0) < self.seen[key])], seen)

    def resume(self, keys: Iterable[bytes], seen: Versions, status: int = REGISTER) -> None:
        """Register for `keys` again. A key in `seen` notifies when it is newer, any other if it exists."""
        for key in keys:
            if self.clients and key in self.keys:
                self.seen[key] = seen.get(key, 0)
                self.register(key, status)
            else:                        # the previous key had something, and the last client was served
                self.leave([key], [])
        if self.notified:
            self.dispatch()

    def found_nothing(self, notified: Versions, seen: Versions) -> None:
        """A client waits again after a notification. Its key may have another type by now."""
        self.empty_pops = 0
        self.resume(notified, seen)

    def remove(self, client: BlockedClient, served: list[bytes]) -> None:
        """Pass on the notifications of a client that leaves. It has popped from one of `served`, if any."""
        del self.clients[client]
        if self.clients and self.is_reader:
            self.pass_on(client)
        elif self.clients:
            self.resume(client.notified, {})
        elif client.client.closing:
            self.close(served)
        else:
            self.blocked.linger(self)    # a worker is back in a moment
            notified, self.notified = client.notified | self.notified, {}
            self.leave(notified, served)

    def pass_on(self, consumer: BlockedClient) -> None:
        """Let the next consumer look for itself. No version would show that a flush has removed its group."""
        me = self.blocked.coordinator.roster.me
        for key in list(consumer.notified) or (islice(self.keys, 1) if consumer.answer is not None else []):
            for _ in range(min(len(self.clients), DISTANT_CONSUMERS) if self.is_distant(key) else 1):
                self.blocked.notify(me, self.number, key, consumer.notified.get(key, 0))

    def first_idle(self) -> BlockedClient | None:
        return next((client for client in self.clients if not client.is_busy), None)

    # -- coordinators -------------------------------------------------------------------------

    def notify(self, key: bytes, newest_hlc: int, next_since_ms: int, spare: int) -> None:
        """A key has changed. The next group in its queue waits since `next_since_ms`; 0 if there is none."""
        if key not in self.registered:
            return
        if len(self.keys) > 1:           # a new command has to find the first of them that has something
            self.empty_pops = 0
        first = self.first_idle()
        if not self.clients:
            self.leave([key], [])
        elif first and 0 < next_since_ms < first.since_ms and self.registered[key][1] < first.since_ms:
            self.resume([key], {})
        else:
            self.notified[key] = newest_hlc
            self.dispatch()
            if spare and self.is_distant(key):
                self.offer_spare(key, newest_hlc, spare)

    def offer_spare(self, key: bytes, newest_hlc: int, spare: int) -> None:
        """Let so many clients pop beside the first. Those that are popping already count among them."""
        for client in list(islice(self.clients, 1 + min(spare, SPARE_MAX))):
            if not (client.is_busy or client.is_gone) and client.answer is None:
                client.notify({key: newest_hlc})

    def is_distant(self, key: bytes) -> bool:
        roster = self.blocked.coordinator.roster
        return bool(roster.distance_at(roster.plan_for(key), self.level))

    def dispatch(self) -> None:
        while self.notified and (client := self.first_idle()):
            keys = list(self.notified)[:None if self.is_reader else 1]
            client.notify({key: self.notified.pop(key) for key in keys})

    def register(self, key: bytes, status: int) -> None:
        member, before = self.blocked.coordinator_of(key, self.level), self.registered.get(key, (-1, 0))[0]
        since_ms = (self.first_idle() or next(iter(self.clients))).since_ms
        self.registered[key] = member, since_ms
        if before != member:
            self.blocked.send(before, LEAVE, self, key)
        self.blocked.send(member, status, self, key, self.seen[key], since_ms)

    def renew(self) -> None:
        """Register again, in case a coordinator has changed or a message was lost. The versions seen are not
        trusted: elements that repair brings need not make a key newer."""
        if not self.clients:
            self.close([])
            return
        if not self.is_reader:
            self.resume(self.keys, {}, RENEW)
            return
        self.resume(self.keys, self.seen)
        if reader := self.first_idle():
            reader.notify({})

    def close(self, served: list[bytes]) -> None:
        self.leave(list(self.registered), served)

    def leave(self, keys: Iterable[bytes], served: list[bytes]) -> None:
        """Leave the queues of these keys. The group ends when it has neither a queue nor a client."""
        members = {key: self.registered.pop(key)[0] for key in keys if key in self.registered}
        if not (self.registered or self.clients):
            self.blocked.forget(self)
        for key, member in members.items():
            self.blocked.send(member, SERVED if served == [key] else LEAVE, self, key)
