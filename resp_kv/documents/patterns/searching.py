"""The operator `=~`.

A command pays for compiling each of its patterns and classes, whatever other commands have left in the
caches. So it is refused at every node or at none.
"""

from functools import lru_cache

from resp_kv.documents.patterns.automaton import Automaton, CharacterClass
from resp_kv.documents.patterns.classes import WORD, class_of, cost_of
from resp_kv.documents.patterns.syntax import TOO_LARGE, Program, program_of
from resp_kv.documents.text import scalar
from resp_kv.documents.values import Budget
from resp_kv.errors import CommandError

PATTERN_BYTES_MAX = 64 << 10
CACHED_PROGRAMS = 16
KEPT_BYTES_MAX = 8 << 20         # by a command, of the patterns before its latest
AUTOMATON_STEPS, AUTOMATON_BYTES, INSTRUCTION_BYTES = 20, 512, 44


def finds(pattern: bytes, text: str, budget: Budget) -> bool:
    """The pattern is a JSON string. As in Redis, one that is no regular expression matches nothing."""
    if budget.patterns is None or pattern not in budget.patterns.automata:
        if budget.patterns is None or budget.patterns.size > min(KEPT_BYTES_MAX, budget.bytes_max // 2):
            budget.patterns = Patterns()
        budget.patterns.compile(pattern, budget)
    automaton: Automaton | None = budget.patterns.automata[pattern]
    return automaton is not None and automaton.finds(text, budget)


class Patterns:
    """What a command has compiled, with None for the invalid. `size` is about the memory of all that."""

    def __init__(self) -> None:
        self.automata: dict[bytes, Automaton | None] = {}
        self.classes: dict[str, CharacterClass | None] = {}
        self.size = 0

    def compile(self, pattern: bytes, budget: Budget) -> None:
        if len(pattern) > PATTERN_BYTES_MAX:
            raise CommandError(TOO_LARGE)
        program = _cached_program(pattern)
        length = len(program.instructions or ())
        self._pay(AUTOMATON_STEPS + program.steps + length,
                  AUTOMATON_BYTES + len(pattern) + INSTRUCTION_BYTES * length, budget)
        classes = [members for source in program.classes if (members := self._class(source, budget))]
        if program.instructions is None or len(classes) < len(program.classes):
            self.automata[pattern] = None
        else:
            word = self._class(WORD, budget) if program.has_boundaries else None
            self.automata[pattern] = Automaton(program.instructions, tuple(classes), word, budget)

    def _class(self, source: str, budget: Budget) -> CharacterClass | None:
        if source not in self.classes:
            cost = cost_of(source)
            self._pay(cost.steps, cost.size, budget)
            self.classes[source] = class_of(source, cost)
        return self.classes[source]

    def _pay(self, steps: int, size: int, budget: Budget) -> None:
        self.size += size
        budget.spend(steps)
        budget.check_memory(self.size)


@lru_cache(CACHED_PROGRAMS)
def _cached_program(pattern: bytes) -> Program:
    return program_of(scalar(pattern))
