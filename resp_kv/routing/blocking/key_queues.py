"""For each key that this node coordinates, the queue of the groups (wait_group.py) that wait for it.

    Q   to the coordinator: a group registers for a key, or leaves its queue
    S   to the group's node: the key has changed

When this node's replica stores such a key, the group that has waited longest is notified. Its pop changes the
key again, so notifications go on while something is left. A notification reserves nothing. If it is lost, or
reaches a group that is gone, that costs only time:

    the group finds nothing         it registers again, and is notified when the key is newer
    the group has left              the next group is notified
    no answer in time               the next group is notified, too; and until that node speaks again, each
                                    notification to it is doubled by one to another node

Each *turn* of a key has a queue of its own: lists, sorted sets, each consumer group, and XREAD, whose clients
are all notified at once.

At a distance each of these steps takes round trips. So a notification also says how many elements are
*spare*, beyond one for each group, and so many more of the group's clients pop at once.

A node that cannot reach one of a key's replicas may miss the writes that this one leads. So it notifies a
group at each renewal, whatever its own replica has.

A node may fill only so much of these tables. Beyond that, a group is notified if the key has something at the
moment when it registers, which it repeats (waiters.py).
"""

from bisect import bisect_left, insort
from collections import deque
from collections.abc import Callable, Container
from contextlib import suppress
from functools import partial
from typing import Any

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.items.layout import prefix_of
from cluster.timing import timers
from cluster.versions.head import shown
from resp_kv.routing.blocking.arguments import GROUP, TOGETHER

ENTRIES_MAX = 100_000                # of one node
BYTES_MAX = 16 << 20                 # of the keys of those entries
TURN_BYTES_MAX = 16
SPARE_MAX = 64                       # elements that one notification offers
REGISTER, LEAVE, SERVED, RENEW = range(4)          # the status of `Q`; SERVED: leave, after a pop

GroupId = tuple[int, int]            # member, and the number of the group there
Rank = tuple[int, int, GroupId]      # since when it waits, and the order of arrival within a millisecond


class KeyQueue:
    """The groups of one key and turn. Each is either idle or notified."""

    __slots__ = ("key", "turn", "newest_hlc", "ranks", "idle", "notified")

    def __init__(self, key: bytes, turn: bytes) -> None:
        self.key, self.turn = key, turn
        self.newest_hlc = 0              # of the last notification
        self.ranks: dict[GroupId, Rank] = {}
        self.idle: list[Rank] = []       # sorted
        self.notified: dict[GroupId, int] = {}         # -> when

    def add(self, group: GroupId, since_ms: int, arrival: int) -> None:
        rank = self.ranks.get(group)
        if rank is not None:
            self.remove(group)
        if rank is None or rank[0] != since_ms:
            rank = since_ms, arrival, group
        self.ranks[group] = rank
        insort(self.idle, rank)

    def remove(self, group: GroupId) -> bool:
        """Return whether the group had been notified."""
        was_notified = self.notified.pop(group, None) is not None
        if not was_notified:
            self.remove_idle(group)
        del self.ranks[group]
        return was_notified

    def remove_idle(self, group: GroupId) -> None:
        del self.idle[bisect_left(self.idle, self.ranks[group])]

    def first(self, skipped: Container[int]) -> Rank | None:
        """Return the idle group that has waited longest, other than those of the `skipped` members."""
        return next((rank for rank in self.idle if rank[2][0] not in skipped), None)


