"""What `status` and `reclaim` say about the dead data of all nodes."""

from collections.abc import Iterator, Mapping
from typing import Any

from rich.filesize import decimal as size

from resp_kv.dead_data import KINDS, DeadData, holders_of

SHOWN_BYTES_MIN = 100_000          # the records of an idle node are not worth a line


def dead_data_in(told: Mapping[str, Mapping[str, Any]]) -> dict[str, Any]:
    """Return the sums over the fields of these nodes, as --json has them."""
    by_node = {address: DeadData.from_fields(fields) for address, fields in told.items()}
    known = [estimate for estimate in by_node.values() if estimate is not None]
    held = {kind: sum(estimate.held[kind] for estimate in known) for kind in KINDS}
    return {
        "bytes": sum(estimate.total_bytes for estimate in known),
        "reclaimable_bytes": sum(estimate.reclaimable_bytes for estimate in known),
        "held_bytes": sum(held.values()),
        "held": held,
        "holders": [{"cause": holder.cause, "nodes": holder.nodes, "bytes": holder.kinds.total(),
                     "kinds": holder.kinds, "advice": holder.sentence} for holder in holders_of(known)],
        "without_estimate": [address for address, estimate in by_node.items() if estimate is None],
    }


def lines_about(dead: Mapping[str, Any], command: str) -> Iterator[str]:
    """`command` is the one that reclaims."""
    if dead["bytes"] < SHOWN_BYTES_MIN:
        return
    advice = f": {command}" if dead["reclaimable_bytes"] >= SHOWN_BYTES_MIN else ""
    yield (f"dead data: about {size(dead['bytes'])}, of which {size(dead['reclaimable_bytes'])} can go now"
           f"{advice}")
    for holder in dead["holders"]:
        yield f"  {holder['advice']}"
    if dead["without_estimate"]:
        yield f"  not counted, as just started: {', '.join(dead['without_estimate'])}"
