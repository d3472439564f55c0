"""Whether a history of a spread database is strictly serializable, with its plain commands.

One sequential Redis has to explain the replies of all Steps (steps.py). So a transaction takes effect once or
not at all, and never after a refusal. No read sees one of its writes and then misses another. Its EXEC
answers nil exactly if a watched key has changed. A mark in a reply is a deadline that nobody gave.

A command judges all deadlines by the time at which it ran, as in Redis, and is committed later. So a key
expires at its deadline for all commands that begin afterwards, and perhaps later for those under way.
"""

from dataclasses import replace
from math import inf

from tests.sim.across.steps import Step, passed_us, steps_of, watches_of
from tests.sim.history import NO, OK
from tests.sim.whole.checker import check_linearizable
from tests.sim.whole.operation import BITS, Form
from tests.sim.whole.world import CLOCK_STEP_US


def check_history(requests):
    """`requests` are in the order in which they were sent. Raises Anomaly."""
    check_steps(all_steps(possibly_effective(requests)))


def check_steps(steps):
    check_linearizable(chained(steps + list(expiries_of(steps))))


def possibly_effective(requests):
    return [one for one in requests if one.result == OK or (one.result != NO and one.writes)]


def all_steps(requests):
    watches = {one.watch: watches_of(one.watch, one) for one in requests if one.watch}
    return [step for request in requests
            for step in (watches.get(request, ()) if request.is_watch else steps_of(request))]


def expiries_of(steps):
    """Yield a Step for each deadline that a key may have had, also by a RENAME or a COPY."""
    commands = [words for step in steps for words in step.commands]
    deadlines = {(words[-1], words[1]) for words in commands if "PXAT" in words or "PEXPIREAT" in words}
    deadlines |= {(deadline, words[2]) for words in commands if words[0] in ("RENAME", "COPY")
                  for deadline, key in deadlines if key == words[1]}
    last_us = max([step.end_us for step in steps], default=0)
    for deadline, key in sorted(deadlines):
        at_us = passed_us(int(deadline))
        if at_us - CLOCK_STEP_US <= last_us:
            ends_us = [min(step.done_us, last_us) for step in steps
                       if step.reads & BITS[key] and step.start_us <= at_us]
            yield Step(0, Form.TIME, [(deadline, key)], start_us=at_us - CLOCK_STEP_US,
                       end_us=max([at_us, *ends_us]), result=OK)


def chained(steps):
    """Return the Steps with few `connection` numbers, whose order the search keeps. A Step follows one that
    had ended before it began, or one of the same key that was before it in its pipeline."""
    lasts, copies = [], []
    for step in steps:
        pipelined = [at for at, last in enumerate(lasts) if last.connection == step.connection != 0
                     and last.reads & step.reads and last.done_us < inf and step.done_us < inf]
        ended = [at for at, last in enumerate(lasts) if last.done_us < step.start_us]
        at = max(pipelined, key=lambda at: lasts[at].number) if pipelined else min(ended, default=len(lasts))
        lasts[at:at + 1] = [step]
        copies.append(replace(step, connection=at + 1))
    return copies
