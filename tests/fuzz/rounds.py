"""How long a fuzzer runs: the same cases on every machine, and more of them with FUZZ_SECONDS."""

import os
import time

SECONDS = float(os.environ.get("FUZZ_SECONDS", "0"))


def rounds(count, share):
    """0, 1, 2, ...: `count` of them, and more until this test's `share` of FUZZ_SECONDS is over."""
    end, number = time.monotonic() + SECONDS * share, 0
    while number < count or time.monotonic() < end:
        yield number
        number += 1
