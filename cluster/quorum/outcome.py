"""How a request ended, as a Failure (failure.py): the one place where outcomes become words.

    NOQUORUM   not enough replicas answered. A read: nothing is known. A write: with nothing taken it
               certainly did not happen; otherwise the text says that it may have
    TIMEOUT    a write that may or may not have happened; never retried by the server
    CLUSTERDOWN  no node of the cluster could serve the key at all; clients repeat it by themselves
"""

from cluster.quorum.failure import Cause, Failure, refusal
from cluster.versions.hlc import UNAGREED

GIVEN_UP = refusal("TIMEOUT the command could not be run in time", Cause.TRY_AGAIN)
MOVED_ON = refusal("CLUSTERDOWN another node runs the commands of this key now", Cause.TRY_AGAIN)
NO_LOG = refusal("CLUSTERDOWN the commit log of this key has no majority", Cause.NO_LOG)
NO_LEADER = refusal("NOQUORUM no majority of the key's replicas elected a leader in time")
LEADER_CHANGES = refusal("TIMEOUT the key is changing its leader", Cause.TRY_AGAIN)
NOT_MERGEABLE = refusal("NOQUORUM most replicas of the key are down, and fallbacks serve only commands whose "
                        "effects merge", Cause.NOT_MERGEABLE)
NO_AGREED_TIME = Failure(UNAGREED, definite=True, cause=Cause.STARTING)


def no_quorum(request, writing):
    """`request` ended without enough replicas."""
    needed, got = request.tally.need.total, request.tally.need.counted(request.tally.acks)
    text = f"NOQUORUM {counted(needed, 'response was', 'responses were')} required but only " \
           f"{counted(got, 'replica', 'replicas')} responded"
    if writing and (request.touched or request.forwarded):
        text += "; the write may still take effect"
    if request.text:
        text += f" ({request.text})"
    return Failure(text)


def not_logged(request):
    """No follower has logged an entry. If one had no room for it, the reads of its batch may still work."""
    is_full = (request.text or "").startswith("MISCONF")
    return refusal(no_quorum(request, True), Cause.ONE_COMMAND if is_full else Cause.OTHER)


def not_alone(request):
    """Replicas have taken it, and something beside it that it was not made from."""
    needed = request.tally.need.total
    return Failure(
        f"NOQUORUM {counted(needed, 'response was', 'responses were')} required, but another coordinator "
        "wrote this key meanwhile; the write may still take effect")


def refused_at_once(needed, alive):
    return refusal(f"NOQUORUM {counted(needed, 'response is', 'responses are')} required but only "
                   f"{counted(alive, 'replica is', 'replicas are')} alive")


def not_promised(complaint):
    return refusal(f"NOQUORUM too few replicas can store a vote ({complaint})")


def overtaken_for_ever(rounds):
    return Failure(
        f"NOQUORUM the write was stamped {counted(rounds + 1, 'time', 'times')} and something newer was "
        "there each time; it may still take effect")


def timed_out(request, writing):
    needed, got = request.tally.need.total, request.tally.need.counted(request.tally.acks)
    what = "the outcome of the write is unknown" if writing else "the read was given up"
    directive = "write-request-timeout" if writing else "read-request-timeout"
    return Failure(f"TIMEOUT {what}: {counted(needed, 'response was', 'responses were')} required and "
                   f"{counted(got, 'replica', 'replicas')} responded within {request.timeout_ms} ms "
                   f"(directive {directive})")


def not_committed(timeout_ms, writing):
    what = "the outcome of the write is unknown" if writing else "the read was given up"
    directive = "write-request-timeout" if writing else "read-request-timeout"
    return Failure(
        f"TIMEOUT {what}: too few replicas responded within {timeout_ms} ms (directive {directive})")


def outrun(request):
    return refusal(
        "TIMEOUT another node runs the commands of this key now, and which one was not learnt within "
        f"{request.timeout_ms} ms")


def unknown_fate(member):
    return Failure(f"TIMEOUT the outcome is unknown: the connection to the coordinator, {member}, broke "
                   "while it ran the command")


def unanswered(member, timeout_ms):
    return Failure(f"TIMEOUT the outcome is unknown: the coordinator, {member}, did not answer within "
                   f"{timeout_ms} ms")


def counted(number, one, many):
    return f"{number} {one if number == 1 else many}"
