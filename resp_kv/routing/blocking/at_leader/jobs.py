"""The jobs by which a blocked client's node, and the replicas that hold its pop, reach the leader.

They find or elect the leader like any job. Each may be repeated at will, because it goes by the receipt of
its ticket (receipts.py), so they need no tickets of the executor. RETURN and RECLAIM also serve spread
databases. Their word is then a key of the pop.

    body   := "w" | operation u8 | origin u16 | session u64 | number u64 | rank u64 | time-out u64 | words
    reply  := a string: the outcome of a receipt, or one of those below, and what belongs to it
"""

from enum import IntEnum
from struct import Struct
from struct import error as StructError
from typing import Any

from cluster.atomic.receipts import CANCELLED, REPLIED
from cluster.atomic.task import Levels
from cluster.bus.wire import RESP3, STRICT, BadFrame
from cluster.errors import NeedsDisk, StoreError
from cluster.placement.databases import is_whole
from cluster.placement.keys import DATABASE_AT, PREFIX_BYTES, stored_key
from cluster.quorum.levels import QUORUM
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import encoded_reply
from resp_kv.routing.blocking import receipts
from resp_kv.routing.blocking.arguments import source_keys
from resp_kv.routing.blocking.at_leader.service import Waiter, is_fault, run_waiter, write_receipt
from resp_kv.routing.blocking.at_leader.wakeups import leader_of, mark_changed, run_command
from resp_kv.routing.blocking.messages import Message, Ticket, words_in
from resp_kv.routing.blocking.receipts import POPPED
from resp_kv.routing.execute.command_keys import known_row
from resp_kv.routing.execute.job import Job

HEAD = Struct(">cBHQQQQ")
WAIT_REQUEST = b"w"
WAITING = b"w"                       # followed by PLACE, and by XREAD's words with an id for each `$`
PLACE = Struct(">HQ")                # the leader, and the number of the demand if others may JOIN it, or 0
NO_LEADER = b"n"                     # the job has run without a commit log
ORIGIN_LIVES = b"o"                  # the origin has been asked instead


class Operation(IntEnum):
    ATTEMPT = 0                      # run the command, and let it wait if it finds nothing
    CANCEL = 1                       # end the wait, unless it has been served
    RETURN = 2                       # end the wait, and put back what was popped for it
    RECLAIM = 3                      # put back what was popped for a client whose node is down
    SWEEP = 4                        # serve the keys in `words`, which no job of this leader has filled


