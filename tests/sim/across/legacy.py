"""The checker for a history that begins at cluster version 4, where plain commands are promised less.

A DEL counts its key at one instant and removes it at another. A plain read may do just this:

    show a plain SET, DEL or FLUSHDB that is under way, wherever that ends up in the order
    miss a write of one slot that is under way, although others have seen that
    find a key expired while a write is under way that began before the deadline, and may renew it
"""

from contextlib import suppress
from dataclasses import fields, replace

from tests.sim.across.checker import all_steps, chained, expiries_of, possibly_effective
from tests.sim.across.steps import Step
from tests.sim.history import OK
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.checker import check_linearizable
from tests.sim.whole.model import Database
from tests.sim.whole.operation import Form
from tests.sim.whole.world import CLOCK_STEP_US


class EarlyRead(Step):
    """A plain read that also begins to watch its key."""

    is_watch = True


class UncountedDelete(Step):
    def run_alone(self, database, words):
        database.run(words)
        return self.reply


def check_legacy_history(requests):
    """`requests` are in the order in which they were sent. Raises Anomaly."""
    requests = possibly_effective(requests)
    plain_writes = [one for one in requests if one.is_plain_write or one.name == "FLUSHDB"]
    steps = [part for step in all_steps(requests) for part in count_and_removal(step)
             if not shows_write_under_way(part, plain_writes)]
    expiries = list(expiries_of(steps))
    with suppress(Anomaly):                # few histories need more, and that makes the search longer
        check_linearizable(chained(steps + expiries))
        return
    writes = [step for step in steps if step.writes]
    steps = [part for step in steps if not shows_expiry_under_way(step, expiries, writes)
             for part in missing_writes_under_way(step, writes)]
    check_linearizable(chained(steps + expiries))


def converted(step, kind):
    return kind(**{field.name: getattr(step, field.name) for field in fields(step) if field.init})


def count_and_removal(step):
    if step.form is not Form.COMMAND or step.commands[0][0] != "DEL" or step.result != OK:
        return [step]
    return [replace(step, commands=[("EXISTS", *step.commands[0][1:])]), converted(step, UncountedDelete)]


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
    early = converted(step, EarlyRead)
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
