"""A key with its value, and whether two servers hold the same under it."""

import sys
from collections.abc import Callable
from struct import error as StructError
from typing import NamedTuple

from resp_kv.cli.transfer.contents.comparing import is_same_content
from resp_kv.documents.text import canonical_document
from resp_kv.documents.values import Budget
from resp_kv.errors import CommandError
from resp_kv.rdb import decoding, values
from resp_kv.rdb.content import Changed, Content, Unreadable
from resp_kv.rdb.documents import MODULE, document_in, written_document
from resp_kv.rdb.encoding import OLDEST_VERSION, payload_of_string
from resp_kv.rdb.unsupported import skip_unsupported
from resp_kv.rdb.versions import sealed, value_in

DEADLINE_MS_MAX = (1 << 63) - 1
TOLERANCE_MS = 2000              # between two deadlines, where one comes from PTTL or from another clock


class Value(NamedTuple):
    """The value is either a `payload` as DUMP gives it, or the `content` of a collection. A key has neither
    if it is absent, or could not be read because of `error`, or has a type that resp-kv does not have:
    `unsupported` names that type.

    `deadline_ms` is Unix time by the clock of the key's server, or 0 for a key that does not expire.
    `estimated_bytes` is the size of the value once it is unpacked, where the payload does not tell that."""

    key: bytes
    payload: bytes | None
    deadline_ms: int = 0
    error: str = ""
    unsupported: str = ""
    content: Content | None = None
    estimated_bytes: int = 0

    @property
    def exists(self) -> bool:
        return self.payload is not None or self.content is not None

    @property
    def is_string(self) -> bool:
        return self.payload is not None and self.payload[0] == values.STRING

    @property
    def is_document(self) -> bool:
        """It is also true for the payloads of other modules."""
        return self.payload is not None and self.payload[0] == MODULE

    def size(self) -> int:
        return len(self.key) + max(len(self.payload or b""), self.estimated_bytes)

    def decoded(self) -> "Value":
        """Return this value with a collection as content, and a string or a document as `string_payload` or
        `document_payload` writes it."""
        if (payload := self.payload) is None:
            return self
        bare = self._replace(payload=None, estimated_bytes=self.size())
        try:
            kind, reader = value_in(payload)
            if kind == values.STRING:
                return self._replace(payload=string_payload(reader.string(lambda size: None)))
            if name := skip_unsupported(reader, kind):
                return bare._replace(unsupported=name)
            if kind == MODULE:
                text = document_in(reader, unlimited_budget(), lambda size: None)
                return self._replace(payload=document_payload(text))
            return bare._replace(content=decoding.decoded(kind, lambda: value_in(payload)[1]))
        except (StructError, Unreadable):
            return bare._replace(error="its DUMP is damaged, or in a format that resp-kv cannot read")
        except CommandError as error:
            return bare._replace(error=error.text)

    def shifted(self, ahead_ms: int) -> "Value":
        """Return this decoded value with the same times to live on a server whose clock is so far ahead."""
        if not ahead_ms:
            return self

        def later(deadline_ms: int) -> int:
            return deadline_ms and min(max(deadline_ms + ahead_ms, 1), DEADLINE_MS_MAX)

        shifted = self.with_field_deadlines(lambda _, deadline_ms: later(deadline_ms))
        return shifted._replace(deadline_ms=later(self.deadline_ms))

    def with_field_deadlines(self, change: Callable[[bytes, int], int]) -> "Value":
        if (content := self.content) is None or content.type != "hash":
            return self
        fields = content.items
        return self._replace(content=content._replace(items=lambda: (
            (name, text, change(name, deadline_ms)) for name, text, deadline_ms in fields())))


def string_payload(text: bytes) -> bytes:
    """Equal strings get equal payloads, which every server reads."""
    return payload_of_string(text, OLDEST_VERSION)


def document_payload(text: bytes) -> bytes:
    """The same for the canonical text of a JSON document."""
    return sealed(written_document(text), OLDEST_VERSION)


def canonical_text(text: bytes) -> bytes:
    """Raises CommandError for what is no JSON document."""
    return canonical_document(text, unlimited_budget(), lambda size: None)


def unlimited_budget() -> Budget:
    """The limits on a document are those of the server that gets it."""
    return Budget(sys.maxsize, sys.maxsize)


def is_same(one: Value, other: Value, tolerance_ms: int, now_ms: Callable[[], int]) -> bool:
    """Return whether two decoded values exist, are equal, and expire at most `tolerance_ms` apart."""
    if not (one.exists and other.exists and is_near(one.deadline_ms, other.deadline_ms, tolerance_ms)):
        return False
    if one.content is None or other.content is None:
        return one.payload == other.payload
    try:
        return is_same_content(one.content, other.content, now_ms)
    except (Changed, Unreadable):
        return False


def is_near(one_ms: int, other_ms: int, tolerance_ms: int) -> bool:
    return bool(one_ms) == bool(other_ms) and abs(one_ms - other_ms) <= tolerance_ms
