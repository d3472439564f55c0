"""The bodies of PFADD and PFCOUNT. Their rows are in hyperloglog.py, and the format is in registers.pyx.

Redis keeps the last estimate in the sketch, which makes PFCOUNT a write. Here it only reads, and the process
remembers the estimates of the sketches that it has counted lately.
"""

from cluster.storage.store cimport ABSENT, PENDING
from cluster.versions.expiry cimport deadline_or_never
from cluster.versions.sibling cimport Unwrapped
from libc.string cimport memcmp
from resp_kv.commands.call cimport DONE, MUST_WAIT, Call, compiled, count_lookups, word, words
from resp_kv.commands.strings.registers cimport (
    SPARSE_BYTES_MAX, Registers, estimate_in, has_header, murmur64a, with_elements)
from resp_kv.commands.strings.string_bodies cimport find_string, read_string

from resp_kv.commands.strings.registers import SKETCH_BYTES, registers_in
from resp_kv.errors import CommandError

NO_SKETCH = "WRONGTYPE Key is not a valid HyperLogLog string value."
DAMAGED = "INVALIDOBJ Corrupted HLL object detected"

cdef enum:
    REMEMBERED_MAX = 256                   # of 12 KB each, at most

cdef bytes EMPTY = Registers().stored(SPARSE_BYTES_MAX)
cdef list remembered = [(b"", 0)] * REMEMBERED_MAX         # (sketch, estimate), by the hash of the key


cdef int pfadd(Call call) except -1:
    cdef Unwrapped old
    cdef bytes value
    cdef int answer = find_string(call, 1, &old)
    if answer == PENDING:
        return MUST_WAIT
    if answer == ABSENT:
        old.value, old.value_bytes = EMPTY, len(EMPTY)
    check_header(&old)
    try:
        value = with_elements(old.value, old.value_bytes, call.argv + 2, call.argc - 2)
    except ValueError:
        raise CommandError(DAMAGED) from None
    if value is None and answer == ABSENT:
        value = EMPTY
    if value is not None:
        call.keyspace.put(word(call, 1), value, deadline_or_never(old.expiry), exempt=True)
    call.reply.integer(value is not None)
    return DONE


cdef int pfcount(Call call) except -1:
    try:
        return count_one(call) if call.argc == 2 else count_union(call)
    except ValueError:
        raise CommandError(DAMAGED) from None


cdef int count_one(Call call) except -1:
    cdef Unwrapped string
    cdef bytes sketch
    cdef int answer = read_string(call, &string)
    if answer == PENDING:
        return MUST_WAIT
    if answer == ABSENT:
        call.reply.integer(0)
        return DONE
    check_header(&string)
    cdef Py_ssize_t place = murmur64a(call.argv[1].text, call.argv[1].size) % REMEMBERED_MAX
    sketch, estimate = remembered[place]
    if len(sketch) != string.value_bytes or memcmp(<const char*>sketch, string.value, len(sketch)) != 0:
        estimate = estimate_in(string.value, string.value_bytes)
        if string.value_bytes <= SKETCH_BYTES:
            remembered[place] = string.value[:string.value_bytes], estimate
    call.reply.integer(estimate)
    return DONE


cdef int count_union(Call call) except -1:
    cdef Unwrapped string
    cdef Py_ssize_t i, found = 0
    cdef int answer
    call.keyspace.need(words(call, 1, call.argc))
    whole = Registers()
    for i in range(1, call.argc):
        answer = find_string(call, i, &string)
        if answer == PENDING:
            return MUST_WAIT
        if answer != ABSENT:
            check_header(&string)
            whole.merge(registers_in(string.value[:string.value_bytes]))
            found += 1
    count_lookups(call, found, call.argc - 1)
    call.reply.integer(whole.estimate())
    return DONE


cdef int check_header(const Unwrapped* string) except -1:
    if not has_header(string.value, string.value_bytes):
        raise CommandError(NO_SKETCH)
    return 0


PFADD = compiled(pfadd)
PFCOUNT = compiled(pfcount, True)
