"""JSON documents. Stored: one item, whose subkey is empty and whose value is the compact text.

So storage and replication treat a document as a hash with one field. The later of two versions wins whole,
and a small change is logged as a patch. The item stays in the head whatever its size (versions/head.pyx).
"""

from cluster.collections.hash import Hash
from cluster.versions.value_types import DOCUMENT

SUBKEY = b""


class Document(Hash):  # type: ignore[misc]  # a compiled class without a stub
    name, tag = DOCUMENT.name, DOCUMENT.tag

    @classmethod
    def of(cls, text: bytes) -> "Document":
        document = cls()
        document.text = text
        return document

    @property
    def text(self) -> bytes | None:
        """None for the document of an absent key."""
        text: bytes | None = self.get(SUBKEY)
        return text

    @text.setter
    def text(self, text: bytes) -> None:
        self.set(SUBKEY, text)
