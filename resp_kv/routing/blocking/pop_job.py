"""The pop of a client that was notified (waiter.py), if it goes through a commit log.

It is an ordinary job whose entry also holds the receipt of its ticket (receipts.py), so it can be undone like
a pop at the leader. Where it cannot leave one, it does nothing and fails. Its client then pops without one.

    body := "p" | origin u16 | session u64 | number u64 | the command, as in any job           (big-endian)
"""

from struct import Struct
from struct import error as StructError
from typing import Any

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.quorum.failure import Cause, Failure, refusal
from cluster.quorum.outcome import GIVEN_UP, NO_LOG
from resp_kv.resp.encoding import encoded_reply
from resp_kv.routing.blocking import receipts
from resp_kv.routing.blocking.arguments import pops
from resp_kv.routing.blocking.at_leader.wakeups import leader_of
from resp_kv.routing.blocking.messages import NO_SESSION, Ticket
from resp_kv.routing.execute.decoding import decoded_job
from resp_kv.routing.execute.job import Job

POP_REQUEST = b"p"
HEAD = Struct(">cHQQ")
RECEIPT_BYTES_MAX = 8 << 20          # well below the smallest limit of an entry, which also holds the pop
TOO_LONG = refusal("ERR the reply of this pop is too long for a receipt", Cause.NO_LOG)


class PopJob(Job):
    """Runs the command of `job`. As a job with a `taker`, it calls PendingPops.record before it writes."""

    def __init__(self, roster: Any, ticket: Ticket, job: Any) -> None:
        super().__init__(job.row, job.args, job.db, job.resp, job.home, job.levels)
        self.roster, self.ticket, self.stored = roster, ticket, job.stored
        self.taker = ticket.origin, ticket.number

    @classmethod
    def decoded(cls, router: Any, command: Any) -> "PopJob":
        """Return the job of an IncomingCommand. Raises ValueError and CommandError."""
        try:
            ticket = Ticket(*HEAD.unpack_from(command.body)[1:])
        except StructError:
            raise BadFrame("a damaged pop") from None
        job = decoded_job(router.node, command.key, command.body[HEAD.size:], command.flags, command.level,
                          command.timeout_ms)
        if job.row is None or not pops(job.row):
            raise BadFrame("a pop that is another command")
        if not ticket.has_receipt or ticket.origin >= len(router.coordinator.roster.members):
            raise BadFrame("a pop for a client of no member")
        return cls(router.coordinator.roster, ticket, job)

    def encoded(self, scripts: Any = None, with_texts: bool = False) -> bytes:
        return HEAD.pack(POP_REQUEST, *self.ticket) + super().encoded(scripts, with_texts)

    def own_receipts(self, roster: Any) -> list[bytes]:
        return [receipts.key_of(roster, self.ticket, self.stored[0])]

    def run_for(self, context: Any, view: Any) -> Any:
        """Only a run that finds something reads the receipt. It has one if its ticket was cancelled."""
        if leader_of(view) is None:
            raise StoreError(NO_LOG)
        reply = super().run_for(context, view)
        if not isinstance(reply, list):
            return reply
        if receipts.read(view, self.roster, self.ticket, self.stored[0]) is not None:
            raise StoreError(GIVEN_UP)
        receipt = receipts.outcome_of(self.row, self.args) + encoded_reply(reply, False)
        if len(receipt) > RECEIPT_BYTES_MAX:
            raise StoreError(TOO_LONG)
        receipts.write(view, self.roster, self.ticket, self.stored[0], receipt)
        return reply


def rules_out_receipt(error: Failure) -> bool:
    """Return whether a PopJob has done nothing, for lack of a log or of the room for its receipt."""
    return error.definite and (error.cause == Cause.NO_LOG or error.code == "MISCONF")


def ticket_of(job: Any) -> Ticket:
    """Return the ticket of a job that pops, with a receipt or without."""
    return job.ticket if isinstance(job, PopJob) else Ticket(job.taker[0], NO_SESSION, job.taker[1])
