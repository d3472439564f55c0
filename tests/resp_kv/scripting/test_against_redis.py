"""Scripts against a real Redis: what they see, what they answer, and how they fail, byte by byte.

They stand in scripts.txt, one a line; where a line begins with #! a bar ends the first one of its script.
"""

import re
import shutil
from pathlib import Path
from struct import pack

import pytest

from resp_kv.rdb.crc_lzf import crc64
from tests.e2e.two_servers import Link, redis_server

pytestmark = pytest.mark.skipif(
    shutil.which("redis-server") is None, reason="redis-server is not installed")

SCRIPTS = Path(__file__).with_name("scripts.txt").read_text().splitlines()

COMMANDS = [
    "EVAL 'return #ARGV' 5 a b", "EVAL 'return #ARGV' -1 a b", "EVAL 'return #ARGV' x", "EVAL 'return 1'",
    "EVALSHA abc 0", "SCRIPT LOAD 'return 1'", "EVALSHA E0E1F9FABFC9D4800C877A703B823AC0578FF8DB 0",
    "SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db abc", "SCRIPT FLUSH", "SCRIPT FLUSH NOW",
    "EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0", "SCRIPT LOAD 'return +'", "SCRIPT KILL",
    "EVAL_RO 'return redis.call(\"get\",\"a\")' 0", "EVALSHA_RO abc 0",
    "EVAL_RO 'redis.call(\"set\",\"a\",1) return 1' 0",
    "SCRIPT NOSUCH", "SCRIPT DEBUG NO", "MULTI", "EVAL 'return redis.call(\"incr\",\"n\")' 0", "EXEC",
]

LIBRARY = (b"#!lua name=%b\n"
           b"local n = 0\n"
           b"redis.register_function('%b', function(keys, args) n = n + 1 return {n, keys, args} end)")
READING = (b"#!lua name=reading\n"
           b"redis.register_function{function_name='r', flags={'no-writes'}, description='d', "
           b"callback=function(keys) return redis.call('get', keys[1]) end}")
BROKEN = [
    b"return 1", b"#!lua name=a", b"#!lua\nreturn 1", b"#!lua name=a\nreturn 1", b"#!lua name=a-b\nreturn 1",
    b"#!js name=a\nreturn 1", b"#!\nreturn 1", b"#! name=a\nreturn 1",
    b"#!lua name=a foo=b\nreturn 1", b"#!lua name=a\nreturn +", b"#!lua name=a\nfoo()",
    b"#!lua name=a\nredis.register_function('f-g', function() end)",
    b"#!lua name=a\nredis.register_function('k', 1)",
    b"#!lua name=a\nredis.register_function('k')",
    *[b"#!lua name=a\nredis.register_function" + rest for rest in (
        b"()", b"('k', function() end, 1)", b"(nil, function() end)", b"{callback=function() end}",
        b"{function_name='k'}", b"{function_name='k', callback=1}", b"{function_name={}}")],
    b"#!lua name=a\nredis.register_function{function_name='k', callback=function() end, flags={'x'}}",
    b"#!lua name=a\nredis.register_function{function_name='k', callback=function() end, x=1}",
    b"#!lua name=a\nfor i = 1, 2 do redis.register_function('k', function() end) end",
    LIBRARY % (b"other", b"f"),
]


@pytest.fixture(scope="module")
def port(tmp_path_factory):
    with redis_server(tmp_path_factory.mktemp("redis")) as port:
        yield port


@pytest.fixture(params=[2, 3], ids=["resp2", "resp3"])
def both(request, port, rig):
    """`ask(words)` of both servers."""
    link = Link(port)
    link.ask(b"FLUSHALL")
    link.ask(b"SCRIPT", b"FLUSH")
    link.ask(b"FUNCTION", b"FLUSH")
    for ask in (link.ask, rig.send):
        ask(b"HELLO", b"%d" % request.param)
        ask(b"SET", b"a", b"x")
    yield link.ask, rig.send
    link.close()


def same(both, *words):
    real, ours = [comparable(ask(*words)) for ask in both]
    return None if real == ours else f"{words[1]}\n   redis {real}\n   ours  {ours}"


def comparable(reply):
    """A call at the very end of a script has no place in it here (libraries.lua, `fail`); tables have
    addresses."""
    reply = re.sub(rb"( script: \w+)(, on @user_script:\d+\.)?", rb"\1", re.sub(rb"0x\w+", b"0x", reply))
    return re.sub(rb"^-ERR user_script:\d+: ", b"-ERR ", reply)


def test_scripts(both):
    apart = [same(both, b"EVAL", script.encode(), b"1", b"key", b"first", b"second") for script in [
        line.replace("|", "\n") if line.startswith("#!") else line for line in SCRIPTS]]
    assert "\n".join(filter(None, apart)) == ""


def test_commands(both):
    apart = [same(both, *[word.strip("'").encode() for word in re.findall(r"'[^']*'|\S+", line)])
             for line in COMMANDS]
    assert "\n".join(filter(None, apart)) == ""


def test_functions(both):
    commands = [
        [b"LOAD", LIBRARY % (b"mine", b"f")], [b"LOAD", LIBRARY % (b"mine", b"f")],
        *[[b"LOAD", code] for code in BROKEN],
        [b"LOAD", READING], [b"LIST", b"LIBRARYNAME", b"r*"], [b"LIST", b"WITHCODE", b"LIBRARYNAME", b"m*"],
        [b"LIST", b"foo"], [b"STATS"], [b"LOAD", b"REPLACE", LIBRARY % (b"mine", b"g")],
        [b"LOAD", b"X", b"x"],
        [b"DELETE", b"nosuch"], [b"KILL"], [b"DELETE", b"reading"], [b"FLUSH", b"NOW"], [b"FLUSH"], [b"LIST"],
    ]
    calls = [line.split() for line in (
        b"FCALL f 1 a b", b"FCALL F 1 a b", b"FCALL_RO f 1 a b", b"FCALL_RO r 1 a", b"FCALL nosuch 0",
        b"FCALL f x",
        b"FCALL f 3 a", b"FCALL f -1")]
    apart = []
    for words in commands:
        apart.append(same(both, b"FUNCTION", *words))
        if words[0] == b"LOAD" and words[-1] not in BROKEN:
            apart += [same(both, *call) for call in calls]
    assert "\n".join(filter(None, apart)) == ""


def for_redis_7_0(payload):
    """It reads version 10, and nothing has changed in 11."""
    text = payload[:-10] + pack("<H", 10)
    return text + pack("<Q", crc64(text))


def test_libraries_go_both_ways(both):
    real, ours = both
    for source, target in ((real, ours), (ours, real)):
        source(b"FUNCTION", b"FLUSH")
        source(b"FUNCTION", b"LOAD", READING + b"-- " + b"x" * 1000)
        [payload] = Link.split(b"*1\r\n" + source(b"FUNCTION", b"DUMP"))
        payload = for_redis_7_0(payload[payload.index(b"\n") + 1:-2])
        target(b"FUNCTION", b"FLUSH")
        assert target(b"FUNCTION", b"RESTORE", payload) == b"+OK\r\n"
        assert target(b"FCALL", b"r", b"1", b"a") == b"$1\r\nx\r\n"
        for words in ([payload], [payload, b"REPLACE"], [payload, b"FLUSH"], [payload, b"X"], [b"x"],
                      [payload[:-1] + b"x"]):
            assert same(both, b"FUNCTION", b"RESTORE", *words) is None
