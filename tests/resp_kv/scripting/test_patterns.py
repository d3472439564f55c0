"""Lua's functions on strings as scripts have them, against Lua's own, which the libraries still use."""

import random

import pytest

from resp_kv.commands.scripts.scripts import scripts_of
from resp_kv.scripting.lua import source_of
from resp_kv.scripting.patterns import BadPattern, Interrupted, matches

LETTERS = ["a", "b", "ab", "]", "-", "^", "%", "1", " ", "\0", "é"]
ITEMS = "a b . %a %W %d %. %z [ab] [^a] [%a-] [a-b1] []a] [^%s] x %]".split()

TWIN = """
local own, lua = (...).string, string
return function(name, ...)
  local function told(of, ...)
    local found = {pcall(of[name], ...)}
    if not found[1] then found[2] = tostring(found[2]):gsub("^.-:%d+: ", "") end
    for i = 1, 8 do found[i] = tostring(found[i]) end
    return table.concat(found, "|")
  end
  return told(own, ...), told(lua, ...)
end
"""
WALK = """
local own, lua = (...).string, string
return function(text, pattern)
  local function told(of)
    local found = {}
    for one, other in of.gmatch(text, pattern) do found[#found + 1] = tostring(one) .. "," .. tostring(other)
    end return table.concat(found, "|")
  end
  return told(own), told(lua)
end
"""


@pytest.fixture
def twins(rig):
    """A function of Lua that compares its strings to those of scripts, with every pattern taken for one that
    may take long."""
    lua = scripts_of(rig.node).lua
    lua.run = type("Run", (), {"look": staticmethod(lambda: None)})()
    source = source_of("patterns.lua").replace(b"PATTERN_BYTES_MAX = 1000", b"PATTERN_BYTES_MAX = -1")
    own, = lua.state.invoke(lua.state.load(source, b"=own"), lua.functions())

    def compared(text):
        function, = lua.state.invoke(lua.state.load(text.encode(), b"=twins"), own)
        return lambda *arguments: lua.state.invoke(function, *arguments)

    return compared


def random_pattern(rng):
    """Well-formed, with up to two captures."""
    pattern = "^" * (rng.random() < 0.2)
    for _ in range(rng.randrange(1, 5)):
        kind = rng.random()
        if kind < 0.1:
            pattern += rng.choice(["%bab", "%f[%a]", "%f[^a]", "()"])
        elif kind < 0.3:
            pattern += f"({rng.choice(ITEMS)}{rng.choice(['', '*', '-', '+', '?'])})"
        else:
            pattern += rng.choice(ITEMS) + rng.choice(["", "", "*", "+", "-", "?"])
    if "(" in pattern and rng.random() < 0.3:
        pattern += "%1"
    return pattern + "$" * (rng.random() < 0.2)


@pytest.mark.slow
def test_the_answers_are_those_of_lua(twins):
    ask, walk = twins(TWIN), twins(WALK)
    rng = random.Random(1)
    for _ in range(4000):
        text = "".join(rng.choices(LETTERS, k=rng.randrange(12))).encode()
        pattern, start = random_pattern(rng).encode(), rng.randrange(-3, 6)
        new = rng.choice([b"<%0>", b"%1%%", b"x", b""])
        for call in ((b"find", text, pattern, start), (b"match", text, pattern, start),
                     (b"gsub", text, pattern, new), (b"gsub", text, pattern, new, 2)):
            mine, lua_says = ask(*call)
            assert mine == lua_says, call
        mine, lua_says = walk(text, pattern)
        assert mine == lua_says, ("gmatch", text, pattern)


@pytest.mark.parametrize("number", [b"many", b"", b"2", b"0.5", b"1.5", b"-1.5"])
def test_a_count_or_a_position_is_read_as_lua_reads_it(twins, number):
    ask = twins(TWIN)
    for call in (b"gsub", b"abab", b"a.", b"x"), (b"find", b"abab", b".+"), (b"match", b"abab", b".+"):
        mine, lua_says = ask(*call, number)
        assert mine.replace(b"'%b'" % call[0], b"'?'") == lua_says, call


