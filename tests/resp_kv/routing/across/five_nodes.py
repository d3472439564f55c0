"""Five simulated nodes, and a way to stop an attempt between two of its steps."""

from contextlib import contextmanager
from unittest.mock import patch

from resp_kv.routing.across.parts import Step
from resp_kv.routing.across.transaction import Group
from tests.sim.costs.cluster import simulated

PARTITIONS = 8                     # the keys a, b, c and d lie in four of them


def five_nodes(**changes):
    return simulated("aaaaa", replication=3, partitions=PARTITIONS, **changes)


def multi(*commands):
    """Return the words of a transaction, whose commands are lines or lists of words."""
    return [["MULTI"], *[one.split() if isinstance(one, str) else one for one in commands], ["EXEC"]]


def begin(client, commands):
    """Send commands, and return the list that gets the last reply."""
    replies = []
    client.ask(commands, replies.append)
    return replies


class Stop:
    """A Round that is sent only after `go_on`."""

    def __init__(self):
        self.round = self.then = None

    def start(self, then):
        self.then = then

    def go_on(self):
        self.round.start(self.then)

    def __getattr__(self, name):
        return getattr(self.round, name)


def stop_before(cluster, step, client, commands):
    """Begin a transaction, and run it up to a step. Return its Stop, and the list that gets its reply."""
    with stopping(step) as stop:
        replies = begin(client, commands)
        cluster.wait_until(lambda: stop.then)
    return stop, replies


@contextmanager
def stopping(step):
    def new_round(group, wanted, requests):
        made = usual(group, wanted, requests)
        if wanted != step or stop.round is not None:
            return made
        stop.round = made
        return stop

    stop, usual = Stop(), Group.new_round
    with patch.object(Group, "new_round", new_round):
        yield stop


def abort(cluster, stop):
    """Have a stopped attempt aborted, as a resolver would, so that its transaction is tried again."""
    node = cluster.machines[stop.header.origin].node
    aborting = node.member.open_transactions.resolver.new_round(Step.ABORT, stop.header, stop.requests)
    node.deliver(aborting.start, lambda: None)
    cluster.wait_until(lambda: aborting.answers)
