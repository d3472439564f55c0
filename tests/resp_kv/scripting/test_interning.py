"""Long strings that Lua's own hash cannot tell apart: linear work, and still one copy of each."""

import pytest

from resp_kv.commands.scripts.eval import scripts_of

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
