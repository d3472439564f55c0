"""This node's clients that wait at a leader: keeping their tickets at the right one, and ending those whose
client has gone.

Each leader is sent the list of its tickets every RENEW_MS, and soon after the members have changed, and
dismisses those that it does not know. A ticket at another node than the one that commands go to now is
attempted again. At most RETRIES_MAX such jobs begin from one tick to the next.
"""

from collections.abc import Hashable
from itertools import islice
from typing import Any

from cluster.placement.keys import DATABASE_AT
from cluster.quorum.levels import LOCAL_QUORUM, QUORUM, SERIAL
from resp_kv.routing.blocking.arguments import READING
from resp_kv.routing.blocking.at_leader.leader_queues import RANK_BITS, LeaderQueues
from resp_kv.routing.blocking.at_leader.leader_wait import Hint, LeaderWait, Phase
from resp_kv.routing.blocking.messages import RENEW_MS, Message, Ticket, packed_numbers
from resp_kv.routing.blocking.receipts import database_key

MAJORITY_LEVELS = frozenset((QUORUM, LOCAL_QUORUM, SERIAL))
RETRIES_MAX = 500
PAUSE_MS = 500                       # between two rounds of the jobs that have failed
STALE_MS = 500                       # a reply that has taken longer may have been put back meanwhile


