"""The Lua state of a node: made of sandbox.lua, libraries.lua and patterns.lua, and what these ask of the
host. One script runs at a time.

Cached scripts take nothing from the memory of the one that runs: its limits are raised by what they hold, and
by what they have left to the garbage collector. Lua's own pace of collecting lags behind large allocations.
"""

import hashlib
import logging
import struct
import time
from importlib.resources import files

from resp_kv import REDIS_VERSION
from resp_kv.scripting.patterns import BadPattern, Interrupted, matches
from resp_kv.scripting.state import InPlace, LuaFailed, ScriptFailed, State, TooMuch, as_text

MEMORY_BYTES_MAX = 128 << 20             # several copies of the largest value
ALL_MEMORY_BYTES_MAX = 384 << 20         # where a single call of Lua's own asks for more it is refused
MEMORY_BYTES_MIN, LIMIT_DIVISOR = 24 << 20, 8      # of a node that has a memory limit
GARBAGE_BYTES_MIN, GARBAGE_DIVISOR = 1 << 20, 4    # of all in use: from there on it is collected
NO_MEMORY = f"ERR not enough memory: scripts have {MEMORY_BYTES_MAX >> 20} MB, or less under a low maxmemory"
# Read at the start: by the first script, another release may be installed in their place.
SOURCES = {name: files("resp_kv.scripting").joinpath(name).read_bytes()
           for name in ("libraries.lua", "patterns.lua", "sandbox.lua")}
LEVELS = (logging.DEBUG, logging.INFO, logging.INFO, logging.WARNING)


def sha1(text):
    """In hexadecimal digits, as bytes."""
    return hashlib.sha1(text, usedforsecurity=False).hexdigest().encode()


def share_of(limit_bytes):
    """Return the memory of scripts at a node with this memory limit; 0 is none."""
    if not limit_bytes:
        return MEMORY_BYTES_MAX
    return min(MEMORY_BYTES_MAX, max(MEMORY_BYTES_MIN, limit_bytes // LIMIT_DIVISOR))


class Lua:
    def __init__(self):
        self.state = State(MEMORY_BYTES_MAX, ALL_MEMORY_BYTES_MAX, NO_MEMORY.encode())
        self.bytes_max = MEMORY_BYTES_MAX
        self.cached_bytes = 0
        self.garbage_bytes = 0           # that compiling and the cache have left since `collect`
        host = self.functions()
        libraries, = self.ran("libraries.lua", host)
        bounded, = self.ran("patterns.lua", host)
        self.compiled, self.open_library, *sandbox = self.ran("sandbox.lua", host, libraries, bounded)
        self.state.use_sandbox(*sandbox)

    def fit(self, limit_bytes):
        """Keep to a share of the node's memory limit; 0 is none."""
        share = self.bytes_max = share_of(limit_bytes)
        self.state.limit_memory(share, 2 * share if share < MEMORY_BYTES_MAX else ALL_MEMORY_BYTES_MAX)

    def ran(self, name, *arguments):
        """What one of the files returns."""
        return self.state.invoke(self.state.load(source_of(name), b"=" + name.encode()), *arguments)

    def asked(self, function, *arguments):
        """What a function of Lua returns. Raises ScriptFailed."""
        try:
            return self.state.invoke(function, *arguments)
        except (LuaFailed, TooMuch) as error:
            text = error.args[0] if error.args else None
            raise ScriptFailed(NO_MEMORY if text is None else f"ERR {as_text(text)}") from None

    def compile(self, text, name):
        """A function of Lua. Raises ScriptFailed."""
        return self.compile_and_measure(text, name)[0]

    def compile_and_measure(self, text, name):
        """Return a function of Lua, and at most how many bytes it holds. The length of the text stands for
        the strings that Lua had already. Raises ScriptFailed."""
        function, problem, size = self.asked(self.compiled, text, name)
        if problem == b"not enough memory":
            self.collect()
            function, problem, size = self.asked(self.compiled, text, name)
        self.garbage_bytes += len(text)
        if function is None:
            self.garbage_bytes += int(size)
            self.collect_if_due()
            raise ScriptFailed(as_text(problem))
        return function, int(size) + len(text)

    def note_cached(self, size):
        self.cached_bytes += size
        self.state.exempt(self.cached_bytes + self.garbage_bytes)

    def note_dropped(self, size):
        self.cached_bytes -= size
        self.garbage_bytes += size

    def collect_if_due(self):
        is_due = self.garbage_bytes > max(GARBAGE_BYTES_MIN, self.bytes_used // GARBAGE_DIVISOR)
        if is_due and self.run is None:
            self.collect()

    def collect(self):
        self.state.collect()
        self.garbage_bytes = 0
        self.state.exempt(self.cached_bytes)

    @property
    def run(self):
        """The Run under way, or None."""
        return self.state.run

    @run.setter
    def run(self, run):
        self.state.run = run

    @property
    def bytes_used(self):
        return self.state.bytes_used

    # -- what the files in Lua call -------------------------------------------------------------

    def functions(self):
        return {
            b"version": self.version, b"clock": time.process_time,
            b"memory_kb_max": MEMORY_BYTES_MAX >> 10, b"no_memory": NO_MEMORY.encode(),
            b"look": lambda: self.run.look(), b"matches": InPlace(self.matches), b"setresp": self.setresp,
            b"allows": lambda *words: self.run.allows(list(words)), b"register": self.register,
            b"log": self.write_log,
            b"sha1hex": sha1,
            b"band": lambda a, b: int(a) & int(b), b"bor": lambda a, b: int(a) | int(b),
            b"bxor": lambda a, b: int(a) ^ int(b), b"float_bytes": float_bytes, b"bytes_float": bytes_float,
            **self.state.natives}

    def version(self):
        """Return the Redis version as text and as a number."""
        major, minor, patch = map(int, REDIS_VERSION.split("."))
        return REDIS_VERSION.encode(), major << 16 | minor << 8 | patch

    def matches(self, text, pattern, at, anchored, wanted):
        """What patterns.matches gives; or None, why not, and whether that ends the script."""
        try:
            return matches(text, pattern, int(at), anchored, int(wanted), self.run.look)
        except BadPattern as problem:
            return None, str(problem).encode(), False
        except Interrupted as problem:
            return None, problem.args[0], True

    def write_log(self, level, text):
        self.run.write_log(LEVELS[int(level)], text)

    def setresp(self, version):
        self.run.client.resp = int(version)
        self.state.resp3 = version == 3

    def register(self, *arguments):
        """None, or why a function of a library cannot be registered."""
        problem = self.run.register(*arguments)
        return None if problem is None else problem.encode()


def source_of(name):
    return SOURCES[name]


def float_bytes(form, number):
    """None: too large for it."""
    try:
        return struct.pack(form.decode(), number)
    except (OverflowError, struct.error):
        return None


def bytes_float(form, text):
    return struct.unpack(form.decode(), text)[0]
