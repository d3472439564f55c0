"""No function keeps a script from being killed, and a value that stands for too much output is refused."""

import json
import random

import pytest

from resp_kv.commands.scripts.scripts import scripts_of

SHARED = "local t = {1} for i = 1, %d do t = %s end "
SHAPES = ["{t, t, t, t}", "{a = t, b = t, c = t, d = t}", "{[1] = t, [3] = t, [4] = t, [6] = t}"]
WARM_UP = "for i = 1, 2e5 do end "

# The second part of each is a single call that would take from many seconds to days.
LONG_CALLS = [
    ("local s, p = ('a'):rep(2e6), ('a'):rep(900) .. 'b'", "s:match(p)"),
    ("local s, p = ('a'):rep(2e6), ('.'):rep(900) .. 'b'", "s:gsub(p, '')"),
    ("local s, p = ('a'):rep(1e6), '[' .. ('b'):rep(1e6) .. ']'", "s:find(p)"),
    ("local s = ('^'):rep(9e5)", "s:gmatch('^.*x')()"),
    ("local s, new = ('a'):rep(1e6), ('%0'):rep(1e5)", "s:gsub('', new)"),
    ("local s, t = ('a'):rep(1e5), {} for i = 1, 1e5 do t[i] = 1 end",
     "s:gsub('.', setmetatable(t, {__index = table.maxn}))"),
    ("local s, t = ('a'):rep(1e6), {} for i = 1, 1e4 do t[i] = s end", "table.sort(t)"),
    ("local s, t = ('1'):rep(1e6), {} for i = 1, 1e4 do t[i] = s end", "table.sort(t, math.max)"),
    ("local source = ('x = ' .. ('a or '):rep(6e4) .. 'a '):rep(10)", "loadstring(source)"),
    ("local t = {} for i = 1, 2e5 do t[i] = i + 0.1 end t = {t} for i = 1, 200 do t = {t, t[1]} end",
     "cjson.encode(t)"),
    (SHARED % (60, "{map = {a = t, b = t}}"), "t"),
]


def kill_once_started(rig):
    """Send SCRIPT KILL at each look after the script has read a key."""
    other, get = rig.new_client(), rig.node.commands[b"get"]
    before = get.calls

    def others_go_on():
        if get.calls > before:
            rig.node.traffic.paused, paused = 3, rig.node.traffic.paused
            assert other.run("FUNCTION" if rig.node.scripts.running.command else "SCRIPT", "KILL") == b"OK"
            rig.node.traffic.paused = paused

    rig.node.host.serve_while_busy = others_go_on
    rig.run("CONFIG", "SET", "busy-reply-threshold", 1)


@pytest.mark.parametrize("setup, call", LONG_CALLS)
def test_a_long_call_is_killed(rig, setup, call):
    kill_once_started(rig)
    script = f"{setup} redis.call('get', 'a') return {call}"
    assert "Script killed by user" in str(rig.run("EVAL", script, 0))


def test_a_long_call_of_a_function_is_killed(rig):
    setup, call = LONG_CALLS[0]
    body = f"function() {setup} redis.call('get', 'a') return {call} end"
    assert rig.run("FUNCTION", "LOAD", f"#!lua name=long\nredis.register_function('f', {body})") == b"long"
    kill_once_started(rig)
    assert "killed by user" in str(rig.run("FCALL", "f", 0))


@pytest.mark.parametrize("step", ["s:upper()", "local longer = s .. 'b'", "tonumber(s)"])
def test_slow_steps_after_quick_ones_are_looked_at_soon(rig, step):
    """The script counts the steps that it takes after SCRIPT KILL has been sent."""
    script = f"""local s = ('1'):rep(4e6) {WARM_UP} redis.call('get', 'a')
        for i = 1, 1e6 do rounds.count = i {step} end"""
    library = (f"#!lua name=slow\nlocal rounds = {{count = 0}}\n"
               f"redis.register_function('slow', function() {script} end)\n"
               f"redis.register_function('rounds', function() return rounds.count end)")
    assert rig.run("FUNCTION", "LOAD", library) == b"slow"
    kill_once_started(rig)
    assert "killed by user" in str(rig.run("FCALL", "slow", 0))
    rig.run("CONFIG", "SET", "busy-reply-threshold", 0)
    assert rig.run("FCALL", "rounds", 0) < 200


@pytest.mark.parametrize("plain", ["true", "nil"])
def test_a_plain_search_is_linear(rig, plain):
    """Comparing the pattern at each place would read 10^13 bytes."""
    script = f"""local text, wanted = ('a'):rep(6e6), ('a'):rep(3e6) .. 'b'
        return {{text:find(wanted, 1, {plain}) or 0, (text .. 'b'):find(wanted, 1, {plain})}}"""
    assert rig.run("EVAL", script, 0) == [0, 3_000_001, 6_000_001]


