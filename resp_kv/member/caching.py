"""Client-side caching on a cluster: how a node learns which keys have changed.

The leader that has committed a write *announces* it to the nodes that track the key's partition or prefix
(interest/registry.py); the writer's own node reads that in the job's report (messages/reports.py). Every
later read at a majority sees the write, so one invalidation is enough. A flush is announced by the node of
its client, to all nodes with tracking clients.

An announcement is lost if its leader fails or is cut off. So each replica also sends a *note* of what it has
stored. A note that no announcement covers in time takes the place of one. Notes count at once

    for writes that went through no commit log, or came by repair: no node knows when all readers see them
    for clients that read below a majority: the replica that they ask may get the write last
    if they come late where fallbacks may count: such a quorum may have missed the write

Writes from before a node began to listen were announced to nobody, though their notes may still come. In a
whole database every later read sees them, so notes up to its leader's clock at that moment are covered.
An entry that a later leader recovers may have been unseen, so that leader's notes of it count at once.

Nobody knows what a broken or full connection has dropped, so all keys count as changed when a connection of
either direction breaks, and again when it returns.
A key that expires is changed by nobody. Its replicas tell of that separately (expired_copies.py).

    L   with CACHED_KIND (relay.py): clients of the sender keep copies of what they read. The first answer has
        the clock of its sender as its body, in digits
    B   with CACHED_KIND, key NOTES, body: (hlc:u64 deadline_ms:u64 database:u8 form:u8 size:u32 key)*
                          key ANNOUNCED, body: the same, with the job's stamp as the hlc
                          key ALL: anything may have changed
"""

from collections import deque
from collections.abc import Mapping
from functools import partial
from typing import Any

from cluster.placement.databases import is_whole
from cluster.placement.keys import named_in, stored_key
from cluster.quorum.levels import QUORUM
from cluster.storage.changed_keys import EVERYTHING
from cluster.timing import timers
from cluster.versions.hlc import first_timestamp, wall_ms
from resp_kv.member.interest.bodies import (
    DATABASE,
    KEY,
    SILENT_KEY,
    decoded_changes,
    encoded_changes,
)
from resp_kv.member.interest.registry import Registry
from resp_kv.member.protocol import MessageHandler, PeerProtocol
from resp_kv.messages.channels import CACHED_KIND
from resp_kv.messages.observers import DATABASE_AT
from resp_kv.messages.reports import CHANGED, FLUSHED, REWRITTEN, Line

ALL, NOTES, ANNOUNCED = b"all", b"notes", b"announced"
DISTANT_CHECKS = 8
COVERED_MAX = 50_000                       # keys of one generation; two are remembered
ANY_DEADLINE = -1

Name = tuple[int, bytes | None]            # physical database and key; None stands for a flush
Change = tuple[int, int, int, int, bytes]  # as on the wire