class KeyQueues:
    """`send(member, number, key, newest_hlc, next_since_ms, spare)` notifies a group."""

    def __init__(self, coordinator: Any, send: Callable[[int, int, bytes, int, int, int], None]) -> None:
        self.env, self.replica, self.send = coordinator.env, coordinator.replica, send
        self.roster = coordinator.roster
        self.keys: dict[bytes, dict[bytes, KeyQueue]] = {}                 # stored key -> turn -> queue
        self.entries: dict[int, dict[tuple[int, bytes], KeyQueue]] = {}    # member -> (number, key) -> queue
        self.key_bytes: dict[int, int] = {}                                # member -> of its entries
        self.arrivals = 0
        self.sent: deque[tuple[int, KeyQueue, GroupId]] = deque()          # notifications, with their time
        self.silent: set[int] = set()                                      # members that do not answer them

    # -- registrations ------------------------------------------------------------------------

    def receive(self, group: GroupId, status: int, key: bytes, turn: bytes, seen_hlc: int,
                since_ms: int) -> None:
        """Handle a `Q` frame. The key had nothing for the group at `seen_hlc`. Raises BadFrame."""
        if status > RENEW or len(turn) > TURN_BYTES_MAX:
            raise BadFrame("a damaged place in a queue")
        self.silent.discard(group[0])
        if status in (LEAVE, SERVED):
            self.leave(group, key, status == SERVED)
            return
        if queue := self.queue_for(group, key, turn):
            self.arrivals += 1
            queue.add(group, since_ms, self.arrivals)
        if status == RENEW and not all(map(self.roster.is_responsive, self.roster.plan_for(key).replicas)):
            self.send(*group, key, seen_hlc, 0, 0)
        else:
            self.notify_if_newer(group, key, turn, seen_hlc)

    def queue_for(self, group: GroupId, key: bytes, turn: bytes) -> KeyQueue | None:
        """Return the queue for a registration, or None if the group's node has used up its share."""
        member, number = group
        entries = self.entries.setdefault(member, {})
        if (number, key) not in entries:
            size = self.key_bytes.get(member, 0) + len(key)
            if len(entries) >= ENTRIES_MAX or size > BYTES_MAX:
                return None
            if key not in self.keys:
                self.keys[key] = {}
                self.replica.heed(key)
            entries[number, key] = self.keys[key].setdefault(turn, KeyQueue(key, turn))
            self.key_bytes[member] = size
        return entries[number, key]

    def leave(self, group: GroupId, key: bytes, was_served: bool = False) -> None:
        """Remove a group. Its notification passes to the next one, unless its pop has changed the key."""
        queue = self.entries.get(group[0], {}).pop((group[1], key), None)
        if queue is None:
            return
        self.key_bytes[group[0]] -= len(key)
        was_notified = queue.remove(group)
        if not queue.ranks:
            del self.keys[key][queue.turn]
            if not self.keys[key]:
                del self.keys[key]
                self.replica.ignore(key)
        elif was_notified and not was_served and queue.turn != TOGETHER:
            self.notify_next(queue, queue.newest_hlc)

    def forget(self, member: int) -> None:
        """Remove the groups of a member. They register again when it is back."""
        for number, key in list(self.entries.get(member, ())):
            self.leave((member, number), key)
        self.entries.pop(member, None)
        self.key_bytes.pop(member, None)
        self.silent.discard(member)

    # -- notifications ------------------------------------------------------------------------

    def changed(self, key: bytes, newest_hlc: int, is_empty: bool) -> None:
        """The replica has stored a key. If it was deleted, consumers learn that their group is gone."""
        for queue in list(self.keys.get(key, {}).values()):
            if queue.turn.startswith(GROUP) if is_empty else queue.turn == TOGETHER:
                for _, _, group in list(queue.idle):
                    self.notify(queue, group, newest_hlc)
            elif not is_empty:
                self.notify_next(queue, newest_hlc)

    def notify_if_newer(self, group: GroupId, key: bytes, turn: bytes, seen_hlc: int) -> None:
        """Make up for a write that came after a group tried the key, and before it registered."""
        with suppress(StoreError):
            stored = self.replica.glance(key)
            if stored is None:
                self.env.when_loaded(partial(self.notify_if_newer, group, key, turn, seen_hlc))
                return
            newest_hlc, is_empty = stored
            if newest_hlc <= seen_hlc or (is_empty and not turn.startswith(GROUP)):
                return
            queue = self.entries.get(group[0], {}).get((group[1], key))
            if queue is None:
                self.send(*group, key, newest_hlc, 0, 0)
            elif queue.turn == TOGETHER or is_empty:
                self.notify(queue, group, newest_hlc)
            else:
                self.notify_next(queue, newest_hlc)

    def notify_next(self, queue: KeyQueue, newest_hlc: int) -> None:
        """Notify the group that has waited longest and, if its node is silent, the first of another node."""
        first = queue.first(())
        if first is not None and first[2][0] in self.silent:
            self.notify(queue, first[2], newest_hlc)
            first = queue.first(self.silent)
        if first is not None:
            self.notify(queue, first[2], newest_hlc)

    def notify(self, queue: KeyQueue, group: GroupId, newest_hlc: int) -> None:
        if group in queue.notified or group not in queue.ranks:
            return
        queue.remove_idle(group)
        queue.notified[group], queue.newest_hlc = self.env.monotonic_ms, newest_hlc
        if queue.turn != TOGETHER:
            self.sent.append((self.env.monotonic_ms, queue, group))
        following = queue.first(self.silent)
        self.send(*group, queue.key, newest_hlc, following[0] if following else 0, self.spare_in(queue))

    def spare_in(self, queue: KeyQueue) -> int:
        """Return how many elements of a key are spare, or 0 if that is not known without the disk."""
        if not self.roster.farthest_ms or queue.turn == TOGETHER or queue.turn.startswith(GROUP):
            return 0
        state = self.replica.known(queue.key)
        if state is None or state.head is None:
            return 0
        if state.head.spread:
            index = self.replica.indexes.held.get(prefix_of(queue.key, state.head))
            count: int = 0 if index is None else index.size
        else:
            count = len(shown(state.head, self.env.clock.now_ms))
        return min(SPARE_MAX, max(0, count - len(queue.ranks)))

    def tick(self) -> None:
        wait_ms = self.env.timers.anywhere(timers.NOTIFIED)
        while self.sent and self.sent[0][0] + wait_ms <= self.env.monotonic_ms:
            sent_ms, queue, group = self.sent.popleft()
            if queue.notified.get(group) == sent_ms:
                self.silent.add(group[0])
                self.notify_next(queue, queue.newest_hlc)
