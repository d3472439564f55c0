"""How a request ended, as the text of an error: the one place where outcomes become words.

    NOQUORUM   not enough replicas answered. A read: nothing is known. A write: with nothing taken it
               certainly did not happen; otherwise the text says that it may have
    TIMEOUT    a write that may or may not have happened; never retried by the server
    CLUSTERDOWN  no node of the cluster could serve the key at all; clients repeat it by themselves
"""

MOVED_ON = "CLUSTERDOWN another node runs the commands of this key now; nothing was done"
NO_LEADER = "NOQUORUM no majority of the key's replicas elected a leader in time; nothing was done"
LEADER_CHANGES = "TIMEOUT the key is changing its leader; nothing was done"
NOT_MERGEABLE = ("NOQUORUM most replicas of the key are down, and fallbacks serve only commands whose "
                 "effects merge; nothing was done")


def is_open(text):
    """Whether an error leaves open what became of the command."""
    return text.startswith(("TIMEOUT ", "NOQUORUM ")) and not text.endswith("nothing was done")


def is_lost(text):
    """Whether the node that ran the command has died over it, or does not answer: on a single Redis the
    connection would have broken."""
    return text.startswith("TIMEOUT ") and is_open(text)


def may_pass(text):
    """Whether an error is about the nodes, which may do better in a while, and not about the command."""
    return text.startswith(("TIMEOUT ", "NOQUORUM ", "CLUSTERDOWN ", "REFILLING ", "BUSY "))


def no_quorum(request, writing):
    """`request` ended without enough replicas."""
    needed, got = request.tally.need.total, request.tally.need.counted(request.tally.acks)
    text = f"NOQUORUM {counted(needed, 'response was', 'responses were')} required but only " \
           f"{counted(got, 'replica', 'replicas')} responded"
    if writing and (request.touched or request.forwarded):
        text += "; the write may still take effect"
    if request.text:
        text += f" ({request.text})"
    return text


def not_alone(request):
    """Replicas have taken it, and something beside it that it was not made from."""
    needed = request.tally.need.total
    return (f"NOQUORUM {counted(needed, 'response was', 'responses were')} required, but another coordinator "
            "wrote this key meanwhile; the write may still take effect")


def refused_at_once(needed, alive):
    return (f"NOQUORUM {counted(needed, 'response is', 'responses are')} required but only "
            f"{counted(alive, 'replica is', 'replicas are')} alive; nothing was done")


def not_promised(complaint):
    return f"NOQUORUM too few replicas can store a vote ({complaint}); nothing was done"


def overtaken_for_ever(rounds):
    return (f"NOQUORUM the write was stamped {counted(rounds + 1, 'time', 'times')} and something newer was "
            "there each time; it may still take effect")


def timed_out(request, writing):
    needed, got = request.tally.need.total, request.tally.need.counted(request.tally.acks)
    what = "the outcome of the write is unknown" if writing else "the read was given up"
    directive = "write-request-timeout" if writing else "read-request-timeout"
    return (f"TIMEOUT {what}: {counted(needed, 'response was', 'responses were')} required and "
            f"{counted(got, 'replica', 'replicas')} responded within {request.timeout_ms} ms "
            f"(directive {directive})")


def not_committed(timeout_ms, writing):
    what = "the outcome of the write is unknown" if writing else "the read was given up"
    directive = "write-request-timeout" if writing else "read-request-timeout"
    return f"TIMEOUT {what}: too few replicas responded within {timeout_ms} ms (directive {directive})"


def outrun(request):
    return ("TIMEOUT another node runs the commands of this key now, and which one was not learnt within "
            f"{request.timeout_ms} ms; nothing was done")


def unknown_fate(member):
    return (f"TIMEOUT the outcome is unknown: the connection to the coordinator, {member}, broke "
            "while it ran the command")


def counted(number, one, many):
    return f"{number} {one if number == 1 else many}"
