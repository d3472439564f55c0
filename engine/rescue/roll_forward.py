"""Brings a checkpoint forward in time, with log segments that were written after it.

    checkpoint | frame | frame | frame with a later timestamp | frame ...
               +--- applied ---+

Frames are applied whole and in order, up to the first one that holds a later timestamp. So the result is a
state that the engine really had: no commit is torn, and no write is there without those before it.

An ingested table has passed the log by. It is kept beside the segments, under a name that says after which
write it came, and counts as one more frame. An empty file stands for a table that was not kept.
"""

from collections import deque
from contextlib import closing
from pathlib import Path
from typing import Any

from engine.engine import Engine
from engine.entries.range_deletes import DROP
from engine.entries.record import RANGE_DELETE, Record
from engine.errors import DamagedFile, EngineError
from engine.files.disk import Disk
from engine.files.file_names import ingested_after
from engine.log.decoder import Decoder
from engine.log.reader import LogReader
from engine.log.records import read_records
from engine.options import MIB, Options

OPTIONS = Options(memtable_bytes=128 * MIB, block_cache_bytes=8 * MIB)
PIECE_BYTES = MIB


def roll_forward(directory, segments, until_hlc, last_sequence):
    """Apply the segments and ingested tables (paths, oldest first) to the checkpoint in `directory`.

    `last_sequence` is the number of a write that the log is known to reach. Raises EngineError when a part
    that is needed is missing or damaged; the directory is of no use then."""
    with Engine.open(directory, OPTIONS) as engine:
        end_drops(engine)
        sequence = engine.stats()["sequence"]
        marked = [(ingested_after(Path(path).name), Path(path)) for path in segments]
        tables = deque([(after, path) for after, path in marked if after is not None and after >= sequence])
        logs = [path for after, path in marked if after is None]
        for heads, records in commits(logs, sequence, last_sequence, directory):
            if not ingest_up_to(engine, tables, sequence, until_hlc) or greatest_hlc(heads) > until_hlc:
                break
            apply(engine, records)
            sequence += len(heads)
        else:
            ingest_up_to(engine, tables, sequence, until_hlc)
        engine.flush()


def ingest_up_to(engine: Any, tables: deque[tuple[int, Path]], sequence: int, until_hlc: int) -> bool:
    """Ingest the tables that came before the next write. Return False at one with a later timestamp."""
    while tables and tables[0][0] <= sequence:
        after, path = tables.popleft()
        if not path.stat().st_size:
            raise EngineError(f"the log has a gap after write {after}")
        incoming = engine.receive_table()
        with open(path, "rb") as file:
            while piece := file.read(PIECE_BYTES):
                incoming.write(piece)
        table = incoming.open()
        if max(table.greatest_hlc, table.properties.greatest_annotation) > until_hlc:
            incoming.discard()
            return False
        incoming.sync()
        engine.ingest([table])
        engine.sync()
        engine.run_steps()
    return True


def commits(segments, sequence, last_sequence, directory):
    """The records of each frame after `sequence`, without a gap: as a list in which patches have no value,
    and as an iterator that rebuilds those."""
    for frame, records in frames(segments, directory):
        if frame.sequence > sequence + 1:
            break
        if frame.sequence == sequence + 1:
            heads = read_records(frame.records)
            sequence += len(heads)
            yield heads, records
        else:
            deque(records, maxlen=0)       # later patches may need them
    if sequence < last_sequence:
        raise EngineError(f"the log has a gap after write {sequence}")


def frames(segments, directory):
    for path in segments:
        with (closing(Disk().open(str(path))) as file,
              closing(Decoder(file.read, OPTIONS.memtable_bytes // 2, str(directory))) as decoder):
            for frame in LogReader(file):
                yield frame, decoded(decoder, frame, file.path)


def decoded(decoder, frame, path):
    try:
        yield from decoder.records(frame)
    except ValueError as error:
        raise DamagedFile(path, frame.offset, str(error)) from None


def greatest_hlc(records):
    return max([max(hlc, annotation) for _, _, _, hlc, _, _, annotation, _, _ in records if hlc != DROP],
               default=0)


def apply(engine, records):
    for key, kind, value, hlc, actor, deadline_ms, annotation, offset, byte in records:
        if kind == RANGE_DELETE:
            engine.delete_range(key, value, hlc, actor, offset, byte)
        else:
            engine.put_record(Record(key, value, hlc, actor, deadline_ms, annotation, kind))
    engine.commit()
    end_drops(engine)
    if not engine.has_room():
        engine.run_steps()


def end_drops(engine):
    """A drop that is under way would swallow later writes to its range."""
    if engine.dropping(b"", b""):
        engine.flush()
        engine.run_steps()
