"""Deliberate flaws in the server's recording, made as in across/canaries.py."""

from unittest.mock import patch

from resp_kv.resp.encoding import elements_of
from resp_kv.routing.across.attempt import Phase
from resp_kv.routing.across.parts import Step, Verdict
from resp_kv.routing.recording.group import ConfirmedAttempt, Recording
from tests.sim.across.canaries import Honest, ignoring, replacing


class KeepsOldReplies(Honest):
    """A key that is tried again gets its new version, but its earlier calls keep their replies."""

    def __init__(self, world):
        super().__init__(world)
        self.earlier = {}                  # (lane, number, key) -> (commands, replies)

    def running(self):
        take_trials = Recording.take_trials
        return patch.object(Recording, "take_trials", lambda *arguments: take_trials(*arguments)[:0])

    def hears(self, ended):
        for request in ended.requests if ended.step == Step.TRY else ():
            if (answer := ended.answers.get(request.partition)) and answer.verdict == Verdict.DONE:
                for asked, seen in zip(request.shares, answer.shares, strict=True):
                    self.keep((ended.header.lane, ended.header.number, asked.key), asked, seen)

    def keep(self, name, asked, seen):
        commands, old = self.earlier.get(name, (b"", []))
        replies = elements_of(b"*\r\n" + seen.replies)
        if asked.commands.startswith(commands):
            replies[:len(old)] = old
        self.earlier[name], seen.replies = (asked.commands, replies), b"".join(replies)


def answer_unvalidated(_, recording):
    recording.end(b"", None)
    yield from ()


def mark_home_with_decision(_, attempt):
    """The home's keys are compared and written only after the check, and others may read them until then."""
    if attempt.others and not (yield from attempt.hold(attempt.others)):
        return
    yield (check := attempt.new_round(Step.CHECK, attempt.others))
    if check.objections or check.failures:
        yield from attempt.abort()
    elif (yield from attempt.hold([attempt.home])):
        if attempt.joined.expired_meanwhile() or not (yield from attempt.confirm_replies()):
            yield from attempt.abort()
            return
        attempt.enter(Phase.CHECKING)
        yield from attempt.decide()


CANARIES = {
    "": Honest,
    "hold_trusts_trials": replacing(Recording, "confirm", lambda *_: True),
    "old_replies_are_kept": KeepsOldReplies,
    "no_check": ignoring(Step.CHECK),
    "reader_is_not_validated": replacing(Recording, "validate", answer_unvalidated),
    "home_is_not_marked": replacing(ConfirmedAttempt, "run", mark_home_with_decision),
}
