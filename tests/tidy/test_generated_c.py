"""What Cython gets wrong without a warning, as it shows in the C."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
INTEGER_AS_BOOLEAN = re.compile(rb"__Pyx_PyInt_FromNumber\(&(\w+),.*\n.*= __Pyx_PyObject_IsTrue\(\1\)")
FUNCTION_IN_OWN_SCOPE = re.compile(
    rb"PyCFunction_NewEx\(.*__pyx_cur_scope\).*\n(?:.*REF\(.*\n)* *__pyx_cur_scope->\w+ = __pyx_t_\d+;")

pytestmark = pytest.mark.slow


def files_with(pattern):
    sources = [path for package in ("engine", "cluster", "resp_kv") for path in (ROOT / package).rglob("*.c")]
    assert len(sources) > 100
    return [path.name for path in sources if pattern.search(path.read_bytes())]


def test_no_integer_of_a_loop_becomes_a_boolean():
    """Cython 3.3 can take a tuple of C integers for one of booleans, if a module loops over both kinds. The
    loop's variable then becomes 0 or 1. Declare that variable to avoid it."""
    assert files_with(INTEGER_AS_BOOLEAN) == []


def test_no_nested_function_is_kept_in_its_own_scope():
    """That happens in a generator, and where a nested function calls itself or another. The collector can
    clear neither a built-in function nor a scope, so both would leak. Use a method and `partial`."""
    assert files_with(FUNCTION_IN_OWN_SCOPE) == []
