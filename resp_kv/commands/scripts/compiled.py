"""Which of the cached scripts stay compiled. The others are compiled again when they run.

Most generated scripts run once. So a script that is compiled for the first time joins a short queue, and only
one that had to be compiled again joins the long one. The oldest of a queue goes first, and the newest stays.
"""

from collections import OrderedDict
from dataclasses import dataclass, field

from resp_kv.commands.scripts.cache import Script
from resp_kv.scripting.lua import Lua

NEW_BYTES_MAX = 256 << 10
REPEATED_DIVISOR = 4               # of the memory of scripts


@dataclass(slots=True)
class Queue:
    sizes: OrderedDict[Script, int] = field(default_factory=OrderedDict)       # bytes in Lua
    total_bytes: int = 0


class CompiledScripts:
    def __init__(self, lua: Lua) -> None:
        self.lua = lua
        self.new = Queue()
        self.repeated = Queue()

    def add(self, script: Script, function: object, size: int, is_new: bool) -> None:
        self.drop(script)
        queue = self.new if is_new else self.repeated
        script.function = function
        queue.sizes[script] = size
        queue.total_bytes += size
        self.lua.note_cached(size)
        self.trim()

    def drop(self, script: Script) -> None:
        script.function = None
        for queue in (self.new, self.repeated):
            if (size := queue.sizes.pop(script, None)) is not None:
                queue.total_bytes -= size
                self.lua.note_dropped(size)

    def trim(self) -> None:
        self.shorten(self.new, NEW_BYTES_MAX)
        self.shorten(self.repeated, self.lua.bytes_max // REPEATED_DIVISOR)
        self.lua.collect_if_due()

    def shorten(self, queue: Queue, bytes_max: int) -> None:
        while queue.total_bytes > bytes_max and len(queue.sizes) > 1:
            self.drop(next(iter(queue.sizes)))

    def clear(self) -> None:
        for script in [*self.new.sizes, *self.repeated.sizes]:
            self.drop(script)
        self.lua.collect_if_due()
