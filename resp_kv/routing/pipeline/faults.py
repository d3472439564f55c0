"""No exception may leave a client without its reply.

While a command starts, its connection knows whose exception it is, and the reserved reply gets the error
(Pipeline.fail_newest). Later the command goes on in frames, timers and disk reads that serve many clients at
once, and an exception there may drop any of their callbacks. Nobody can tell which. So whoever catches one
tells the Watchdog, which notes all that is owed at that moment, and fails what is still owed once the
requests' own time-outs have passed. It also ends the commands that have been running since, so that their
keys are free again. It costs nothing until there is a fault.
"""

import logging
from collections.abc import Callable
from functools import partial
from typing import Any

from cluster.errors import StoreError
from cluster.quorum.levels import BadLevel
from cluster.timing import timers
from resp_kv.errors import CommandError

log = logging.getLogger(__name__)

INTERNAL_ERROR = "ERR internal error, see the server's log; the command may or may not have been done"


def error_line(node: Any, error: Exception) -> str:
    """Return the error reply for an exception. One that is no refusal is a bug, and is reported."""
    if isinstance(error, CommandError | StoreError):
        return str(error.text)
    if isinstance(error, BadLevel):
        return f"ERR {error}"
    log.error("a command failed on its way to the replicas", exc_info=error)
    node.others.note_fault()
    return INTERNAL_ERROR


class Watchdog:
    """`router` is the Router of the node."""

    def __init__(self, router: Any) -> None:
        self.node, self.coordinator, self.locks = router.node, router.coordinator, router.locks
        self.is_watching = False
        self.has_new_fault = False       # since the replies that are watched were noted

    def note_fault(self) -> None:
        if self.is_watching:
            self.has_new_fault = True
            return
        self.is_watching, self.has_new_fault = True, False
        owed = {client: replies for client in self.node.clients.values()
                if client.pipeline is not None and (replies := client.pipeline.unanswered())}
        defaults = self.coordinator.defaults
        margin_ms = self.coordinator.env.timers.anywhere(timers.FAULT_MARGIN)
        self.coordinator.env.call_later(
            defaults.read_timeout_ms + defaults.write_timeout_ms + margin_ms,
            partial(self.fail_overdue, owed, self.busy_waiters(), list(self.locks.running)))

    def busy_waiters(self) -> set[Any]:
        """Return the BlockedClients that wait for an attempt of their own, and not for a key."""
        waiters = [waiter.blocked for waiter in self.node.waiting.waiters.values()]
        return {blocked for blocked in waiters if blocked is not None and blocked.answer is None
                and blocked.is_attempting}

    def fail_overdue(self, owed: dict[Any, list[Any]], waiters: set[Any], executions: list[Any]) -> None:
        self.is_watching = False
        if self.has_new_fault:
            self.note_fault()
        for client, replies in owed.items():
            if not client.closed:
                self.answer(client, partial(fail_replies, client, replies))
        for blocked in waiters & self.busy_waiters():
            self.answer(blocked.client, partial(blocked.finish, CommandError(INTERNAL_ERROR)))
        for execution in executions:
            try:
                execution.abandon()
            except Exception:
                log.exception("a command that was interrupted cannot be ended")

    def answer(self, client: Any, fail: Callable[[], None]) -> None:
        try:
            fail()
        except Exception:
            log.exception("client %d cannot be answered, and is disconnected", client.id)
            client.kill()


def fail_replies(client: Any, replies: list[Any]) -> None:
    """Fail those that have no outcome. The fault may also have come between an outcome and the wake-up."""
    for reply in replies:
        reply.resolve(None, INTERNAL_ERROR)
    client.node.traffic.woken.append(client)
