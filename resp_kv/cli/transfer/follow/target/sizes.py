"""The sizes of the large values that this process has written, by which it keeps its scripts small.

The target loads all keys of a script before it begins, so it is too late when the script sees how large they
are. A size is only an estimate, and keys of the same name in several databases share one.
"""

from collections.abc import Sequence

from resp_kv.cli.transfer.follow import effects

LARGE_BYTES = 64 << 10
COUNT_MAX = 100_000


class Sizes:
    def __init__(self) -> None:
        self.known: dict[bytes, int] = {}

    def of(self, key: bytes) -> int:
        return self.known.get(key, 0)

    def note(self, key: bytes, size: int) -> None:
        if size < LARGE_BYTES:
            self.known.pop(key, None)
            return
        if len(self.known) >= COUNT_MAX:
            self.known.clear()
        self.known[key] = size

    def apply(self, name: bytes, words: Sequence[bytes], keys: Sequence[bytes]) -> dict[bytes, int]:
        """Take in a command. Returns the keys that are large before or after it, with the greater size."""
        before = {key: self.known[key] for key in keys if key in self.known} if self.known else {}
        if name in effects.GROWING:
            size = max(self.of(keys[0]), effects.created_bytes(name, list(words)))
        elif name == b"append":
            size = self.of(keys[0]) + len(words[2])
        elif name in (b"set", b"mset", b"restore", b"del", b"unlink"):
            size = max(map(len, words))
        elif effects.is_json(name):
            size = max(self.of(keys[-1]), *map(len, words))
        elif name in (b"copy", b"rename", b"bitop"):
            size = max(before.values(), default=0)
        else:
            return before
        written = keys[0] if name == b"bitop" else keys[-1]
        self.note(written, size)
        return before | {written: max(size, before.get(written, 0))} if size >= LARGE_BYTES else before
