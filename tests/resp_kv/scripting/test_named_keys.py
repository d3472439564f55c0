"""Which scripts keep to the keys that they are given."""

import pytest

from resp_kv import commands
from resp_kv.commands.scripts.named_keys import may_find_keys


@pytest.mark.parametrize(("text", "finds_keys"), [
    ("return 1", False),
    ("redis.call('TIME')", False),
    ("redis.call('SET', KEYS[1], ARGV[1] .. 'x')", False),
    ('server.pcall( "del", keys[i], keys[2] )', False),
    ("redis.call('PUBLISH', channel, 1)", False),
    ("redis.call('GET', KEYS[1] .. ':lock')", True),
    ("redis.call('GET', KEYS[1]) redis.call('GET', key)", True),
    ("redis.call('DEL', KEYS[1], job)", True),
    ("redis.call('SORT', KEYS[1], 'BY', 'job:*')", True),
    ("redis.call('OBJECT', 'ENCODING', key)", True),
    ("redis.call(command, KEYS[1])", True),
    ("local rcall = redis.call", True)])
def test_only_a_text_that_shows_it_keeps_to_its_keys(text, finds_keys):
    commands.load()
    assert may_find_keys(text.encode()) == finds_keys
