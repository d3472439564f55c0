"""An operation as a client of a spread database sends it, and what its reply says of the outcome."""

from dataclasses import dataclass, field

from cluster.placement.keys import slot_of
from tests.sim.across.steps import Step
from tests.sim.history import NO, UNKNOWN
from tests.sim.whole.operation import BITS, RUN_LINES, Form, Operation


@dataclass(eq=False, repr=False)
class Request(Operation):
    names: dict = field(default_factory=dict)          # of the keys at the server, where they differ
    padding: tuple = ()                                # further commands, which are not judged (crowd.py)

    step_class = Step

    @property
    def keys(self):
        return [self.names.get(key, key) for key, bit in BITS.items() if bit & self.reads]

    @property
    def slot_count(self):
        return len({slot_of(key.encode()) for key in self.keys})

    @property
    def is_across(self):
        return self.form is Form.TRANSACTION and (bool(self.padding) or self.slot_count > 1)

    @property
    def name(self):
        """That of a command which is sent by itself."""
        return self.commands[0][0] if self.form is Form.COMMAND else ""

    @property
    def is_plain_write(self):
        """Whether it needs no leader."""
        return self.name == "DEL" or (self.name == "SET" and self.commands[0][3:4] in ((), ("PXAT",)))

    def requests(self):
        commands = [tuple(self.names.get(word, word) for word in words) for words in self.commands]
        if self.form is Form.SCRIPT:
            return [("EVAL", RUN_LINES, len(self.keys), *self.keys, *map(" ".join, commands))]
        if self.form is Form.TRANSACTION:
            return [("MULTI",), *commands, *self.padding, ("EXEC",)]
        return commands

    def finish(self, replies, now_us):
        """Where most disks are full, a plain write may still be stored on the remaining one."""
        if self.padding and isinstance(replies[-1], list):
            replies = [replies[-1][:-len(self.padding)]]
        super().finish(replies, now_us)
        if self.result == NO and self.is_plain_write and self.reply.startswith("MISCONF ") and (
                not self.reply.endswith("nothing was done")):
            self.result = UNKNOWN
