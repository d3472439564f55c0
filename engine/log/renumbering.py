"""Reads the segment that releases up to 0.4.0 could leave when a timer wrote during their last flush.

That write reached the table but not the log, and the first frame of the next segment took its number. Nothing
is missing. The second frame has its right number, which proves that the first one follows the tables.
"""

from collections.abc import Iterator
from itertools import chain, islice

from engine.log.reader import Frame, LogReader
from engine.log.records import read_records


def renumbered(reader: LogReader, flushed_sequence: int, reports: list[str]) -> Iterator[Frame]:
    """Return the frames of the segment that follows the tables, and report it if a number was corrected."""
    frames = iter(reader)
    head = list(islice(frames, 1))
    if head and head[0].sequence <= flushed_sequence:
        head += islice(frames, 1)
        if len(head) == 2 and has_records(head[0], head[1].sequence - flushed_sequence - 1):
            head[0].sequence = flushed_sequence + 1
            reports.append(f"{reader.path}: an earlier release gave the first frame a wrong number when it "
                           "stopped; no write is missing")
    return chain(iter(head), frames)       # an iterator releases its list at the end; a frame may be large


def has_records(frame: Frame, count: int) -> bool:
    try:
        return len(read_records(frame.records)) == count
    except ValueError:
        return False
