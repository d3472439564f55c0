"""Redis's security fixes to scripting (docs/internals/threat-model.md): each gets a clean result.

The node runs with Python's checked allocator, which Lua's memory comes from. It ends the process after a
write beyond a block, and overwrites what is freed.
"""

import os

import pytest

from resp_kv.scripting.lua import ALL_MEMORY_BYTES_MAX
from tests.e2e.server import Node, eventually

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def checked_node(tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("node"), "--busy-reply-threshold", "10")
    yield node
    node.__exit__()


@pytest.fixture
def link(checked_node):
    if checked_node.process is None or checked_node.process.poll() is not None:
        checked_node.start(env=os.environ | {"PYTHONMALLOC": "debug"})
    link = checked_node.link()
    link.ask(b"CONFIG", b"SET", b"busy-reply-threshold", b"600000")
    yield link
    assert link.ask(b"PING") == b"+PONG\r\n"
    checked_node.hang_up()


def run(link, script):
    return link.ask(b"EVAL", script.encode(), b"0").decode(errors="replace")


def test_cve_2025_49844_nothing_is_collected_while_source_is_compiled(link):
    assert run(link, """
        local names, weak = {}, setmetatable({}, {__mode = 'v'})
        for i = 1, 30000 do names[i] = 'name' .. i end
        local source = 'return {' .. table.concat(names, ',') .. '} !'
        names = nil
        for round = 1, 5 do
          while not collectgarbage() do end
          weak[1] = {}
          local _, problem = loadstring(source, '=chunk' .. round)
          if not weak[1] then return 'collected' end
          if problem:sub(1, 6) ~= 'chunk' .. round then return problem end
        end
        for i = 1, 1e6 do
          if not weak[1] then return 'paused and resumed' end
          local garbage = {i}
        end""") == "$18\r\npaused and resumed\r\n"


@pytest.mark.parametrize(("arguments", "expected"), [
    *[(f"{{1}}, {first}, {last}", "too many results to unpack") for first, last in (
        (0, 2**31 - 1), (-2, 2**31 - 1), (-2**31, -2), (-2**31, 2**31 - 1), ("'-1'", "'2147483647'"),
        (1, 8001))],
    ("{1}, 2^31 - 1, -2^31", "*0\r\n"), ("{1}, -2^31, -2^31", "*0\r\n"),
    ("{[2^31 - 1] = 7}, 2^31 - 1, 2^31 - 1", "*1\r\n:7\r\n"), ("{1, 2, 3}, 2", "*2\r\n:2\r\n:3\r\n"),
    ("7", "bad argument #1 to 'unpack'")])
def test_cve_2025_46817_the_range_of_unpack(link, arguments, expected):
    assert expected in run(link, f"return {{unpack({arguments})}}")


def test_cve_2014_5461_a_vararg_function_with_many_missing_arguments(link):
    assert run(link, """
        local names, total = {}, 0
        for i = 1, 190 do
          names[i] = 'p' .. i
          local head = 'return function(' .. table.concat(names, ',')
          local wide = loadstring(head .. ', ...) return select("#", ...) end')()
          total = total + coroutine.wrap(function() return wide() + wide(unpack(names, 1, i + 1)) end)()
        end
        while not collectgarbage() do end
        while not collectgarbage() do end
        return total""") == ":190\r\n"


def test_cve_2025_46819_no_source_is_long_enough_to_overflow_the_lexer(link):
    assert ALL_MEMORY_BYTES_MAX < 2**30
    assert "not enough memory" in run(link, "return loadstring('return [' .. ('='):rep(2^30))")
    long_brackets = "local s = ('='):rep(1e5) return loadstring('return [' .. s .. '[x]' .. s .. ']')()"
    assert run(link, long_brackets) == "$1\r\nx\r\n"


