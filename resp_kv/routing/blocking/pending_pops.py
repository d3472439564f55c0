"""Elements that were popped for a blocked client, remembered until the client has them or they are back.

A node may die between a pop and its reply. So the node that runs a pop stores HELD (pop_log.py), and sends it
to the other replicas ahead of the pop's writes. The client's node, the *origin*, decides how the pop ends
(own_pops.py). At each node that holds it, a pop has one of three states:

    state     event                                                   next state
    (none)    HELD comes, or is found in the PopLog after a restart   HELD
    any       DELIVERED comes                                         (none)
    any       at the origin: the client is gone, the outcome of the   DUE
              pop is unknown, or its ticket is of an earlier session
    HELD      POP_ASK has passed: it asks (inquiry.py)                HELD
    HELD      a witness has lost the origin, too; RETURNED comes;     DUE
              nobody has answered for HELD_MS, or there has been
              nobody to ask for POP_CONNECT
    DUE       its turn has come                                       UNDOING
    UNDOING   the undo is done                                        (none)
    UNDOING   the undo has failed or timed out                        DUE after a turn; HELD after a RECLAIM

**With a receipt** (receipts.py), which a pop has wherever its partition's commit log takes it, the undo is a
job of the leader (at_leader/jobs.py): RETURN from the origin, and RECLAIM from anybody else. It puts back
what the receipt holds and cancels that in the same entry, so any node may ask for it at once, and any number
of times. A leader that still reaches the origin refuses a RECLAIM.

**Without a receipt** the undo is an ordinary command, which the replicas take turns to run (plain_undo.py).
While that takes long, its replica repeats RETURNED, which restarts the wait of the others.

Near replicas store a pop with a receipt only when they have held it for POP_STORE. To store each at once
would cost every wake-up two writes on each replica. It would also let any replica that dies under load bring
back delivered pops, which are delivered again if their origin has restarted meanwhile. At a distance each
pop is undelivered for round trips, so the replicas store HELD as it comes, ahead of the pop in the same log.
They also do with `appendfsync always`, where they may sync the pop before its leader has synced HELD.

An element is lost only if the disk of the node that popped it forgets HELD while another disk keeps the pop,
and the other nodes that know of the pop die before they have stored it.
"""

from collections import OrderedDict
from contextlib import suppress
from enum import Enum
from functools import partial
from typing import Any

from cluster.atomic.receipts import CANCELLED
from cluster.bus.wire import split_frame
from cluster.errors import StoreError
from cluster.quorum.levels import QUORUM
from cluster.timing import timers
from resp_kv.resp.encoding import encoded_reply
from resp_kv.routing.blocking.announcer import Announcer, stores_at_once
from resp_kv.routing.blocking.at_leader.jobs import Operation, WaitJob, outcome_in
from resp_kv.routing.blocking.inquiry import Reach, Witness, whom_to_ask
from resp_kv.routing.blocking.messages import (
    HELD_MS,
    Message,
    Messenger,
    Ticket,
    frame_for,
    ticket_in,
    tickets_in,
)
from resp_kv.routing.blocking.own_pops import OwnPops
from resp_kv.routing.blocking.plain_undo import PlainUndo
from resp_kv.routing.blocking.pop_job import PopJob, ticket_of
from resp_kv.routing.blocking.pop_log import PopLog, StoredPop
from resp_kv.routing.route import may_leave_receipt

UNDOS_A_TICK = 500
BYTES_MAX = 128 << 20                # beyond this the oldest pops without a receipt are forgotten
OVERHEAD_BYTES = 500                 # of one such pop, beside its command


class State(Enum):
    HELD = 1
    DUE = 2
    UNDOING = 3


class PendingPop:
    """`undo` is None if it has a receipt, and `size` is what it counts towards BYTES_MAX."""

    def __init__(self, ticket: Ticket, key: bytes, undo: PlainUndo | None = None, size: int = 0,
                 stored: StoredPop | None = None, store_ms: int = 0) -> None:
        self.ticket, self.key, self.undo, self.size, self.stored = ticket, key, undo, size, stored
        self.store_ms = store_ms     # when it is stored, if another node has run it and it has a receipt
        self.state = State.HELD
        self.ask_ms = 0              # HELD: when its end is asked for next
        self.silent_ms = 0           # HELD: for how long that has been in vain
        self.due_ms = 0              # DUE: when the first turn begins. UNDOING: when RETURNED last came


