"""The words of which rules consist, and what can be wrong with them.

    on off nopass >password #hash <password !hash resetpass reset       of a user (user.py)
    (rules for commands, keys and channels)  clearselectors
    +command -command +command|subcommand +@category allcommands ...    of a selector (selector.py)
    ~pattern %R~pattern %W~pattern allkeys resetkeys
    &pattern allchannels resetchannels

They count in the order in which they stand. Texts are bytes, as clients send them.
"""

from resp_kv.config.words import quoted

SYNTAX = "Syntax error"
UNKNOWN = "Unknown command or category name in ACL"


class RuleError(ValueError):
    """Why a rule cannot be taken, in Redis's words."""


def has_blanks(text):
    """Names and patterns with blanks could not be told apart in a file."""
    return any(byte in b" \t\n\v\f\r\0" for byte in text)


def merged(words):
    """Rules in parentheses are one word, however many they came in."""
    whole, opened = [], None
    for word in words:
        if opened is not None:
            whole[-1] += b" " + word
        else:
            whole.append(word)
            opened = word if word.startswith(b"(") else None
        if word.endswith(b")"):
            opened = None
    if opened is not None:
        raise RuleError(f"Unmatched parenthesis in acl selector starting at '{shown(opened)}'.")
    return whole


def in_file(text):
    """Words as they stand where quotes have a meaning."""
    return b" ".join([as_word(word) if b'"' in word or b"'" in word else word for word in text.split(b" ")])


def as_word(text):
    return quoted(shown(text)).encode("utf-8", "surrogateescape")


def shown(text):
    return text.decode("utf-8", "surrogateescape")
