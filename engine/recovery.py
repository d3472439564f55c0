"""Finds out, at the start, what was written: replays the log behind the last flush.

The manifest says which tables there are, which log segment is the first that is still needed, and the
sequence that the tables end with. Everything behind that is in the segments, and is put into a fresh
memtable; a segment below the first needed one was flushed and is only waiting to be unlinked.

Three things may be found at the end of the log, told apart as described in log_reader: a clean
end; a torn tail, which is cut off, made durable and reported; damage, which stops the start. The
segments behind a cut can only hold what was never promised (or else their frames say that the cut
place was synced, and that is damage); they are renamed to `NNNNNN.log.cut` and reported, not lost.

A segment without records (of a session that wrote nothing, or whose only frame was torn) is idle. The
next one may start where the idle one started, or where it ended:

    A.log 0..102   B.log 102..134 idle   C.log 102..   written by a start that found B: B is removed
    A.log 0..102   B.log 102..134 idle   C.log 134..   written by the session that had B open: B stays,
                                                       or else C would seem to follow a hole

An idle segment is removed only when a new manifest does not need it any more, and a crash may bring
it back.

A segment that was emptied, cut or lost looks like one that a power failure has torn. What tells them apart
is the manifest's `synced`: how far the log was on the disk for certain when it was written, which is at every
start, at the first fsync of a segment, at a flush and at a clean end.

What is replayed must be on the disk before the manifest or a new frame says so. A sync is not enough: after
one has failed, its pages stay readable and count as written. So the log is *in doubt* if the last process
has marked such a failure, or if the part that nothing vouches for reads differently past the page cache.
The engine then flushes the memtable before it takes writes. Writing those pages again would not do, since
ext4 may go on treating their blocks as unwritten.
"""

from engine.entries.range_deletes import NONE, RangeDeleteRecord
from engine.errors import DamagedFile, DiskFull
from engine.files.file_names import CURRENT, number_of, numbers_of, segment_name, table_name
from engine.files.manifest import Manifest, State, current_name, load_state
from engine.files.ownership import own_names
from engine.files.version import Version
from engine.log.reader import LogReader
from engine.log.writer import NO_SPACE
from engine.replay import Replay, replay_frames
from engine.steps.spill import Spill
from engine.tables.table import Table


def recover(workplace, has_failed_sync=False):
    """Everything that Engine.open needs, as a Replay, and the workplace's manifest. Nothing is removed
    before all was found whole."""
    disk, directory = workplace.disk, workplace.path
    listed = disk.list(directory)
    state, current = load_state(disk, directory)
    if state is None:
        if numbers_of(listed, ".sst"):
            raise DamagedFile(f"{directory}/{CURRENT}", 0, "there are tables, but no CURRENT")
        state = State()
    names = own_names(disk, directory, listed, state)
    workplace.start_numbers(max([state.next, *(number_of(name) + 1 for name in names)]),
                            frozenset(map(number_of, listed)))
    version = open_version(workplace, state)
    ranges = NONE
    for edit in state.ranges:
        ranges = ranges.added(RangeDeleteRecord.from_edit(edit))
    state.ranges = dict.fromkeys(item.as_edit() for item in ranges)
    replay = Replay(workplace.make_memtable(), ranges, state)
    replay.is_in_doubt = has_failed_sync
    spill = replay.spill = Spill(workplace)
    try:
        replay_log(disk, directory, needed_segments(directory, names, state, current), replay)
    except BaseException:
        spill.discard()
        raise
    state.tables.update({table.number: (0, table.file_bytes) for table in spill.tables})
    replay.version = version.replaced((), [(0, table) for table in spill.tables]).with_range_deletes(ranges)
    replay.greatest_hlc = max([
        replay.greatest_hlc, state.hlc, *(item.hlc for item in replay.range_deletes if not item.is_drop),
        *(max(t.greatest_hlc, t.properties.greatest_annotation) for t in version.tables()),
    ])
    sweep(disk, directory, names, state, current)
    begin_writing(workplace, state, current, replay)
    return replay


