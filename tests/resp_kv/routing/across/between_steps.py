"""A transaction of several types, for the tests in which something happens between two of its steps."""

from resp_kv.routing.across.parts import State, Step
from tests.resp_kv.routing.across.five_nodes import multi

LATER_STEPS = Step.CHECK, Step.DECIDE, Step.COMMIT
ORDER = multi("DECRBY a 3", "INCRBY b 3", "RPUSH c new", "HSET d f 1")
LOOK = multi("GET a", "GET b", "LLEN c", "HLEN d")
BEFORE, REPLY, AFTER = [b"10", b"10", 100, 0], [7, 13, 101, 1], [b"7", b"13", 101, 1]


def prepare(cluster, node=0):
    """Store BEFORE, and return a client."""
    client = cluster.connect(node)
    client.call("DEL", "c", "d")
    client.call("MSET", "a", 10, "b", 10)
    client.call("RPUSH", "c", *range(100))
    return client


def outcome(cluster, stop, replies):
    stop.go_on()
    cluster.wait_until(lambda: replies)
    return replies[0]


def held_parts(cluster):
    return [key for machine in cluster.machines if machine.running
            for key, noted in machine.node.whole.replica.open_parts.items() if noted[1] == State.HELD]


def stored_bytes(cluster):
    """Return how much all nodes have written to their logs, once that has stopped."""
    cluster.wait_ms(5000)
    return sum(machine.node.store.engine.written_position for machine in cluster.machines)
