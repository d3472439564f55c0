"""The tracking table: which clients have read which keys.

Each Reader also knows its own keys, so that they can go when it does. That takes several turns for many keys.
"""

from collections import OrderedDict, defaultdict
from collections.abc import Callable, Iterable
from typing import Any

from cluster.placement.keys import slot_of
from resp_kv.shrinking import shrink

KEY_BYTES, ITEM_BYTES = 250, 120   # estimates: of a key, and of each reader beside its copy of the name
SWEPT_AT_ONCE = 2000


class Reader:
    """`client` is None once it has left. All keys that nobody else has read share `alone`."""

    __slots__ = ("client", "keys", "alone")

    def __init__(self, client: Any) -> None:
        self.client = client
        self.keys: dict[bytes, None] = {}
        self.alone: dict[Reader, None] = {self: None}


class ReaderTable:
    """An *item* is one reader of one key. `call_later(ms, callback)` is that of the host."""

    def __init__(self, call_later: Callable[[int, Callable[[], None]], object]) -> None:
        self.call_later = call_later
        self.keys: OrderedDict[bytes, dict[Reader, None]] = OrderedDict()      # the first to be read in front
        self.readers: dict[Any, Reader] = {}           # by client
        self.departed: list[Reader] = []               # whose keys have yet to go
        self.has_timer = False
        self.items = 0
        self.bytes = 0
        self.keys_by_slot: defaultdict[int, int] | None = None     # on a cluster; only slots that have any

    def count_slots(self) -> None:
        """Call it before any client has read."""
        self.keys_by_slot = defaultdict(int)

    def add(self, client: Any, keys: Iterable[bytes]) -> None:
        reader = self.readers.get(client) or self.readers.setdefault(client, Reader(client))
        for key in keys:
            if key in reader.keys:
                continue
            reader.keys[key] = None
            self.items += 1
            self.bytes += ITEM_BYTES + len(key)
            others = self.keys.get(key)
            if others is None:
                self.keys[key] = reader.alone
                self.bytes += KEY_BYTES
                if self.keys_by_slot is not None:
                    self.keys_by_slot[slot_of(key)] += 1
            elif len(others) == 1:
                self.keys[key] = others | reader.alone
            else:
                others[reader] = None

    def remove(self, reader: Reader, key: bytes) -> None:
        del reader.keys[key]
        self.unlink(reader, key)
        shrink(reader.keys)
        shrink(self.keys)

    def take_oldest(self, keys_max: int, bytes_max: int) -> dict[Reader, list[bytes]]:
        """Remove keys until both limits hold, of which 0 is none. Return those of each reader."""
        taken: dict[Reader, list[bytes]] = {}
        while 0 < keys_max < len(self.keys) or 0 < bytes_max < self.bytes:
            key, readers = self.keys.popitem(False)
            self.items -= len(readers)
            self.bytes -= KEY_BYTES + len(readers) * (ITEM_BYTES + len(key))
            if self.keys_by_slot is not None:
                count_down(self.keys_by_slot, slot_of(key))
            for reader in readers:
                del reader.keys[key]
                taken.setdefault(reader, []).append(key)
        return taken

    def unlink(self, reader: Reader, key: bytes) -> None:
        self.items -= 1
        self.bytes -= ITEM_BYTES + len(key)
        readers = self.keys[key]
        if len(readers) > 1:
            del readers[reader]
            shrink(readers)
            return
        del self.keys[key]
        self.bytes -= KEY_BYTES
        if self.keys_by_slot is not None:
            count_down(self.keys_by_slot, slot_of(key))

    def clear(self) -> None:
        for reader in [*self.readers.values(), *self.departed]:
            reader.alone.clear()       # a cycle of references
        self.keys.clear()
        self.readers.clear()
        self.departed.clear()
        self.items = self.bytes = 0
        if self.keys_by_slot is not None:
            self.keys_by_slot.clear()

    def leave(self, client: Any) -> None:
        if (reader := self.readers.pop(client, None)) is not None:
            reader.client = None
            self.departed.append(reader)
            self.sweep()

    def sweep(self) -> None:
        """Remove some keys of the readers that have left, and the others later."""
        for _ in range(SWEPT_AT_ONCE):
            if not self.departed:
                break
            reader = self.departed[-1]
            if reader.keys:
                self.unlink(reader, reader.keys.popitem()[0])
            else:
                self.departed.pop().alone.clear()
        shrink(self.keys)
        if self.departed and not self.has_timer:
            self.has_timer = True
            self.call_later(1, self.sweep_on)

    def sweep_on(self) -> None:
        self.has_timer = False
        self.sweep()


def count_down(counts: dict[int, int], slot: int) -> None:
    counts[slot] -= 1
    if not counts[slot]:
        del counts[slot]
