"""The entries of an RDB file, without its header and its checksum.

    file   =  "REDIS" and four digits   entry*   0xFF   CRC-64 of all before it
    entry  =  0xFE database | 0xF5 code of a library | [0xFC ms] type key value

The header names the oldest version that can hold all values, so it is known only when they are written.
"""

from struct import pack
from typing import Protocol

from resp_kv.rdb.content import Content
from resp_kv.rdb.encoding import encoded
from resp_kv.rdb.reader import written_length
from resp_kv.rdb.streams import NEW_BACK_LENGTH_VERSION
from resp_kv.rdb.versions import FOOTER_BYTES, VERSION, version_of

MAGIC = b"REDIS"
END, DATABASE, MILLISECONDS, LIBRARY = 255, 254, 252, 245


class Output(Protocol):
    def write(self, text: bytes, /) -> object: ...


class EntryWriter:
    """`version` is the oldest that can hold what was written, and at least the one that it was given.
    `disputed_key` is the first stream for whose sake older servers must refuse the file (packed.py).

    A `deadline_ms` is Unix time, or 0 for a key that does not expire."""

    def __init__(self, output: Output, version: int = VERSION) -> None:
        self.output, self.version, self.keys = output, version, 0
        self.database: int | None = None
        self.disputed_key: bytes | None = None

    def library(self, code: bytes) -> None:
        self.output.write(bytes([LIBRARY]) + string(code))

    def key(self, database: int, name: bytes, payload: bytes, deadline_ms: int) -> None:
        """Write a value as DUMP gave it."""
        self.begin_key(database, name, payload[0], version_of(payload), deadline_ms)
        self.output.write(payload[1:-FOOTER_BYTES])

    def collection(self, database: int, name: bytes, content: Content, deadline_ms: int) -> None:
        """Write a collection, unless it is empty. Its items are read twice, and must stay the same."""
        if (form := encoded(content, VERSION)) is not None:
            self.begin_key(database, name, form.kind, form.version, deadline_ms)
            for piece in form.pieces:
                self.output.write(piece)

    def begin_key(self, database: int, name: bytes, kind: int, version: int, deadline_ms: int) -> None:
        """Write all that precedes a value of the RDB type `kind`, which servers read from `version` on."""
        if database != self.database:
            self.output.write(bytes([DATABASE]) + written_length(database))
            self.database = database
        if version == NEW_BACK_LENGTH_VERSION and self.disputed_key is None:
            self.disputed_key = name
        self.version = max(self.version, version)
        self.keys += 1
        life = pack("<BQ", MILLISECONDS, deadline_ms) if deadline_ms else b""
        self.output.write(life + bytes([kind]) + string(name))


def header_of(version: int) -> bytes:
    return MAGIC + b"%04d" % version


def string(text: bytes) -> bytes:
    length: bytes = written_length(len(text))
    return length + text
