r"""Cutting a regular expression into its parts.

The syntax is that of the regex crate. Release 0.4.0 had RE2's, so these forms, which the crate refuses, work
too: `\Q...\E`, octal escapes, `\p{^Greek}`, `[\w-.]`, and a brace or an inner bracket that opens nothing.
"""

import re
from functools import cache
from typing import NamedTuple

# In these rules, a blank stands for what the flag x skips.
SKIPPED = r"(?:[^\S\x1c-\x1f]|#[^\n]*)*+"
ESCAPE = (r"\\(?:[pPxuU] \{[^}]*+\}?|[pP] .|x(?: \w){2}|u(?: \w){4}|U(?: \w){8}"
          r"|0[0-7]{0,2}|[1-7][0-7]{1,2}|.)")
COUNT = r"\s*+ (?:[0-9] )++\s*+"
PARTS = {
    "flags": r"\( \?(?P<on>[imsuxRU]*+)(?:-(?P<off>[imsuxRU]++))?[:)]",
    "opening": r"\((?: \?P?<[\w.\[\]]++>)?",
    "closing": r"\)",
    "bar": r"\|",
    "repeat": rf"[*+?]\??|\{{(?P<least>{COUNT})(?P<comma>, (?P<most>{COUNT})?)?\}} \??",
    "look": r"[$^]|\\b\{ [a-z](?: [-a-z])*+ \}|\\[AzbB<>]",
    "quoted": r"\\Q(?P<letters>.*?)(?:\\E|\Z)",
    "bracket": r"\[",
    "set": rf"\.|{ESCAPE}",
    "letter": r"[^\\]",
    "end": r"\Z"}
CLASS_OPENING = r"\[ \^? (?:\]|(?:- )*+)"
MEMBER = rf" (?:&&|--|~~|(?P<first>{ESCAPE}|[^][\\])(?: - (?P<last>{ESCAPE}|[^]\\-]))?|(?P<bracket>[][]))"
FLAT_CLASS = r"\[\^?+\]?+(?:\[:\^?[a-z]+:\]|\\.|[^]\\])*+\]"
NAMED_SETS = tuple(f"\\{letter}" for letter in "dDsSwWpP")


class InvalidPattern(Exception):
    """The text is no regular expression."""


class Rules(NamedTuple):
    part: re.Pattern[str]
    class_opening: re.Pattern[str]
    member: re.Pattern[str]
    escape: re.Pattern[str]


@cache
def rules_of(is_verbose: bool) -> Rules:
    part = "|".join(f"(?P<{name}>{rule})" for name, rule in PARTS.items())
    return Rules(*[re.compile(rule.replace(" ", SKIPPED * is_verbose), re.DOTALL)
                   for rule in (f" (?:{part})", CLASS_OPENING, MEMBER, ESCAPE)])


def without_blanks(text: str) -> str:
    return re.sub(SKIPPED, "", text)


def nested_class(pattern: str, at: int, rules: Rules) -> tuple[str, int] | None:
    """Return the class whose bracket is `at`, as the crate writes it, and its end. None if it stays open."""
    depth, pieces = 0, []
    while found := rules.member.match(pattern, at):
        first, last, at = found["first"], found["last"], found.end()
        if found["bracket"] == "[" and (opening := rules.class_opening.match(pattern, at - 1)):
            depth, at = depth + 1, opening.end()
            pieces.append(opening[0])
        elif last is not None and first.startswith(NAMED_SETS):
            at = found.start("last")
            pieces.append(respelled(first) + r"\-")
        else:
            depth -= found["bracket"] == "]"
            pieces.append(rules.escape.sub(lambda escape: respelled(escape[0]), found[0]))
        if depth == 0:
            return "".join(pieces), at
    return None


def flat_class(pattern: str, at: int) -> tuple[str, int]:
    """The same for a class whose inner brackets are members. Raises InvalidPattern if it stays open."""
    if found := re.compile(FLAT_CLASS, re.DOTALL).match(pattern, at):
        members = re.sub(r"(\[:\^?[a-z]+:\]|\\.)|\[", lambda inner: inner[1] or r"\[", found[0][1:])
        if escaped := nested_class("[" + members, 0, rules_of(False)):
            return escaped[0], found.end()
    raise InvalidPattern


def respelled(member: str) -> str:
    """Return a character or an escape as the crate writes it."""
    if re.fullmatch(r"\\(0|[0-7]{2,3})", member):
        return f"\\x{{{int(member[1:], 8):x}}}"
    if member.startswith((r"\p{^", r"\P{^")):
        return member[:3].swapcase() + member[4:]
    return member[1] if member in (r"\<", r"\>") else member
