"""From a regular expression to the program of an Automaton.

A filter asks only whether there is a match, so groups capture nothing and lazy repetitions equal greedy ones.
Jumps are relative, so a counted repetition is a number of copies.
"""

import re
import unicodedata
from array import array
from collections.abc import Callable, Sequence
from functools import cache
from typing import NamedTuple

from resp_kv.documents.patterns.automaton import Neighbour, Operation
from resp_kv.documents.patterns.tokens import (
    InvalidPattern,
    flat_class,
    nested_class,
    respelled,
    rules_of,
    without_blanks,
)
from resp_kv.errors import CommandError

INSTRUCTIONS_MAX = 32 << 10
STEPS_MAX = 1_000_000
STEPS_PER_LETTER, COPIES_PER_STEP = 8, 32
COUNT_DIGITS_MAX = 10
TOO_LARGE = "ERR the regular expression is too large"
COUNTS = {"*": (0, None), "+": (1, None), "?": (0, 1)}
# Each is told whether the characters before and after a position belong to words.
BOUNDARIES: dict[str, Callable[[bool, bool], bool]] = {
    r"\b": lambda before, after: before != after, r"\B": lambda before, after: before == after,
    **dict.fromkeys((r"\<", r"\b{start}"), lambda before, after: after and not before),
    **dict.fromkeys((r"\>", r"\b{end}"), lambda before, after: before and not after),
    r"\b{start-half}": lambda before, _: not before, r"\b{end-half}": lambda _, after: not after}


class Program(NamedTuple):
    """`instructions` is None for what is no regular expression. `classes` has a pattern of the crate for each
    class. `steps` is the work of making all this."""

    instructions: Sequence[int] | None
    classes: tuple[str, ...]
    has_boundaries: bool
    steps: int


def program_of(pattern: str) -> Program:
    """Raises CommandError if it is too large."""
    parser = Parser(pattern)
    try:
        instructions = array("q", parser.parse())
    except InvalidPattern:
        return Program(None, (), False, parser.steps)
    return Program(instructions, tuple(parser.classes), parser.has_boundaries, parser.steps)


class Group:
    """An open group. `code` is its last branch so far, whose part from `last` on can be repeated."""

    def __init__(self, flags: frozenset[str]) -> None:
        self.flags = flags
        self.branches: list[list[int]] = []
        self.code: list[int] = []
        self.last: int | None = None

    def add(self, code: list[int]) -> None:
        self.last = len(self.code)
        self.code += code

    def begin_branch(self) -> None:
        self.branches.append(self.code)
        self.code, self.last = [], None

    def joined(self) -> list[int]:
        end = sum(len(branch) + 2 for branch in self.branches) + len(self.code)
        code: list[int] = []
        for branch in self.branches:
            code += [_packed(Operation.FORK, len(branch) + 2), *branch]
            code.append(_packed(Operation.JUMP, end - len(code)))
        return code + self.code


