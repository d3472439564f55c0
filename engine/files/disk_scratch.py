"""A file without a name, for what does not fit into memory. No crash leaves anything of it."""

import errno
import os
import tempfile


class ScratchFile:
    """It lies on the file system of `directory`. Raises OSError."""

    def __init__(self, directory: str) -> None:
        self.file = tempfile.TemporaryFile(dir=directory, buffering=0)  # noqa: SIM115 (until `close`)

    def read(self, count: int, offset: int) -> bytes:
        return os.pread(self.file.fileno(), count, offset)

    def write(self, text: bytes, offset: int) -> None:
        if os.pwrite(self.file.fileno(), text, offset) != len(text):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    def close(self) -> None:
        self.file.close()
