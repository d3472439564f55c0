"""A disk that fails, is slow or hangs, for one real process: the switch of the library in bad_disk.c.

    disk = BadDisk(node.data)
    node.start(env=disk.environment)
    disk.fail("read")                                  EIO; also "write" and "sync"
    disk.fail("read", suffix="000007.sst", span=(4096, 8192))          a bad sector
    disk.delay("read", "write", "sync", ms=300)
    disk.hang("sync")                                  until the next switch of that operation
    disk.mend()

While reads have a fault, nothing counts as being in the page cache. The operation "cached read" is the read
that must not wait, which the event loop makes. It hangs on a file system that ignores that wish.
"""

import atexit
import ctypes
import errno
import mmap
import os
import shutil
import subprocess
import tempfile
from functools import cache, partial
from pathlib import Path

import pytest

SOURCE = Path(__file__).with_suffix(".c").read_text()
OPERATIONS = ("read", "cached read", "write", "sync")
NUMBERS = ("error", "delay_ms", "hangs", "first", "behind", "hits")


class Fault(ctypes.Structure):
    _fields_ = [*[(name, ctypes.c_int64) for name in NUMBERS], ("suffix", ctypes.c_char * 64)]


class Control(ctypes.Structure):
    _fields_ = [("folder", ctypes.c_char * 1024), ("faults", Fault * len(OPERATIONS))]


class BadDisk:
    """The disk of a folder, which need not exist yet, as the processes with this `environment` see it."""

    def __init__(self, folder):
        handle, path = tempfile.mkstemp(dir=library().parent)
        os.ftruncate(handle, ctypes.sizeof(Control))
        self.control = Control.from_buffer(mmap.mmap(handle, 0))
        os.close(handle)
        self.control.folder = os.fsencode(Path(folder).resolve())
        self.variables = {"LD_PRELOAD": str(library()), "BAD_DISK_CONTROL": path}

    @property
    def environment(self):
        return os.environ | self.variables

    def fail(self, *operations, error=errno.EIO, **where):
        self.switch(operations, error=error, **where)

    def delay(self, *operations, ms, **where):
        self.switch(operations, delay_ms=ms, **where)

    def hang(self, *operations, **where):
        self.switch(operations, hangs=True, **where)

    def mend(self):
        """Calls that hang go on, and succeed."""
        self.switch(OPERATIONS)

    def hits(self, operation):
        """Return how many calls have met a fault of this operation so far."""
        return self.control.faults[OPERATIONS.index(operation)].hits

    def switch(self, operations, error=0, delay_ms=0, hangs=False, suffix="", span=(0, 0)):
        """Only files whose path ends in `suffix` get the fault, and only the bytes in `span`, if given."""
        for operation in operations:
            fault = self.control.faults[OPERATIONS.index(operation)]
            fault.suffix = os.fsencode(suffix)
            fault.first, fault.behind = span
            fault.error, fault.delay_ms, fault.hangs = error, delay_ms, hangs


class OnBadDisks:
    """For a Cluster: each of its nodes has a `disk`."""

    def make_node(self, place, number, options):
        node = super().make_node(place, number, options)
        node.disk = BadDisk(node.data)
        node.start = partial(node.start, env=node.disk.environment)
        return node


@cache
def library(source=SOURCE):
    """Build a library for LD_PRELOAD, once for each process. Skips the test without a compiler."""
    compiler = shutil.which("cc")
    if compiler is None:
        pytest.skip("no C compiler for a preloaded library (apt-get install build-essential)")
    folder = Path(tempfile.mkdtemp(prefix="resp-kv-preloaded-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    path = folder / "library.so"
    subprocess.run([compiler, "-shared", "-fPIC", "-O1", "-U_FORTIFY_SOURCE", "-Wl,-z,now", "-o", path,
                    "-x", "c", "-", "-ldl"], input=source, text=True, check=True)
    return path
