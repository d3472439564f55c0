"""The clients of all nodes that wait at this node, because it leads their whole database.

A waiter is valid only in the term in which it has come. When that ends, all are dismissed and go to the next
leader, with their ranks. The leader also keeps their time-outs: only it knows whether one was served in time.

Workers repeat one command for ever. While every key of a demand is known to be empty, it has a number, and
the next command JOINs it with one small frame. It stays for LINGER_MS after its last waiter has left.

A demand of a single key keeps its number while that key has elements. Those who join it then are served by a
sweep, so that the pops of many busy workers share one entry.
"""

from collections.abc import Hashable
from functools import partial
from typing import Any

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.placement.keys import DATABASE_AT
from cluster.timing import timers
from resp_kv.commands.streams import ids
from resp_kv.errors import CommandError
from resp_kv.node.wait_queues import CONSUMERS, Attempt, Demand, Turn, WaitQueues, kind_of, turns_of
from resp_kv.routing.blocking.arguments import READING, position_of, with_ids
from resp_kv.routing.blocking.at_leader.jobs import blocking_row
from resp_kv.routing.blocking.at_leader.service import Service, Waiter
from resp_kv.routing.blocking.at_leader.sweeps import Sweeps
from resp_kv.routing.blocking.messages import (
    RENEW_MS,
    LaneNumbers,
    Message,
    Messenger,
    Ticket,
    tickets_in,
    words_in,
)
from resp_kv.routing.blocking.waiter import DryRunContext

LINGER_MS = 1000
FORGOTTEN_MS = 3 * RENEW_MS          # after which a waiter that its node has not renewed is dismissed
RANK_BITS = 16                       # below the time of day in ms
POPPED_TURNS = ("list", None), ("zset", None)


class LeaderDemand(Demand):
    def __init__(self, signature: Hashable, kind: str, turns: list[tuple[Any, Turn]], leader: Any) -> None:
        super().__init__(signature, kind, turns)
        self.leader = leader
        self.number = 0                  # by which it is joined; 0 unless its keys' state is known
        self.used_ms = 0