def test_a_plain_search_answers_as_python_does(rig):
    rng = random.Random(1)
    for _ in range(300):
        text, wanted = [bytes(rng.choices(b"ab.\0", k=rng.randrange(size))) for size in (9, 3)]
        start = rng.randrange(-10, 11)
        at = text.find(wanted, min(start - 1 if start > 0 else start, len(text)))
        found = rig.run("EVAL", "return {ARGV[1]:find(ARGV[2], ARGV[3], true)}", 0, text, wanted, start)
        assert found == ([] if at < 0 else [at + 1, at + len(wanted)]), (text, wanted, start)


@pytest.fixture
def small_memory(rig):
    rig.run("EVAL", "return 1", 0)
    lua = scripts_of(rig.node).lua
    lua.fit = lambda limit_bytes: None
    lua.state.limit_memory(4 << 20, 12 << 20)


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize("encode", ["cjson.encode", "cmsgpack.pack"])
def test_shared_tables_beyond_the_memory_are_refused(rig, small_memory, encode, shape):
    assert "not enough memory" in str(rig.run("EVAL", SHARED % (200, shape) + f"return {encode}(t)", 0))
    assert rig.run("EVAL", f"return {encode}({{1}})", 0) in (b"[1]", b"\x91\x01")


@pytest.mark.parametrize("shape", ["{t, t}", "{ok = 1, t, t}", "{set = {[t] = 1, [{t}] = 1}}"])
def test_shared_tables_beyond_a_reply_are_refused(rig, shape):
    script = f"local t = ('x'):rep(1000) for i = 1, 200 do t = {shape} end return t"
    assert "at most 64 MB" in str(rig.run("EVAL", script, 0))


@pytest.mark.parametrize("leaf", ["t.ok = 'x'", "for i = 2, #t do t[i] = nil end"])
def test_a_reply_does_not_walk_over_what_it_leaves_out(rig, leaf):
    """That would take 10^11 steps, which no limit counts."""
    script = f"""local t, list = {{}}, {{}} for i = 1, 1e6 do t[i] = 1 end {leaf}
        for i = 1, 1e5 do list[i] = t end return list"""
    assert rig.run("EVAL", script, 0) in ([b"x"] * 100_000, [[1]] * 100_000)


@pytest.mark.parametrize("call", ["math.max(", "math.min(", "string.char(", "('%d'):rep(7000):format("])
def test_one_long_text_as_thousands_of_numbers_is_refused(rig, call):
    script = "local s, t = ('0'):rep(ARGV[1]), {} for i = 1, 7000 do t[i] = s end return #tostring("
    assert rig.run("EVAL", f"{script}{call}unpack(t)))", 0, 10) in (1, 7000)
    assert "larger than the memory" in str(rig.run("EVAL", f"{script}{call}unpack(t)))", 0, 20_000))


def test_an_infinite_key_is_an_invalid_number(rig):
    assert "must not be NaN or Inf" in str(rig.run("EVAL", "return cjson.encode({[-1 / 0] = 1})", 0))


def test_shared_tables_are_written_in_full(rig):
    """Each table lies at many depths, and cmsgpack writes nil for those below the sixteenth."""
    def expected(level, depths_left):
        if depths_left == 0:
            return None
        return [level] if level < 2 else [expected(level - back, depths_left - 1) for back in (1, 2)]

    script = "local a, b = {0}, {1} for i = 2, 19 do a, b = b, {b, a} end return "
    assert json.loads(rig.run("EVAL", script + "cjson.encode(b)", 0)) == expected(19, 100)
    packed = rig.run("EVAL", script + "cmsgpack.pack(b)", 0)
    assert packed == packed_lists(expected(19, 16))


def packed_lists(value):
    if isinstance(value, list):
        return bytes([0x90 + len(value)]) + b"".join(map(packed_lists, value))
    return b"\xc0" if value is None else bytes([value])


def test_a_table_is_read_anew_by_each_call(rig):
    script = "local t = {1} local first = cjson.encode({t, t}) t[1] = 2 return {first, cjson.encode({t, t})}"
    assert rig.run("EVAL", script, 0) == [b"[[1],[1]]", b"[[2],[2]]"]


def test_a_cycle_is_found_before_it_fills_the_memory(rig, small_memory):
    script = "local t = {('x'):rep(1e5)} t[2] = {{t}} return cjson.encode({t})"
    assert "excessive nesting (1001)" in str(rig.run("EVAL", script, 0))


def test_a_large_text_is_encoded(rig):
    script = "local s = ('a\\n'):rep(5e6) return {#cjson.encode({s, s}), #cmsgpack.pack({s, s})}"
    assert rig.run("EVAL", script, 0) == [2 * 15_000_002 + 3, 2 * 10_000_005 + 1]
