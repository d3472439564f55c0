"""cjson and cmsgpack have one way to read what is plain and one for everything: both must say the same."""

import json
import random

import pytest

from resp_kv.commands.scripts.scripts import scripts_of
from resp_kv.scripting.lua import source_of

COMPARE = """
local plain, general, null = ...
local function told(libraries, call, ...)
  local found = {pcall(call, libraries, ...)}
  for i = 1, 6 do found[i] = type(found[i]) == "table" and "table" or tostring(found[i]) end
  return table.concat(found, "|")
end
local calls = {
  json = function(own, text)
    local value = own.cjson.decode(text)
    return own.cjson.encode(value), own.cjson.encode({value, {a = value}}), own.cmsgpack.pack(value)
  end,
  msgpack = function(own, text)
    local value = own.cmsgpack.unpack(text)
    return own.cmsgpack.pack(value), own.cjson.encode(value)
  end,
}
return function(name, text) return told(plain, calls[name], text), told(general, calls[name], text) end
"""


@pytest.fixture
def compare(rig):
    lua = scripts_of(rig.node).lua
    lua.run = type("Run", (), {"look": staticmethod(lambda: None)})()
    host = lua.functions()
    general = host | dict.fromkeys([b"json_decoded", b"msgpack_unpacked"], lambda *_: ())
    own, other = [lua.state.invoke(lua.state.load(source_of("libraries.lua"), b"=own"), functions)[0]
                  for functions in (host, general)]
    function, = lua.state.invoke(lua.state.load(COMPARE.encode(), b"=compare"), own, other)
    return lambda name, text: lua.state.invoke(function, name, text)


def value(rng, depth=0):
    kind = rng.randrange(9 if depth < 4 else 7)
    if kind < 2:
        return rng.choice([0, 1, -1, 127, 128, 255, 70_000, -33, -200, -40_000, 2 ** 31, 2 ** 40, -2 ** 40,
                           10 ** 17])
    if kind < 4:
        return "".join(rng.choices('aé\n"\\/\x01\x7f€😀 {', k=rng.randrange(9)))
    if kind < 7:
        return rng.choice([True, False, None, 0.5, -1.25e30, 3.14159])
    if kind == 7:
        return [value(rng, depth + 1) for _ in range(rng.randrange(4))]
    return {str(rng.randrange(9)): value(rng, depth + 1) for _ in range(rng.randrange(2))}


@pytest.mark.slow
def test_both_ways_say_the_same(compare):
    rng = random.Random(1)
    for number in range(3000):
        text = json.dumps(value(rng), ensure_ascii=number % 2 == 0, indent=rng.choice([None, 1])).encode()
        if number % 3 == 0:                  # not JSON any more, most of the time
            at = rng.randrange(len(text))
            text = text[:at] + rng.choice([b"", b",", b"]", b"x", b"\\", b"\0"]) + text[at + 1:]
        own, other = compare(b"json", text)
        assert own == other, text
        if own.startswith(b"true"):
            packed = own.split(b"|")[3]
            assert len({*compare(b"msgpack", packed)}) == 1, packed


@pytest.mark.slow
def test_no_bytes_make_them_read_beyond_the_end(compare):
    rng = random.Random(2)
    marks = [*range(256), 0x91, 0x81, 0xA1, 0xC4, 0xD9, 0xDC, 0xCB]
    for _ in range(5000):
        text = bytes(rng.choices(marks, k=rng.randrange(1, 9)))
        own, other = compare(b"msgpack", text)
        assert own == other, text
