"""Cython 3.3 can take a tuple of C integers for one of booleans, if a module loops over both kinds.

The loop's variable then becomes 0 or 1, without a warning. Declare that variable to avoid it.
"""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
INTEGER_AS_BOOLEAN = re.compile(rb"__Pyx_PyInt_FromNumber\(&(\w+),.*\n.*= __Pyx_PyObject_IsTrue\(\1\)")


@pytest.mark.slow
def test_no_integer_of_a_loop_becomes_a_boolean():
    sources = [path for package in ("engine", "cluster", "resp_kv") for path in (ROOT / package).rglob("*.c")]
    assert len(sources) > 100
    assert [path.name for path in sources if INTEGER_AS_BOOLEAN.search(path.read_bytes())] == []
