"""Deliberate flaws in the server's transactions across slots.

The steps at the leaders are compiled. So a flaw replaces Python code around them, or changes what a round
sends or hears.
"""

from contextlib import nullcontext
from unittest.mock import patch

from cluster.atomic.task import Levels
from resp_kv.routing.across.attempt import Attempt, Phase
from resp_kv.routing.across.parts import State, Step, new_part
from resp_kv.routing.across.resolver import Resolver
from resp_kv.routing.across.scheduler import Scheduler
from resp_kv.routing.execute import watching
from resp_kv.routing.pipeline import pipeline
from tests.sim.whole import canaries

FOR_EVER_MS = 1 << 60


class Honest(canaries.Honest):
    def running(self):
        return nullcontext()

    def round_for(self, step, header, requests):
        """Return the step and the requests that a round really sends."""
        return step, requests

    def hears(self, ended):
        """A Round has ended, and its sender has not looked at it yet."""


def replacing(owner, name, flawed):
    """Return the canary in which `flawed(original, *arguments)` stands for a function."""
    class Replacing(Honest):
        def running(self):
            original = getattr(owner, name)
            return patch.object(owner, name, lambda *arguments: flawed(original, *arguments))

    return Replacing


def sending(wrong, right):
    """Return the canary that sends one step in place of another."""
    class Sending(Honest):
        def round_for(self, step, header, requests):
            return wrong if step == right else step, requests

    return Sending


def ignoring(step):
    """Return the canary that ignores the objections to a step."""
    class Ignoring(Honest):
        def hears(self, ended):
            if ended.step == step:
                ended.objections.clear()

    return Ignoring


# -- holding and checking -------------------------------------------------------------------------

def commit_each_alone(_, attempt):
    for part in attempt.parts.values():
        if not (yield from attempt.hold([part])):
            return
        yield (decision := attempt.new_round(Step.COMMIT, [part]))
    attempt.phase = Phase.DECIDING
    yield from attempt.commit(decision)


def check_after_own_hold(_, attempt):
    for part in attempt.others:
        if not (yield from attempt.hold([part])):
            return
        yield (check := attempt.new_round(Step.CHECK, [part]))
        if check.objections or check.failures:
            yield from attempt.abort()
            return
    if (yield from attempt.hold([attempt.home])):
        attempt.enter(Phase.CHECKING)
        yield from attempt.decide()


def hold_together(hold_all, attempt):
    last, attempt.last = attempt.last, []
    is_held = yield from hold_all(attempt)
    attempt.last = attempt.unchecked = last
    return is_held


class UncheckedReads(Honest):
    def round_for(self, step, header, requests):
        if step == Step.CHECK:
            requests = [new_part(part.partition, written) for part in requests
                        if (written := [share for share in part.shares if share.has_effects])]
        return step, requests


class TrustsPins(Honest):
    def hears(self, ended):
        if ended.step in (Step.CHECK, Step.VALIDATE) and any(part.pins for part in ended.requests):
            ended.objections.clear()


class UnreportedDeadlines(Honest):
    def hears(self, ended):
        for answer in ended.answers.values():
            answer.changes_ms = 0


class ReaderIgnoresWatches(Honest):
    def round_for(self, step, header, requests):
        for part in requests if step == Step.READ else ():
            for share in part.shares:
                share.watch = b""
        return step, requests


# -- deciding and finishing -----------------------------------------------------------------------

class AbortAfterDecide(Honest):
    def hears(self, ended):
        if ended.step == Step.DECIDE and ended.failures:
            ended.answers[ended.header.home] = new_part(ended.header.home, [])
            ended.answers[ended.header.home].state = State.ABORTED


class FinishAtOwnTime(Honest):
    def round_for(self, step, header, requests):
        for part in requests if step in (Step.DECIDE, Step.COMMIT) else ():
            part.time_ms = FOR_EVER_MS
        return step, requests


def read_at_one(read_as_job, router, name, request, resp, levels, then):
    """A read below a majority passes marks."""
    lowest = Levels(1, 1, levels.read_timeout_ms, levels.write_timeout_ms, 0)
    read_as_job(router, name, request, resp, lowest, then)


def release_alone(resolve, resolver, part):
    if part.state == State.HELD:
        yield resolver.new_round(Step.ABORT, part.header, [new_part(part.partition, [])])
    else:
        yield from resolve(resolver, part)


CANARIES = {
    "": Honest,
    "split_by_slot": replacing(Attempt, "run", commit_each_alone),
    "read_key_is_not_checked": UncheckedReads,
    "no_check": ignoring(Step.CHECK),
    "check_follows_own_hold": replacing(Attempt, "run", check_after_own_hold),
    "read_key_of_home_is_not_checked": sending(Step.COMMIT, Step.DECIDE),
    "home_is_not_checked": sending(Step.COMMIT, Step.DECIDE),
    "last_home_is_held_early": replacing(Attempt, "hold_all", hold_together),
    "writer_trusts_pins": TrustsPins,
    "reader_trusts_pins": TrustsPins,
    "abort_after_decide": AbortAfterDecide,
    "finish_runs_at_own_time": FinishAtOwnTime,
    "deadline_before_time_is_ignored": UnreportedDeadlines,
    "deadline_of_compared_key_is_ignored": UnreportedDeadlines,
    "get_ignores_mark": replacing(pipeline, "read_as_job", read_at_one),
    "node_is_not_asked": replacing(Scheduler, "is_running", lambda *_: False),
    "no_resolver": replacing(Resolver, "inspect", lambda *_: ()),
    "no_sweeper": replacing(Resolver, "has_turn", lambda *_: False),
    "time_out_releases": replacing(Resolver, "resolve", release_alone),
    "younger_waits": sending(Step.HOLD_FIRST, Step.HOLD),
    "no_alias": replacing(watching, "first_name_of", lambda _, view, key, version: version),
    "alias_outlasts_write": replacing(watching, "first_name_of", lambda *_: (0, 0, 0)),
    "one_read_only": ignoring(Step.VALIDATE),
    "reader_ignores_watches": ReaderIgnoresWatches,
}
