"""The text of the files that users write: configurations, ACL files and policies.

Editors on Windows begin a file with a byte order mark and end its lines with CR LF, and the `>` of
PowerShell writes UTF-16. None of that may change what a file means.
"""

import codecs
import re

MARKS_AT_LINE_STARTS = re.compile("^\ufeff+", re.MULTILINE)    # also later ones, from files that were joined
LINE_ENDS = re.compile("\r\n?")


def decoded(content: bytes) -> str:
    """Return the text, with LF as its line end. Bytes that are no UTF-8, as in a binary password, survive
    as surrogates."""
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        text = content.decode("utf-16", "replace")
    else:
        text = content.decode("utf-8", "surrogateescape")
    return MARKS_AT_LINE_STARTS.sub("", LINE_ENDS.sub("\n", text))


def read_text(path: str) -> str:
    """Return the `decoded` text of a file. Raises OSError."""
    with open(path, "rb") as file:
        return decoded(file.read())
