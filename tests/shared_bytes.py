"""CPython has one empty bytes object, and one for each single byte. Compiled code that asks for a new object
of such a size may get the shared one, and a write to it breaks unrelated code much later. So conftest.py
looks at their memory after each test, including the zero that ends them."""

import ctypes

SHARED = [b"", *(bytes(range(256))[number:number + 1] for number in range(256))]
MEMORY = [(ctypes.c_char * (len(text) + 1)).from_address(ctypes.cast(text, ctypes.c_void_p).value)
          for text in SHARED]
INTACT = [bytearray(1), *(bytearray((number, 0)) for number in range(256))]
ALL_INTACT = b"".join(INTACT)


def check_shared_bytes():
    """Fail if one of them has changed. It is restored first, so that later tests are not blamed."""
    if b"".join(MEMORY) == ALL_INTACT:
        return
    changes = []
    for memory, intact in zip(MEMORY, INTACT, strict=True):
        if bytearray(memory) != intact:
            changes.append(f"{intact.hex()} became {bytearray(memory).hex()}")
            memory.raw = intact
    raise AssertionError(f"a bytes object that the whole process shares was overwritten: {changes}")
