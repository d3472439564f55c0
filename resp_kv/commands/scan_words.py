"""The words of SCAN, HSCAN, SSCAN and ZSCAN: cursor, MATCH, COUNT, TYPE among keys, NOVALUES in a hash."""

import re

from resp_kv.commands import parsing
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.pattern import TooManySteps, matches_in_time

SCAN_COUNT = 10
CURSOR = re.compile(rb"\s*([+-]?)(\d+)")


class ScanOptions:
    """`type`: a name as TYPE gives it, None for every type."""

    __slots__ = ("count", "pattern", "type", "has_values")

    def __init__(self, words, *, of_keys=True, of_hash=False):
        self.count, self.pattern, self.type = SCAN_COUNT, None, None
        self.has_values = True
        words = iter(words)
        for word in words:
            token = word.upper()
            if token == b"NOVALUES":
                if not of_hash:
                    raise CommandError("ERR NOVALUES option can only be used in HSCAN")
                self.has_values = False
                continue
            text = next(words, None)
            if text is None:
                raise SyntaxFault()
            if token == b"COUNT":
                self.count = parsing.integer(text)
                if self.count < 1:
                    raise SyntaxFault()
            elif token == b"MATCH":
                self.pattern = None if text == b"*" else text
            elif token == b"TYPE" and of_keys:
                self.type = text.lower().decode(errors="replace")
            else:
                raise SyntaxFault()

    def chosen(self, elements, name=lambda element: element):
        """Those whose name matches."""
        return matching(self.pattern, elements, name)


def matching(pattern, elements, name=lambda element: element):
    """Return the elements whose name matches a pattern; all of them for None."""
    if pattern is None:
        return elements
    try:
        return [element for element in elements if matches_in_time(pattern, name(element))]
    except TooManySteps:
        raise CommandError("ERR the pattern takes too long to match a key or an element; "
                           "use a shorter one") from None


def scan_cursor(text):
    """A cursor as C's strtoul takes it: optional spaces and sign, decimal digits; nothing at all is 0."""
    text = text.partition(b"\0")[0]
    if not text:
        return 0
    match = CURSOR.fullmatch(text)
    if match is None or len(text) > 64 or int(match[2]) >= 1 << 64:
        raise CommandError("ERR invalid cursor")
    return int(match[2]) if match[1] != b"-" else -int(match[2]) % (1 << 64)
