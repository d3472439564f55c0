"""The directive user-consistency as keys of a set of shared users (versions.py).

    levels NAME     the words behind that name; absent: the user has no levels
    no levels       absent always; it has an entry once the levels of all users have been removed

Levels are never part of the baseline. A user without an entry has whatever levels each node has by itself,
which is how levels that differed before cluster version 4 stay until they are next set.
"""

from collections.abc import Iterable

from resp_kv.config.choices import Choices, choices_in
from resp_kv.users.versions import EARLIEST_MS, LEVELS, Entries, Values

DIRECTIVE = "user-consistency"
NO_LEVELS = "no levels"

Levels = dict[str, Choices]


def level_values(levels: Levels) -> Values:
    return {LEVELS + name: tuple(str(choices).split()) for name, choices in levels.items()}


def levels_in(values: Values) -> Levels:
    return {key.removeprefix(LEVELS): choices_in(rules) for key, rules in values.items()
            if key.startswith(LEVELS)}


def without_levels(values: Values) -> Values:
    return {key: rules for key, rules in values.items() if not key.startswith(LEVELS)}


def level_keys(keys: Iterable[str]) -> list[str]:
    return [key for key in keys if key.startswith(LEVELS) or key == NO_LEVELS]


def levels_with(own: Levels, entries: Entries) -> Levels:
    """Return a node's own levels with the shared entries laid over them."""
    is_cleared = NO_LEVELS in entries
    shared = {key.removeprefix(LEVELS): choices_in(entry.rules) for key, entry in entries.items()
              if key.startswith(LEVELS) and not (is_cleared and entry.at_ms == EARLIEST_MS)}
    merged = shared if is_cleared else own | shared
    return {name: choices for name, choices in merged.items() if choices != Choices()}
