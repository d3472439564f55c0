"""One JSON object that all processes of a server read and change, in a file that they all have open.

    byte 0                the version: how many times the object was written
    byte 16 * number      the Status of the process with that number, from 1 on
    TEXTS_AT              the object of an even version: its length, and its text
    TEXTS_AT + BYTES_MAX  that of an odd one

A writer locks byte 0, writes the text that is not in use, and then the version. So a writer that is killed
leaves the earlier object, and readers need no lock: a frozen writer delays only other writers.

A process locks the first byte of its Status while it serves. The kernel drops the locks of a process that
ends, so no time-out has to tell a dead process from a frozen one (fcntl(2), "Advisory record locking").

During a rolling restart two releases use one record, so this layout must stay, and the object may only gain
fields.
"""

import errno
import fcntl
import json
import os
import struct
import time
from typing import Any, NamedTuple

NUMBER, STATUS = struct.Struct("=Q"), struct.Struct("=Qq")
FLOCK = struct.Struct("hhqqi0q")       # type, whence, start, length, process id
TEXTS_AT, BYTES_MAX = 1 << 16, 1 << 26
LOCK_S_MAX, LOCK_AGAIN_S = 2.0, 0.001

Fields = dict[str, Any]


class Status(NamedTuple):
    """`version` is the last one that the process has applied, or 0 if it has never used the record. `member`
    is its number in the cluster, or -1."""

    version: int
    member: int


class Record:
    """All methods raise OSError."""

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor
        self.overdue_writer = (0, 0)       # its process id, and the version at that time

    @property
    def version(self) -> int:
        return self.numbers_at(0, NUMBER)[0]

    def read(self) -> tuple[int, Fields]:
        """Return the version and the object, which is empty at first."""
        while True:
            version = self.version
            [length] = self.numbers_at(place_of(version), NUMBER)
            text = os.pread(self.descriptor, min(length, BYTES_MAX), place_of(version) + NUMBER.size)
            if self.version == version:
                return version, json.loads(text or b"{}")

    def write(self, fields: Fields) -> int:
        """Replace the object, and return its version. The caller has the lock."""
        version, text = self.version + 1, json.dumps(fields).encode()
        if NUMBER.size + len(text) > BYTES_MAX:
            raise OSError(errno.EFBIG, f"users and settings take more than {BYTES_MAX} bytes")
        self.write_at(place_of(version), NUMBER.pack(len(text)) + text)
        self.write_at(0, NUMBER.pack(version))
        return version

    def lock(self) -> None:
        """Become the only writer. This blocks, since a transaction cannot pause. A writer that has once kept
        the lock for too long is not waited for again."""
        end_s = time.monotonic() + LOCK_S_MAX
        while True:
            try:
                fcntl.lockf(self.descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB, 1)
                self.overdue_writer = (0, 0)
                return
            except (BlockingIOError, PermissionError):
                writer = self.holder_of(0), self.version
            if writer[0] and (writer == self.overdue_writer or time.monotonic() >= end_s):
                self.overdue_writer = writer
                raise OSError(errno.EBUSY, f"the process with id {writer[0]} has not finished its change")
            time.sleep(LOCK_AGAIN_S)

    def unlock(self) -> None:
        fcntl.lockf(self.descriptor, fcntl.LOCK_UN, 1)

    def set_serving(self, number: int, is_serving: bool) -> None:
        action = fcntl.LOCK_EX | fcntl.LOCK_NB if is_serving else fcntl.LOCK_UN
        fcntl.lockf(self.descriptor, action, 1, number * STATUS.size)

    def process_id(self, number: int) -> int:
        """Return the id of another process, or 0 unless it serves."""
        return self.holder_of(number * STATUS.size)

    def status(self, number: int) -> Status:
        return Status(*self.numbers_at(number * STATUS.size, STATUS))

    def set_status(self, number: int, status: Status) -> None:
        self.write_at(number * STATUS.size, STATUS.pack(*status))

    def holder_of(self, offset: int) -> int:
        question = FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, offset, 1, 0)
        kind, *_, process_id = FLOCK.unpack(fcntl.fcntl(self.descriptor, fcntl.F_GETLK, question))
        return 0 if kind == fcntl.F_UNLCK else int(process_id)

    def numbers_at(self, offset: int, layout: struct.Struct) -> tuple[int, ...]:
        return layout.unpack(os.pread(self.descriptor, layout.size, offset).ljust(layout.size, b"\0"))

    def write_at(self, offset: int, content: bytes) -> None:
        while content:
            count = os.pwrite(self.descriptor, content, offset)
            offset, content = offset + count, content[count:]


def place_of(version: int) -> int:
    return TEXTS_AT + version % 2 * BYTES_MAX
