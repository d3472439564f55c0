"""Running the commands that wait at the leader, inside the job that has filled their key.

A waiter that is served is *held* until the job ends: it keeps its rank, but no other job sees it. If the job
is run again, it is put back first. If the job fails, its entry may or may not count, so the waiter is
dismissed, and its node asks for the receipt.
"""

from functools import partial
from typing import Any

from cluster.errors import StoreError, StoreFault, WrongType
from cluster.placement.keys import PREFIX_BYTES
from cluster.quorum.failure import Failure
from resp_kv.errors import CommandError
from resp_kv.node.wait_queues import Attempt
from resp_kv.resp.encoding import encoded_reply
from resp_kv.resp.values import BLOCKED
from resp_kv.routing.blocking import receipts
from resp_kv.routing.blocking.arguments import MOVING, pops, with_keys
from resp_kv.routing.blocking.at_leader.wakeups import awaited_type, leader_of, run_command
from resp_kv.routing.blocking.messages import Message, Ticket

REPLY_BYTES_MAX = 4 << 20            # that one job hands out; a sweep serves the rest


class Waiter:
    """A blocking command in the queues of the leader. `key` is the first stored key that it waits for."""

    def __init__(self, ticket: Ticket, key: bytes, row: Any, args: list[bytes], resp: int) -> None:
        self.ticket, self.key, self.row, self.args, self.resp = ticket, key, row, args, resp
        self.demand: Any = None          # while it is in the queues
        self.timer: Any = None
        self.renewed_ms = 0
        self.is_over = False             # it was to end while it was held

    @property
    def is_held(self) -> bool:
        return self.demand is not None and self in self.demand.held


class Service:
    """The waiters that one job serves. `queues` are the node's LeaderQueues."""

    def __init__(self, queues: Any) -> None:
        self.queues = queues
        self.served: list[tuple[Waiter, bytes]] = []
        self.unserved: list[bytes] = []  # stored keys that may have something for their waiters afterwards
        self.filled: list[bytes] = []    # stored keys that had something before, and may again
        self.dismissed: list[Waiter] = []
        self.reply_bytes = 0

    def serve(self, view: Any, key: bytes) -> None:
        """Run the waiting commands of a stored key in order. Raises NeedsDisk and StoreError."""
        queues = self.queues
        if queues.is_leading(leader_of(view)):
            if key in queues.filled:
                self.filled.append(key)
            context = queues.new_context(view, key, 2)
            kind = queues.queues.serve(key, partial(awaited_type, context, key[PREFIX_BYTES:]),
                                       partial(self.attempt, view, context, key))
            queues.note_served(view, key, kind)

    def attempt(self, view: Any, context: Any, key: bytes, waiter: Waiter) -> Attempt:
        if self.reply_bytes > REPLY_BYTES_MAX:
            self.unserved.append(key)
            return Attempt.FOUND_NOTHING
        if not self.queues.is_reachable(waiter.ticket.origin):
            self.queues.remove(waiter)
            self.dismissed.append(waiter)
            return Attempt.ENDED
        if waiter.resp != 2:
            context = self.queues.new_context(view, key, waiter.resp)
        args = with_keys(waiter.row, waiter.args, [key[PREFIX_BYTES:]]) if pops(waiter.row) else waiter.args
        reply = run_waiter(context, waiter, args, has_waited=True)
        if not isinstance(reply, bytes):
            return reply
        if not reply.startswith(b"-"):
            write_receipt(self.queues, view, waiter, reply)
        waiter.demand.hold(waiter)
        self.served.append((waiter, reply))
        self.reply_bytes += len(reply)
        return Attempt.ENDED

    def discard_run(self) -> None:
        """Nothing of the job's last run counts. Other jobs may have passed over its waiters meanwhile."""
        served, self.served, self.reply_bytes = self.served, [], 0
        self.unserved += self.filled
        for waiter, _ in served:
            if waiter.demand is not None:
                self.unserved += [key for key, _ in waiter.demand.turns]
                self.queues.release(waiter)

    def end(self, error: Any) -> None:
        queues = self.queues
        for waiter, _ in self.served:
            queues.remove(waiter)
        for waiter in self.dismissed:
            queues.tell(waiter, Message.DISMISSED)
        for waiter, reply in self.served:
            if error is None:
                queues.tell(waiter, Message.SERVED, reply)
            else:
                queues.tell(waiter, Message.DISMISSED)
        if error is not None:
            self.unserved += self.filled
        if self.unserved:
            queues.sweeps.add(self.unserved)


def run_waiter(context: Any, waiter: Waiter, args: list[bytes], has_waited: bool) -> bytes | Attempt:
    """Return the encoded reply or error of a command, or why it goes on waiting. Raises NeedsDisk, and the
    StoreError of a fault."""
    try:
        reply = run_command(context, waiter.row, args)
    except (CommandError, StoreError) as error:
        if is_fault(error):
            raise
        if has_waited and isinstance(error, WrongType) and ignores_type(context, waiter.row, args):
            return Attempt.SKIPPED
        reply = CommandError(error.text)
    return Attempt.FOUND_NOTHING if reply is BLOCKED else bytes(encoded_reply(reply, waiter.resp == 3))


def ignores_type(context: Any, row: Any, args: list[bytes]) -> bool:
    """Return whether a command goes on waiting though a key has another type, as on a single node."""
    return bool(context.keyspace.type(args[1]) != "list" if row.name in MOVING else row.name != "xreadgroup")


def is_fault(error: Any) -> bool:
    """Return whether an error concerns the node and not the command, so that the whole job has to fail."""
    return isinstance(error, StoreFault) or isinstance(error.text, Failure)


def write_receipt(queues: Any, view: Any, waiter: Waiter, reply: bytes) -> bytes:
    """Note that a command has found something, and return its outcome and reply."""
    receipt = receipts.outcome_of(waiter.row, waiter.args) + reply
    if waiter.row.is_write:
        receipts.write(view, queues.roster, waiter.ticket, waiter.key, receipt)
    if receipt.startswith(receipts.POPPED):
        try:
            queues.pending_pops.record_receipt(waiter.ticket, waiter.key)
        except StoreError:               # the store refuses the entry, too, and the next replica then leads
            pass
    return receipt