class WaitJob(Job):
    """`words` are the command of an ATTEMPT. `rank` is its place in the queue if it has waited before, and
    else 0. `timeout_ms` is 0 for none. `encodings` counts how often the job has left this node."""

    client: Any = None               # of an ATTEMPT, at its own node

    def __init__(self, router: Any, operation: Operation, ticket: Ticket, database: int, words: list[bytes],
                 levels: Any, resp: int = 2, rank: int = 0, timeout_ms: int = 0) -> None:
        self.queues = router.node.waiting.at_leader
        super().__init__(None, [], 0, resp, None, Levels(
            levels.write, levels.write, levels.read_timeout_ms, levels.write_timeout_ms, STRICT))
        self.operation, self.ticket, self.words = operation, ticket, words
        self.rank, self.timeout_ms, self.encodings = rank, timeout_ms, 0
        self.command = blocking_row(words) if operation == Operation.ATTEMPT else None
        names = words if self.command is None else source_keys(self.command, words)
        self.stored, self.queued = [stored_key(database, name) for name in names or [b""]], []
        self.is_transaction = True
        self.needs_log = self.command is None or self.command.is_write
        self.claims_keys = self.command is not None and self.command.is_write and len(self.stored) > 1

    @classmethod
    def about(cls, router: Any, operation: Operation, ticket: Ticket, key: bytes,
              words: list[bytes] | None = None) -> "WaitJob":
        """Return a job without a command, for the leader of a stored key."""
        if not is_whole(key[DATABASE_AT]):
            words = names_of([key])
        timeout_ms = router.coordinator.defaults.write_timeout_ms
        return cls(router, operation, ticket, key[DATABASE_AT], words or [],
                   Levels(QUORUM, QUORUM, timeout_ms, timeout_ms))

    @classmethod
    def decoded(cls, router: Any, command: Any) -> "WaitJob":
        """Return the job of an IncomingCommand. Raises ValueError and CommandError."""
        try:
            _, operation, origin, session, number, rank, timeout_ms = HEAD.unpack_from(command.body)
        except StructError:
            raise BadFrame("a damaged job of a blocked client") from None
        if origin >= len(router.coordinator.roster.members):
            raise BadFrame("a blocked client of no member")
        return cls(router, Operation(operation), Ticket(origin, session, number), command.key[DATABASE_AT],
                   words_in(command.body[HEAD.size:]),
                   Levels(command.level, command.level, command.timeout_ms, command.timeout_ms),
                   3 if command.flags & RESP3 else 2, rank, timeout_ms)

    def senders(self) -> list[Any]:
        return [(self.client, [] if self.command is None else [(self.command, self.words)])]

    def encoded(self, scripts: Any = None, with_texts: bool = False) -> bytes:
        self.encodings += 1
        head = HEAD.pack(WAIT_REQUEST, self.operation, *self.ticket, self.rank, self.timeout_ms)
        return b"".join([head, encoded_reply(self.words, False)])

    def own_receipts(self, roster: Any) -> list[bytes]:
        return [receipts.key_of(roster, self.ticket, self.stored[0])]

    def run_for(self, context: Any, view: Any) -> bytes:
        leader = leader_of(view)
        if leader is None:
            return NO_LEADER
        self.queues.follow_term(leader)
        if self.operation == Operation.SWEEP:
            return self.sweep()
        self.queues.known.advance(self.ticket)
        receipt = receipts.read(view, self.queues.roster, self.ticket, self.stored[0])
        refuse_guesses(view)
        if receipt is not None:
            self.drop_waiter()
        if self.operation == Operation.ATTEMPT:
            return receipt or self.attempt(view, leader)
        if self.operation == Operation.CANCEL:
            return receipt or self.cancel(view)
        if receipt is None:
            return self.cancel(view) if self.operation == Operation.RETURN else CANCELLED
        return self.put_back(view, receipt) if receipt.startswith(POPPED) else CANCELLED

    def attempt(self, view: Any, leader: Any) -> bytes:
        waiter = self.queues.waiters.get(self.ticket)
        if waiter is not None and waiter.is_held:      # its reply is on the way
            return self.place_of(waiter)
        is_new = waiter is None
        waiter = waiter or Waiter(self.ticket, self.stored[0], self.command, self.words, self.resp)
        context = self.queues.new_context(view, self.stored[0], self.resp)
        context.serves_other = False
        reply = run_waiter(context, waiter, waiter.args, has_waited=self.rank != 0)
        refuse_guesses(view)
        if isinstance(reply, bytes):
            self.queues.remove(waiter)
            if reply.startswith(b"-"):
                return REPLIED + reply
            return write_receipt(self.queues, view, waiter, reply)
        if is_new:
            self.queues.register(view, leader, waiter, self.stored, context.memo, self.rank, self.timeout_ms)
        self.queues.note_attempt(waiter, reply)
        return self.place_of(waiter)

    def place_of(self, waiter: Waiter) -> bytes:
        words = encoded_reply(waiter.args, False) if waiter.row.name == "xread" else b""
        return b"".join([WAITING, PLACE.pack(self.queues.roster.me, waiter.demand.number), words])

    def drop_waiter(self) -> None:
        """A ticket that has its receipt must not be served again. A held waiter leaves with its own job."""
        waiter = self.queues.waiters.get(self.ticket)
        if waiter is not None and not waiter.is_held:
            self.queues.remove(waiter)

    def cancel(self, view: Any) -> bytes:
        if self.ticket in self.queues.waiters:
            self.queues.remove(self.queues.waiters[self.ticket])
        receipts.write(view, self.queues.roster, self.ticket, self.stored[0], CANCELLED)
        return CANCELLED

    def put_back(self, view: Any, receipt: bytes) -> bytes:
        """Undo a pop. Its elements are dropped if their key has another type by now."""
        if self.queues.pending_pops.witness.end_of(self.ticket) is not None or (
                self.queues.known.last_in(self.ticket) > self.ticket.number):
            return CANCELLED
        if self.operation == Operation.RECLAIM and self.queues.roster.is_alive(self.ticket.origin):
            self.queues.env.call_later(0, lambda: self.queues.messenger.send(
                self.ticket.origin, Message.ASK, self.ticket, self.stored[0]))
            return ORIGIN_LIVES
        undo, context = receipts.undo_of(receipt), self.queues.new_context(view, self.stored[0], 2)
        try:
            run_command(context, known_row(undo), undo)
        except (CommandError, StoreError) as error:
            if is_fault(error):
                raise
        return self.cancel(view)

    def sweep(self) -> bytes:
        for key in self.stored if self.wakeups is not None else ():
            mark_changed(self.wakeups, key)
        return WAITING + PLACE.pack(self.queues.roster.me, 0)


def refuse_guesses(view: Any) -> None:
    """Raise NeedsDisk if the run has gone on with this replica's copy of a key that is not read yet. The next
    run would undo its writes, but not what it has done to the queues."""
    if view.reads.unread:
        raise NeedsDisk


def blocking_row(words: list[bytes]) -> Any:
    """Return the row of a blocking command that another node has sent. Raises ValueError and CommandError."""
    row = known_row(words) if words else None
    if row is None or not row.blocks or not row.arity_fits(len(words)) or not row.keys_of(words):
        raise BadFrame("a command that cannot wait")
    return row


def names_of(keys: list[bytes]) -> list[bytes]:
    return [key[PREFIX_BYTES:] for key in keys]


def outcome_in(reply: bytes | None) -> bytes:
    """Return the string that a WaitJob has answered. It is empty after a failure."""
    return reply.partition(b"\r\n")[2][:-2] if reply is not None and reply.startswith(b"$") else b""
