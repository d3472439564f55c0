"""One bug for each rule of a failover, made at a node's edge. The checkers must catch each.

    no-tickets       forwarded commands carry no ticket, so they leave no receipt
    no-cancelling    the question for a receipt does not cancel an attempt that has not run
    no-replies       receipts keep no replies
    no-fence         a plain SET goes around a silent leader
    no-signal        a busy node sends no signal
    empty-filter     its signal promises that no key is in use
    delegated        plain writes that a command has missed, or that are in doubt, do not go on in the log
    always-anew      the log writes them anew although a command has seen them
    seen-not-logged  a command that has seen a plain write adds nothing to its entry
    early-read       a command shares a read that was sent before it arrived
"""

from unittest.mock import patch

from cluster.atomic.receipts import REPLIED, REPLY_DROPPED
from cluster.atomic.shared_reads import SharedReads
from cluster.bus.wire import split_frame
from cluster.bus.work import FILTERED
from cluster.commits.fence import COUNTS
from resp_kv.routing.execute import plain_writes, recovery
from tests.sim.transactions import canaries


class Honest(canaries.Honest):
    def signals(self):
        return True

    def promises(self, work, keys):
        return work, keys

    def running(self):
        """Return the context of the whole run."""
        return patch.object(recovery, "settle", self.settle)

    settle = staticmethod(recovery.settle)


class NoTickets(Honest, canaries.Rewriting):
    kind = "X"

    def rewrite(self, header, body):
        header["actor"] = header["hlc"] = 0
        return body


class NoCancelling(Honest):
    def settle(self, view, key, number):
        outcome = Honest.settle(view, key, number)
        view.begin()
        return outcome


class NoReplies(Honest):
    def settle(self, view, key, number):
        outcome = Honest.settle(view, key, number)
        return REPLY_DROPPED if outcome.startswith(REPLIED) else outcome


class NoFence(Honest):
    def started(self, node):
        node.coordinator.leases.grantor.fence.judge = lambda *_: COUNTS


class NoSignal(Honest):
    def signals(self):
        return False


class EmptyFilter(Honest):
    def promises(self, work, keys):
        return work | FILTERED, 0


class Delegated(Honest):
    def running(self):
        return patch.object(plain_writes.PlainWriteLog, "accepts", lambda *_: False)


class AlwaysAnew(Honest):
    def running(self):
        return patch.multiple(plain_writes, was_seen=lambda *_: False, rests_on_later_write=lambda *_: False,
                              yield_to_same_node=lambda *_: False)


class SeenNotLogged(Honest):
    """A node takes every plain write that it sends or receives for logged already."""

    def sends(self, node, member, frame):
        if frame[8:9] in b"FW":
            header = split_frame(frame)[2]
            node.whole.logs.seen_writes.add((header["hlc"], header["actor"]))

    def tampers(self, node, member, link, frame):
        self.sends(node, member, frame)
        return False


class EarlyRead(Honest):
    def running(self):
        return patch.object(SharedReads, "is_sent_after", lambda *_: True)


CANARIES = {"": Honest, "no-tickets": NoTickets, "no-cancelling": NoCancelling, "no-replies": NoReplies,
            "no-fence": NoFence, "no-signal": NoSignal, "empty-filter": EmptyFilter, "delegated": Delegated,
            "always-anew": AlwaysAnew, "seen-not-logged": SeenNotLogged, "early-read": EarlyRead}
