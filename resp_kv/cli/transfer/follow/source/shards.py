"""The server that is followed: one Redis, or each master of a Redis Cluster. Each of those is a *shard*."""

from collections.abc import Sequence
from contextlib import suppress
from hashlib import blake2b
from typing import Any

from redis import RedisError, ResponseError

from resp_kv.cli.connecting.links import ask_once
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.follow.errors import WITHOUT_FOLLOWING
from resp_kv.cli.transfer.servers import Server
from resp_kv.config.addresses import Address
from resp_kv.resp.info import fields_of_info, pairs_in

RIGHTS = "+psync +replconf +info +ping"
ASK_TIMEOUT_S = 5
IF_REPLACED = ". If another server has become the primary, stop this import and run it with that address"

Facts = dict[str, str]           # the fields of INFO
Ranges = tuple[tuple[int, int], ...]


class Source:
    """Shards are numbered in the order of their slots. `layout` is a digest of which slots each one has, so
    it stays the same when a replica takes over. The constructor raises Failure."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.masters: dict[Ranges, Address] = {}
        self.nodes: list[Address | None] = [None]
        try:
            self.is_cluster = server.is_cluster
            if server.is_resp_kv:
                raise self.forbids("it is a resp-kv")
            if self.is_cluster:
                self.masters = self.read_masters()
            self.clock_offset_ms = server.clock_offset_ms
        except ResponseError as error:
            raise self.forbids(error) from None
        self.layout = blake2b(repr(sorted(self.masters)).encode(), digest_size=8).hexdigest()
        self.ranges = sorted(self.masters)
        self.shard_count = len(self.masters) or 1

    @property
    def if_replaced(self) -> str:
        """Advice for a master that is gone. A cluster names the new one itself."""
        return "" if self.is_cluster else IF_REPLACED

    def forbids(self, reason: object) -> Failure:
        return Failure(f"{self.server.name} does not let us attach as a replica: {escape(reason)}. "
                       f"A user needs {RIGHTS} for that, and most managed services never allow it. "
                       f"{WITHOUT_FOLLOWING}")

    def address_of(self, shard: int) -> Address | None:
        """Return where the shard's master is now, or None for the server of the URL. Any thread may ask."""
        if not self.is_cluster:
            return None
        with suppress(RedisError):
            self.masters = self.masters | self.read_masters()
        return self.masters[self.ranges[shard]]

    def replids(self) -> set[str]:
        """Return the present and the previous replication id of the first shard. Raises RedisError."""
        facts = self.info(self.address_of(0), "replication")
        return {facts[name] for name in ("master_replid", "master_replid2") if facts.get(name, "").strip("0")}

    def count_keys(self, databases: Sequence[int]) -> int:
        """Raises RedisError. DBSIZE would need another right."""
        sections = [self.info(self.address_of(shard), "keyspace") for shard in range(self.shard_count)]
        rows = [facts.get(f"db{number}", "keys=0") for facts in sections for number in databases]
        return sum([int(pairs_in(row)["keys"]) for row in rows])

    def check_layout(self) -> None:
        """Raise Failure if slots have moved or are moving, and RedisError if a master does not answer."""
        if not self.is_cluster:
            return
        masters = self.read_masters()
        is_moving = any(b"[" in self.ask(address, "CLUSTER", "NODES") for address in masters.values())
        if is_moving or sorted(masters) != self.ranges:
            raise self.is_resharded()

    def is_resharded(self) -> Failure:
        return Failure(f"slots move between the nodes of {self.server.name}. Run the same command again when "
                       "that has ended: it then begins with a new snapshot")

    def read_masters(self) -> dict[Ranges, Address]:
        """Ask the first node that answers, and remember all nodes. Raises RedisError."""
        for address in self.nodes[:-1]:
            with suppress(RedisError):
                return self.masters_in(self.ask(address, "CLUSTER", "SLOTS"))
        return self.masters_in(self.ask(self.nodes[-1], "CLUSTER", "SLOTS"))

    def masters_in(self, slots: list[Any]) -> dict[Ranges, Address]:
        ranges: dict[Address, list[tuple[int, int]]] = {}
        nodes: list[Address | None] = []
        for first, last, *replicas in sorted(slots):
            addresses = [((host or b"").decode(), port) for host, port, *_ in replicas]
            ranges.setdefault(addresses[0], []).append((first, last))
            nodes += addresses
        if not ranges:
            raise RedisError(f"{self.server.name} has no slots")
        self.nodes = [None, *dict.fromkeys(nodes)]
        return {tuple(own): address for address, own in ranges.items()}

    def info(self, address: Address | None, section: str) -> Facts:
        return facts_in(self.ask(address, "INFO", section))

    def ask(self, address: Address | None, *words: str | bytes) -> Any:
        return ask_once(self.server.options_of(0, address, socket_timeout=ASK_TIMEOUT_S), *words)


def facts_in(text: bytes) -> Facts:
    return fields_of_info(text.decode(errors="replace"))
