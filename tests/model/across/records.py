"""What partitions store, and what the steps carry."""

from dataclasses import dataclass, field
from math import inf
from typing import NamedTuple

from tests.model.across.values import MISSING, Value

PARTITIONS = 3

# The states of a part. A void one was stored by an abort that found none, so it knows no outcome.
HELD, COMMITTED, ABORTED, VOID = "held", "committed", "aborted", "void"

# The answers of a step that has done nothing.
BUSY = "busy"                           # it has met a mark, and may wait
DIE = "die"                             # it has met the mark of an older attempt
REFUSED = "refused"                     # the hold is repeated, or too old
CHANGED = "changed"                     # a watched key has changed
PURGED = "purged"                       # a watched key may have come and gone unseen


def partitions_of(keys):
    return sorted({key % PARTITIONS for key in keys})


class Record(NamedTuple):
    value: Value = MISSING              # has no deadline under a mark, which takes that place
    stamp: float = 0                    # of the value; a mark leaves it alone, as EXPIRE does
    is_blind: bool = False              # its writer has not looked at the key
    mark: int = 0                       # the lane that holds the key
    dot: int = 0                        # grows with each write, mark and release; a purge leaves 0
    stored_at: float = 0
    shown_at: float = 0                 # a plain GET that finds it waits until then


class Seen(NamedTuple):
    """What WATCH notes. The size stands for the flags that say what has expired."""

    dot: int
    size: int
    since: float


class Alias(NamedTuple):
    """The dots of a key from `first` to `last` are one version."""

    first: int
    last: int


class Attempt(NamedTuple):
    node: object
    lane: int
    number: int
    began: float
    commands: tuple
    keys: list
    home: int
    is_home_last: bool
    compared: list                      # the keys that get no mark, and have to keep their versions

    @property
    def age(self):
        return min(command.number for command in self.commands)

    @property
    def due(self):
        return min(command.due for command in self.commands)

    @property
    def partitions(self):
        return partitions_of(self.keys)

    @property
    def others(self):
        return [index for index in self.partitions if index != self.home]


class Trial(NamedTuple):
    """The answer of a hold that has marked its keys."""

    replies: dict                       # by command number and key
    time: float
    earliest_deadline: float


@dataclass
class Part:
    """The hidden record of one lane in one partition."""

    attempt: Attempt
    state: str
    before: dict = field(default_factory=dict)     # each key's real deadline, and its dot before the mark
    seen: dict = field(default_factory=dict)       # the version of each compared key
    replies: dict = field(default_factory=dict)    # of the commands that the finish has run
    time: float | None = None           # the attempt's time, once it has committed
    expires: float = inf

    @property
    def is_open(self):
        return self.expires == inf
