"""Turning a snapshot into RDB entries, in a thread that gets at most a few pieces ahead of their reader."""

import queue
import time
from collections.abc import Callable, Container
from contextlib import closing, suppress

from resp_kv.rdb.writer import EntryWriter
from resp_kv.shell.dumps.protocol import LEAST_VERSION, DumpFailed, Message
from resp_kv.shell.dumps.records import SnapshotReader, StoredItems
from resp_kv.shell.dumps.snapshots import Pinned
from resp_kv.shell.dumps.values import write_value

PIECE_BYTES, PIECES_MAX = 256 << 10, 4
LOOK_S = 0.05                  # between two looks at whether the reader has gone
WORK_S = 0.002                 # before a rest of the same length, while the node has other work
REST_S_MAX = 0.05
LACKING_MAX = 10_000           # collections that one pass notes


class Pipe:
    """Messages from the thread to the event loop. `activity()` changes when the node does other work.

    The thread's methods raise DumpFailed once `is_closed` is set."""

    def __init__(self, activity: Callable[[], object]) -> None:
        self.messages: queue.Queue[bytes] = queue.Queue(PIECES_MAX)
        self.piece = bytearray()
        self.is_closed = False
        self.activity, self.seen = activity, activity()
        self.rested_s = time.monotonic()

    def write(self, text: bytes) -> None:
        if len(text) < PIECE_BYTES:
            self.piece += text
            if len(self.piece) >= PIECE_BYTES:
                self.flush()
            return
        self.flush()
        for start in range(0, len(text), PIECE_BYTES):
            self.send(Message.ENTRIES + text[start:start + PIECE_BYTES])

    def flush(self) -> None:
        if self.piece:
            self.send(Message.ENTRIES + self.piece)
            self.piece.clear()

    def send(self, message: bytes) -> None:
        while True:
            self.check_open()
            with suppress(queue.Full):
                self.messages.put(message, timeout=LOOK_S)
                return

    def pause(self) -> None:
        """Leave the GIL to the event loop for half of the time, unless that is idle."""
        self.check_open()
        worked_s = time.monotonic() - self.rested_s
        if worked_s >= WORK_S:
            before, self.seen = self.seen, self.activity()
            if self.seen != before:
                time.sleep(min(worked_s, REST_S_MAX))
            self.rested_s = time.monotonic()

    def check_open(self) -> None:
        if self.is_closed:
            raise DumpFailed("the part was given up")


def read_snapshot(pinned: Pinned, pipe: Pipe, fetched: Container[bytes], is_exact: bool) -> list[bytes]:
    """Send a part from BEGIN to END, and return []. If this replica may lack items of large collections,
    send no END, and return their prefixes.

    The items of those that were `fetched` are trusted, unless the part `is_exact` and a checksum objects."""
    def is_lacking(value: StoredItems) -> bool:
        if value.prefix in fetched and not (is_exact and value.has_checksum()):
            return False
        return not (value.has_checksum() and value.matches_checksum())

    writer = EntryWriter(pipe, LEAST_VERSION)
    lacking: list[bytes] = []
    pipe.piece.clear()
    pipe.send(Message.BEGIN.value)
    with closing(SnapshotReader(pinned.snapshot, pinned.clock.now_ms, pipe.pause)) as reader:
        for database, physical, first_slot, last_slot in pinned.ranges:
            for name, deadline_ms, value in reader.keys(physical, first_slot, last_slot):
                if not isinstance(value, bytes) and value.prefix is not None and is_lacking(value):
                    lacking.append(value.prefix)
                    if len(lacking) == LACKING_MAX:
                        return lacking
                elif not lacking:
                    write_value(writer, database, name, deadline_ms, value, pinned.clock)
                del value                  # it may have megabytes, and so may the next
    if not lacking:
        pipe.flush()
        pipe.send(Message.END + b"%d" % writer.version)
    return lacking
