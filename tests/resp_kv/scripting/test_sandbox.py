"""What a script cannot do: leave anything behind, look out, take all memory or all time."""

import pytest

from cluster.errors import NeedsDisk
from cluster.placement.keys import slot_of
from resp_kv.commands.scripts.libraries import Functions
from resp_kv.commands.scripts.scripts import scripts_of
from resp_kv.scripting.lua import MEMORY_BYTES_MAX

REACH = """
local seen, found = {}, {}
local function look(thing, path)
  if type(thing) == 'userdata' and thing ~= cjson.null then found[#found + 1] = path end
  if type(thing) ~= 'table' or seen[thing] then return end
  seen[thing] = true
  for name, value in pairs(thing) do
    look(name, path .. '.' .. tostring(name))
    look(value, path .. '.' .. tostring(name))
  end
  look(getmetatable(thing), path .. '^')
end
look(_G, '')
look(getmetatable(''), '""')
local ok, problem = pcall(redis.call, 'nosuch')
look(problem, 'error')
return found
"""


def test_no_object_of_the_host_is_in_reach(rig):
    assert rig.run("EVAL", REACH, 0) == []


@pytest.mark.parametrize("call", [
    "bit.band, 0/0, 1", "bit.bor, 1/0, 1", "redis.log, 0/0, 'x'", "redis.setresp, 0/0",
    "redis.sha1hex, setmetatable({}, {__tostring = function() return {} end})",
    "struct.pack, 'd', 0/0", "struct.pack, 'f', 1e300", "cjson.decode, '[1e999]'", "cmsgpack.pack, 0/0",
])
def test_no_exception_of_the_host_reaches_a_script(rig, call):
    assert rig.run("EVAL", f"return type(select(2, pcall({call}))) == 'userdata'", 0) is None


def test_what_all_scripts_share_is_not_reached_through_an_object_of_the_host(rig):
    script = "return {type(getmetatable(cjson.null)), type(getmetatable(redis.call))}"
    assert rig.run("EVAL", script, 0) == [b"nil", b"nil"]


@pytest.mark.parametrize("field", ["description = {}", "description = 1", "flags = 1", "flags = 'no-writes'"])
def test_a_function_is_registered_with_words_and_flags_alone(rig, field):
    code = f"redis.register_function{{function_name = 'f', callback = function() end, {field}}}"
    assert "argument" in str(rig.run("FUNCTION", "LOAD", f"#!lua name=mine\n{code}"))
    caught = f"#!lua name=mine\nlocal _, e = pcall(function() {code} end) error(type(e))"
    assert "userdata" not in str(rig.run("FUNCTION", "LOAD", caught))


@pytest.mark.parametrize("script", [
    "return python", "return debug", "return package", "return io", "os.exit()", "return getfenv",
    "return dofile", "return loadstring(string.dump(function() return 1 end))()", "table.x = 1",
    "string.format = nil", "KEYS.x.y = 1",
    "getmetatable('').__index.upper = nil", "rawset(redis, 'call', 1)", "setmetatable(math, {})",
])
def test_what_is_not_there_or_not_to_be_changed(rig, script):
    assert "ERR" in str(rig.run("EVAL", script, 0))
    assert rig.run("EVAL", "return {('a'):upper(), type(redis.call), string.format('%d', 1)}", 0) == [
        b"A", b"function", b"1"]


def test_more_words_than_a_function_of_lua_takes(rig):
    words = [b"%d" % number for number in range(20_000)]
    script = "return {table.concat(KEYS, ' '), table.concat(ARGV, ' ')}"
    for count in (0, 9_000, 20_000):
        assert rig.run("EVAL", script, count, *words) == [
            b" ".join(words[:count]), b" ".join(words[count:])], count


def test_memory_has_an_end(rig):
    for script in ("local t = {} while true do t = {t} end",
                   "return ('x'):rep(2 ^ 30)"):
        assert "not enough memory" in str(rig.run("EVAL", script, 0))
    assert scripts_of(rig.node).lua.bytes_used <= MEMORY_BYTES_MAX
    assert rig.run("EVAL", "return 1", 0) == 1


