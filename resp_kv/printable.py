"""Text from users in a form that is safe to show: one line of valid Unicode without control characters.

Keys, error messages, labels and paths may hold any bytes. Shown as they are, a line break forges a line of
INFO or of the log, an escape code takes over a terminal, and a byte that is not UTF-8 cannot be encoded.
Each output calls `printable` in one place, and adds the rules of its own format there.
"""

# The error handler "surrogateescape" decodes a byte that is not UTF-8 to this offset plus the byte.
SURROGATE_OFFSET = 0xDC00
UNDECODED_BYTES = range(SURROGATE_OFFSET + 0x80, SURROGATE_OFFSET + 0x100)


def printable(value: object, reserved: str = "") -> str:
    r"""Return `value` as text, with escapes such as \n, \x1b, \xff and \u202e for what is not printable.

    `reserved` holds ASCII characters that have a meaning in the output's format; they are escaped as well.
    Bytes are read as UTF-8. Backslashes are kept, so escaping twice gives the same text as escaping once.
    """
    text = value.decode("utf-8", "surrogateescape") if isinstance(value, bytes) else str(value)
    for letter in reserved:
        text = text.replace(letter, f"\\x{ord(letter):02x}")
    if text.isprintable():
        return text
    return "".join([letter if letter.isprintable() else _escape_sequence(letter) for letter in text])


def _escape_sequence(letter: str) -> str:
    if ord(letter) in UNDECODED_BYTES:
        return f"\\x{ord(letter) - SURROGATE_OFFSET:02x}"
    return letter.encode("unicode_escape").decode("ascii")
