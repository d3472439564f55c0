"""Settings and users in a form that compares equal when only their order or spelling differs."""

import re
from collections.abc import Hashable
from itertools import groupby

from cluster.quorum.levels import code_of
from resp_kv.config.choices import UserChoices

MASTER = re.compile(r"\S+(?: \d+(?!\S))?")         # a name, and perhaps its database


def meaning_of_setting(name: str, value: str) -> Hashable:
    """A value that this release cannot read stands for itself."""
    try:
        if name in ("read-consistency", "write-consistency"):
            return int(code_of(value, writing=True))
        if name == "user-consistency":
            return frozenset(UserChoices().parse_text(value, None).items())
    except ValueError:
        return value
    return frozenset(MASTER.findall(value)) if name == "sentinel-master" else value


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
