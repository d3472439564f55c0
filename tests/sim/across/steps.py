"""The Steps of a Request: its parts that happen at one instant each, as whole/checker.py puts them in order.

A transaction is one Step, whatever its slots. Outside of one, MGET and WATCH take each key at an instant of
its own.
"""

from dataclasses import dataclass, replace

from tests.sim.clock import EPOCH_MS
from tests.sim.history import OK
from tests.sim.whole.model import Watch
from tests.sim.whole.operation import BITS, FAMILY_BITS, Form, Operation, keys_of
from tests.sim.whole.world import CLOCK_STEP_US


@dataclass(eq=False, repr=False)
class Step(Operation):
    """Each command has keys of one family."""

    watched: tuple = ()                    # (number of the WATCH, key)
    is_partly_watched: bool = False        # a key of another family may be the reason for its nil

    def __post_init__(self):
        super().__post_init__()
        if self.form is Form.TIME:
            self.reads = self.writes = keys_of(self.commands[0])
        for _, key in self.watched:
            self.reads |= BITS[key]

    def __repr__(self):
        return super().__repr__() + "".join(f", {key} watched by #{number}" for number, key in self.watched)

    @property
    def is_aborted(self):
        return bool(self.watched) and self.result == OK and self.reply is None

    def run_on(self, database):
        words = self.commands[0] if self.commands else ()
        if self.form is Form.TIME:
            return database.pass_deadline(words[1], int(words[0]))
        for key, entry in database.entries.items():
            if entry.deadline_ms and BITS[key] & self.reads and passed_us(entry.deadline_ms) < self.start_us:
                return f"only when {key} has expired"
        return self.run_alone(database, words) if self.form is Form.COMMAND else self.run_together(database)

    def run_alone(self, database, words):
        if self.is_watch:
            database.watches[self.number, words[1]] = Watch(words[1:2])
        return "OK" if words[0] == "WATCH" else database.run(words)

    def run_together(self, database):
        watches = [database.watches.pop(name, None) for name in self.watched]
        if None in watches or (self.is_aborted and (
                self.is_partly_watched or any(watch.may_abort for watch in watches))):
            return None
        replies = []
        for words in self.commands:
            if database.passed and not self.has_one_time(database, keys_of(words)):
                return "only when all its keys are seen at one time"
            replies.append(self.reply_to(database, words))
        return replies

    def reply_to(self, database, words):
        return database.run(words)

    def has_one_time(self, database, bits):
        """Return whether none of some keys outlives a deadline that another key of the Step has passed."""
        now_ms = max([at_ms for key, at_ms in database.passed if BITS[key] & self.reads], default=0)
        return not any(BITS[key] & bits and 0 < entry.deadline_ms <= now_ms
                       for key, entry in database.entries.items())

    def part_for(self, family):
        if self.form in (Form.COMMAND, Form.TIME):
            return self if self.reads & FAMILY_BITS[family] else None
        kept = [at for at, words in enumerate(self.commands) if keys_of(words) & FAMILY_BITS[family]]
        watched = tuple(name for name in self.watched if name[1][0] == family)
        if not kept and not watched:
            return None
        return replace(self, commands=[self.commands[at] for at in kept], watched=watched,
                       reply=[self.reply[at] for at in kept] if isinstance(self.reply, list) else self.reply,
                       is_partly_watched=watched != self.watched)


def steps_of(request):
    def step(commands, reply, **fields):
        return request.step_class(
            request.number, request.form, commands, connection=request.connection, node=request.node,
            start_us=request.start_us, end_us=request.end_us, result=request.result, reply=reply, **fields)

    commands, reply = request.commands, request.reply
    if request.name == "MGET":
        return [step([words], value) for words, value in by_key(commands, [reply])]
    if request.name:
        return [step(commands, reply)]
    watch = request.watch
    watched = tuple((watch.number, key) for key in watch.commands[0][1:]) if watch else ()
    if isinstance(reply, list):
        commands, reply = map(list, zip(*by_key(commands, reply)))
    elif watched and request.result == OK and reply is None:
        commands = []
    return [step(commands, reply, watched=watched)]


def watches_of(watch, transaction):
    """Return the Steps of the WATCH that guards a transaction. If any instant explains a nil then the first
    does, and so does the last for any other outcome."""
    at_us = watch.start_us if transaction.result == OK and transaction.reply is None else watch.end_us
    return [Step(watch.number, Form.COMMAND, [("WATCH", key)], connection=watch.connection, node=watch.node,
                 start_us=at_us, end_us=at_us, result=OK, reply=watch.reply) for key in watch.commands[0][1:]]


def by_key(commands, replies):
    """Yield (command, reply), with an MGET for each of its keys."""
    for words, reply in zip(commands, replies, strict=True):
        if words[0] == "MGET" and isinstance(reply, list):
            yield from ((("MGET", key), [value]) for key, value in zip(words[1:], reply, strict=True))
        else:
            yield words, reply


def passed_us(deadline_ms):
    """Return the time of the run by which all clocks have passed a deadline."""
    return 1000 * (deadline_ms - EPOCH_MS) + CLOCK_STEP_US
