"""A user's rules in a form that compares equal when only their order differs."""

from collections.abc import Hashable
from itertools import groupby


def meaning_of_user(rules: bytes) -> Hashable:
    """`rules` is a line of ACL LIST behind the user's name."""
    first, *selectors = rules.split(b" (")
    return meaning_of_rules(first), frozenset(meaning_of_rules(each.removesuffix(b")")) for each in selectors)


def meaning_of_rules(rules: bytes) -> Hashable:
    """Order matters only between a rule that allows commands and one that forbids some."""
    words = rules.split()
    commands = [word for word in words if word.startswith((b"+", b"-"))]
    runs = tuple(frozenset(run) for _, run in groupby(commands, key=lambda word: word[0]))
    return frozenset(words).difference(commands), runs
