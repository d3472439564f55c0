"""Reading the strings and numbers of an RDB file of any size, through a small window."""

import os
from struct import error as StructError
from struct import unpack
from typing import IO, Any

from resp_kv.rdb.reader import Reader

WINDOW_BYTES = 16 << 10
SHORT_LENGTH_MAX = 63


class FileText:
    """A file that is sliced like bytes. Unlike a memory map, it takes no memory for what was read before."""

    def __init__(self, file: IO[bytes]) -> None:
        self.file, self.size = file, file.seek(0, os.SEEK_END)

    def __len__(self) -> int:
        return self.size

    def __getitem__(self, place: slice) -> bytes:
        self.file.seek(place.start)
        return self.file.read(place.stop - place.start)


class FileReader(Reader):
    """Several may read one file at once. `unpacked_bytes` adds up the compressed strings that it skips."""

    def __init__(self, text: FileText, at: int = 0) -> None:
        super().__init__(text)  # type: ignore[no-untyped-call]
        self.at, self.unpacked_bytes = at, 0
        self.window, self.window_at = b"", at

    def octets(self, count: int) -> bytes:
        offset = self.at - self.window_at
        if offset < 0 or offset + count > len(self.window):
            if count > len(self.text) - self.at:
                raise StructError
            self.window, self.window_at = self.text[self.at:self.at + max(count, WINDOW_BYTES)], self.at
            offset = 0
        self.at += count
        return self.window[offset:offset + count]

    def number(self, form: str, octets: int) -> Any:
        return unpack(form, self.octets(octets))[0]

    def length(self) -> Any:
        """Most lengths are one byte, and a file may have many millions of them."""
        offset = self.at - self.window_at
        if 0 <= offset < len(self.window) and self.window[offset] <= SHORT_LENGTH_MAX:
            self.at += 1
            return self.window[offset], None
        return super().length()  # type: ignore[no-untyped-call]

    def skip_string(self) -> int:
        size: int = super().skip_string()  # type: ignore[no-untyped-call]
        self.unpacked_bytes += size
        return size
