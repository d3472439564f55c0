"""A node registers what its tracking clients read, so that it is told of no other changes (registry.py).

A partition is registered at its replicas before the first tracked read, and a BCAST prefix at all nodes.
Reads wait until the registration is *open*: all have confirmed it, or have been waited for long enough. A
member that confirms later says when it last withheld a change. If a client may have read before that, all
keys count as changed. So the length of the wait decides nothing about safety.

Each frame has all that this node wants. It is sent again with each connection and document, which registers a
partition at its new replicas.
"""

from collections.abc import Generator, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from cluster.placement.databases import is_whole
from cluster.placement.document import Document
from cluster.placement.keys import KEY_BYTES_MAX, PREFIX_BYTES, stored_key
from cluster.timing import timers
from resp_kv.commands.portions import UNTIL_WOKEN
from resp_kv.member.interest.partitions import are_confirmed, partitions_changed, partitions_read
from resp_kv.member.interest.registry import decoded, encoded
from resp_kv.member.interest.scopes import Commands, Scope, Scopes, numbers_in
from resp_kv.member.protocol import MessageHandler, PeerProtocol
from resp_kv.messages.channels import CACHED_KIND, REGISTER_KIND, REGISTERED_KIND
from resp_kv.messages.prefixes import Prefixes
from resp_kv.shrinking import shrink

REVIEW_MS = 5000                   # a registration ends when nobody has needed it for one or two of these
PREFIXES_MAX = 1000                # in a frame; a node with more asks for all keys


@dataclass(slots=True)
class Registration:
    serial: int                                # of the first frames that have it
    unconfirmed: set[int]
    awaited: set[int]
    opened_ms: int                             # from when on clients may have read, once nobody is awaited
    began_hlc: dict[int, int]                  # member -> its clock when it confirmed in time
    waiting: dict[Any, None] = field(default_factory=dict)         # clients


