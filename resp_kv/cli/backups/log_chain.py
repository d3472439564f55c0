"""Whether the log in a node's later backup continues its earlier backup, judged without replaying it.

After a restore or a power cut in between, segments with the same numbers may hold other writes. So each
segment of the earlier backup must be the start of the same segment in the later one. The format number in its
header does not count, because the first patch changes it in place (engine/log/format.pxd).

This reads only headers, and the few writes that arrived while the earlier backup was being taken.
"""

import hashlib
from struct import Struct

from engine.files.file_names import ingested_after, log_number_of
from resp_kv.cli.backups.manifest import Node, file_of
from resp_kv.cli.backups.target import Stored, Target

HEADER = Struct("<8sIIQQ")                 # magic, format, checksum, number, start position
FORMATS = (1, 2)


def log_behind(node: Node, later: Node) -> list[Stored]:
    """Return the segments and ingested tables in a node's later backup that follow the tables of this one."""
    log = [file for file in later["files"]
           if file.is_log and log_number_of(file.name) >= node["first_segment"]]
    return sorted(log, key=lambda file: log_number_of(file.name))


def continues(target: Target, node: Node, later: Node) -> bool:
    """Return whether the later backup's log begins with that of the earlier one. Raises Failure."""
    for file in log_behind(node, node):
        grown = file_of(later, file.name)
        if grown is None or (grown.sum != file.sum and not begins_with(target, grown, file)):
            return False
    return True


def begins_with(target: Target, grown: Stored, file: Stored) -> bool:
    pieces = target.pieces(grown, file.bytes)
    digests = [hashlib.sha256(start) for start in in_each_format(next(pieces, b""))]
    for piece in pieces:
        for digest in digests:
            digest.update(piece)
    return any(digest.hexdigest() == file.sum for digest in digests)


def in_each_format(start: bytes) -> list[bytes]:
    if len(start) < HEADER.size:
        return [start]
    magic, _, *rest = HEADER.unpack_from(start)
    return [HEADER.pack(magic, number, *rest) + start[HEADER.size:] for number in FORMATS]


def has_gap(target: Target, log: list[Stored]) -> bool:
    """Return whether a segment is missing between these, or an ingested table was not kept. Raises Failure.

    A segment starts where the one before has ended, or earlier if that had no writes (engine/recovery.py)."""
    end = None
    for file in log:
        if ingested_after(file.name) is not None:
            if not file.bytes:
                return True
        elif file.bytes >= HEADER.size:
            start = HEADER.unpack(target.start_of(file, HEADER.size))[-1]
            if end is not None and start > end:
                return True
            end = max(end or 0, start + file.bytes)
    return False
