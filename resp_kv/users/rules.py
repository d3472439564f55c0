"""The words of which rules consist, and what can be wrong with them.

    on off nopass >password #hash <password !hash resetpass reset       of a user (user.py)
    (rules for commands, keys and channels)  clearselectors
    +command -command +command|subcommand +@category allcommands ...    of a selector (selector.py)
    ~pattern %R~pattern %W~pattern allkeys resetkeys
    &pattern allchannels resetchannels

They count in the order in which they stand. Texts are bytes, as clients send them.
"""

import re

from resp_kv.config.words import quoted

BLANK = re.compile(rb"[\s\0]")
SYNTAX = "Syntax error"
UNKNOWN = "Unknown command or category name in ACL"


class RuleError(ValueError):
    """Why a rule cannot be taken, in Redis's words."""


def has_blanks(text):
    """Names and patterns with blanks could not be told apart in a file."""
    return BLANK.search(text) is not None


def merged(words):
    """Rules in parentheses are one word, however many they came in."""
    whole, opened = [], []
    for word in words:
        if not opened and not word.startswith(b"("):
            whole.append(word)
            continue
        opened.append(word)
        if word.endswith(b")"):
            whole.append(b" ".join(opened))
            opened = []
    if opened:
        raise RuleError(f"Unmatched parenthesis in acl selector starting at '{shown(opened[0])}'.")
    return whole


def in_file(text):
    """Words as they stand where quotes have a meaning."""
    if b'"' not in text and b"'" not in text:
        return text
    return b" ".join([as_word(word) if b'"' in word or b"'" in word else word for word in text.split(b" ")])


def as_word(text):
    return quoted(shown(text)).encode("utf-8", "surrogateescape")


def shown(text):
    return text.decode("utf-8", "surrogateescape")