@pytest.mark.parametrize("setting", [
    "encode_number_precision(mine)", "encode_max_depth(mine)", "decode_max_depth(mine)",
    "encode_invalid_numbers(mine)", "decode_invalid_numbers(mine)", "encode_sparse_array(mine)",
    "encode_sparse_array(nil, mine)", "encode_sparse_array(nil, nil, mine)", "encode_number_precision('s%')"])
def test_cve_2025_46818_a_setting_of_cjson_holds_no_object_of_a_script(link, setting):
    assert "bad argument" in run(link, f"""
        local function code() return redis.call('SET', 'ran', 1) end
        local mine = setmetatable({{}}, {{__concat = code, __mul = code}})
        cjson.{setting}""")
    assert run(link, "return cjson.encode({0.5, [3] = cjson.decode('1')})") == "$12\r\n[0.5,null,1]\r\n"
    assert link.ask(b"EXISTS", b"ran") == b":0\r\n"


@pytest.mark.parametrize("script", [
    "redis.call = nil", "rawset(_G, 'x', 1)", "setmetatable(_G, {})", "getmetatable('').__index = {}",
    "getmetatable('').__index.rep = nil", "table.insert(_G, 1)", "table.insert(cjson, 1, function() end)",
    "table.insert(getmetatable(''), 1)"])
def test_cve_2022_24735_what_scripts_share_is_read_only(link, script):
    assert "readonly table" in run(link, script)


@pytest.mark.parametrize("name", [
    "getfenv", "setfenv", "newproxy", "debug", "package", "require", "module", "dofile", "loadfile", "io"])
def test_cve_2024_46981_and_2022_0543_no_finalizers_environments_or_loaders(link, name):
    assert "nonexistent global" in run(link, f"return {name}")


@pytest.mark.parametrize("name", ["execute", "exit", "getenv", "remove", "rename", "setlocale", "tmpname"])
def test_os_has_only_its_clock(link, name):
    assert run(link, f"return {{type(os.clock), type(os.{name})}}").split()[2::2] == ["function", "nil"]


