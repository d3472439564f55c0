"""Long strings that Lua's own hash cannot tell apart: linear work, and still one copy of each."""

import pytest

from resp_kv.commands.scripts.scripts import scripts_of
from resp_kv.scripting.state import LuaFailed, State

HEAD, TAIL = '{"id":"', '","body":"' + "x" * 1000 + '"}'
VALUE = f"local function value(i) return '{HEAD}' .. string.format('%05d', i) .. '{TAIL}' end "


def values(count):
    return [f"{HEAD}{number:05}{TAIL}" for number in range(1, count + 1)]


@pytest.mark.parametrize("script", [
    "return #redis.call('lrange', 'l', 0, -1)",
    "redis.setresp(3) return #redis.call('lrange', 'l', 0, -1)",
    "local t = {} for i = 1, #ARGV do t[i] = redis.call('lindex', 'l', i - 1) end return #t",
    "return #ARGV",
])
def test_the_work_for_each_string_does_not_grow_with_their_number(rig, script):
    count = 3000
    rig.run("RPUSH", "l", *values(count))
    arguments = values(count) if script == "return #ARGV" else [""] * count
    assert rig.run("EVAL", script, 0, *arguments) == count
    # The lower bound shows that they do share a chain. Searching it would visit count / 2 for each.
    assert 10 * count < scripts_of(rig.node).lua.state.interner.visits < 25 * count


@pytest.mark.parametrize("seed", range(2))
def test_equal_strings_stay_equal_whoever_made_them(rig, seed):
    """Beside garbage collection, and a string table that grows and shrinks."""
    rig.run("RPUSH", "l", *values(300))
    script = VALUE + """
        math.randomseed(tonumber(ARGV[1]))
        local kept, others = {}, {}
        for step = 1, 4000 do
          local i, choice = math.random(300), math.random(1000)
          local text = choice % 3 == 0 and value(i) or redis.call('lindex', 'l', i - 1)
          if kept[i] and kept[i] ~= text or choice % 7 == 0 and text ~= value(i) then return step end
          kept[i] = choice % 2 == 0 and text or nil
          if choice <= 3 then for n = 1, 5000 do others[n] = step .. ':' .. n end end
          if choice >= 995 then others = {} for n = 1, 500 do collectgarbage() end end
        end
        return 'equal'"""
    for _ in range(2):
        assert rig.run("EVAL", script, 0, seed) == b"equal"


def test_strings_that_are_not_kept_are_collected(rig):
    rig.run("RPUSH", "l", *values(3000))
    rig.run("EVAL", "for i = 0, 2999 do redis.call('lindex', 'l', i) end", 0)
    assert scripts_of(rig.node).lua.bytes_used < 1_500_000


@pytest.mark.parametrize("expression, strings", [
    ("cjson.encode({i, pad})", 1),
    ("cjson.decode(cjson.encode(table.concat({i, pad})))", 3),
    ("cjson.decode(cjson.encode(table.concat({i, '\\n', pad})))", 3),
    ("cjson.encode({[0] = table.concat({i, pad})})", 2),
    ("cmsgpack.pack(i, pad)", 1),
    ("cmsgpack.unpack(cmsgpack.pack(table.concat({i, pad})))", 3),
    ("struct.unpack('s', struct.pack('s', table.concat({i, pad})))", 5),
    ("string.format('%d %s', i, pad)", 1),
    ("table.concat({i, pad}):rep(2)", 2),
    ("table.concat({i, pad}, ':')", 1),
    ("table.concat({i, pad}):sub(2)", 2),
    ("table.concat({i, pad}):gsub('^1', 'one')", 4),
])
def test_strings_that_libraries_build_do_not_search_their_chain(rig, expression, strings):
    """Each of the similar `strings` that an expression makes costs about 64 visits in the Interner."""
    count = 5000
    script = f"local pad, t = ('x'):rep(1000), {{}} for i = 10001, {10000 + count} do t[i] = {expression} end"
    assert rig.run("EVAL", script, 0) is None
    visits = scripts_of(rig.node).lua.state.interner.visits
    assert 54 * strings * count < visits < 75 * (strings + 1) * count


def test_a_reply_makes_no_strings_in_lua(rig):
    count = 1000
    reply = rig.run("EVAL", "return setmetatable(ARGV, {})", 0, *values(count))
    assert reply == [value.encode() for value in values(count)]
    assert scripts_of(rig.node).lua.state.interner.visits < 20 * count


def test_built_strings_equal_those_of_the_operator(rig):
    script = VALUE + f"""
        local kept = {{}}
        for i = 1, 600 do
          local built = string.format('%s%05d%s', '{HEAD}', i % 200, '{TAIL}')
          if built ~= value(i % 200) or cjson.decode(cjson.encode(built)) ~= built then return i end
          kept[i % 150] = built
        end
        return 'equal'"""
    assert rig.run("EVAL", script, 0) == b"equal"


def test_the_interner_respects_the_limit_on_memory():
    state = State(1 << 20, 1 << 20, b"full")
    fill = b"local pad, t = ('x'):rep(1000), {} for i = 10001, 20000 do t[i] = table.concat({i, pad}) end"
    with pytest.raises(LuaFailed) as failure:
        state.invoke(state.load(fill, b"=fill"))
    assert failure.value.args == (None,)
    assert state.bytes_used <= 1 << 20