class PendingPops:
    def __init__(self, router: Any, messenger: Messenger, own: OwnPops) -> None:
        self.router, self.node, self.own = router, router.node, own
        self.roster, self.env = messenger.roster, messenger.env
        self.pops: OrderedDict[Ticket, PendingPop] = OrderedDict()       # the oldest first
        self.size = 0
        self.log = PopLog(self.env.store, self.env.clock)
        self.announcer = Announcer(messenger, own.session)
        self.witness, self.reach = Witness(self.announcer), Reach(router.coordinator)
        messenger.handlers.update({
            Message.HELD: self.receive_held, Message.DELIVERED: self.receive_delivered,
            Message.RETURNED: self.receive_returned, Message.OPEN: self.receive_open,
            Message.ORIGIN_LOST: self.receive_origin_lost})

    # -- at the origin ------------------------------------------------------------------------

    def with_ticket(self, job: Any, wants_receipt: bool) -> Any:
        """Return the job that runs the pop of `job`. Call `confirm`, `took_nothing` or `abandon` later."""
        job.prepare(self.node)
        if wants_receipt and may_leave_receipt(self.router.coordinator, job) and (
                ticket := self.own.take_ticket()):
            return PopJob(self.roster, ticket, job)
        job.taker = self.roster.me, self.own.take_plain_ticket().number
        return job

    def took_nothing(self, ticket: Ticket) -> None:
        """A replica holds it only if an earlier attempt was cancelled, and then asks."""
        self.own.end(ticket)

    def confirm(self, ticket: Ticket, key: bytes) -> None:
        """The elements are with their client or in their key, so nobody need hold them."""
        self.own.end(ticket)
        self.announce(Message.DELIVERED, ticket, key)

    def confirm_soon(self, ticket: Ticket, key: bytes) -> None:
        """The same for a client that has waited at the leader."""
        self.own.end(ticket)
        self.delivered(ticket)
        self.announcer.gather(ticket, key)

    def abandon(self, job: Any, reply: bytes | None) -> None:
        """No client gets what a job has popped. `reply` is None if its outcome is unknown."""
        ticket, key = ticket_of(job), job.stored[0]
        if ticket.has_receipt:
            self.give_back(ticket, key)
        elif reply is not None:
            undo = PlainUndo.of(self.node, job, reply)
            self.give_back(ticket, undo.key, undo)
        else:
            self.own.doubt(ticket)
            self.announce(Message.RETURNED, ticket, key)

    def give_back(self, ticket: Ticket, key: bytes, undo: PlainUndo | None = None) -> None:
        """Undo one of this member's pops. What it holds so far may be of a cancelled attempt."""
        pop = PendingPop(ticket, key, undo, store_ms=self.end_of(timers.POP_STORE))
        if (former := self.pops.get(ticket)) is not None:
            pop.size, pop.stored = former.size, former.stored
        self.pops[ticket] = pop
        self.own.begin_return(ticket)
        self.make_due(pop)

    def answer(self, member: int, ticket: Ticket, key: bytes) -> None:
        """Answer ASK as the origin, or as a witness. Only a pop without a receipt needs OPEN and RETURNED:
        the leader protects one with a receipt from the impatient, and this node can have it put back."""
        if ticket.origin != self.roster.me:
            self.witness.answer(member, ticket, key)
            return
        answer = self.own.answer_about(ticket)
        if not ticket.has_receipt:
            self.announcer.send(member, answer, ticket, key)
        elif answer is Message.DELIVERED or self.witness.end_of(ticket) is not None:
            self.announcer.send(member, Message.DELIVERED, ticket, key)
        elif answer is Message.RETURNED:
            self.give_back(ticket, key)

    def announce(self, end: Message, ticket: Ticket, key: bytes) -> None:
        holders, me = self.announcer.holders_of(key), self.roster.me
        if me not in holders and (ticket.has_receipt or ticket in self.pops):
            holders.append(me)
        for member in holders:
            self.announcer.send(member, end, ticket, key)

    # -- at the node that pops ----------------------------------------------------------------

    def record(self, job: Any, reply: Any) -> None:
        """Announce what a notified client's job has popped, before it writes. Raises StoreError."""
        if not isinstance(reply, list):
            return
        ticket = ticket_of(job)
        if ticket.has_receipt:
            self.record_receipt(ticket, job.stored[0])
        else:
            self.record_plain(ticket, PlainUndo.of(self.node, job, bytes(encoded_reply(reply, False))))

    def record_receipt(self, ticket: Ticket, key: bytes) -> None:
        """Announce a pop before its entry is proposed. All its attempts store the same HELD. Raises
        StoreError if that is refused, and holds the pop all the same."""
        frame = frame_for(Message.HELD, ticket, key, self.announcer.take_along(ticket, key))
        self.announcer.send_held(ticket, key, frame)
        self.hold(PendingPop(ticket, key))
        pop = self.pops.get(ticket)
        if pop is not None and pop.stored is None:
            pop.stored = self.log.add(frame)

    def record_plain(self, ticket: Ticket, undo: PlainUndo) -> None:
        """Raises StoreError."""
        body, fields = undo.encoded()
        frame = frame_for(Message.HELD, ticket, undo.key, body, **fields)
        stored = self.log.add(frame)
        self.announcer.send_held(ticket, undo.key, frame)
        self.hold(PendingPop(ticket, undo.key, undo, len(body) + OVERHEAD_BYTES, stored))

    def recover(self) -> None:
        """Hold the pops that the last run has left in the log."""
        while self.log.recovered:
            stored, frame = self.log.recovered.popitem()
            _, _, header, key, body = split_frame(frame)
            pop = self.pop_in(ticket_in(header), key, body, header)
            pop.stored = stored
            self.hold(pop)

    # -- messages -----------------------------------------------------------------------------

    def pop_in(self, ticket: Ticket, key: bytes, body: bytes, fields: dict[str, int]) -> PendingPop:
        """Return the pop that a HELD announces. Raises BadFrame, ValueError."""
        if ticket.has_receipt:
            return PendingPop(ticket, key)
        undo = PlainUndo.decoded(self.router, key, body, fields)
        return PendingPop(ticket, key, undo, len(body) + OVERHEAD_BYTES)

    def receive_held(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        if body and ticket.has_receipt:
            self.receive_delivered(member, ticket, key, body, fields)
        self.hold(self.pop_in(ticket, key, body, fields))
        if stores_at_once(self.roster) and ticket.has_receipt:
            pop = self.pops.get(ticket)
            if pop is not None and pop.stored is None:
                self.store(pop)

    def receive_delivered(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        for delivered in tickets_in(body, ticket):
            self.delivered(delivered)

    def receive_returned(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        self.witness.note(ticket, Message.RETURNED, ticket in self.pops)
        if ticket in self.pops:
            self.make_due(self.pops[ticket])

    def receive_open(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        if ticket in self.pops:
            self.pops[ticket].silent_ms = 0

    def receive_origin_lost(self, member: int, ticket: Ticket, key: bytes, body: bytes, fields: Any) -> None:
        pop = self.pops.get(ticket)
        if pop is not None and pop.state is State.HELD and not self.roster.is_alive(ticket.origin):
            self.make_due(pop)

    def member_lost(self, member: int) -> None:
        for pop in self.pops.values():
            if pop.ticket.origin == member:
                pop.ask_ms = 0

    # -- HELD ---------------------------------------------------------------------------------

    def hold(self, pop: PendingPop) -> None:
        """Hold a pop in the place of any earlier attempt, unless this node is giving that back."""
        ticket, former = pop.ticket, self.pops.get(pop.ticket)
        if former is not None and self.own.is_returning(ticket):
            if former.stored is None:
                former.stored = pop.stored
            elif pop.stored is not None:
                pop.stored.remove()
            return
        if former is not None:
            if pop.stored is None and ticket.has_receipt:
                pop.stored, former.stored = former.stored, None
            self.forget(ticket)
        self.pops[ticket] = pop
        self.size += pop.size
        pop.store_ms = self.end_of(timers.POP_STORE)
        pop.ask_ms = self.end_of(timers.POP_ASK)
        end = self.witness.take_end(ticket)
        if end is Message.DELIVERED:
            self.forget(ticket)
        elif end is not None:
            self.make_due(pop)
        while self.size > BYTES_MAX and (oldest := next(filter(self.may_drop, self.pops.values()), None)):
            self.forget(oldest.ticket)

    def store(self, pop: PendingPop) -> None:
        """Let a pop with a receipt outlive this process. If the disk refuses, the next tick tries again."""
        with suppress(StoreError):
            pop.stored = self.log.add(frame_for(Message.HELD, pop.ticket, pop.key, b""))

    def may_drop(self, pop: PendingPop) -> bool:
        return pop.size > 0 and not self.own.is_returning(pop.ticket)

    def delivered(self, ticket: Ticket) -> None:
        self.witness.note(ticket, Message.DELIVERED, ticket in self.pops)
        if self.own.is_returning(ticket):
            self.own.end(ticket)
        self.forget(ticket)

    def forget(self, ticket: Ticket) -> None:
        pop = self.pops.pop(ticket, None)
        if pop is not None:
            self.size -= pop.size
            if pop.stored is not None:
                pop.stored.remove()

    def is_current(self, pop: PendingPop) -> bool:
        """Return False if a pop has ended, or a later attempt under its ticket is held in its place."""
        return self.pops.get(pop.ticket) is pop

    def end_of(self, timer: timers.Timer) -> int:
        """Return when a timer ends that begins now."""
        distance_ms = self.roster.farthest_ms
        end_ms: int = self.env.monotonic_ms + (timer.at(distance_ms) if distance_ms else timer.near_ms)
        return end_ms

    def ask(self, pop: PendingPop) -> None:
        """Ask how a pop has ended. Silence means nothing while this node is away, or anybody is busy."""
        members = whom_to_ask(self.roster, pop.key, pop.ticket.origin)
        pause_ms = self.env.timers.anywhere(
            timers.POP_ASK if pop.ticket.origin in members else timers.POP_ASK_WITNESSES)
        pop.ask_ms = self.env.monotonic_ms + pause_ms
        for member in members:
            self.announcer.send(member, Message.ASK, pop.ticket, pop.key)
        if not self.is_current(pop) or pop.state is not State.HELD:        # this node has answered itself
            return
        if not self.is_away(pop) and not self.reach.is_anybody_busy():
            pop.silent_ms += pause_ms
            if pop.silent_ms > (HELD_MS if members else self.env.timers.anywhere(timers.POP_CONNECT)):
                self.make_due(pop)

    def is_away(self, pop: PendingPop) -> bool:
        if pop.undo is None:
            return self.reach.is_away(pop.key, QUORUM, 0)
        return self.reach.is_away(pop.key, pop.undo.levels.write, pop.undo.levels.flags)

    # -- DUE and UNDOING ----------------------------------------------------------------------

    def make_due(self, pop: PendingPop) -> None:
        pop.due_ms = self.env.monotonic_ms
        if pop.state is not State.UNDOING:
            pop.state = State.DUE
            self.undo_in_turn(pop)

    def undo_in_turn(self, pop: PendingPop) -> bool:
        """Begin to undo a pop that is DUE, and return True, unless it is too early. The origin goes first."""
        now_ms, is_origin = self.env.monotonic_ms, self.own.is_returning(pop.ticket)
        if pop.undo is not None and self.is_away(pop):
            pop.due_ms = self.end_of(timers.POP_RETURN)
        if now_ms < pop.due_ms + (0 if pop.undo is None or is_origin else pop.undo.turn_ms(self.roster)):
            return False
        pop.state = State.UNDOING
        if pop.undo is not None:
            pop.undo.run(self.router, lambda: pop.ticket in self.pops, partial(self.undone, pop))
        elif is_origin:
            self.router.run(WaitJob.about(self.router, Operation.RETURN, pop.ticket, pop.key),
                            lambda reply, _: self.undone(pop, outcome_in(reply) == CANCELLED))
        else:
            self.router.run(WaitJob.about(self.router, Operation.RECLAIM, pop.ticket, pop.key),
                            partial(self.reclaimed, pop))
        return True

    def undone(self, pop: PendingPop, is_done: bool) -> None:
        if is_done:
            self.confirm(pop.ticket, pop.key)
        else:
            pop.state, pop.due_ms = State.DUE, self.end_of(timers.UNDO_TURN)

    def reclaimed(self, pop: PendingPop, reply: bytes | None, error: Any) -> None:
        """The others are not told: if the pop's entry has failed, its ticket may still be served."""
        pop.state = State.HELD
        if outcome_in(reply) == CANCELLED and self.is_current(pop):
            self.forget(pop.ticket)

    # -- time ---------------------------------------------------------------------------------

    def tick(self) -> None:
        if self.roster.plans:
            self.recover()
        self.log.flush()
        self.announcer.note_plans()
        self.witness.tick()
        now_ms, undos = self.env.monotonic_ms, 0
        for pop in filter(self.is_current, list(self.pops.values())):
            if pop.stored is None and pop.ticket.has_receipt and pop.store_ms <= now_ms:
                self.store(pop)
            if pop.state is State.HELD:
                if pop.ask_ms <= now_ms:
                    self.ask(pop)
            elif pop.state is State.DUE:
                if undos < UNDOS_A_TICK:
                    undos += self.undo_in_turn(pop)
            elif pop.undo is not None and pop.due_ms + timers.UNDO_TURN.near_ms // 2 <= now_ms and (
                    not self.own.is_returning(pop.ticket)):
                self.announce(Message.RETURNED, pop.ticket, pop.key)
