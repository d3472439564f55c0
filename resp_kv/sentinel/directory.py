"""What a Sentinel knows, in the terms of its clients: names, hosts and ports."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol


class Instance(NamedTuple):
    """A node's client port or Sentinel port. An empty host means the address that the client came to."""

    node_id: str
    host: str
    port: int
    is_up: bool = True


class Master(NamedTuple):
    instance: Instance
    epoch: int
    quorum: int


class Directory(Protocol):
    def masters(self) -> Mapping[bytes, Master | None]:
        """Return the master of each configured name; None where this node has no quorum to tell."""

    def sentinels(self) -> Sequence[Instance]:
        """Return the Sentinels of the other members."""