class Parser:
    """`size` counts the instructions of all open groups."""

    def __init__(self, pattern: str) -> None:
        self.pattern = pattern
        self.at = self.size = self.steps = 0
        self.groups = [Group(frozenset("u"))]
        self.classes: dict[str, int] = {}
        self.has_boundaries = False

    def parse(self) -> list[int]:
        self.count(steps=STEPS_PER_LETTER * len(self.pattern))
        while part := rules_of("x" in self.groups[-1].flags).part.match(self.pattern, self.at):
            if part.lastgroup == "end" and len(self.groups) == 1:
                return self.groups[0].joined()
            self.at = part.end()
            self.take(part, self.groups[-1])
        raise InvalidPattern

    def take(self, part: re.Match[str], group: Group) -> None:
        match part.lastgroup:
            case "letter":
                self.add_letter(part["letter"])
            case "quoted":
                for letter in part["letters"]:
                    self.add_letter(letter)
            case "set":
                self.add_class(respelled(part["set"]))
            case "bracket":
                self.add_class(self.read_class(group))
            case "look":
                name = without_blanks(part["look"])
                self.has_boundaries |= name in BOUNDARIES
                self.add(Operation.LOOK, _pairs(name, group.flags))
            case "repeat":
                self.repeat(group, *_counts(part))
            case "bar":
                self.count(instructions=2)
                group.begin_branch()
            case "opening":
                self.groups.append(Group(group.flags))
            case "flags":
                flags = group.flags.union(part["on"]).difference(part["off"] or "")
                if part[0].endswith(":"):
                    self.groups.append(Group(flags))
                else:
                    group.flags, group.last = flags, None
            case "closing" if len(self.groups) > 1:
                code = self.groups.pop().joined()
                self.count(steps=len(code) // COPIES_PER_STEP)
                self.groups[-1].add(code)
            case _:
                raise InvalidPattern

    def read_class(self, group: Group) -> str:
        found = nested_class(self.pattern, self.at - 1, rules_of("x" in group.flags))
        if found is None:
            self.count(steps=STEPS_PER_LETTER * (len(self.pattern) - self.at))
        source, self.at = found or flat_class(self.pattern, self.at - 1)
        return source

    def add_letter(self, letter: str) -> None:
        if "i" in self.groups[-1].flags and unicodedata.category(letter) not in ("Lo", "Nd", "Po", "Zs"):
            self.add_class(letter if letter.isalpha() else f"\\x{{{ord(letter):x}}}")
        else:
            self.add(Operation.LETTER, ord(letter))

    def add_class(self, source: str) -> None:
        flags = self.groups[-1].flags
        source = f"(?{''.join(sorted(flags))}{'' if 'u' in flags else '-u'}:{source})"
        self.add(Operation.CLASS, self.classes.setdefault(source, len(self.classes)))

    def add(self, operation: Operation, argument: int) -> None:
        self.count(instructions=1)
        self.groups[-1].add([_packed(operation, argument)])

    def repeat(self, group: Group, least: int, most: int | None) -> None:
        if group.last is None or (most is not None and most < least):
            raise InvalidPattern
        body = group.code[group.last:]
        copies = max(least, 1) if most is None else most
        size = copies * len(body) + copies - least + (most is None)
        self.count(instructions=size - len(body), steps=copies + (size + len(body)) // COPIES_PER_STEP)
        code = body * least
        for _ in range(copies - least):
            code += [_packed(Operation.FORK, size - len(code)), *body]
        if most is None:
            code.append(_packed(Operation.FORK, -len(body)))
        group.code[group.last:] = code

    def count(self, *, instructions: int = 0, steps: int = 0) -> None:
        self.size += instructions
        self.steps += steps
        if self.size > INSTRUCTIONS_MAX or self.steps > STEPS_MAX:
            raise CommandError(TOO_LARGE)


def _packed(operation: Operation, argument: int) -> int:
    return argument << 3 | int(operation)


def _counts(part: re.Match[str]) -> tuple[int, int | None]:
    if part["least"] is None:
        return COUNTS[part["repeat"][0]]
    most = part["most" if part["comma"] else "least"]
    return _number(part["least"]), None if most is None else _number(most)


def _number(text: str) -> int:
    digits = without_blanks(text).strip()
    if len(digits) > COUNT_DIGITS_MAX:
        raise CommandError(TOO_LARGE)
    return int(digits)


@cache
def _pairs(name: str, flags: frozenset[str]) -> int:
    """Return the argument of LOOK for an anchor or a boundary."""
    kinds = Neighbour.__members__.values()
    return sum(1 << (len(kinds) * before + after) for before in kinds for after in kinds
               if _holds(name, flags, before, after))


def _holds(name: str, flags: frozenset[str], before: Neighbour, after: Neighbour) -> bool:
    if name in BOUNDARIES:
        words = [Neighbour.ASCII_WORD, Neighbour.WORD] if "u" in flags else [Neighbour.ASCII_WORD]
        return BOUNDARIES[name](before in words, after in words)
    if name not in ("^", "$", r"\A", r"\z"):
        raise InvalidPattern
    outer = before if name in ("^", r"\A") else after
    if outer == Neighbour.EDGE or "m" not in flags or name.startswith("\\"):
        return outer == Neighbour.EDGE
    if "R" not in flags:
        return outer == Neighbour.NEWLINE
    line_end = Neighbour.RETURN, Neighbour.NEWLINE
    return outer in line_end and (before, after) != line_end
