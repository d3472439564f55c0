"""How a request ended, as a Failure (failure.py): the one place where outcomes become words.

    NOQUORUM   not enough replicas answered. A read: nothing is known. A write: with nothing taken it
               certainly did not happen; otherwise the text says that it may have
    TIMEOUT    a write that may or may not have happened; never retried by the server
    CLUSTERDOWN  no node of the cluster could serve the key at all; clients repeat it by themselves

An error about too few replicas names the level, and the replicas that are down or were silent. A time-out
names its directive if that set the limit. A limit of the client's own is named at the client's node
(resp_kv/routing/pipeline/pipeline.pyx).
"""

import re
from contextlib import suppress

from cluster.quorum.failure import Cause, Failure, refusal, with_remark
from cluster.quorum.levels import BadLevel, text_of
from cluster.versions.hlc import UNAGREED

GIVEN_UP = refusal("TIMEOUT the command could not be run in time", Cause.TRY_AGAIN)
BEING_REFILLED = refusal("LOADING the node that would list the keys has lost its data and is being refilled")
MOVED_ON = refusal("CLUSTERDOWN another node runs the commands of this key now", Cause.TRY_AGAIN)
NO_LOG = refusal("CLUSTERDOWN the commit log of this key has no majority", Cause.NO_LOG)
NO_LEADER = refusal("NOQUORUM no majority of the key's replicas elected a leader in time")
TOO_FEW_VOTERS = refusal("NOQUORUM a replica of the key may have lost writes, and waits for one that is "
                         "down: see resp-kv status")
LEADER_CHANGES = refusal("TIMEOUT the key is changing its leader", Cause.TRY_AGAIN)
UNSETTLED = refusal("TIMEOUT a write of this key has not ended")
UNCONFIRMED = refusal("MISCONF the latest write of this key cannot be confirmed, because too many replicas "
                      "have a full disk. Delete it, or make room on the nodes that `resp-kv status` names")
NOT_MERGEABLE = refusal("NOQUORUM most replicas of the key are down, and fallbacks serve only commands whose "
                        "effects merge", Cause.NOT_MERGEABLE)
HALTED = refusal("CLUSTERDOWN this node has halted after an internal error: use another one, and restart it")
NO_AGREED_TIME = Failure(UNAGREED, definite=True, cause=Cause.STARTING)


def no_quorum(roster, request, writing, level=None):
    """`request` ended without enough replicas. `level` is its client's, if the request has another."""
    needed, got = request.tally.need.total, request.tally.need.counted(request.tally.acks)
    text = (f"NOQUORUM {counted(needed, 'response was', 'responses were')} required but only "
            f"{counted(got, 'replica', 'replicas')} responded "
            f"({of_level(level or request.client_level, writing, silent_in(roster, request, writing))})")
    if writing and request.may_take_effect:
        text += "; the write may still take effect"
    if request.text:
        text += f" ({request.text})"
    return Failure(text)


def not_logged(roster, request, level):
    """No follower has logged an entry. If one had no room for it, the reads of its batch may still work."""
    is_full = (request.text or "").startswith("MISCONF")
    return refusal(no_quorum(roster, request, True, level), Cause.ONE_COMMAND if is_full else Cause.OTHER)


def not_alone(request):
    """Replicas have taken it, and something beside it that it was not made from."""
    needed = request.tally.need.total
    return Failure(
        f"NOQUORUM {counted(needed, 'response was', 'responses were')} required, but another coordinator "
        "wrote this key meanwhile; the write may still take effect")


def refused_at_once(roster, plan, level, writing):
    """Too few replicas of a plan are alive for a level. Raises BadLevel."""
    need = plan.need_of(level, writing)
    alive = need.counted(sum(roster.is_alive(member) << at for at, member in enumerate(plan.replicas)))
    down = [roster.name_of(member) for member in plan.replicas if not roster.is_alive(member)]
    return refusal(f"NOQUORUM {counted(need.total, 'response is', 'responses are')} required but only "
                   f"{counted(alive, 'replica is', 'replicas are')} alive ({of_level(level, writing, down)})")


