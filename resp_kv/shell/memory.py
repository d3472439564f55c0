"""The allocator of this process: what its start and its threads take and leave behind."""

import ctypes
import gc

M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_ARENA_MAX = -1, -3, -8       # parameters of glibc's mallopt
HEAP_BLOCK_BYTES_MAX = 4 << 20
KEPT_BYTES = 2 * HEAP_BLOCK_BYTES_MAX
TRIMMING_BLOCK_BYTES = 64 << 10        # the least whose release makes glibc look at the top of its heap
THREAD_STACK_BYTES = 1 << 20
THREAD_ATTRIBUTES_BYTES = 256          # more than a pthread_attr_t takes anywhere

libc = ctypes.CDLL(None)


def make_threads_frugal():
    """For a node with a memory limit, before its first thread. glibc would give each thread a stack of 8 MB
    and a heap that reserves 64 MB of address space, and what is freed in one heap is of no use to another."""
    libc.mallopt(M_ARENA_MAX, 1)
    attributes = ctypes.create_string_buffer(THREAD_ATTRIBUTES_BYTES)
    libc.pthread_attr_init(attributes)
    libc.pthread_attr_setstacksize(attributes, ctypes.c_size_t(THREAD_STACK_BYTES))
    libc.pthread_setattr_default_np(attributes)
    libc.pthread_attr_destroy(attributes)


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
    libc.mallopt(M_MMAP_THRESHOLD, HEAP_BLOCK_BYTES_MAX)
    libc.mallopt(M_TRIM_THRESHOLD, KEPT_BYTES)


def trim_heap_of_thread():
    """Give back what `keep_freed_buffers` keeps in the heap of the calling thread. malloc_trim reaches the
    top of the main heap only; that of another one shrinks when a large block of it is freed."""
    libc.mallopt(M_TRIM_THRESHOLD, TRIMMING_BLOCK_BYTES)
    bytearray(TRIMMING_BLOCK_BYTES)
    libc.mallopt(M_TRIM_THRESHOLD, KEPT_BYTES)


def give_back_free_memory():
    """glibc keeps what a thread has freed for that thread: after a compaction, tens of megabytes. In any
    thread, without the GIL."""
    libc.malloc_trim(0)