@pytest.mark.parametrize("pattern", [
    b"%", b"[a", b"[^", b"[%", b"a)", b"%1", b"(a%1)", b"%b", b"%ba", b"%f", b"()" * 33])
def test_bad_patterns_are_refused_in_the_words_of_lua(twins, pattern):
    mine, lua_says = twins(TWIN)(b"match", b"aaa", pattern)
    assert mine == lua_says
    with pytest.raises(BadPattern):
        matches(b"aaa", pattern, 0, False, 1, lambda: None)


def test_what_is_nested_too_deep_does_not_leave_the_stack(rig):
    script = "return #string.rep('a', 1e6):match(string.rep('a?', 1e6))"
    assert "pattern too complex" in str(rig.run("EVAL", script, 0))


def test_the_metatable_of_strings_has_the_bounded_functions(rig):
    assert rig.run("EVAL", "return getmetatable('').__index == string", 0) == 1
    script = "return #getmetatable('').__index.match(('a'):rep(1e6), ('a?'):rep(1e6))"
    assert "pattern too complex" in str(rig.run("EVAL", script, 0))


def test_a_search_looks_up_now_and_then():
    looks = []

    def look():
        looks.append("look")
        return b"enough" if len(looks) == 3 else None

    with pytest.raises(Interrupted):
        matches(b"a" * 10_000, b".-.-.-.-b", 0, False, 1, look)
    assert len(looks) == 3


@pytest.mark.slow
@pytest.mark.parametrize("script", [
    "string.find(string.rep('a', 5000), '.-.-.-.-b')",
    "string.rep('a', 5000):gsub('.-.-.-.-b', 'x')",
    "for _ in string.gmatch(string.rep('a', 1e6), 'a*b') do end",
    "while true do string.rep('a', 1e7) end",
    "local s = string.rep('a', 1e7) while true do local t = s .. 'b' end",
    "while true do redis.call('LRANGE', 'l', 0, -1) end",
    "local t = {} for i = 1, 1e6 do t[i] = (i * 7919) % 1000003 end "
    "while true do table.sort(t) t[1] = 2e6 end",
])
def test_whatever_a_script_does_it_can_be_killed(rig, script):
    """Each of them would take days, or go on for ever."""
    rig.run("RPUSH", "l", *range(5000))
    other = rig.new_client()

    def others_go_on():
        rig.node.traffic.paused, paused = 3, rig.node.traffic.paused
        assert other.run("SCRIPT", "KILL") == b"OK"
        rig.node.traffic.paused = paused

    rig.node.host.serve_while_busy = others_go_on
    rig.run("CONFIG", "SET", "busy-reply-threshold", 20)
    assert "Script killed by user" in str(rig.run("EVAL", script, 0))


@pytest.mark.slow
def test_sizes_have_an_end(rig):
    """At once: to make the first of them would take months."""
    assert "not enough memory" in str(rig.run("EVAL", "return ('ab'):rep(1e15)", 0))
    assert rig.run("EVAL", "return {(''):rep(1e15), ('ab'):rep(3), ('a'):rep(-1), string.rep(12, 2)}", 0) == [
        b"", b"ababab", b"", b"1212"]
    assert "not enough memory" in str(rig.run(
        "EVAL", "local t = {} for i = 1, 150 do t[i] = ('x'):rep(1e6) end return #table.concat(t)", 0))


@pytest.mark.parametrize("call, problem", [
    ("string.find()", "user_script:1: bad argument #1 to 'find' (string expected, got no value)"),
    ("string.rep('a', {})", "user_script:1: bad argument #2 to 'rep' (number expected, got table)"),
    ("('a'):match('[a')", "user_script:1: malformed pattern (missing ']')"),
])
def test_mistakes_have_their_place(rig, call, problem):
    assert problem in str(rig.run("EVAL", f"{call} return 1", 0))
