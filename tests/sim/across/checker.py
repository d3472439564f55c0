"""Whether a history of a spread database is strictly serializable, with its plain commands.

One sequential Redis has to explain the replies of all Steps (steps.py). So a transaction takes effect once or
not at all, and never after a refusal. No read sees one of its writes and then misses another. Its EXEC
answers nil exactly if a watched key has changed. A mark in a reply is a deadline that nobody gave.

A command judges all deadlines by the time at which it ran, as in Redis, and is committed later. So a key
expires at its deadline for all commands that begin afterwards, and perhaps later for those under way.

A plain read does not go through the log, and docs/guarantees.md promises less of it. It may do just this:

    show a plain SET, DEL or FLUSHDB that is under way, wherever that ends up in the order (decision 0061)
    miss a write of one slot that is under way, although others have seen that
    find a key expired while a write is under way that began before the deadline, and may renew it
"""

from contextlib import suppress
from dataclasses import fields, replace
from math import inf

from tests.sim.across.steps import EarlyRead, Step, passed_us, steps_of, watches_of
from tests.sim.history import NO, OK
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.checker import check_linearizable
from tests.sim.whole.model import Database
from tests.sim.whole.operation import BITS, Form
from tests.sim.whole.world import CLOCK_STEP_US


def check_history(requests):
    """`requests` are in the order in which they were sent. Raises Anomaly."""
    requests = [one for one in requests if one.result == OK or (one.result != NO and one.writes)]
    watches = {one.watch: watches_of(one.watch, one) for one in requests if one.watch}
    plain_writes = [one for one in requests if one.is_plain_write or one.name == "FLUSHDB"]
    steps = [step for request in requests
             for step in (watches.get(request, ()) if request.is_watch else steps_of(request))
             if not shows_write_under_way(step, plain_writes)]
    expiries = list(expiries_of(steps))
    with suppress(Anomaly):                # few histories need more, and that makes the search longer
        check_linearizable(chained(steps + expiries))
        return
    writes = [step for step in steps if step.writes]
    steps = [part for step in steps if not shows_expiry_under_way(step, expiries, writes)
             for part in missing_writes_under_way(step, writes)]
    check_linearizable(chained(steps + expiries))


def shows_write_under_way(step, plain_writes):
    for write in writes_beside(step, plain_writes):
        database = Database()
        database.run(write.commands[0])
        if step.run_on(database) == step.reply:
            return True
    return False


def shows_expiry_under_way(step, expiries, writes):
    return any(expiry.writes & step.reads and write.start_us - CLOCK_STEP_US <= expiry.start_us <= step.end_us
               and step.run_on(Database()) == step.reply
               for write in writes_beside(step, writes) for expiry in expiries)


def missing_writes_under_way(step, writes):
    """Return the Steps of a read that may happen before it began, if until then only writes of one slot
    change its key that are still under way. A watch that only these do not break says so."""
    missed = [write for write in writes_beside(step, writes) if not write.is_across]
    if not missed:
        return [step]
    name = step.number, step.commands[0][1]
    for write in missed:
        write.spared += (name,)
    early = EarlyRead(**{field.name: getattr(step, field.name) for field in fields(step) if field.init})
    early.start_us = min(one.start_us for one in (step, *missed))
    return [early, replace(step, form=Form.TRANSACTION, commands=[], reply=[], watched=(name,))]


def writes_beside(step, writes):
    """Yield the writes of its key that are under way during a plain read."""
    for write in writes if step.is_plain_read else ():
        is_ordered = write.connection == step.connection and (
            write.result == OK or step.number < write.number)
        if write.writes & step.reads and not is_ordered and (
                write.start_us <= step.end_us and step.start_us <= write.done_us):
            yield write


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