class Origin:
    """`blocked` is the node's BlockedClients."""

    def __init__(self, blocked: Any) -> None:
        self.blocked, self.router, self.node = blocked, blocked.router, blocked.node
        self.messenger, self.pending_pops = blocked.messenger, blocked.pending_pops
        self.env, self.roster = self.messenger.env, self.messenger.roster
        self.session = self.pending_pops.own.session
        self.queues = LeaderQueues(self.router, self.messenger, self.pending_pops)
        self.node.waiting.at_leader = self.queues
        self.waits: dict[int, LeaderWait] = {}         # by the number of their tickets
        self.rank = self.renew_ms = 0
        self.hints: dict[Hashable, Hint] = {}          # by signature_of
        self.due: dict[LeaderWait, None] = {}          # to go on at the next tick
        self.paused: dict[LeaderWait, None] = {}       # to go on after PAUSE_MS
        self.retries = self.unpause_ms = 0
        self.messenger.handlers.update({
            Message.REFUSED: self.receive_refused, Message.DISMISSED: self.receive_dismissed,
            Message.ENDED: self.receive_ended, Message.SERVED: self.receive_served,
            Message.ASK: self.receive_ask})

    # -- commands -----------------------------------------------------------------------------

    def new_wait(self, client: Any, command: Any, args: list[bytes],
                 stored: list[bytes]) -> LeaderWait | None:
        """Return the wait of a command, or None unless all commands of its keys are in one order."""
        levels, database = self.router.job_of(client, command, args).levels, stored[0][DATABASE_AT]
        if not self.roster.has_one_leader(database, levels.read, levels.write, levels.flags) or (
                levels.write not in MAJORITY_LEVELS or levels.read not in MAJORITY_LEVELS):
            return None
        ticket = self.pending_pops.own.take_ticket()
        if ticket is None:
            return None
        self.rank = max(self.rank + 1, self.node.now_ms << RANK_BITS)
        wait = self.waits[ticket.number] = LeaderWait(self, ticket, client, command, args, stored, levels)
        wait.rank, wait.signature = self.rank, signature_of(client, command, args, levels)
        return wait

    def adopt(self, blocked: Any) -> bool:
        """Let an idle BlockedClient wait at the leader from now on, at the rank of its arrival. Return False
        if its levels have no such leader. Its time-out stays with this node."""
        client = blocked.client
        wait = self.new_wait(client, blocked.command, blocked.args, blocked.keys)
        if wait is None:
            return False
        waiter = self.node.waiting.waiters[client]
        self.node.waiting.leave_queues(client, waiter)
        waiter.blocked, wait.phase = wait, Phase.WAITING
        wait.rank = (blocked.since_ms << RANK_BITS) + wait.rank % (1 << RANK_BITS)
        self.retry(wait)
        return True

    def forget(self, wait: LeaderWait) -> None:
        """End a ticket that can never be served any more."""
        self.remove(wait)
        self.pending_pops.own.end(wait.ticket)

    def give_back(self, wait: LeaderWait) -> None:
        """End a ticket whose client has gone, and which may have popped or may still do so."""
        self.remove(wait)
        self.pending_pops.give_back(wait.ticket, wait.key)

    def remove(self, wait: LeaderWait) -> None:
        del self.waits[wait.ticket.number]
        self.due.pop(wait, None)
        self.paused.pop(wait, None)

    def watch(self, leader: int) -> None:
        """Have a member probed, so that this node notices when it freezes."""
        if leader != self.roster.me:
            self.blocked.sent_ms[leader] = self.env.monotonic_ms

    # -- from the leader ----------------------------------------------------------------------

    def wait_of(self, ticket: Ticket) -> LeaderWait | None:
        return self.waits.get(ticket.number) if ticket.session == self.session else None

    def receive_refused(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        if wait := self.wait_of(ticket):
            wait.refused(member)

    def receive_dismissed(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        if wait := self.wait_of(ticket):
            wait.dismissed()

    def receive_ended(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        if wait := self.wait_of(ticket):
            wait.ended(member)

    def receive_served(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        if wait := self.wait_of(ticket):
            if fields["deadline_ms"] + STALE_MS < self.node.now_ms:
                wait.dismissed()
            else:
                wait.served(body)

    def receive_ask(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        """A client that still waits has not heard of the pop, so it looks for its receipt."""
        if wait := self.wait_of(ticket):
            wait.dismissed()
        else:
            self.pending_pops.answer(member, ticket, key)

    # -- time ---------------------------------------------------------------------------------

    def member_lost(self, member: int) -> None:
        self.queues.member_lost(member)

    def renew_soon(self) -> None:
        """The live members have changed, or a connection is new."""
        self.renew_ms = self.unpause_ms = 0
        self.hints.clear()

    def tick(self) -> None:
        self.queues.tick()
        if self.env.monotonic_ms >= self.renew_ms:
            self.renew_ms = self.env.monotonic_ms + RENEW_MS
            self.hints = {signature: hint for signature, hint in self.hints.items() if hint.is_used}
            for hint in self.hints.values():
                hint.is_used = False
            self.renew()
        if self.env.monotonic_ms >= self.unpause_ms:
            self.unpause_ms = self.env.monotonic_ms + PAUSE_MS
            self.due, self.paused = self.due | self.paused, {}
        self.retries = 0
        for wait in list(islice(self.due, RETRIES_MAX)):
            self.retry(wait)

    def retry(self, wait: LeaderWait) -> None:
        """Let a wait send its next job, at once unless very many have done so since the last tick."""
        if self.retries >= RETRIES_MAX:
            self.due[wait] = None
            return
        self.retries += 1
        self.due.pop(wait, None)
        self.paused.pop(wait, None)
        wait.go_on()

    def renew(self) -> None:
        places: dict[tuple[int, int, int, int], list[LeaderWait]] = {}
        for wait in self.waits.values():
            place = wait.leader, wait.key[DATABASE_AT], wait.levels.write, wait.levels.flags
            places.setdefault(place, []).append(wait)
        for (leader, database, level, flags), waits in places.items():
            key = database_key(database)
            plan = self.roster.plan_for(key)
            is_unordered = not self.roster.has_one_leader(database, level, level, flags)
            if not self.node.traffic.replicated or (
                    is_unordered and self.roster.can_meet(plan, level, True, database, flags)):
                for wait in waits:
                    wait.fall_back()
            elif leader == self.roster.responsive(plan, level) and self.queues.is_reachable(leader):
                self.watch(leader)
                self.messenger.send(leader, Message.RENEW, Ticket(self.roster.me, self.session, 0), key,
                                    packed_numbers([wait.ticket.number for wait in waits]))
            else:
                self.due.update(dict.fromkeys(waits))


def signature_of(client: Any, command: Any, args: list[bytes], levels: Any) -> Hashable:
    """Return what commands have in common that may go by one Hint, or None for stream readers. A client
    with NOLOOP gets None, too: only a job of its own can tell its pop from the writes of others. Sidekiq
    shuffles the order of its keys."""
    if command.name in READING or (
            client.tracked and client.node.observers.tracking.trackers[client].no_loop):
        return None
    words = tuple(args[2:]) if command.movable_keys else (
        frozenset(args[1:-1]) if command.last_key < 0 else tuple(args[1:-1]))
    return client.db, command.name, levels.write, words
