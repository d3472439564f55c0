"""What a Sentinel knows, in the terms of its clients: names, hosts and ports."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from resp_kv.config.addresses import is_loopback

NO_SUCCESSOR = "NOGOODSLAVE No suitable replica to promote"


class Instance(NamedTuple):
    """One of a node's ports. An empty host means the address that the client came to."""

    node_id: str
    host: str
    port: int
    is_up: bool = True

    def host_for(self, local_host: str) -> str:
        """Return the host for a client that came to `local_host`. A node with a loopback address is on this
        machine, which a remote client knows by another one."""
        is_here = not self.host or (is_loopback(self.host) and not is_loopback(local_host))
        return local_host if is_here else self.host


class Master(NamedTuple):
    instance: Instance
    epoch: int
    quorum: int
    followers: tuple[Instance, ...] = ()       # the read ports of the database's other replicas


class Directory(Protocol):
    def masters(self) -> Mapping[bytes, Master | None]:
        """Return the master of each configured name; None where this node has no quorum to tell."""

    def sentinels(self) -> Sequence[Instance]:
        """Return the Sentinels of the other members."""

    def fail_over(self, name: bytes) -> None:
        """Begin to replace the master of a name that has one. Raises CommandError."""