class LeaderQueues:
    """Places are stored keys. `awaited` is what jobs look their writes up in (wakeups.pyx)."""

    def __init__(self, router: Any, messenger: Messenger, pending_pops: Any) -> None:
        self.node, self.messenger, self.pending_pops = router.node, messenger, pending_pops
        self.env, self.roster, self.replica = messenger.env, messenger.roster, router.coordinator.replica
        self.queues, self.sweeps = WaitQueues(), Sweeps(router, self)
        self.awaited = self.queues.places
        self.waiters: dict[Ticket, Waiter] = {}
        self.terms: dict[Any, int] = {}                # Leader -> the term in which its waiters have come
        self.joinable: dict[int, LeaderDemand] = {}
        self.lingering: dict[LeaderDemand, None] = {}  # demands that have been empty; some are in use again
        self.served_hlcs: dict[bytes, int] = {}        # stored key -> a version in flight that was served
        self.filled: set[bytes] = set()                # awaited keys that had something when last served
        self.known = LaneNumbers()                     # a late JOIN is ignored, and an older ticket is over
        self.dbs: dict[int, int] = {}                  # physical database -> its number
        self.number = self.env.random.getrandbits(62)  # other nodes may still know the last run's numbers
        self.rank = self.check_ms = 0
        messenger.handlers.update({Message.JOIN: self.receive_join, Message.WITHDRAW: self.receive_withdraw,
                                   Message.RENEW: self.receive_renew})

    # -- for jobs -----------------------------------------------------------------------------

    def new_service(self) -> Service:
        return Service(self)

    def new_context(self, view: Any, key: bytes, resp: int) -> Any:
        return DryRunContext(self.node, view, self.db_of(key[DATABASE_AT]), resp)

    def db_of(self, database: int) -> int:
        """Return the number by which clients know a physical database. Raises CommandError."""
        db, keyspaces = self.dbs.get(database), self.node.keyspaces
        if db is None or keyspaces[db].database != database:
            self.dbs = {one.database: at for at, one in enumerate(keyspaces)}
            db = self.dbs.get(database)
        if db is None:
            raise CommandError("ERR the coordinator of this key has fewer databases (directive databases)")
        return db

    def is_leading(self, leader: Any) -> bool:
        """Return whether a Leader, or None, is in the term of its waiters."""
        return bool(self.terms.get(leader) and self.terms[leader] == leader.term)

    def follow_term(self, leader: Any) -> None:
        """A job may still run when its leader has resigned. Its waiter gets the term 0, and is dismissed."""
        if not self.is_leading(leader):
            self.dismiss_all(leader)
            self.terms[leader] = leader.term

    def is_reachable(self, member: int) -> bool:
        return bool(member == self.roster.me or self.roster.is_responsive(member))

    def register(self, view: Any, leader: Any, waiter: Waiter, keys: list[bytes], positions: Any, rank: int,
                 timeout_ms: int) -> None:
        """Let a command wait that has run in a view. `positions` are those of a stream reader."""
        kind = kind_of(waiter.row.name)
        if waiter.row.name == "xread":
            positions = positions or list(map(position_of, waiter.args[-len(keys):]))
            waiter.args = with_ids(waiter.args, list(map(ids.shown, positions)))
        signature = kind, frozenset(keys if positions is None else zip(keys, positions, strict=True))
        demand = self.queues.demands.get(signature)
        if demand is None:
            demand = LeaderDemand(signature, kind, turns_of(kind, keys, positions), leader)
            self.sweeps.add_later([key for key, _ in demand.turns if self.is_newer_here(view, key)])
            self.queues.open(demand)
            for key, _ in demand.turns:
                self.replica.heed(key)
        self.enqueue(waiter, demand, rank, timeout_ms)

    def is_newer_here(self, view: Any, key: bytes) -> bool:
        """Return whether a write without the log may have come since a quorum was read."""
        if key in self.awaited:
            return False
        try:
            stored = self.replica.glance(key)
        except StoreError:
            return False
        return stored is not None and not stored[1] and stored[0] > view.state(key).seen.hlc_max

    def note_attempt(self, waiter: Waiter, outcome: Attempt) -> None:
        """A waiter's command has run with all its keys, and goes on waiting."""
        demand, waiter.renewed_ms = waiter.demand, self.env.monotonic_ms
        if outcome is Attempt.SKIPPED:   # a key of another type has hidden those behind it
            self.sweeps.add_later([key for key, _ in demand.turns])
        elif not demand.number and waiter.row.name not in READING:
            self.number += 1
            demand.number, self.joinable[self.number] = self.number, demand

    def note_served(self, view: Any, key: bytes, kind: str | None) -> None:
        """A job has served the waiters of a key, which has this type now."""
        if kind is None:
            self.filled.discard(key)
            return
        self.filled.add(key)
        for turn in POPPED_TURNS:
            queue = self.awaited.get(key, {}).get(turn)
            for demand in () if queue is None else list(queue.entries):
                if demand.kind != kind or len(demand.turns) > 1:
                    self.joinable.pop(demand.number, None)
                    demand.number = 0
                    if demand.is_empty:
                        self.close(demand)
        if key not in self.awaited:
            self.filled.discard(key)
        if key in self.awaited and key in view.overlay.written:
            self.served_hlcs[key] = view.state(key).seen.hlc_max

    def release(self, waiter: Waiter) -> None:
        waiter.demand.release(waiter)
        if waiter.is_over:
            self.remove(waiter)
            self.env.call_later(0, partial(self.tell, waiter, Message.ENDED))

    # -- waiters ------------------------------------------------------------------------------

    def enqueue(self, waiter: Waiter, demand: LeaderDemand, rank: int, timeout_ms: int) -> None:
        if not rank:
            rank = self.rank = max(self.rank + 1, self.node.now_ms << RANK_BITS)
        demand.add(waiter, rank)
        self.waiters[waiter.ticket] = waiter
        waiter.demand, waiter.renewed_ms = demand, self.env.monotonic_ms
        if timeout_ms:
            waiter.timer = self.node.waiting.call_later(timeout_ms, partial(self.end, waiter))

    def remove(self, waiter: Waiter) -> None:
        demand, waiter.demand = waiter.demand, None
        if demand is None:
            return
        del self.waiters[waiter.ticket]
        if waiter.timer is not None:
            waiter.timer.cancel()
            waiter.timer = None
        demand.remove(waiter)
        if demand.is_empty and demand.number:
            demand.used_ms, self.lingering[demand] = self.env.monotonic_ms, None
        elif demand.is_empty:
            self.close(demand)

    def close(self, demand: LeaderDemand) -> None:
        self.queues.close(demand)
        self.joinable.pop(demand.number, None)
        self.lingering.pop(demand, None)
        for key, _ in demand.turns:
            self.replica.ignore(key)
            if key not in self.awaited:
                self.served_hlcs.pop(key, None)
                self.filled.discard(key)

    def end(self, waiter: Waiter) -> None:
        """Its time is over, or its node has withdrawn it."""
        if waiter.is_held:
            waiter.is_over = True
        elif waiter.demand is not None:
            self.remove(waiter)
            self.tell(waiter, Message.ENDED)

    def dismiss(self, waiters: list[Waiter]) -> None:
        """Their nodes are told in a turn of its own, since a job may be running."""
        def tell_all() -> None:
            for waiter in waiters:
                self.tell(waiter, Message.DISMISSED)

        for waiter in waiters:
            self.remove(waiter)
        if waiters:
            self.env.call_later(0, tell_all)

    def dismiss_all(self, leader: Any) -> None:
        if self.terms.pop(leader, None) is not None:
            self.dismiss([waiter for waiter in self.waiters.values() if waiter.demand.leader is leader])
            for demand in [one for one in self.queues.demands.values() if one.leader is leader]:
                self.close(demand)

    def tell(self, waiter: Waiter, message: Message, body: bytes = b"") -> None:
        self.messenger.send(waiter.ticket.origin, message, waiter.ticket, waiter.key, body,
                            deadline_ms=self.node.now_ms)

    # -- from the nodes of the clients --------------------------------------------------------

    def receive_join(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        try:
            args = words_in(body)
            row = blocking_row(args)
        except (CommandError, ValueError):
            raise BadFrame("a damaged command of a blocked client") from None
        if not self.join(fields["annotation"], Waiter(ticket, key, row, args, fields["flags"]),
                         fields["deadline_ms"]):
            self.messenger.send(member, Message.REFUSED, ticket, key)

    def join(self, number: int, waiter: Waiter, timeout_ms: int) -> bool:
        """Let a command wait without running it. Return False if it has to be attempted instead.

        Its node then takes the ticket for unused. So one that has come before, and may have been served, is
        ignored instead."""
        if not self.known.advance(waiter.ticket):
            return True
        demand = self.joinable.get(number)
        if demand is None or not (self.is_leading(demand.leader) and demand.leader.is_ready()):
            return False
        key = demand.turns[0][0]
        if key in self.filled and 0 < timeout_ms < self.env.timers.anywhere(timers.LEADER_SWEEP):
            return False
        self.enqueue(waiter, demand, 0, timeout_ms)
        if key in self.filled:
            self.sweeps.add([key])
        return True

    def receive_withdraw(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        if ticket in self.waiters:
            self.end(self.waiters[ticket])
        else:
            self.messenger.send(member, Message.DISMISSED, ticket, key)

    def receive_renew(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        for renewed in tickets_in(body, ticket):
            if renewed in self.waiters:
                self.waiters[renewed].renewed_ms = self.env.monotonic_ms
            else:
                self.messenger.send(member, Message.DISMISSED, renewed, key)

    def member_lost(self, member: int) -> None:
        self.dismiss([waiter for waiter in self.waiters.values() if waiter.ticket.origin == member])

    # -- writes that no job of this leader has served -----------------------------------------

    def changed(self, key: bytes, hlc: int, is_empty: bool) -> None:
        """The replica has stored an awaited key."""
        served_hlc = self.served_hlcs.get(key, 0)
        if hlc >= served_hlc:
            self.served_hlcs.pop(key, None)
        if any(kind == CONSUMERS for kind, _ in self.awaited[key]) if is_empty else hlc > served_hlc:
            self.sweeps.add([key])

    def leader_at(self, key: bytes) -> Any:
        """Return the Leader under which an awaited key's waiters have come."""
        return next(iter(next(iter(self.awaited[key].values())).entries)).leader

    def tick(self) -> None:
        now_ms = self.env.monotonic_ms
        for leader in [leader for leader in self.terms if not self.is_leading(leader)]:
            self.dismiss_all(leader)
        for demand in [demand for demand in self.lingering if demand.used_ms + LINGER_MS <= now_ms]:
            del self.lingering[demand]
            if demand.is_empty:
                self.close(demand)
        if now_ms >= self.check_ms:
            self.check_ms = now_ms + RENEW_MS
            self.dismiss([one for one in self.waiters.values() if one.renewed_ms + FORGOTTEN_MS <= now_ms])
            self.sweeps.add(list(filter(self.may_be_unserved, self.awaited)))

    def may_be_unserved(self, key: bytes) -> bool:
        """Return False if this replica shows that a key has nothing, so that an idle node needs no job."""
        if any(kind == CONSUMERS for kind, _ in self.awaited[key]) or not all(
                map(self.is_reachable, self.roster.plan_for(key).replicas)):
            return True
        try:
            stored = self.replica.glance(key)
        except StoreError:
            return False
        return stored is None or not stored[1]
