"""One blocking command of a whole database, at the node of its client.

    phase     event                                                                   next phase
    NEW       its ATTEMPT finds nothing, or it JOINs a demand at the leader           WAITING
    NEW       its ATTEMPT finds something                                             SERVED
    WAITING   the leader refuses its JOIN                                             NEW
    WAITING   the leader has SERVED it, or another ATTEMPT finds its receipt          SERVED
    WAITING   the leader has ENDED it at its time-out, or its ticket is cancelled     OVER

After a change of leader or any other doubt the command is attempted again with the same ticket. That either
finds the ticket's receipt or lets it wait again, so its client notices nothing.

A ticket that has been sent just once is over when its leader says so. Any other may still be in a queue, or
on its way, so it takes a receipt to end it: by CANCEL while the client waits, and by RETURN once it has gone.
A pop is confirmed, or given back in that way, by pending_pops.py.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from enum import Enum
from typing import Any

from cluster.atomic.receipts import CANCELLED
from cluster.placement.keys import DATABASE_AT, stored_key
from cluster.quorum.failure import Failure
from cluster.timing import timers
from resp_kv.commands.streams import ids
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import encoded_reply
from resp_kv.resp.values import Encoded
from resp_kv.routing.blocking.arguments import denial_of, pops, source_keys, with_ids, with_keys
from resp_kv.routing.blocking.at_leader.jobs import (
    NO_LEADER,
    PLACE,
    WAITING,
    Operation,
    WaitJob,
    outcome_in,
)
from resp_kv.routing.blocking.at_leader.service import Waiter
from resp_kv.routing.blocking.at_leader.wakeups import send_soon
from resp_kv.routing.blocking.messages import Message, Ticket, frame_for, words_in

RETRY_MS = 50
IDLE_TIMEOUT_MS = 1000               # commands with time-outs this long end together, and come back together
UNKNOWN = Failure("TIMEOUT the leader of this key does not answer; the command may have taken something")


@dataclass(slots=True)
class Hint:
    """How the next command with the same signature JOINs its demand. `args` name one key only."""

    leader: int
    number: int
    args: list[bytes]
    encoded: bytes
    is_used: bool = True
    is_idle: bool = False            # the last such command has timed out, so the next one is in no hurry


class Phase(Enum):
    NEW = 1                          # it is not known yet whether the command has to wait
    WAITING = 2
    SERVED = 3                       # it has its receipt, and its reply
    OVER = 4                         # it has taken nothing, and never will


class LeaderWait:
    """`origin` is the node's Origin. `client` is None once that has gone, or waits in another way."""

    def __init__(self, origin: Any, ticket: Ticket, client: Any, command: Any, args: list[bytes],
                 stored: list[bytes], levels: Any) -> None:
        self.origin, self.ticket, self.client, self.command, self.args = origin, ticket, client, command, args
        self.key, self.levels, self.resp = stored[0], levels, client.resp
        self.signature: Hashable = None
        self.phase = Phase.NEW
        self.rank = self.due_ms = 0      # `due_ms` is 0 for no time-out
        self.timeout_ms = 0
        self.leader = -1                 # the member in whose queues it is
        self.sends = 0                   # of the ticket towards a queue
        self.job: WaitJob | None = None  # that is under way
        self.is_dismissed = False        # since that job has left
        self.is_ending = False           # its time is over, or CLIENT UNBLOCK has ended it
        self.answer: Any = None          # the reply value or CommandError that it has ended with

    @property
    def keys(self) -> list[bytes]:
        return [stored_key(self.key[DATABASE_AT], key) for key in source_keys(self.command, self.args)]

    def begin(self, timeout_ms: int) -> None:
        origin = self.origin
        self.timeout_ms = timeout_ms
        self.client.time_attempt()
        if timeout_ms:
            self.due_ms = origin.env.monotonic_ms + timeout_ms
        if self.client.queued and self.command.name == "xread" and (
                memo := origin.node.waiting.memo(self.client)):
            self.args = with_ids(self.args, list(map(ids.shown, memo)))
        hint = origin.hints.get(self.signature)
        if hint is None or not self.client.may_skip_attempt():
            self.go_on()
            return
        hint.is_used, self.leader, self.sends, self.phase = True, hint.leader, 1, Phase.WAITING
        if hint.leader != origin.roster.me:
            frame = frame_for(Message.JOIN, self.ticket, self.key, hint.encoded, annotation=hint.number,
                              deadline_ms=timeout_ms, flags=self.resp)
            if hint.is_idle and not 0 < timeout_ms < IDLE_TIMEOUT_MS:
                send_soon(origin.env, hint.leader, frame)
            else:
                origin.env.send_to(hint.leader, frame)
        elif not origin.queues.join(
                hint.number, Waiter(self.ticket, self.key, self.command, hint.args, self.resp), timeout_ms):
            self.refused(hint.leader)

    # -- jobs ---------------------------------------------------------------------------------

    def go_on(self) -> None:
        """Send the job that it needs next, unless one is under way."""
        origin = self.origin
        if self.job is not None or self.ticket.number not in origin.waits:
            return
        if self.client is None and pops(self.command):
            origin.give_back(self)
            return
        if self.client is None:
            self.job = WaitJob.about(origin.router, Operation.CANCEL, self.ticket, self.key)
        elif self.answer is not None or self.phase is Phase.OVER:
            return
        elif self.is_ending:
            self.job = WaitJob.about(origin.router, Operation.CANCEL, self.ticket, self.key)
        else:
            self.sends += 1
            rank = 0 if self.phase is Phase.NEW else self.rank
            left_ms = self.due_ms and max(1, self.due_ms - origin.env.monotonic_ms)
            self.job = WaitJob(origin.router, Operation.ATTEMPT, self.ticket, self.key[DATABASE_AT],
                               self.args, self.levels, self.resp, rank, left_ms)
            self.job.client = self.client
            if self.phase is not Phase.NEW:
                self.client.discount_attempts()
            self.client.time_attempt()
        self.is_dismissed = False
        origin.router.run(self.job, self.job_ended)

    def job_ended(self, reply: bytes | None, error: Any) -> None:
        job, self.job, outcome = self.job, None, outcome_in(reply)
        assert job is not None
        self.sends += max(0, job.encodings - 1)
        if self.ticket.number not in self.origin.waits or (self.client and self.answer is not None):
            return
        if self.client is not None and job.operation == Operation.ATTEMPT:
            self.client.time_attempt()
        if outcome == CANCELLED:
            self.cancelled()
        elif outcome.startswith(WAITING):
            self.placed(outcome[len(WAITING):])
        elif outcome == NO_LEADER and self.client is not None:
            self.fall_back()
        elif outcome not in (b"", NO_LEADER):
            self.served(outcome[1:])
        else:
            self.failed(job, error or Failure((reply or b"")[1:-2].decode(errors="replace")))

    def placed(self, place: bytes) -> None:
        origin = self.origin
        self.leader, number = PLACE.unpack_from(place)
        if self.phase is Phase.NEW:
            self.phase = Phase.WAITING
            self.args = words_in(place[PLACE.size:]) if self.command.name == "xread" else self.args
            if self.client is not None:
                self.client.note_blocked()
        if self.client is not None and not 0 < self.due_ms <= origin.env.monotonic_ms:
            self.client.discount_attempts()
        origin.watch(self.leader)
        if number and self.signature is not None and origin.queues.is_reachable(self.leader):
            args = with_keys(self.command, self.args, [b""])
            origin.hints[self.signature] = Hint(self.leader, number, args, encoded_reply(args, False))
        if self.is_dismissed or self.client is None:
            self.go_on()
        elif self.is_ending:
            self.withdraw()

    def cancelled(self) -> None:
        """A waiting client's ticket is cancelled if its pop was put back while this node was cut off."""
        self.phase = Phase.OVER
        if self.client is None:
            self.origin.forget(self)
        elif self.is_ending:
            self.client.wake()
        else:
            self.origin.blocked.start_again(self.client)

    def failed(self, job: WaitJob, error: Any) -> None:
        """End a new command with the error, unless it merely came too early for a leader. One that waits
        already outlasts all transient errors, and full disks."""
        may_hide_reply = self.command.is_write and not pops(self.command)
        is_open = error.is_open or job.encodings > 1
        if self.client is None:
            self.origin.paused[self] = None
        elif self.is_ending and self.phase is not Phase.NEW:
            if may_hide_reply:
                self.finish(CommandError(UNKNOWN))
            else:
                self.client.wake()
        elif self.phase is Phase.NEW and error.is_transient and is_open and may_hide_reply:
            self.finish(CommandError(error if error.is_open else UNKNOWN))
        elif self.phase is not Phase.NEW and error.code == "MISCONF":
            self.origin.paused[self] = None
        elif not error.is_transient or (
                self.phase is Phase.NEW and not error.is_open and error.code != "TIMEOUT"):
            self.finish(CommandError(error))
        elif self.is_ending:
            self.client.wake()
        elif self.phase is Phase.NEW:
            self.origin.env.call_later(RETRY_MS, self.go_on)
        else:
            self.origin.paused[self] = None

    # -- messages of the leader ---------------------------------------------------------------

    def refused(self, member: int) -> None:
        self.origin.hints.pop(self.signature, None)
        if member == self.leader and self.sends == 1 and self.job is None and self.phase is Phase.WAITING:
            self.leader, self.sends, self.phase = -1, 0, Phase.NEW
            if self.client is None:
                self.origin.forget(self)
            elif self.is_ending:
                self.phase = Phase.OVER
                self.client.wake()
            else:
                self.go_on()

    def dismissed(self) -> None:
        self.is_dismissed = True
        self.origin.retry(self)

    def ended(self, member: int) -> None:
        """Its time is over there, or it was withdrawn."""
        if self.phase in (Phase.SERVED, Phase.OVER):
            return
        if self.sends == 1 and self.job is None and member == self.leader:
            self.phase = Phase.OVER
        if self.client is None:
            if self.phase is Phase.OVER:
                self.origin.forget(self)
            else:
                self.go_on()
        elif not self.is_ending:
            self.leader = -1
            self.note_idle(True)
            self.origin.node.waiting.time_out(self.client)
        elif self.phase is Phase.OVER:
            self.client.wake()
        else:
            self.dismissed()

    def served(self, reply: bytes) -> None:
        """An error leaves no receipt, and has taken nothing."""
        if self.answer is not None and self.client is not None:
            return
        self.note_idle(False)
        is_error = reply.startswith(b"-")
        if not is_error:
            self.phase = Phase.SERVED
        elif self.sends == 1 and self.job is None:
            self.phase = Phase.OVER
        if self.client is None:
            self.clean_up()
        elif is_error:
            self.finish(CommandError(reply[1:-2].decode(errors="surrogateescape")))
        elif self.client.restricted and (pops(self.command) or not self.command.is_write):
            self.finish(denial_of(self.client, self.command, self.args) or Encoded(reply))
        else:
            self.finish(Encoded(reply))

    def note_idle(self, is_idle: bool) -> None:
        if hint := self.origin.hints.get(self.signature):
            hint.is_idle = is_idle

    # -- the end (see Waiter in node/waiting.py) ----------------------------------------------

    @property
    def is_new(self) -> bool:
        return self.phase is Phase.NEW

    @property
    def is_popping(self) -> bool:
        """Whether a reply may be on its way, which the client gets even if it times out meanwhile."""
        return bool(self.origin.node.traffic.replicated) and (
            self.phase is Phase.NEW or (self.phase is Phase.WAITING and self.command.is_write))

    @property
    def is_attempting(self) -> bool:
        return self.job is not None

    def grace_ms(self) -> int:
        """Return for how long the leader's word is awaited that the wait has ended."""
        roster = self.origin.roster
        if not roster.farthest_ms:
            return timers.WAIT_ENDED.near_ms
        return timers.WAIT_ENDED.at(roster.distance_at(roster.plan_for(self.key), self.levels.write))

    def time_out(self) -> None:
        """The client has timed out, or was unblocked, while `is_popping`."""
        self.is_ending = True
        if self.phase is Phase.NEW and self.job is None:
            self.client.wake()
        elif self.phase is not Phase.NEW:
            self.withdraw()

    def withdraw(self) -> None:
        if not self.command.is_write:
            self.client.wake()
            return
        self.origin.env.call_later(self.grace_ms(), self.give_up)
        if self.leader >= 0 and self.sends == 1:
            self.origin.messenger.send(self.leader, Message.WITHDRAW, self.ticket, self.key)
        else:
            self.dismissed()

    def give_up(self) -> None:
        """The leader has not answered. A pop can be put back, so its client need not wait for the receipt."""
        if self.client is not None and pops(self.command):
            self.client.wake()
        else:
            self.go_on()

    def finish(self, answer: Any) -> None:
        self.answer = answer
        if self.client.queued:           # otherwise BlockedClients.start is still running, and returns it
            self.origin.node.waiting.serve_with(self.client, answer)

    def rights_changed(self) -> None:
        """The leader knows no users, so a client that may not take anything must not wait there."""
        if self.client.restricted and self.client.user.denial(self.command, self.args) is not None:
            self.fall_back()

    def fall_back(self) -> None:
        """Let the client wait for notifications instead, which needs no commit log."""
        if self.client is not None and self.answer is None:
            self.origin.blocked.fall_back(self.client, self.command, self.args, self.phase is Phase.NEW)

    def leave(self) -> None:
        """The client has its reply, or is gone."""
        client, self.client = self.client, None
        if self.answer is None:
            client.discount_attempts(self.timeout_ms)
        if self.phase is Phase.SERVED and isinstance(self.answer, Encoded) and not client.closing:
            if pops(self.command):
                self.origin.pending_pops.confirm_soon(self.ticket, self.key)
            self.origin.forget(self)
        else:
            self.clean_up()

    def clean_up(self) -> None:
        """End a ticket without a client."""
        origin, is_queued = self.origin, self.phase is Phase.WAITING and self.leader >= 0
        if self.phase is Phase.OVER or not self.command.is_write or (
                self.phase is Phase.SERVED and not pops(self.command)):
            origin.forget(self)
        elif is_queued and self.sends == 1:
            origin.env.call_later(self.grace_ms(), self.go_on)
        else:
            self.go_on()
        if is_queued:
            origin.messenger.send(self.leader, Message.WITHDRAW, self.ticket, self.key)
