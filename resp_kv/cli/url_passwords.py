"""Keeps the password of a URL out of errors that repeat a word of the command line.

A URL may be given where a file, a number or nothing is expected, and the error then quotes it. By that time
it may have been escaped, or normalized as a path. So the password is not found by its whole text, but by what
precedes it, and by the number of its @ signs.
"""

import re
from collections.abc import Sequence

STARS = "***"
OPTION_NAME = re.compile(r"\A--[\w-]+=")
LOGINS = (re.compile(r"((?i:rediss?|unix):)/+(.+)@(.*)", re.DOTALL),
          re.compile(r"([\w+.:-]+:)//?((?!/).*:.*)@(.*)", re.DOTALL),
          re.compile(r"(:|[^:/]+:(?=.*@[^@]*:[0-9]))(.+)@(.*)", re.DOTALL))        # without a scheme
PLAIN_START = re.compile(r"[A-Za-z0-9:-]*")


def without_passwords(text: str, words: Sequence[str]) -> str:
    """Return the text with stars for the logins and password options that these words have."""
    for word in words:
        word = OPTION_NAME.sub("", word)
        if re.search("[?&]password=", word):
            text = re.sub(rf"(?<=[?&]password=)(?!{re.escape(STARS)}).*", STARS, text, flags=re.DOTALL)
        if found := next(filter(None, (form.match(word) for form in LOGINS)), None):
            before, secret, behind = found.groups()
            login = f"{plain_start(secret)}(?:[^@]*@){{{secret.count('@') + 1}}}"
            text = re.sub(f"({re.escape(before)}/*){login}(?={plain_start(behind)})", rf"\1{STARS}@", text)
    return text


def plain_start(text: str) -> str:
    """Return the beginning that no escaping changes. It needs none in a pattern either."""
    found = PLAIN_START.match(text)
    return found[0] if found else ""


def may_be_split(words: Sequence[str]) -> bool:
    """Return whether the shell may have split a URL at a space in its password."""
    for at, word in enumerate(words[:-1]):
        has_later_end = any("@" in later and "://" not in later for later in words[at + 1:])
        if "://" in word and ("password=" in word or has_later_end):
            return True
    return False
