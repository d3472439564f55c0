"""A request with scripts or with commands across slots, and the Step that the checker makes of it."""

from dataclasses import dataclass, replace
from typing import NamedTuple

from cluster.placement.keys import slot_of
from tests.sim.across.request import Request
from tests.sim.across.steps import Step
from tests.sim.history import OK
from tests.sim.recorded.programs import LUA, commands_in, parity_of, run_line
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.operation import BITS, Form


class Script(NamedTuple):
    """A node remembers which texts have left their slot. So a new `edition` first goes to the leader."""

    lines: list
    declared: tuple = ()                   # its KEYS
    command: str = "EVAL"
    edition: int = 0


@dataclass(eq=False, repr=False)
class ScriptStep(Step):
    """Only FOLLOW has keys of several families, and only one with an unknown outcome gets here. If it writes,
    it is alone in its request and its branches are of two families. So each family sees one or nothing."""

    def reply_to(self, database, words):
        return run_line(database, words)

    def part_for(self, family):
        commands = [one for words in self.commands
                    for one in (commands_in(words[1:]) if words[0] == "FOLLOW" else [words])]
        return Step.part_for(replace(self, commands=commands), family)


@dataclass(eq=False, repr=False)
class ScriptRequest(Request):
    """`items` are the commands and Scripts that are sent, and `commands` has all their lines."""

    items: tuple = ()

    step_class = ScriptStep

    def __repr__(self):
        return super().__repr__() + "".join(
            f", KEYS {' '.join(item.declared) or 'none'}" for item in self.items if isinstance(item, Script))

    @property
    def is_across(self):
        """Whether the keys that it names have several slots, so that no leader runs it alone."""
        named = [self.names[word] for item in self.items
                 for word in (item.declared if isinstance(item, Script) else item) if word in BITS]
        return len({slot_of(name.encode()) for name in named}) > 1

    def requests(self):
        sent = list(map(self.words_of, self.items))
        return [("MULTI",), *sent, ("EXEC",)] if self.form is Form.TRANSACTION else sent

    def words_of(self, item):
        if not isinstance(item, Script):
            return tuple(self.names.get(word, word) for word in item)
        return (item.command, f"{LUA}-- {item.edition}", len(item.declared), *self.words_of(item.declared),
                *[" ".join(self.words_of(line)) for line in item.lines])

    def finish(self, replies, now_us):
        if self.form is Form.TRANSACTION and isinstance(replies[-1], list):
            replies = [list(self.replies_by_line(replies[-1]))]
        super().finish(replies, now_us)
        if self.result == OK and self.form is not Form.COMMAND and isinstance(self.reply, list):
            self.commands, self.reply = map(list, zip(*self.followed()))

    def replies_by_line(self, replies):
        for item, reply in zip(self.items, replies, strict=True):
            if isinstance(item, Script) and not isinstance(reply, list):
                raise Anomaly(f"a script in a transaction answers {reply!r}", self)
            yield from reply if isinstance(item, Script) else [reply]

    def followed(self):
        """Yield (command, reply), with the two commands that each FOLLOW has run."""
        for words, reply in zip(self.commands, self.reply, strict=True):
            if words[0] == "FOLLOW":
                pointer, *branches = commands_in(words[1:])
                yield pointer, reply[0]
                yield branches[parity_of(reply[0])], reply[1]
            else:
                yield words, reply


def lines_of(items):
    return [line for item in items for line in (item.lines if isinstance(item, Script) else [item])]