class Caching(PeerProtocol):
    """`observers` are those of the Node, with the clients that keep copies."""

    def __init__(self, relay: Any, observers: Any, coordinator: Any, registry: Registry) -> None:
        self.registry = registry
        self.listeners = registry.listeners
        self.registrations = observers.registrations
        self.relay, self.observers, self.tracking = relay, observers, observers.tracking
        self.replica, self.clock = coordinator.replica, coordinator.clock
        self.owed: set[int] = set()        # members that have missed something
        self.doubted: set[int] = set()     # members of which this node may have missed something
        self.covered: dict[Name, tuple[int, int]] = {}         # (hlc, deadline_ms) up to which it was told
        self.covered_before: dict[Name, tuple[int, int]] = {}
        self.unannounced: dict[Name, tuple[int, int]] = {}     # the same of notes, since the last check
        self.unannounced_before: deque[dict[Name, tuple[int, int]]] = deque()      # of each earlier check
        self.has_timer = self.was_wanted = False
        self.roster = coordinator.roster
        self.served: set[int] = set()      # members that listened when their connection last stood
        self.began_hlc: dict[int, int] = {}        # member -> its clock when it heard that this node listens
        self.voted_from_ms = 0             # keys with an earlier deadline may have expired without a vote
        self.early_readers: set[Any] = set()       # clients that have read before that time
        observers.caching = self

    def messages(self) -> Mapping[int, MessageHandler]:
        return {CACHED_KIND: self.heard}

    def kinds_wanted(self) -> int:
        return CACHED_KIND if self.is_wanted else 0

    @property
    def is_wanted(self) -> bool:
        """Whether clients of this node keep copies."""
        return bool(self.tracking.trackers)

    def on_listeners_changed(self) -> None:
        """Somebody begins to listen, or listens no more."""
        self.served = set(self.listeners())
        self.observers.others_track = bool(self.served)
        self.observers.update()
        self.replica.watch(self.is_wanted or self.observers.others_track)
        if self.is_wanted and not self.was_wanted:
            self.began_hlc[self.roster.me] = self.clock.last
        elif not self.is_wanted and not self.relay.told & CACHED_KIND:
            self.covered, self.covered_before = {}, {}
        self.was_wanted = self.is_wanted

    # -- what has changed here ----------------------------------------------------------------

    def announce(self, lines: list[Line], origin: int = -1, stamp: int = 0) -> int:
        """Announce the changes in a report to all nodes but its `origin`, which is -1 for this one. Return
        the stamp that covers them: the present one, unless it is given."""
        stamp = stamp or self.clock.last
        members = [member for member in self.listeners() if member != origin]
        if not members and origin < 0:
            return stamp
        changes = [change for line in lines for change in changes_in(line, stamp)]
        self.send(members, ANNOUNCED, changes)
        if origin >= 0:
            self.take_announced(changes, None)
        return stamp

    def announce_flush(self, databases: list[int]) -> None:
        """A client of this node has flushed these physical databases."""
        line = [FLUSHED, b"0", *[b"%d" % database for database in databases]]
        self.apply(line, self.announce([line]), None)

    def tell(self) -> None:
        """Send the notes, at the end of a turn in which something was written here."""
        touched = self.replica.take_touched()
        if EVERYTHING in touched:
            self.send(self.listeners(), ALL, [])
            self.tracking.flushed()
            return
        notes = [(hlc, deadline_ms, stored, DATABASE, b"") if isinstance(stored, int)
                 else (hlc, deadline_ms, stored[DATABASE_AT], KEY, named_in(stored))
                 for stored, (hlc, deadline_ms) in touched.items()]
        self.send(self.listeners(), NOTES, notes)
        self.take_notes(self.roster.me, notes)

    def send(self, members: list[int], kind: bytes, changes: list[Change]) -> None:
        if not members:
            return
        last: list[Change] = []
        bodies: list[bytes] = []
        for member, wanted in self.shares_of(members, changes).items():
            if wanted != last:
                last, bodies = wanted, encoded_changes(wanted)
            key = ALL if member in self.owed else kind
            self.owed.discard(member)
            for body in [b""] if key == ALL else bodies:
                if not self.relay.send_one(member, CACHED_KIND, key, body):
                    self.owed.add(member)
                    break

    def shares_of(self, members: list[int], changes: list[Change]) -> dict[int, list[Change]]:
        """Return the changes that each of the members is to hear of."""
        if not self.roster.plans or self.registry.want_all(members, changes):
            return dict.fromkeys(members, changes)
        shares: dict[int, list[Change]] = {member: [] for member in members}
        for change in changes:
            _, _, database, form, key = change
            chosen = members if form == DATABASE else self.registry.choose(members, stored_key(database, key))
            for member in chosen:
                shares[member].append(change)
        return shares

    def tick(self) -> None:
        if not self.owed:
            return
        self.owed.intersection_update(self.listeners())        # it takes all for changed when it is back
        self.send(list(self.owed), ALL, [])

    # -- what has changed anywhere ------------------------------------------------------------

    def heard(self, member: int, kind: bytes, body: bytes) -> None:
        """Raises BadFrame."""
        if kind == ANNOUNCED:
            self.take_announced(decoded_changes(body), None)
        elif kind == NOTES:
            self.take_notes(member, decoded_changes(body))
        else:
            self.tracking.flushed()

    def apply(self, line: Line, stamp: int, writer: Any) -> None:
        """Take a change that a client of this node has made."""
        self.take_announced(changes_in(line, stamp), writer)

    def take_announced(self, changes: list[Change], writer: Any) -> None:
        for _, _, _, form, _ in changes:
            if form == DATABASE:
                self.tracking.flushed()
                break
        for stamp, _, database, form, key in changes:
            self.cover((database, None if form == DATABASE else key), stamp, ANY_DEADLINE)
            if form == KEY:
                self.tracking.changed(key, writer)

    def take_notes(self, member: int, notes: list[Change]) -> None:
        """A note without a timestamp is of a version that nobody announces."""
        if not self.is_wanted:
            return
        has_weak_readers = bool(self.tracking.weak_readers)
        are_tracked = self.registrations.covers_all(notes)
        has_fallbacks = self.has_fallbacks
        began_hlc = max(self.began_hlc.values(), default=0)
        expired = self.observers.expiry_votes.copies
        late_hlc = first_timestamp(self.clock.now_ms - self.clock.drift_ms_max) if has_fallbacks else 0
        for hlc, deadline_ms, database, form, key in notes:
            if not (are_tracked or form == DATABASE or self.registrations.covers(stored_key(database, key))):
                continue                   # its announcement has been withheld
            name = database, None if form == DATABASE else key
            if expired.awaited and hlc and is_whole(database):
                expired.withdraw(member, *name, hlc, deadline_ms)
            may_wait = hlc > (0 if not has_fallbacks or is_whole(database) else late_hlc)
            if has_weak_readers or not may_wait:
                self.invalidate(name, weak_readers_only=may_wait)
            if not may_wait or self.unannounced.get(name, (0, 0)) >= (hlc, deadline_ms):
                continue
            if not self.is_covered(name, hlc, deadline_ms) and (
                    hlc > began_hlc or not self.is_old(database, hlc)):
                self.unannounced[name] = hlc, deadline_ms
        self.set_timer()

    @property
    def has_fallbacks(self) -> bool:
        """Whether there are more nodes than replicas."""
        return bool(self.roster.plans) and len(self.relay.others) >= self.roster.plans[0].readable

    def is_old(self, database: int, hlc: int) -> bool:
        """Return whether a write of a whole database is from before this node began to listen."""
        if not is_whole(database) or not self.roster.plans:
            return False
        return hlc <= self.began_hlc.get(self.leader_of(database), 0)

    def precedes_registration(self, name: Name, hlc: int) -> bool:
        """The same for the moment when this node began to listen to a key."""
        database, key = name
        return key is not None and is_whole(database) and bool(self.roster.plans) and (
            hlc <= self.registrations.began_hlc(stored_key(database, key), self.leader_of(database)))

    def leader_of(self, database: int) -> int:
        return int(self.roster.preferred(self.roster.plan_for(stored_key(database, b"")), QUORUM))

    def note_unvoted(self, deadline_ms: int) -> None:
        """Keys may have expired up to this deadline, of which a member has sent this node no vote."""
        deadline_ms = min(deadline_ms, self.clock.now_ms + 2 * self.clock.drift_ms_max)
        self.voted_from_ms = max(self.voted_from_ms, deadline_ms)

    def will_send_early(self, client: Any) -> None:
        """A tracking client sends a command before `voted_from_ms`, so it may be shown a key that had expired
        at all replicas when they began to vote. All keys count as changed once this clock has caught up."""
        behind_ms = self.voted_from_ms - self.clock.now_ms
        if client not in self.early_readers and self.has_fallbacks and (
                self.tracking.trackers[client].reads_weakly or not is_whole(client.keyspace.database)):
            self.early_readers.add(client)
            self.observers.node.host.call_later(behind_ms + 1, partial(self.flush_early_reader, client))

    def flush_early_reader(self, client: Any) -> None:
        self.early_readers.discard(client)
        if (tracker := self.tracking.trackers.get(client)) is not None:
            self.tracking.invalidate(client, tracker, None)

    def invalidate(self, name: Name, weak_readers_only: bool) -> None:
        if name[1] is None:
            self.tracking.flushed(weak_readers_only)
        else:
            self.tracking.changed(name[1], None, weak_readers_only)

    # -- notes that wait for their announcement -----------------------------------------------

    def cover(self, name: Name, hlc: int, deadline_ms: int) -> None:
        if hlc >= self.covered.get(name, (0, 0))[0]:
            self.covered[name] = hlc, deadline_ms
        if len(self.covered) >= COVERED_MAX:
            for unannounced in (self.unannounced, *self.unannounced_before):
                for other in [other for other, note in unannounced.items() if self.is_covered(other, *note)]:
                    del unannounced[other]
            self.covered_before, self.covered = self.covered, {}

    def is_covered(self, name: Name, hlc: int, deadline_ms: int) -> bool:
        """A flush covers the keys of its database. A new deadline leaves the timestamp of a version alone."""
        told_hlc, told_deadline_ms = self.told_of(name)
        if hlc < told_hlc or (hlc == told_hlc and told_deadline_ms in (ANY_DEADLINE, deadline_ms)):
            return True
        flushed_hlc, _ = self.told_of((name[0], None))
        return hlc <= flushed_hlc and is_whole(name[0])

    def told_of(self, name: Name) -> tuple[int, int]:
        return self.covered.get(name) or self.covered_before.get(name, (0, 0))

    @property
    def checks(self) -> int:
        """How often notes are checked within their wait. A long wait must not also be overrun by much."""
        return DISTANT_CHECKS if self.relay.timers.farthest_ms else 1

    def set_timer(self) -> None:
        if not self.has_timer and (self.unannounced or any(self.unannounced_before)):
            self.has_timer = True
            wait_ms = self.relay.timers.anywhere(timers.ANNOUNCEMENT) // self.checks
            self.observers.node.host.call_later(wait_ms, self.check_unannounced)

    def check_unannounced(self) -> None:
        """In a whole database every read sees an entry that one replica has applied, so the notes of the
        other replicas add nothing. Elsewhere a majority may still lack it."""
        self.has_timer = False
        self.unannounced_before.append(self.unannounced)
        self.unannounced = {}
        due = [self.unannounced_before.popleft() for _ in range(len(self.unannounced_before) - self.checks)]
        overdue = [(name, note) for notes in due for name, note in notes.items()
                   if not self.is_covered(name, *note) and not self.precedes_registration(name, note[0])]
        if any(key is None for (_, key), _ in overdue):
            self.tracking.flushed()
        for (database, key), note in overdue:
            if key is not None:
                self.tracking.changed(key, None)
            if is_whole(database):
                self.cover((database, key), *note)
        self.set_timer()

    # -- connections --------------------------------------------------------------------------

    def on_connected(self, member: int) -> None:
        """The last connection may have lost changes after the member had noticed its end, and also the news
        that this node listens."""
        if self.is_wanted:
            self.doubted.add(member)
        if member in self.listeners():
            self.send([member], ALL, [])

    def inform(self, member: int, kinds: int) -> None:
        """A member that listens from its first word on has done so while this node told it nothing."""
        if kinds & CACHED_KIND and member not in self.relay.listening:
            self.send([member], ALL, [])

    def on_member_lost(self, member: int) -> None:
        """The member is told of no change from now on, and may not know that."""
        if member in self.served:
            self.send([member], ALL, [])

    def on_link_lost(self, member: int) -> None:
        if self.is_wanted:
            self.doubted.add(member)
            self.tracking.flushed()

    def confirmation(self, new_kinds: int) -> bytes:
        return b"%d" % self.clock.stamp() if new_kinds & CACHED_KIND and self.clock.agreed else b""

    def on_confirmed(self, member: int, kinds: int, body: bytes) -> None:
        """It tells this node of changes from now on. `body` is its clock, unless it has done so before."""
        if not kinds & CACHED_KIND:
            return
        if body:
            self.began_hlc[member] = int(body)
            self.note_unvoted(wall_ms(int(body)))
        if member in self.doubted:
            self.doubted.discard(member)
            self.tracking.flushed()


def changes_in(line: Line, stamp: int) -> list[Change]:
    """Return the changes that a line of a report stands for."""
    if line[0] in (CHANGED, REWRITTEN):
        return [(stamp, 0, int(line[2]), KEY if line[0] == CHANGED else SILENT_KEY, line[3])]
    return [(stamp, 0, int(database), DATABASE, b"") for database in line[2:]]
