"""The functions that replace Lua's own give the same results and the same errors."""

from itertools import product

import pytest
from lupa.lua51 import LuaRuntime

from resp_kv.scripting.state import State

TEXTS = ["''", "'abc'", "'a\\0b'", "('a\\0'):rep(49)", "('a\\0'):rep(50)", "12.5", "nil", "{}"]
INDEXES = ["0", "1", "2", "-1", "-2", "2.9", "-2.9", "200", "-200", "'2'", "nil", "false"]
EXTREMES = ["2^31", "-2^31", "2^40", "0/0"]
NUMBERS = ["0", "-7", "3.75", "-0.5", "2^53", "-2^53", "2^63", "1e300", "1/0", "'12'", "'0x10'"]
LISTS = ["{}", "{'a'}", "{'a', 2.5, 'c\\0'}", "{'a', {}, 'c'}", "{[0] = 'z', [-1] = 'y', 'a'}", "'a'"]
DIRECTIVES = ["", "%", "%%", "%s", "%5s", "%.2s", "%q", "%c", "%d", "%i", "%05d", "%-+ #0d", "%------d",
              "%.3d", "%100d", "%x", "%#X", "%o", "%u", "%f", "%99.99f", "%.100f", "%.f", "%e", "%E",
              "%.17g", "%G", "%ld", "%n", "%*d", "%\\0d", "%s%s", "%d%%%s", "%s%q"]
FORMATS = [f"'{around}{directive}{around}'" for directive in DIRECTIVES for around in ("", "\\0=")]


@pytest.mark.parametrize("function, choices", [
    ("string.sub", [TEXTS, INDEXES + EXTREMES, INDEXES + EXTREMES]),
    ("string.rep", [TEXTS, INDEXES]),
    ("string.rep", [["'abc'"], ["2^22"]]),                     # more than the buffer holds
    ("string.format", [FORMATS + TEXTS, TEXTS + NUMBERS, ["'z'"]]),
    ("table.concat", [LISTS, ["nil", "''", "', '", "1", "{}"], INDEXES, INDEXES]),
])
def test_it_agrees_with_stock_lua(function, choices):
    stock, ours = LuaRuntime(encoding=None), State(1 << 27, 1 << 27, b"full")
    for count in range(len(choices) + 1):
        for arguments in product(*choices[:count]):
            source = f"return pcall({', '.join([function, *arguments])})".encode()
            assert ours.invoke(ours.load(source, b"=call")) == stock.execute(source), source