FILL = """
local kept, size = {}, 2 ^ 22
while size > 32 do
  local done, text = pcall(string.rep, 'x', size - #kept)
  if done then kept[#kept + 1] = text else size = size / 2 end
end
"""


def test_the_host_gives_nothing_where_there_is_no_memory(rig, monkeypatch):
    """The limits are lowered, since filling the real ones takes seconds."""
    monkeypatch.setattr("resp_kv.scripting.lua.MEMORY_BYTES_MAX", 8 << 20)
    monkeypatch.setattr("resp_kv.scripting.lua.ALL_MEMORY_BYTES_MAX", 24 << 20)
    rig.run("RPUSH", "l", *[b"x" * 1000] * 100)
    for call in ("redis.call('LRANGE', 'l', 0, -1)", "redis.sha1hex('a')", "struct.pack('d', 1)"):
        script = f"{FILL} local got = {call} return {{got, #kept}}"
        assert "not enough memory" in str(rig.run("EVAL", script, 0))
    rig.run("EVAL", f"{FILL} return 1", 0)
    assert rig.run("EVAL", "return #ARGV[1]", 0, bytes(1 << 20)) == 1 << 20


def test_what_is_too_large_for_lua_is_not_given_to_it(rig):
    scripts_of(rig.node).lua.state.given_max = 10_000
    for words in ([bytes(20_000)], [b""] * 1000):
        assert "not enough memory" in str(rig.run("EVAL", "return 1", 0, *words))
    rig.run("HSET", "h", *[b"%d" % i for i in range(1000)])
    rig.run("SADD", "s", *[b"%d" % i for i in range(1000)])
    rig.run("XADD", "x", "*", *[b"%d" % i for i in range(1000)])
    for call in ("'HGETALL', 'h'", "'SMEMBERS', 's'", "'XREAD', 'STREAMS', 'x', 0"):
        assert "not enough memory" in str(rig.run("EVAL", f"return redis.call({call})", 0))


@pytest.mark.parametrize("script", [
    "while true do end",
    "while true do pcall(function() while true do end end) end",
    "coroutine.wrap(function() while true do end end)()",
    "local c = coroutine.create(function() while true do pcall(function() while true do end end) end end) "
    "while true do coroutine.resume(c) end",
])
def test_a_script_without_end_is_killed(rig, script):
    other, heard = rig.new_client(), []

    def others_go_on():
        rig.node.traffic.paused, paused = 3, rig.node.traffic.paused
        heard.append(str(other.run("GET", "a")))
        heard.append(other.run("SCRIPT", "KILL"))
        rig.node.traffic.paused = paused

    rig.node.host.serve_while_busy = others_go_on
    rig.run("CONFIG", "SET", "busy-reply-threshold", 1)
    assert "Script killed by user with SCRIPT KILL" in str(rig.run("EVAL", script, 0))
    assert heard[0].startswith("BUSY Redis is busy running a script.") and heard[1] == b"OK"
    assert str(rig.run("SCRIPT", "KILL")).startswith("NOTBUSY")


def test_one_that_has_written_is_not_killed(rig):
    other, heard = rig.new_client(), []

    def kill_after_the_write():
        if rig.node.scripts.running.wrote:
            heard.append(str(other.run("SCRIPT", "KILL")))

    rig.node.host.serve_while_busy = kill_after_the_write
    rig.run("CONFIG", "SET", "busy-reply-threshold", 1)
    assert rig.run("EVAL", "redis.call('set', 'a', 1) for i = 1, 3e7 do end return 'done'", 0) == b"done"
    assert heard and set(heard) == {heard[0]} and heard[0].startswith("UNKILLABLE")