@pytest.mark.parametrize(("script", "expected"), [pytest.param(*case[1:], id=case[0]) for case in [
    ("CVE-2025-46818", "setmetatable(1, {})", "table expected"),
    ("CVE-2025-46818", "return type(getmetatable(cjson.null) or getmetatable(nil))", "nil"),
    ("CVE-2024-31449", "return bit.tohex(65535, -2^31)", "0000FFFF"),
    ("CVE-2022-24834", "local s = ('x'):rep(2^20) local t = {} for i = 1, 400 do t[i] = s end "
                       "return cjson.encode(t)", "not enough memory"),
    ("CVE-2022-24834", "local s = ('x'):rep(2^20) local t = {} for i = 1, 400 do t[i] = s end "
                       "return cmsgpack.pack(t)", "not enough memory"),
    ("CVE-2022-24834", r"return cmsgpack.unpack('\219\255\255\255\255Z')", "Missing bytes"),
    ("CVE-2022-24834", r"return cmsgpack.unpack('\221\255\255\255\255\1')", "Missing bytes"),
    ("CVE-2022-24736", "return 1 end function other() return 2", "Error compiling script"),
    ("CVE-2021-32626", "local t = {} t[1] = t return t", "reached lua stack limit"),
    ("CVE-2021-32626", "local t = {} t.map = {[t] = t} return t", "reached lua stack limit"),
    ("CVE-2021-32626", "local t = {} for i = 1, 7990 do t[i] = 'k' end return #redis.call('MGET', unpack(t))",
     ":7990"),
    ("CVE-2021-32626", "return cjson.decode(('['):rep(1e5))", "too many nested"),
    ("CVE-2018-11218", "local t = {} for i = 1, 7000 do t[i] = i % 9 end return #cmsgpack.pack(unpack(t))",
     ":7000"),
    ("CVE-2018-11218", r"return cmsgpack.unpack(('\1'):rep(9000))", "too many results"),
    ("CVE-2018-11218", r"return cmsgpack.unpack(('\145'):rep(1e5))", "stack overflow"),
    ("CVE-2018-11218", r"return cmsgpack.unpack_one('\1\2', -2)", "Invalid request to unpack"),
    ("CVE-2018-11218", r"return cmsgpack.unpack_one('\1\2', 3)", "greater than input length"),
    ("CVE-2018-11219", "return struct.unpack('b', 'abc', -1)", "offset must be 1 or greater"),
    ("CVE-2018-11219", "return struct.unpack('b', 'abc', 2^63)", "too short"),
    ("CVE-2018-11219", r"return struct.unpack('bc0', '\255abc')", "too short"),
    ("CVE-2015-8080", "return struct.pack('>I2147483648', 10)", "integral size"),
    ("CVE-2015-8080", "return struct.unpack('c4294967297', 'a')", "too short"),
    ("CVE-2015-4335", "return select(2, loadstring(string.dump(function() end)))", "bytecode is not allowed"),
    ("CVE-2015-4335", "local parts = {string.dump(function() end)} "
                      "return select(2, load(function() return table.remove(parts) end))", "bytecode is not"),
    ("CVE-2015-4335", "\x1bLuaQ", "bytecode is not allowed"),
    ("metamethods", "error({err = setmetatable({}, {__tostring = function() error('x') end})})",
     "unknown error"),
    ("metamethods", "return {verbatim_string = setmetatable({}, {__index = error})}", "*0"),
    ("patterns", "return string.find('', ('a*'):rep(5e5))", "pattern too complex"),
    ("patterns", "return string.gsub(7, ('a-'):rep(5e5), '')", "pattern too complex"),
    ("patterns", "return string.match(('1'):rep(14) + 0, ('1?'):rep(600) .. '$')", "11111111111111"),
    ("insert", "table.insert({}, -2^31, 1)", "position out of bounds"),
    ("remove", "local items = {} for i = 0, 29 do items[i + 1] = '[' .. 2^i .. '] = 1' end "
               "table.remove(loadstring('return {' .. table.concat(items, ',') .. '}')(), 1)",
     "position out of bounds"),
]])
def test_extreme_arguments(link, script, expected):
    assert expected in run(link, script)


@pytest.mark.parametrize("script", [
    "return redis.error_reply(text)", "return redis.status_reply(text)", "error(text)", "error({err = text})",
    "return {big_number = text}", "return redis.call(text)", "return redis.pcall('SET', 'k', 'v', text)",
    "return loadstring('error(1)', '@user_' .. text)()", "return _G[text]"])
def test_cve_2025_67733_a_line_break_makes_no_second_reply(link, script):
    link.ask(b"HELLO", b"3")
    assert run(link, rf"local text = 'A b\r\n+INJECTED\n+AGAIN' {script}").count("\n") == 1


def test_cve_2021_32672_there_is_no_debugger(link):
    assert link.ask(b"SCRIPT", b"DEBUG", b"YES").startswith(b"-")


@pytest.mark.parametrize("body", [
    b"while true do end", b"xpcall(function() while true do end end, function() while true do end end)"])
def test_cve_2026_23631_a_running_function_can_be_killed_but_not_freed(checked_node, link, body):
    link.ask(b"FUNCTION", b"LOAD", b"REPLACE",
             b"#!lua name=spin\nredis.register_function('spin', function() %b end)" % body)
    link.ask(b"CONFIG", b"SET", b"busy-reply-threshold", b"10")
    other = checked_node.link()
    link.socket.sendall(b"FCALL spin 0\r\n")
    eventually(lambda: other.ask(b"PING").startswith(b"-BUSY"))
    for words in b"FUNCTION FLUSH", b"FUNCTION DELETE spin", b"SCRIPT FLUSH":
        assert other.ask(*words.split()).startswith(b"-BUSY")
    assert other.ask(b"FUNCTION", b"KILL") == b"+OK\r\n" and b"killed" in link.reply()