def needed_segments(directory, names, state, current):
    """Numbers of the log segments behind the last flush."""
    segments = [number for number in numbers_of(names, ".log") if number >= state.log]
    if state.log and state.log not in segments:
        raise DamagedFile(
            f"{directory}/{segment_name(state.log)}", 0, f"{current} needs it, but it is not there"
        )
    return segments


def begin_writing(workplace, state, current, replay):
    """A new log segment, and a manifest that counts on it.

    On a full disk all stays as it was found, for reads. The segment is then begun by the first write
    that finds space, behind everything that is there, and the manifest by the first step."""
    disk, directory = workplace.disk, workplace.path
    replay.log = workplace.make_log(replay.position)
    try:
        replay.log.begin()
        replay.log.file.sync()
        workplace.manifest = Manifest(
            disk, directory, counting_on(replay, state), workplace.take_number, current)
        workplace.manifest.begin_file()
    except (DiskFull, OSError) as error:
        full = isinstance(error, DiskFull) or error.errno in NO_SPACE
        if not full or current_name(disk, directory) != current:
            raise
        if replay.log.file is not None:
            replay.log.give_up()
        replay.log = workplace.make_log(replay.end)
        workplace.manifest = Manifest(disk, directory, state, workplace.take_number, current)
        replay.reports.append(
            f"{directory}: open for reads, writes are refused until there is space: {error}")
        return
    for number in replay.idle:
        disk.unlink(f"{directory}/{segment_name(number)}")


def counting_on(replay, state):
    """The State once the new segment is there."""
    new = State()
    new.apply(state.as_edit())
    new.log = replay.segments[0] if replay.segments else replay.log.number
    new.position = replay.log_start if replay.segments else replay.position
    if not replay.is_in_doubt:
        new.synced = replay.log.end()
    return new


def open_version(workplace, state):
    """The tables that the manifest names, opened and placed."""
    placed = []
    for number, (level, file_bytes) in state.tables.items():
        path = f"{workplace.path}/{table_name(number)}"
        if not workplace.disk.exists(path):
            raise DamagedFile(path, 0, "the manifest names it, but it is not there")
        size = workplace.disk.size(path)
        if size != file_bytes:
            raise DamagedFile(path, min(size, file_bytes), f"it has {size} bytes instead of {file_bytes}")
        placed.append((level, Table.open(workplace.disk, workplace.path, number, workplace.cache)))
    depth = max([workplace.options.level_count, *(level + 1 for level, _ in placed)])
    version = Version.empty(depth).replaced((), placed).with_losses(state.losses)
    for one, other in version.overlaps():
        raise DamagedFile(one.path, 0, f"its keys overlap with those of {other.path} in the same level")
    return version


def sweep(disk, directory, names, state, current):
    """Removes what a crash has left behind and nothing needs. That also makes room on a full disk."""
    left = leftovers(names, state, current)
    if left:
        disk.sync_directory(directory)  # CURRENT may have been replaced just before the crash
    for name in left:
        disk.unlink(f"{directory}/{name}")


def leftovers(names, state, current):
    """The names of the numbered files that the manifest does not need."""
    return [name for name in names if (number := number_of(name)) and (
        (name.endswith(".sst") and number not in state.tables)
        or (name.endswith(".log") and number < state.log)
        or (name.startswith("MANIFEST-") and name != current))]


def replay_log(disk, directory, numbers, replay):
    """Replays the segments `numbers`, ascending, into `replay`. Raises DamagedFile.

    One memtable takes them all: they back at most an active and a sealed one. But see spill.py."""
    for first in range(len(numbers)):
        if not replay_segment(disk, directory, numbers[first:], replay):
            return
    if replay.end < replay.synced:
        path, end = replay.last
        raise DamagedFile(path, end, missing_part(replay, replay.end))


