"""Completes the node.json of an earlier release. The next write of the file stores the result.

Format 1 has the fields of format 2, which exists only to keep out the releases that would take today's large
collections for empty ones. Releases of both formats have added fields since, and the first one listed only as
many databases as it had.
"""

from hashlib import sha1
from typing import Any

from cluster.placement.databases import SPREAD


def completed(fields: dict[str, Any]) -> dict[str, Any]:
    """Return the fields that today's file has. Raises KeyError, TypeError and ValueError."""
    disk = fields.get("disk", implied_disk(str(fields["node_id"])))
    numbers = [int(number) for number in fields["databases"]]
    unused = [number for number in SPREAD if number not in numbers]
    return {"disk": disk, "history": disk, "swaps": 0, **fields,
            "databases": (numbers + unused)[:len(SPREAD)]}


def implied_disk(node_id: str) -> str:
    """Return the disk name of a folder from before disks had names.

    A vote counts only on the disk that the document names. Every member can compute this name for every
    other, so a majority can change the topology even if some node never returns from the upgrade."""
    return sha1(node_id.encode()).hexdigest()[:16]