class Registrations(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local: Any) -> None:
        self.local = local
        self.node = local.node
        self.env = local.env
        self.roster = local.coordinator.roster
        self.clock = local.coordinator.clock
        self.tracking = self.node.observers.tracking
        self.scopes = Scopes(self.node, self.roster)
        self.entries: dict[Scope, Registration] = {}
        self.unconfirmed: dict[Scope, Registration] = {}           # those that some member has yet to confirm
        self.partitions = 0                                        # the keys of `entries`, by their type
        self.prefixes = Prefixes()
        self.closed_count = 0                          # of the entries that are not open yet
        self.used = 0                                  # partitions, since the last review
        self.serial: int = self.node.now_ms << 16      # of the next frames; answers to the last run may come
        self.untold: set[int] = set()                  # members
        self.unanswered: dict[int, int] = {}           # member -> the serial of the last frame to it
        self.overdue: set[int] = set()                 # members that are not waited for until they answer
        self.stopped: list[Any] = []                   # clients that have begun to wait in this turn
        self.was_tracked = False
        self.epoch = 0
        self.review_ms = 0
        self.flushed_ms = 0
        self.are_confirmed = partial(are_confirmed, self)
        self.node.observers.registrations = self

    def messages(self) -> Mapping[int, MessageHandler]:
        return {REGISTERED_KIND: self.heard}

    def covers(self, stored: bytes) -> bool:
        """Return whether clients of this node may have to hear of a change of this key."""
        return self.roster.plan_for(stored).partition in self.entries or (
            bool(self.prefixes.of(stored, PREFIX_BYTES)))

    def covers_all(self, changes: list[Any]) -> bool:
        """Return whether their partitions alone show that of all these changes."""
        partitions = partitions_changed(changes, len(self.roster.plans))
        return b"" in self.entries or partitions & self.partitions == partitions

    def began_hlc(self, stored: bytes, member: int) -> int:
        """Return a member's clock at a moment when no client here tracked a key yet, or 0."""
        scopes = [self.roster.plan_for(stored).partition, *self.prefixes.of(stored, PREFIX_BYTES)]
        return min([self.entries[one].began_hlc.get(member, 0) for one in scopes if one in self.entries],
                   default=0)

    # -- clients ------------------------------------------------------------------------------

    def must_wait(self, client: Any, commands: Commands) -> bool:
        """Register what a tracking client is about to read. If it has to wait for that, it will be woken."""
        tracker = self.tracking.trackers[client]
        if tracker.broadcast:
            closed = self.require(self.scopes.of_broadcast(tracker)) if self.closed_count else []
        else:
            closed = self.require_reads(tracker, commands) if tracker.remembers else []
        if closed and client not in closed[0].waiting:
            closed[0].waiting[client] = None
            if not self.stopped:
                self.node.host.call_later(0, self.look_ahead)
            self.stopped.append(client)
        elif self.untold and not self.stopped:
            self.tell()
        return bool(closed)

    def wait(self, client: Any, commands: Commands) -> Generator[int, None, None]:
        """The same for a command that can pause."""
        while client.tracked and self.must_wait(client, commands):
            yield UNTIL_WOKEN

    def add_tracker(self, tracker: Any) -> None:
        if tracker.broadcast:
            self.require(self.scopes.of_broadcast(tracker))
        if not self.was_tracked:
            self.was_tracked = True
            self.untold.update(self.local.others())
        self.tell()

    def note_selected(self, client: Any, database: int, keys: list[bytes]) -> None:
        """A script has read keys of another physical database, which its command did not show. They count as
        changed at once, unless an earlier script has read there, since later ones register that first."""
        tracker = self.tracking.trackers.get(client)
        if client not in self.tracking.scripts.began:
            return
        for key in keys:
            bit = 1 << self.roster.plan_for(stored_key(database, key[:KEY_BYTES_MAX])).partition
            if not tracker.foreseen & bit:
                tracker.selected |= bit
                if is_whole(database):
                    tracker.whole_partitions |= bit
                self.tracking.invalidate(client, tracker, [key])

    def look_ahead(self) -> None:
        """Register the rest of each pipeline too, which would otherwise wait once for each partition."""
        stopped, self.stopped = self.stopped, []
        for client in stopped:
            if (tracker := self.tracking.trackers.get(client)) is not None and not tracker.broadcast:
                self.require_reads(tracker, self.scopes.commands_ahead(client))
        self.tell()

    def require_reads(self, tracker: Any, commands: Commands) -> list[Registration]:
        partitions = partitions_read(tracker, self.node.keyspaces, commands, len(self.roster.plans))
        self.used |= partitions
        return self.require(numbers_in(partitions))

    def require(self, scopes: Iterable[Scope]) -> list[Registration]:
        """Register these, and return the registrations that are not open yet."""
        closed = []
        for scope in scopes:
            registration = self.entries.get(scope) or self.begin(scope)
            if registration.awaited:
                closed.append(registration)
        return closed

    # -- the start and the end of a registration ----------------------------------------------

    def begin(self, scope: Scope) -> Registration:
        members = self.members_for(scope)
        awaited = set(filter(self.roster.is_alive, members)) - self.overdue
        registration = self.entries[scope] = Registration(
            self.serial, set(members), awaited, self.env.steady_ms(), {self.roster.me: self.clock.last})
        if isinstance(scope, int):
            self.partitions |= 1 << scope
        else:
            self.prefixes.add(scope)
        self.closed_count += bool(awaited)
        if members:
            self.unconfirmed[scope] = registration
            self.untold.update(members)
            self.node.host.call_later(self.env.timers.among(timers.REGISTRATION, members),
                                      partial(self.time_out, registration))
        return registration

    def members_for(self, scope: Scope) -> list[int]:
        members = self.roster.plans[scope].replicas if isinstance(scope, int) else self.local.others()
        return [member for member in members if member != self.roster.me]

    def tick(self) -> None:
        self.was_tracked = bool(self.tracking.trackers)
        if self.entries and (not self.was_tracked or self.env.monotonic_ms >= self.review_ms):
            self.review()
        self.tell()

    def review(self) -> None:
        self.review_ms = self.env.monotonic_ms + REVIEW_MS
        needed = self.scopes.needed().union(numbers_in(self.used)) if self.was_tracked else ()
        self.used = 0
        self.node.observers.departures.registered.clear()
        for scope, registration in list(self.entries.items()):
            if not (scope in needed or registration.awaited):
                del self.entries[scope]
                self.unconfirmed.pop(scope, None)
                self.untold.update(self.members_for(scope))
        self.partitions = sum([1 << scope for scope in self.entries if isinstance(scope, int)])
        self.prefixes = Prefixes([scope for scope in self.entries if isinstance(scope, bytes)])
        shrink(self.entries)
        shrink(self.unconfirmed)

    # -- other members ------------------------------------------------------------------------

    def tell(self) -> None:
        if not self.untold:
            return
        untold, self.untold = self.untold, set()
        serial = self.serial
        self.serial += 1
        prefixes = self.prefixes if len(self.prefixes) <= PREFIXES_MAX else (b"",)
        for member in sorted(untold):
            self.unanswered[member] = serial
            body = encoded([serial, self.epoch, self.partitions, self.unconfirmed_by(member)], prefixes)
            if not self.local.relay.send_one(member, REGISTER_KIND, b"", body):
                self.stop_awaiting(member)
                if self.local.is_connected(member):
                    self.untold.add(member)

    def unconfirmed_by(self, member: int) -> int:
        partitions = 0
        for scope, registration in self.unconfirmed.items():
            if member in registration.unconfirmed:
                partitions |= 1 << scope if isinstance(scope, int) else ~0
        return partitions

    def heard(self, member: int, _key: bytes, body: bytes) -> None:
        (serial, hlc, withheld_ago_ms, deadline_ms), _ = decoded(body)
        if serial > self.unanswered.get(member, -1):
            return
        if serial == self.unanswered[member]:
            del self.unanswered[member]
        self.overdue.discard(member)
        self.node.observers.caching.note_unvoted(deadline_ms)
        for scope, registration in list(self.unconfirmed.items()):
            if member in registration.unconfirmed and registration.serial <= serial:
                registration.unconfirmed.remove(member)
                if not registration.unconfirmed:
                    del self.unconfirmed[scope]
                if registration.awaited:
                    registration.began_hlc[member] = hlc
                    self.release(registration, member)
                else:
                    self.make_up(registration, min(withheld_ago_ms, self.clock.now_ms - deadline_ms))

    def make_up(self, registration: Registration, withheld_ago_ms: int) -> None:
        """Invalidate all keys if a member has withheld a change since clients began to read."""
        now_ms = self.env.steady_ms()
        if now_ms - withheld_ago_ms >= max(registration.opened_ms, self.flushed_ms):
            self.flushed_ms = now_ms
            self.tracking.flushed()

    def time_out(self, registration: Registration) -> None:
        for member in sorted(registration.awaited):
            self.overdue.add(member)
            self.stop_awaiting(member)

    def stop_awaiting(self, member: int) -> None:
        for registration in self.unconfirmed.values():
            if member in registration.awaited:
                self.release(registration, member)

    def release(self, registration: Registration, member: int) -> None:
        registration.awaited.discard(member)
        if not registration.awaited:
            self.closed_count -= 1
            registration.opened_ms = self.env.steady_ms()
            self.node.traffic.woken.extend(registration.waiting)
            registration.waiting.clear()

    def tell_again(self, members: Iterable[int]) -> None:
        """The others go on sending for a few seconds after the last tracking client has left."""
        if self.was_tracked or self.local.relay.told & CACHED_KIND:
            self.untold.update(members)
            self.tell()

    def on_connected(self, member: int) -> None:
        self.tell_again([member])

    def repeat(self, member: int) -> None:
        if member in self.unanswered:
            self.untold.add(member)

    def on_link_lost(self, member: int) -> None:
        self.stop_awaiting(member)

    def on_document(self, document: Document) -> None:
        self.epoch = document.epoch
        self.tell_again(self.local.others())