def replay_segment(disk, directory, numbers, replay):
    """The first of `numbers`. False when the log ends in it or before it, whatever follows."""
    number = numbers[0]
    path = f"{directory}/{segment_name(number)}"
    file = disk.open_to_append(path) if replay.repairs else disk.open(path)
    try:
        reader = LogReader(file)
        reader.assume_start(replay.position)
        first = replay.last[0] is None
        if not first and not reader.empty and reader.start_position not in (replay.position, replay.end):
            check_gap(replay, reader)
            drop_segments(disk, directory, numbers, replay, "a power failure cut the log before it")
            return False
        before = replay.sequence
        replay_frames(reader, file, replay)
        if reader.problem:
            cut_tail(disk, directory, reader, file, numbers, replay)
            return False
        if replay.repairs:
            make_durable(disk, reader, file, replay)
        if reader.empty or replay.sequence == before:
            replay.idle.append(number)
            replay.position = reader.start_position if first else replay.position
            replay.end = max(replay.end, reader.position)
        else:
            note_segment(reader, number, replay)
        replay.last = path, reader.end
        return True
    finally:
        file.close()


def make_durable(disk, reader, file, replay):
    """Cut off what follows the good frames, and sync them: a killed process may have left them in the page
    cache only."""
    if reader.size > reader.end:
        file.truncate(reader.end)
    try:
        file.sync()
    except OSError:
        replay.is_in_doubt = True
    vouched = max(replay.synced, reader.claim, reader.start_position) - reader.start_position
    if vouched < reader.end and not replay.is_in_doubt:
        replay.is_in_doubt = not disk.is_stored(reader.path, vouched)


def missing_part(replay, position):
    return (f"the log ends at position {position} there, but was on the disk up to {replay.synced}: "
            "a synced part is missing")


def note_segment(reader, number, replay):
    """The segment holds records. Idle ones between it and the last such stay if it stands on them."""
    if not replay.segments:
        replay.log_start = reader.start_position
    elif reader.start_position != replay.position:
        between = [idle for idle in replay.idle if idle > replay.segments[-1]]
        replay.idle = [idle for idle in replay.idle if idle < between[0]]
        replay.segments += between
    replay.position = replay.end = reader.position
    replay.segments.append(number)


def check_gap(replay, reader):
    """The segment does not start where the one before ended."""
    for _ in reader:
        pass
    if replay.end < replay.synced:
        path, offset = replay.last
        raise DamagedFile(path, offset, missing_part(replay, replay.end))
    if reader.start_position < replay.position or reader.claim > replay.position:
        raise DamagedFile(
            reader.path, 24,
            f"it starts at position {reader.start_position} of the log, but what is before it "
            f"ends at {replay.position}: a synced part of the log is missing",
        )


def cut_tail(disk, directory, reader, file, numbers, replay):
    """The first of `numbers` is the reader's segment, which is torn."""
    number, *later = numbers
    reader.judge_tail()
    end = max(replay.end, reader.position)
    if end < replay.synced:
        raise DamagedFile(reader.path, reader.end, f"{reader.problem}; {missing_part(replay, end)}")
    for other in later:
        behind = disk.open(f"{directory}/{segment_name(other)}")
        try:
            behind_reader = LogReader(behind)
            for _ in behind_reader:
                pass
        finally:
            behind.close()
        if behind_reader.claim > reader.position:
            raise DamagedFile(reader.path, reader.end, f"{reader.problem}, in a part that had been synced")
    lost = reader.size - reader.end
    if replay.repairs:
        make_durable(disk, reader, file, replay)
    replay.reports.append(
        f"{reader.path}: cut off {lost} bytes behind byte {reader.end}: {reader.problem}"
    )
    if reader.empty:
        replay.idle.append(number)
        replay.end = end
    else:
        note_segment(reader, number, replay)
    drop_segments(disk, directory, later, replay, "it is behind a torn place that was not synced")


def drop_segments(disk, directory, numbers, replay, reason):
    for number in numbers:
        path = f"{directory}/{segment_name(number)}"
        if replay.repairs:
            disk.rename(path, path + ".cut")
        replay.reports.append(f"{path}: renamed to {path}.cut: {reason}")
    if numbers and replay.repairs:
        disk.sync_directory(directory)
