"""The levels that a connection or a user chooses, and the words that both are written in.

    [READ level] [WRITE level] [SLOPPY yes | no] [TIMEOUT ms]

KV.CONSISTENCY takes these words, and the directive user-consistency takes them behind the name of a user.
"""

import re
from collections.abc import Sequence
from typing import NamedTuple

from cluster.quorum import levels
from resp_kv.config.kinds import Kind
from resp_kv.config.words import UnbalancedQuotes, quoted, split_words

WORDS = ("READ", "WRITE", "SLOPPY", "TIMEOUT")


class BadWords(ValueError):
    """The words have the wrong form, whatever their values are."""


class Choices(NamedTuple):
    """A field is None where nothing was chosen. Levels are numbered as in cluster/quorum/levels.py."""

    read: int | None = None
    write: int | None = None
    sloppy: bool | None = None
    timeout_ms: int | None = None

    def over(self, earlier: "Choices") -> "Choices":
        return earlier._replace(**{name: value for name, value in self._asdict().items()
                                   if value is not None})

    def __str__(self) -> str:
        values = (self.read and levels.text_of(self.read), self.write and levels.text_of(self.write),
                  {True: "yes", False: "no", None: None}[self.sloppy], self.timeout_ms)
        return " ".join(f"{word} {value}" for word, value in zip(WORDS, values) if value)


def choices_in(words: Sequence[str]) -> Choices:
    """Raises BadWords, and ValueError for a value that its word cannot have."""
    named = {word.upper(): text for word, text in zip(words[::2], words[1::2])}
    if 2 * len(named) != len(words) or not named.keys() <= set(WORDS):
        raise BadWords(f"each of {', '.join(WORDS)} may stand once, with its value")
    return Choices(levels.code_of(named["READ"], writing=False) if "READ" in named else None,
                   levels.code_of(named["WRITE"], writing=True) if "WRITE" in named else None,
                   sloppy_in(named["SLOPPY"]) if "SLOPPY" in named else None,
                   timeout_in(named["TIMEOUT"]) if "TIMEOUT" in named else None)


def sloppy_in(text: str) -> bool:
    if text.lower() not in ("yes", "no"):
        raise ValueError("SLOPPY takes yes or no")
    return text.lower() == "yes"


def timeout_in(text: str) -> int:
    if not re.fullmatch("[1-9][0-9]{0,8}", text) or int(text) > levels.TIMEOUT_MS_MAX:
        raise ValueError(f"TIMEOUT takes milliseconds, 1 to {levels.TIMEOUT_MS_MAX}")
    return int(text)


def is_choice(pair: Sequence[str]) -> bool:
    """Return whether a word begins a choice. A user may be called `read`, but no value is one of WORDS."""
    return [word.upper() in WORDS for word in pair] in ([True], [True, False])


class UserChoices(Kind):
    """User name -> Choices. A value replaces those of the users that it names, and keeps the others. A name
    alone ends that user's choices, and an empty value ends all."""

    form = "user [READ level] [WRITE level] [SLOPPY yes or no] [TIMEOUT ms] ..."

    def parse_text(self, text: str, current: dict[str, Choices] | None) -> dict[str, Choices]:
        try:
            return self.parse(split_words(text), current)
        except UnbalancedQuotes:
            raise ValueError("unbalanced quotes") from None

    def parse(self, words: Sequence[str], current: dict[str, Choices] | None) -> dict[str, Choices]:
        named = self.named_in(words)
        found = (current or {}) | named if named else {}
        return {name: choices for name, choices in found.items() if choices != Choices()}

    def named_in(self, words: Sequence[str]) -> dict[str, Choices]:
        """Return the users that a value names, also those whose choices it ends."""
        if len(words) == 1:                # all in one pair of quotes, since a user's name has no space
            words = words[0].split()
        if not any(words):
            return {}
        found, at = {}, 0
        while at < len(words):
            name, end = words[at], at + 1
            while is_choice(words[end:end + 2]):
                end += 2
            if end == at + 1 and len(words) > 1:
                raise ValueError(f"a user's name must be followed by {', '.join(WORDS[:-1])} or {WORDS[-1]}")
            found[name], at = choices_in(words[at + 1:end]), end
        return found

    def show(self, value: dict[str, Choices]) -> str:
        return " ".join(self.lines(value)) if value else ""

    def lines(self, value: dict[str, Choices]) -> list[str]:
        return [f"{quoted(name)} {choices}" for name, choices in value.items()] or ['""']