def of_command(failure, roster, plan, level, writing, is_met):
    """Return the definite NOQUORUM of an election or a stamp, with the level of the command that it ends.
    `is_met` says whether enough nodes are alive for that level."""
    if not is_met:
        with suppress(BadLevel):
            return Failure(refused_at_once(roster, plan, level, writing), True, failure.cause)
    if failure == NO_LEADER:
        return with_remark(failure, of_level(level, writing, owing(roster, plan)))
    return failure


def not_promised(complaint):
    return refusal(f"NOQUORUM too few replicas can store a vote ({complaint})")


def overtaken_for_ever(rounds):
    return Failure(
        f"NOQUORUM the write was stamped {counted(rounds + 1, 'time', 'times')} and something newer was "
        "there each time; it may still take effect")


def timed_out(roster, request, writing, level=None):
    needed, got = request.tally.need.total, request.tally.need.counted(request.tally.acks)
    return too_late(f"{counted(needed, 'response was', 'responses were')} required and "
                    f"{counted(got, 'replica', 'replicas')} responded", roster, request.timeout_ms,
                    level or request.client_level, writing, silent_in(roster, request, writing))


def not_committed(roster, plan, timeout_ms, level, writing):
    """A leader has waited in vain for an entry, or for the proof that it still leads."""
    return too_late("too few replicas responded", roster, timeout_ms, level, writing, owing(roster, plan))


def not_relayed(roster, request):
    """The coordinator of a forwarded write has not said how that ended."""
    return too_late(f"the coordinator, {roster.name_of(request.target)}, did not answer", roster,
                    request.timeout_ms, request.client_level, True, [])


def write_unfinished(roster, request):
    """A read has waited in vain for the end of the write that it has found."""
    return too_late("a write of the key did not end", roster, request.timeout_ms, request.client_level, False,
                    [])


def too_late(what, roster, timeout_ms, level, writing, silent):
    effect = "the outcome of the write is unknown" if writing else "the read was given up"
    return Failure(f"TIMEOUT {effect}: {what} within {timeout_ms} ms "
                   f"({of_level(level, writing, silent)}{directive_of(roster, timeout_ms, writing)})")


def directive_of(roster, timeout_ms, writing):
    """Return the words that name the directive of a time-out, or "" if the time-out has another source."""
    limits = {"read": roster.defaults.read_timeout_ms, "write": roster.defaults.write_timeout_ms}
    for kind in ("write", "read") if writing else ("read", "write"):
        if limits[kind] == timeout_ms:
            return f"; directive {kind}-request-timeout"
    return ""


def with_own_limit(failure, own_limit):
    """Return a time-out that names its client's own limit, and no directive that has the same value."""
    text = re.sub("; directive (read|write)-request-timeout", "", failure)
    return with_remark(Failure(text, failure.definite, failure.cause, failure.relayed), own_limit)


def of_level(level, writing, silent):
    names = f"; no answer from {', '.join(sorted(silent))}" if silent else ""
    return f"{'write' if writing else 'read'} level {text_of(level)}{names}"


def silent_in(roster, request, writing):
    """Return the names of the replicas that are down, or were asked and have not answered."""
    tally = request.tally
    heard = tally.acks | tally.refused | tally.older | tally.beside | tally.fenced
    if request.text:                       # one has complained, and the tally of an entry does not say which
        heard |= sum(roster.is_alive(member) << at for at, member in enumerate(request.plan.replicas)
                     if not tally.open >> at & 1)
    return [roster.name_of(member) for at, member in enumerate(request.plan.replicas)
            if not heard >> at & 1 and member != roster.me
            and (writing or request.asked >> at & 1 or not roster.is_alive(member))]


def owing(roster, plan):
    """Return the names of the replicas that are down, or owe this node an answer."""
    return [roster.name_of(member) for member in plan.replicas
            if not roster.is_alive(member) or roster.silent_for(member)]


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
