"""The workloads, and the variants in which they are run."""

from typing import NamedTuple

FIRST_NODE, ALL_NODES, BY_SLOT = "first node", "all nodes", "by slot"      # where commands are sent
UPDATE_PERCENT = {"A": 50, "B": 5, "C": 0, "F": 50}
WORKLOADS = tuple(UPDATE_PERCENT)
READ_MODIFY_WRITE = "F"


class Variant(NamedTuple):
    title: str
    workloads: tuple[str, ...] = WORKLOADS     # unless the user names others
    routing: str = FIRST_NODE
    is_paced: bool = True
    has_hashes: bool = False
    is_cold: bool = False
    peer_waits: bool = False
    burst_share: float = 0                     # of a turn; 0 for a steady load


PLAIN = Variant("")
FULL_SPEED = Variant("at full speed", ("A",), is_paced=False)
BURSTS = Variant("in bursts at all nodes", routing=ALL_NODES, burst_share=0.8)         # 2 s by default
COLD_BURSTS = BURSTS._replace(title="in cold bursts at all nodes", is_cold=True)
LONG_BURSTS = BURSTS._replace(title="in long bursts at all nodes", burst_share=3.2)    # 8 s by default
HASH_BURSTS = BURSTS._replace(title="on hashes, in bursts at all nodes", workloads=("A",), has_hashes=True)
VARIANTS = {
    "plain": PLAIN,
    "full-speed": FULL_SPEED,
    "wait": Variant("beside `WAIT 1 1000`", ("A", "B", "F"), peer_waits=True),
    "all-nodes": Variant("with clients at all nodes", routing=ALL_NODES),
    "cluster-client": Variant("with cluster clients", routing=BY_SLOT),
    "bursts": Variant("in bursts", burst_share=BURSTS.burst_share),
    "cold": Variant("with the page cache dropped", is_cold=True),
    "hashes": Variant("on hashes", has_hashes=True),
    "spread-bursts": BURSTS,
    "cold-bursts": COLD_BURSTS,
    "long-bursts": LONG_BURSTS,
    "hash-bursts": HASH_BURSTS,
}


class Load(NamedTuple):
    workload: str
    variant: Variant

    @property
    def title(self) -> str:
        return f"{self.workload} {self.variant.title}".strip()

    @property
    def update_share(self) -> float:
        return UPDATE_PERCENT[self.workload] / 100


class Size(NamedTuple):
    keys: int
    rate: int                  # operations a second
    turns: int
    turn_seconds: float
    warm_up_seconds: float     # before the first turn of a load
