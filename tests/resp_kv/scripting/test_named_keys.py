"""Which scripts keep to the keys that they are given."""

import pytest

from resp_kv import commands
from resp_kv.cli.transfer.follow.target.scripts import APPLY, SETTLE
from resp_kv.commands.scripts.named_keys import may_find_keys


@pytest.mark.parametrize(("text", "finds_keys"), [
    ("return 1", False),
    ("redis.call('TIME')", False),
    ("redis.call('SET', KEYS[1], ARGV[1] .. 'x')", False),
    ('redis.register_function("f", function(keys) server.pcall( "del", keys[i], keys[2] ) end)', False),
    ("local key = KEYS[1] local count = redis.call('INCR', key) redis.call('EXPIRE', key, count)", False),
    ("for _, key in ipairs(KEYS) do redis.call('DEL', key) end", False),
    ("redis.call('MSET', KEYS[1], value, KEYS[2], other) redis.call('SMOVE', KEYS[1], KEYS[2], 'x')", False),
    ("local keys = redis.call('SMEMBERS', KEYS[1]) redis.call('DEL', keys[1])", True),
    ("local key = KEYS[1] .. 'x' redis.call('GET', key)", True),
    ("local key = KEYS[1] or 'x' redis.call('GET', key)", True),
    ("local key = KEYS[1] key = key .. 'x' redis.call('GET', key)", True),
    ("local key = KEYS[1] local function get(key) return redis.call('GET', key) end", True),
    ("KEYS[1] = 'other' redis.call('GET', KEYS[1])", True),
    ("redis['call']('GET', 'other')", True),
    ("redis.call('KEYS', '*')", True),
    ("redis.call('PUBLISH', channel, 1)", False),
    ("redis.call('GET', KEYS[1] .. ':lock')", True),
    ("redis.call('GET', KEYS[1]) redis.call('GET', key)", True),
    ("redis.call('DEL', KEYS[1], job)", True),
    ("redis.call('SORT', KEYS[1], 'BY', 'job:*')", True),
    ("redis.call('OBJECT', 'ENCODING', key)", True),
    ("redis.call(command, KEYS[1])", True),
    ("local rcall = redis.call", True),
    ("-- uses only KEYS\r\nlocal rcall = redis.call", False),
    ("-- uses only KEYS and its lock\nlocal rcall = redis.call", True),
    (APPLY.text, False),
    (SETTLE.text, False)], ids=lambda value: str(value)[:80])
def test_only_a_text_that_shows_it_keeps_to_its_keys(text, finds_keys):
    commands.load()
    assert may_find_keys(text.encode()) == finds_keys


@pytest.mark.parametrize("piece", [
    "a", "a,", "a ", " ", "function ", "local a ", ".call('get', a", "for a, "])
def test_a_long_text_is_read_in_a_bounded_number_of_steps(piece):
    """A pattern that backtracks would not end within the time-out of a test."""
    commands.load()
    assert may_find_keys(piece.encode() * 100_000 + b" redis.call(name)")
