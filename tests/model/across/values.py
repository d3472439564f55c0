"""What one Redis does with a key. The protocol and the checker share only this module.

A value is a list of items, each named by the command that added it. So a reply shows what it was built on.
Deadlines are absolute, as those of PEXPIREAT are.

    get      shows the items                     push     appends an item, and shows those before it
    set      replaces all by one item            lend     is a push of an item with a deadline (HSETEX)
    del      removes all                         pop      removes any one item, and shows it (SPOP)
    expire   gives the key a deadline
"""

from dataclasses import dataclass, field
from math import inf
from typing import NamedTuple

KEYS = range(4)
NIL = "nil"                             # the reply of an EXEC whose watch has ended


class Item(NamedTuple):
    number: int
    deadline: float = inf


class Value(NamedTuple):
    items: tuple = ()
    deadline: float = inf

    def at(self, time):
        """Return what has not expired at that time."""
        items = tuple(item for item in self.items if item.deadline > time)
        return Value(items, self.deadline) if items and self.deadline > time else MISSING

    def deadlines(self):
        return [self.deadline, *(item.deadline for item in self.items)]


MISSING = Value()


@dataclass(eq=False)
class Command:
    """A plain command or a whole transaction, as its client sees it."""

    number: int                         # also its age: a lower number is older
    verbs: dict                         # by key; "watch" is a get, and "flush" a del that ends all watches
    began: float
    due: float                          # when its node gives up
    deadline: float = inf               # the argument of "expire" and "lend"
    watch: "Command | None" = None      # the WATCH before this transaction
    seen: dict = field(default_factory=dict)       # what this WATCH has noted, by key
    ended: float = inf                  # stays infinite if the outcome is unknown
    replies: dict | str | None = None   # by key, or NIL

    @property
    def watched(self):
        return self.watch.seen if self.watch else {}

    @property
    def keys(self):
        return sorted({*self.verbs, *self.watched})

    @property
    def is_read_only(self):
        return set(self.verbs.values()) <= {"get", "watch"}


def results_of(command, key, value):
    """Return each pair of a new value and a reply that the command may give for a live value."""
    items = value.items
    shown = tuple(item.number for item in items)
    match command.verbs[key]:
        case "set":
            return [(Value((Item(command.number),)), None)]
        case "del" | "flush":
            return [(MISSING, None)]
        case "push":
            return [(value._replace(items=(*items, Item(command.number))), shown)]
        case "lend":
            return [(value._replace(items=(*items, Item(command.number, command.deadline))), shown)]
        case "expire" if items:
            return [(Value(items, command.deadline), shown)]
        case "pop" if items:
            return [(value._replace(items=items[:at] + items[at + 1:]), (number,))
                    for at, number in enumerate(shown)]
    return [(value, shown)]
