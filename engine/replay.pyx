"""Puts what a log segment holds into a memtable: the hot part of recovery."""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from engine.coding.murmur cimport key_hash
from engine.entries.entry cimport RANGE_DELETE, Entry
from engine.entries.range_deletes cimport is_drop
from engine.log.decoder cimport Decoder, Rebuilt
from engine.log.format cimport FRAME_HEADER_BYTES, is_patch, read_record
from engine.memory.memtable cimport Memtable
from engine.memory.nodes cimport Node
from libc.stdint cimport int32_t, uint8_t, uint64_t

from engine.errors import DamagedFile
from engine.entries.range_deletes import RangeDeleteRecord
from engine.log.renumbering import renumbered

cdef int PREFETCHED_RECORDS = 16


class Replay:
    """What the log held.

    memtable, range_deletes   the writes
    sequence                  the last one used
    flushed_sequence          the last one that is in tables and in the manifest
    position                  where the log ends: the next segment starts there
    end                       the same, with segments behind it that hold no record
    synced                    where it ends at least, as the manifest says
    repairs                   whether a torn tail is cut off, or only reported
    is_in_doubt               whether the disk may lack some of what was replayed
    segments                  numbers of the segments that back the memtable
    idle                      numbers of segments that hold no record and can go
    last                      path of the last segment that counts, and how many of its bytes do
    log_start                 where the first of them starts
    reports                   sentences about what was cut off, for the operator
    spill                     makes room in the memtable (steps/spill.py), or None
    version, log              filled in by recover()
    """

    def __init__(self, memtable, range_deletes, state, repairs=True):
        """`memtable` None: the log is only checked."""
        self.memtable = memtable
        self.range_deletes = range_deletes
        self.sequence = self.flushed_sequence = state.sequence
        self.position = self.end = state.position
        self.synced = state.synced
        self.repairs = repairs
        self.is_in_doubt = False
        self.last = None, 0
        self.log_start = 0
        self.segments = []
        self.idle = []
        self.reports = []
        self.greatest_hlc = 0
        self.spill = self.version = self.log = None


def replay_frames(reader, file, replay):
    """Puts the records of a segment into the memtable, as far as its frames are good. Raises DamagedFile."""
    cdef Decoder decoder = Decoder(file.read) if replay.spill is None else replay.spill.decoder(file)
    follows_tables = replay.sequence == replay.flushed_sequence
    try:
        for frame in renumbered(reader, replay.sequence, replay.reports) if follows_tables else reader:
            replay_frame(frame, reader.path, replay, decoder)
        store_rebuilt(decoder, reader.path, replay)
    finally:
        decoder.close()


cdef int store_rebuilt(Decoder decoder, path, replay) except -1:
    """Store the last value of each key that ends with a patch."""
    cdef Rebuilt value
    cdef const Entry* e
    for key in list(decoder.rebuilt):
        value = decoder.rebuilt[key]
        try:
            e = decoder.checked(value)
        except ValueError as error:
            raise DamagedFile(path, value.frame_offset, str(error)) from None
        if replay.spill is not None:
            replay.memtable = replay.spill.make_room(replay.memtable)
            (<Memtable?>replay.memtable).unlogged_bytes += e.value_bytes
        store(replay.memtable, e, key_hash(e.key, e.key_bytes), replay.sequence)
        decoder.forget(key)
    return 0


cdef inline int store(Memtable memtable, const Entry* e, uint64_t hash, uint64_t sequence) except -1:
    if memtable is None:
        return 0
    cdef Node* node = memtable.find(e.key, e.key_bytes, hash)
    return memtable.put(node, e, hash, sequence) if node == NULL or memtable.supersedes(e, node) else 0


cdef const char* prefetch(Memtable memtable, const char* at, const char* end) noexcept:
    """Have the processor fetch the slots of the next records together. Return what follows those records, or
    NULL if one is damaged."""
    cdef Entry e
    cdef int32_t offset
    cdef uint8_t byte
    for _ in range(PREFETCHED_RECORDS):
        if at >= end or (at := read_record(at, end, &e, &offset, &byte)) == NULL:
            break
        memtable.prefetch_slot(key_hash(e.key, e.key_bytes))
    return at


cdef int replay_frame(frame, path, replay, Decoder decoder) except -1:
    """Puts the whole records of one frame into the memtable, and gives its patches to the decoder."""
    cdef bytes records = frame.records
    cdef const char* start = PyBytes_AS_STRING(records)
    cdef const char* at = start
    cdef const char* end = start + PyBytes_GET_SIZE(records)
    cdef uint64_t sequence = frame.sequence, hash, greatest = replay.greatest_hlc
    cdef Memtable memtable = replay.memtable
    cdef uint64_t frame_offset = frame.offset
    cdef bint is_patched
    cdef Entry e
    cdef int32_t offset = -1
    cdef uint8_t byte = 0
    if sequence != <uint64_t>(replay.sequence + 1):
        raise DamagedFile(
            path, frame.offset,
            f"the frame begins with sequence {sequence} instead of {replay.sequence + 1}",
        )
    if at < end and replay.spill is not None:
        memtable = replay.memtable = replay.spill.make_room(memtable)
    cdef const char* prefetched = end if memtable is None else start
    while at < end:
        if at == prefetched:
            prefetched = prefetch(memtable, at, end)
        is_patched = is_patch(at)
        at = read_record(at, end, &e, &offset, &byte)
        if at == NULL:
            raise DamagedFile(path, frame.offset, "the frame's checksum is right, its records are not")
        greatest = max(greatest, 0 if is_drop(e.hlc) else e.hlc, e.annotation)
        if e.kind == RANGE_DELETE:
            if offset < -1:
                raise DamagedFile(path, frame.offset, f"a range delete has the offset {offset}")
            replay.range_deletes = replay.range_deletes.added(RangeDeleteRecord(
                e.key[:e.key_bytes], e.value[:e.value_bytes], e.hlc, e.actor, offset, byte, sequence,
            ), replay.flushed_sequence)
        elif is_patched:
            try:
                quoted = decoder.unquote(&e, sequence)
                if quoted is None:
                    decoder.apply(&e, sequence, frame_offset)
                else:
                    store(memtable, &e, key_hash(e.key, e.key_bytes), sequence)
            except ValueError as error:
                raise DamagedFile(path, frame_offset, str(error)) from None
        else:
            hash = key_hash(e.key, e.key_bytes)
            decoder.note_whole(&e, hash, sequence, frame_offset + FRAME_HEADER_BYTES + (e.value - start))
            store(memtable, &e, hash, sequence)
        sequence += 1
    replay.sequence = sequence - 1
    replay.greatest_hlc = greatest
    return 0