def test_pcall_does_not_hide_that_a_read_has_to_wait(rig, monkeypatch):
    """The run is thrown away, whatever the script makes of it."""
    rounds = []

    def strlen(client, args):
        rounds.append(args)
        if len(rounds) < 3:
            raise NeedsDisk
        return b"value"

    scripts = scripts_of(rig.node)
    monkeypatch.setattr(rig.node.commands[b"strlen"], "handler", strlen)
    script = scripts.load(b"for i = 1, 3 do pcall(redis.call, 'strlen', 'a') end "
                          b"return redis.pcall('strlen', 'a')")
    for _ in range(2):
        with pytest.raises(NeedsDisk):
            scripts.evaluate(rig.client.connection, script, [], [], False, None)
    assert len(rounds) == 2
    assert scripts.evaluate(rig.client.connection, script, [], [], False, None) == b"$5\r\nvalue\r\n"


def test_only_keys_of_the_slots_that_it_is_given(rig):
    scripts = scripts_of(rig.node)
    script = scripts.load(b"return {redis.pcall('get', KEYS[1]), redis.pcall('get', 'b').err}")
    reply = scripts.evaluate(rig.client.connection, script, [b"a"], [], False, {slot_of(b"a")})
    assert reply.startswith(b"*2\r\n$-1\r\n$") and b"outside the slot of its KEYS" in reply


def test_the_script_that_was_not_used_for_long_goes_first(rig, monkeypatch):
    monkeypatch.setattr("resp_kv.commands.scripts.cache.SCRIPTS_MAX", 2)
    first, second = [rig.run("SCRIPT", "LOAD", f"return {number}") for number in (1, 2)]
    assert rig.run("EVALSHA", first, 0) == 1
    rig.run("SCRIPT", "LOAD", "return 3")
    assert rig.run("SCRIPT", "EXISTS", first, second) == [1, 0]


def test_functions_are_there_after_a_restart(rig):
    saved = []
    rig.node.host.save_functions = lambda libraries: saved.append(dict(libraries))
    rig.run("FUNCTION", "LOAD", "#!lua name=mine\nredis.register_function('f', function() return 5 end)")
    rig.node.host.saved_functions = lambda: saved[-1]
    scripts = scripts_of(rig.node)
    scripts.functions, scripts.shelf.kept = Functions(scripts, scripts.shelf), None
    assert rig.run("FCALL", "f", 0) == 5


@pytest.mark.slow
def test_a_library_without_end_is_not_loaded(rig):
    assert "FUNCTION LOAD timeout" in str(rig.run("FUNCTION", "LOAD", "#!lua name=a\nwhile true do end"))
    assert rig.run("FUNCTION", "LIST") == []


def test_a_command_of_many_words_takes_no_longer_for_each(rig):
    script = "local t = {} for i = 1, 7900 do t[i] = i end return redis.call('SADD', KEYS[1], unpack(t))"
    assert rig.run("EVAL", script, 1, "s") == 7900


def test_replies_in_resp3(rig):
    rig.run("HSET", "h", "a", "1")
    rig.run("SADD", "s", "b")
    rig.run("ZADD", "z", 1.5, "c")
    script = """redis.setresp(3)
        local flags = 0
        for flag in pairs(redis.call('command', 'info', 'get')[1][3].set) do flags = flags + #flag.ok end
        local score = tostring(redis.call('zscore', 'z', 'c').double)
        return {redis.call('hgetall', 'h').map.a, redis.call('smembers', 's').set.b, score, flags > 4,
                redis.call('get', 'none') == nil}"""
    assert rig.run("EVAL", script, 0) == [b"1", 1, b"1.5", 1, 1]


def test_server_is_valkeys_name_for_redis(rig):
    assert rig.run("EVAL", "return server.call('INCRBY', KEYS[1], 2)", 1, "counter") == 2
    library = "#!lua name=v\nserver.register_function('f', function(k) return server.pcall('GET', k[1]) end)"
    assert rig.run("FUNCTION", "LOAD", library) == b"v" and rig.run("FCALL", "f", 1, "counter") == b"2"
    assert "readonly table" in str(rig.run("EVAL", "server.call = nil", 0))
