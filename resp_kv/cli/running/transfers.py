"""The `transfer0:...` lines of INFO (cluster/repair/transfers.py), summed over the nodes and put in words."""

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from humanize import naturaldelta
from rich.filesize import decimal as size

from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure
from resp_kv.resp.info import fields_of_info, pairs_in

ASK_S = 2.0
UNKNOWN = -1
NUMBERS = ("partitions_left", "done_bytes", "total_bytes", "bytes_per_second", "seconds_left")
DOINGS = {"move": "is receiving partitions", "refill": "is copying its data from the others",
          "catch-up": "is catching up", "hints": "is catching up from hints"}


class Transfer(NamedTuple):
    """All that is on its way to one node for one reason."""

    to: str
    reason: str
    partitions_left: int
    done_bytes: int
    total_bytes: int
    bytes_per_second: int
    seconds_left: int

    @property
    def figures(self) -> str:
        if not self.done_bytes:
            return "no data yet"
        done = (f"{size(self.done_bytes)} so far" if self.total_bytes == UNKNOWN
                else f"{size(self.done_bytes)} of about {size(self.total_bytes)}")
        left = (f"{naturaldelta(self.seconds_left)} left" if self.seconds_left > 0
                else "time left not known yet")
        return f"{done}, {size(self.bytes_per_second)}/s, {left}"

    @property
    def sentence(self) -> str:
        return f"{self.to} {DOINGS.get(self.reason, 'is receiving data')}: {self.figures}"

    def plus(self, other: "Transfer") -> "Transfer":
        """Return the sum of two that run side by side."""
        totals, seconds = (self.total_bytes, other.total_bytes), (self.seconds_left, other.seconds_left)
        return Transfer(self.to, self.reason, self.partitions_left + other.partitions_left,
                        self.done_bytes + other.done_bytes, UNKNOWN if UNKNOWN in totals else sum(totals),
                        self.bytes_per_second + other.bytes_per_second,
                        UNKNOWN if UNKNOWN in seconds else max(seconds))


def transfers_in(infos: Iterable[Mapping[str, str]]) -> list[Transfer]:
    found: dict[tuple[str, str], Transfer] = {}
    for line in [line for info in infos for name, line in info.items() if re.fullmatch(r"transfer\d+", name)]:
        fields = pairs_in(line)
        one = Transfer(f"{fields['ip']}:{fields['port']}", fields["reason"],
                       *[int(fields[name]) for name in NUMBERS])
        key = one.to, one.reason
        found[key] = found[key].plus(one) if key in found else one
    return sorted(found.values())


def ask_for_transfers(topology: Mapping[str, Any], password: str) -> list[Transfer]:
    """Ask the members that may have some, going by a reply of KV.TOPOLOGY STATUS. Those that do not answer
    are left out."""
    receivers = {member for move in topology["moves"] for member in move["to"]}
    is_anybody_behind = topology["copies-available"] < topology["copies"]
    return transfers_in(ask_members([
        member for member in topology["members"]
        if is_anybody_behind or member["id"] in receivers or member["target"] > member["partitions"]
    ], password).values())


def ask_for_obstacles(topology: Mapping[str, Any], password: str) -> list[str]:
    """Ask all members why their moves stand still."""
    if not topology["moving"] + topology["waiting"]:
        return []
    return [sentence for address, info in ask_members(topology["members"], password).items()
            for sentence in obstacles_in(address, info)]


def obstacles_in(address: str, info: Mapping[str, str]) -> Iterator[str]:
    """Yield what keeps a node from moving data."""
    if info.get("clock_agreed") == "0":
        yield (f"{address} takes no writes and moves no data until most nodes agree on the time: start or "
               "remove those that are down, and check the clocks. If its own is right, send it "
               "KV.CLOCK TRUST")
    if info.get("moves_obstacle"):
        yield f"moves stand still at {address}: {info['moves_obstacle']}"


def ask_members(members: Iterable[Mapping[str, Any]], password: str) -> dict[str, dict[str, str]]:
    """Return INFO cluster by address, of those that are up and answer."""
    infos = {}
    for address in [member["address"] for member in members if member["state"] == "up"]:
        with suppress(Failure), Connection(address, password, ASK_S) as node:
            infos[address] = fields_of_info(node.ask("INFO", "cluster"))
    return infos
