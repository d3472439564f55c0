"""A node's estimate of its dead data: its fields in INFO, and the sentences that explain it.

Nodes and tools share this module, so that INFO, the error of a full disk and `status` use the same words.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from rich.filesize import decimal as size

KINDS = {
    "tombstones": "tombstones and markers",
    "expired_strings": "expired strings",
    "collections": "expired or deleted collections",
    "hints": "hints",
    "checkpoint": "old tables",
    "backup": "old tables and log",
    "snapshot": "old tables",
    "kept_log": "old log",
}
AWAITING_REPAIR = ("tombstones", "expired_strings", "collections")
# What holds dead data, and what to do. Unless a node is absent, the other kinds are their own causes.
CAUSES = {
    "absent": ("for the absent {nodes}", "Start {them} again, or remove {them} from the cluster"),
    "repair": ("until repair has compared all replicas twice",
               "`resp-kv reclaim` does not wait for repair-interval"),
    "failed_repair": ("because repair has failed, or is still copying data", "KV.PARTITIONS says why"),
    "hints": ("until other nodes have received their missed writes", "`resp-kv hints` shows the progress"),
    "checkpoint": ("by the checkpoint of SAVE or BGSAVE", "Remove `checkpoint` from the data folder"),
    "backup": ("by a backup that is being read", "It goes when the backup ends, or has rested ten minutes"),
    "snapshot": ("by the snapshot of a SYNC", "It goes when that ends"),
    "kept_log": ("for point-in-time recovery", "Lower log-keep-bytes to keep less"),
}


class Holder(NamedTuple):
    """A key of CAUSES, the addresses of the absent nodes, and the bytes that it holds of each kind."""

    cause: str
    nodes: tuple[str, ...]
    kinds: Counter[str]

    @property
    def sentence(self) -> str:
        why, remedy = CAUSES[self.cause]
        noun, pronoun = ("nodes", "them") if len(self.nodes) > 1 else ("node", "it")
        why = why.format(nodes=f"{noun} {' and '.join(self.nodes)}")
        parts = "; ".join(f"{size(count)} of {KINDS[kind]}" for kind, count in self.kinds.most_common())
        if len(self.kinds) == 1:
            fact = f"{parts} are held {why}"
        else:
            fact = f"{size(self.kinds.total())} are held {why} ({parts})"
        return f"{fact}. {remedy.format(them=pronoun)}"


@dataclass(frozen=True)
class DeadData:
    """`held` has bytes by kind. `waits_for` is the cause of the kinds that await repair. `estimated_ms` is 0
    before the first estimate."""

    reclaimable_bytes: int = 0
    held: Mapping[str, int] = field(default_factory=dict)
    estimated_ms: int = 0
    waits_for: str = "repair"
    absent_nodes: tuple[str, ...] = ()

    @classmethod
    def from_fields(cls, fields: Mapping[str, Any]) -> "DeadData | None":
        """Return None for a node that has no estimate yet."""
        if not int(fields.get("dead_estimated_ms", 0)):
            return None
        return cls(int(fields["dead_reclaimable_bytes"]),
                   {kind: int(fields[f"dead_{kind}_bytes"]) for kind in KINDS},
                   int(fields["dead_estimated_ms"]), fields["dead_waits_for"],
                   tuple(fields["dead_absent_nodes"].split()))

    def fields(self) -> dict[str, int | str]:
        return {
            "dead_bytes": self.total_bytes,
            "dead_reclaimable_bytes": self.reclaimable_bytes,
            "dead_held_bytes": sum(self.held.values()),
            **{f"dead_{kind}_bytes": self.held.get(kind, 0) for kind in KINDS},
            "dead_estimated_ms": self.estimated_ms,
            "dead_waits_for": self.waits_for if self.awaiting_bytes else "",
            "dead_absent_nodes": " ".join(self.absent_nodes),
            "dead_held_by": ". ".join(holder.sentence for holder in holders_of([self])).replace(",", ""),
        }                                  # some clients split a value of INFO at its commas

    @property
    def total_bytes(self) -> int:
        return self.reclaimable_bytes + sum(self.held.values())

    @property
    def awaiting_bytes(self) -> int:
        return sum(self.held.get(kind, 0) for kind in AWAITING_REPAIR)

    def cause_of(self, kind: str) -> str:
        if kind in AWAITING_REPAIR:
            return self.waits_for
        return "absent" if kind == "hints" and self.absent_nodes else kind

    def summary(self) -> str:
        """Return the sentences for the error of a full disk."""
        if not self.estimated_ms:
            return "The size of dead data is not estimated yet"
        if not self.total_bytes:
            return "No dead data was found"
        first = (f"Dead data takes about {size(self.total_bytes)}, of which {size(self.reclaimable_bytes)} "
                 "can go now")
        return ". ".join([first, *(holder.sentence for holder in holders_of([self]))])


def holders_of(estimates: Iterable[DeadData]) -> list[Holder]:
    """Return what holds the dead data of some nodes, the largest first."""
    kinds: dict[str, Counter[str]] = {}
    absent: set[str] = set()
    for estimate in estimates:
        absent.update(estimate.absent_nodes)
        for kind, count in estimate.held.items():
            if count:
                kinds.setdefault(estimate.cause_of(kind), Counter())[kind] += count
    holders = [Holder(cause, tuple(sorted(absent)) if cause == "absent" else (), counts)
               for cause, counts in kinds.items()]
    return sorted(holders, key=lambda holder: -holder.kinds.total())
