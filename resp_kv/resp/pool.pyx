"""The blocks of memory that all buffers of this process share.

A buffer has a block only while it has bytes, so an idle connection holds none. Released blocks wait here as
spares, in one stack for each power of two, so a busy connection calls no malloc and takes no page fault. Each
spare begins with the address of the next. Blocks in use count among the buffers (buffered.pyx).

All functions need the GIL.
"""

from libc.stdlib cimport free, malloc, realloc
from libc.string cimport memcpy
from resp_kv.resp.buffered cimport note_capacity

cdef enum:
    STACKS = 11
    BLOCK_BYTES_MIN = 256
    BLOCK_BYTES_MAX = 256 * 1024       # a larger block has just the size that was wanted, and is never kept
    SPARE_BYTES_MAX = 12 << 20

cdef struct Stack:
    char* top
    Py_ssize_t block_bytes, count
    Py_ssize_t unused                  # the least `count` since `free_unused_spares`

cdef Stack[STACKS] stacks
cdef Py_ssize_t spare_bytes = 0, allocations = 0

for number in range(STACKS):
    stacks[number].block_bytes = BLOCK_BYTES_MIN << number


cdef char* resize_block(char* start, Py_ssize_t* capacity, Py_ssize_t wanted, Py_ssize_t kept) except NULL:
    """Return a block of at least `wanted` bytes in place of `start`, which may be NULL, and set `capacity`.
    The first `kept` bytes stay the same. Nothing has changed after a MemoryError."""
    global allocations
    cdef Stack* stack = stack_for(wanted)
    cdef char* block
    cdef bint is_copied = stack != NULL or capacity[0] <= BLOCK_BYTES_MAX
    if stack != NULL:
        wanted = stack.block_bytes
    if stack != NULL and stack.count:
        block = pop(stack)
    else:
        allocations += 1
        block = <char*>(malloc(wanted) if is_copied else realloc(start, wanted))
        if block == NULL:
            raise MemoryError
    if is_copied and start != NULL:
        memcpy(block, start, kept)
        keep_or_free(start, capacity[0])
    note_capacity(capacity[0], wanted)
    capacity[0] = wanted
    return block


cdef void release_block(char* start, Py_ssize_t capacity) noexcept:
    """`start` may be NULL."""
    if start != NULL:
        note_capacity(capacity, 0)
        keep_or_free(start, capacity)


cdef bint has_spare(Py_ssize_t wanted) noexcept:
    cdef Stack* stack = stack_for(wanted)
    return stack != NULL and stack.count != 0


def free_unused_spares():
    """Free the spares that nobody has needed since the last call."""
    cdef int power
    cdef Py_ssize_t _
    for power in range(STACKS):
        for _ in range(stacks[power].unused):
            free(pop(&stacks[power]))
        stacks[power].unused = stacks[power].count


def count_spare_bytes():
    return spare_bytes


def count_allocations():
    """Return how often no spare has served."""
    return allocations


cdef inline Stack* stack_for(Py_ssize_t wanted) noexcept:
    cdef Stack* stack = &stacks[0]
    if wanted > BLOCK_BYTES_MAX:
        return NULL
    while stack.block_bytes < wanted:
        stack += 1
    return stack


cdef inline char* pop(Stack* stack) noexcept:
    global spare_bytes
    cdef char* block = stack.top
    stack.top = (<char**>block)[0]
    stack.count -= 1
    stack.unused = min(stack.unused, stack.count)
    spare_bytes -= stack.block_bytes
    return block


cdef inline void keep_or_free(char* block, Py_ssize_t capacity) noexcept:
    global spare_bytes
    cdef Stack* stack = stack_for(capacity)
    if stack == NULL or spare_bytes + capacity > SPARE_BYTES_MAX:
        free(block)
        return
    (<char**>block)[0] = stack.top
    stack.top = block
    stack.count += 1
    spare_bytes += capacity
