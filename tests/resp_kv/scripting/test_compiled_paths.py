"""The compiled parts of a script's run agree with the general ones, and leave nothing to the next script."""

from types import SimpleNamespace

import pytest

from resp_kv.commands.keys.scanning import POSITIONS, SHARE_TAGS
from resp_kv.commands.scripts.run import Run
from resp_kv.commands.scripts.scripts import scripts_of
from resp_kv.routing.execute.context import CommandContext

VALUES = ["1", "-0", "-0.5", "-3.9", "2^53", "2^63", "-2^63", "2^63 - 1024", "0/0", "1/0", "''", "'a\\r\\n'",
          "true", "false", "nil", "{}", "{1, {2, {'a', false}}, true}", "{1, nil, 3}", "{[2] = 1}",
          "{[2] = 'b', [1] = 'a'}", "{1, ok = 'fine'}", "{{ok = 'fine'}}", "type", "cjson.null", "math"]


@pytest.mark.parametrize("client_resp", [2, 3])
@pytest.mark.parametrize("script_resp", [2, 3])
def test_a_value_has_the_same_reply_inside_an_array(rig, client_resp, script_resp):
    rig.send("HELLO", client_resp)
    for value in VALUES:
        plain, general = [rig.send("EVAL", f"redis.setresp({script_resp}) return {form}", 0) for form in (
            value, f"setmetatable({{{value}}}, {{}})")]
        assert general == (b"*0\r\n" if value == "nil" else b"*1\r\n" + plain), value


def test_a_table_that_contains_itself_is_an_error(rig):
    assert "stack limit" in str(rig.run("EVAL", "local t = {} t[1] = t return t", 0))
    assert rig.run("EVAL", "return {#KEYS, #ARGV}", 1, "a") == [1, 0]


@pytest.mark.parametrize("number", [0.0, -0.0, 1.0, -1.0, 0.5, 1.5, 2.0 ** 53, 1e17 - 16, 5e18, -5e18, 1e300])
def test_numbers_as_words_of_commands(rig, number):
    script = "return redis.call('echo', tonumber(ARGV[1]))"
    assert rig.run("EVAL", script, 0, repr(number)) == b"%.17g" % number


@pytest.mark.parametrize("number", [10 ** 17, -10 ** 17, 17 * 10 ** 17, 2 ** 62])
def test_a_large_whole_number_is_an_integer_for_commands(rig, number):
    """As in Redis 7.4. Times in nanoseconds are such numbers."""
    script = "redis.call('incrby', 'n', tonumber(ARGV[1])) return redis.call('get', 'n')"
    assert rig.run("EVAL", script, 0, number) == b"%d" % number


def test_every_cursor_of_a_scan_survives_being_a_lua_number(rig):
    greatest = b"%d" % ((SHARE_TAGS[-1] + 1) * POSITIONS - 1)
    assert rig.run("EVAL", "return tostring(tonumber(ARGV[1]))", 0, greatest) == greatest


def test_a_command_may_have_many_words(rig):
    script = """local words = {}
        for i = 1, 200 do words[i] = i end
        redis.call('mset', unpack(words))
        return redis.call('mget', unpack(words))"""
    assert rig.run("EVAL", script, 0) == [b"%d" % (i + 1) if i % 2 else None for i in range(1, 201)]


class RepeatedContext(CommandContext):
    instant = None


def test_a_run_with_the_same_seed_draws_the_same(rig):
    rig.run("SADD", "s", *range(1000))
    scripts, connection = scripts_of(rig.node), rig.client.connection
    function = scripts.lua.compile(
        b"return {math['ran' .. 'dom'](1e9), redis.call('srandmember', 's', 5)}", b"@user_script")

    rig.node.traffic.replicated = True

    def reply(seed):
        home = RepeatedContext(rig.node, None, 0, 2)
        home.keyspace, home.instant = connection.keyspace, SimpleNamespace(seed=lambda: seed, recorder=None)
        return scripts.execute(Run(home), connection, function, [], [])

    assert reply(1) == reply(1) != reply(2)


def test_a_seed_of_a_script_holds_for_that_script_alone(rig):
    seeded = "math.randomseed(7) return math.random(1e9)"
    assert rig.run("EVAL", seeded, 0) == rig.run("EVAL", seeded, 0)
    after = [[rig.run("EVAL", text, 0) for text in (seeded, "return math.random(1e9)")][1] for _ in range(3)]
    assert len(set(after)) > 1
