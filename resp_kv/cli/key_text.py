r"""Keys as the tools print them, in a form that `resp-kv where` and the console read back.

The escapes are those of `printable`. In addition, each text stands for only one key: a backslash is doubled
where it would begin an escape, \xNN is always one byte, and a space at either end is made visible. Other
backslashes stay single, so that App\Models\User reads as it is. The console has the same rules in
shell/console/page/key_text.js.
"""

import re
from typing import Any

from resp_kv.printable import printable

ESCAPE = re.compile(rb"\\(?:[\\nrt]|x[0-9a-fA-F]{2}|u(?![dD][89a-fA-F])[0-9a-fA-F]{4}"
                    rb"|U00(?:0[1-9a-fA-F]|10)[0-9a-fA-F]{4})")


def key_text(key: bytes) -> str:
    letters = key.decode("utf-8", "surrogateescape")
    following = b""
    texts = []
    for at in reversed(range(len(letters))):
        text = letter_text(letters[at], is_at_end=at in (0, len(letters) - 1))
        if text == "\\" and ESCAPE.match(b"\\" + following):
            text = "\\\\"
        following = (text.encode() + following)[:len(r"U0010ffff")]
        texts.append(text)
    return "".join(reversed(texts))


def as_text(reply: Any, dash: str = "-") -> Any:
    """Return a reply with printable text for its bytes, and `dash` between the words of its fields' names."""
    if isinstance(reply, dict):
        return {name.decode().replace("-", dash):
                key_text(each) if name == b"key" and each else as_text(each, dash)
                for name, each in reply.items()}
    if isinstance(reply, list):
        return [as_text(each, dash) for each in reply]
    return printable(reply) if isinstance(reply, bytes) else reply


def letter_text(letter: str, *, is_at_end: bool) -> str:
    if letter == " " and is_at_end:
        return r"\x20"
    if "\x80" <= letter <= "\xff" and not letter.isprintable():
        return f"\\u{ord(letter):04x}"
    return printable(letter)


def key_in(text: bytes) -> bytes:
    """Return the key that a text stands for."""
    return ESCAPE.sub(unescaped, text)


def unescaped(escape: re.Match[bytes]) -> bytes:
    letter = escape[0].decode("unicode_escape")
    return letter.encode("latin-1" if escape[0].startswith(b"\\x") else "utf-8")
