"""The memory of this process: how much it may have, and what its start and its threads leave behind."""

import ctypes
import gc
import os

CONTAINER_FILES = ("/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes")
M_TRIM_THRESHOLD, M_MMAP_THRESHOLD = -1, -3        # parameters of glibc's mallopt
HEAP_BLOCK_BYTES_MAX = 4 << 20


def memory_limit():
    """Bytes: those of the machine, or what its container allows."""
    limit_bytes = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    for path in CONTAINER_FILES:
        try:
            with open(path, encoding="ascii") as file:
                limit_bytes = min(limit_bytes, int(file.read()))
        except (OSError, ValueError):             # none there, or "max"
            continue
    return limit_bytes


def settle_memory():
    """The start is over. Its garbage goes back to the system, and the garbage collector never walks the
    rest again: modules and tables would make each full collection a long turn."""
    gc.collect()
    gc.freeze()
    give_back_free_memory()
    keep_freed_buffers()


def keep_freed_buffers():
    """Have glibc keep some megabytes at the top of its heap. Otherwise the buffers of each large batch go
    back to the system, and the next batch takes a page fault for every page of them."""
    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):
        mallopt(M_MMAP_THRESHOLD, HEAP_BLOCK_BYTES_MAX)
        mallopt(M_TRIM_THRESHOLD, 2 * HEAP_BLOCK_BYTES_MAX)


def give_back_free_memory():
    """glibc keeps what a thread has freed for that thread: after a compaction, tens of megabytes. In any
    thread, without the GIL; nothing happens with another C library."""
    if trim := getattr(ctypes.CDLL(None), "malloc_trim", None):
        trim(0)
