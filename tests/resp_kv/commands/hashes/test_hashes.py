"""What the differential test does not see: texts that we chose, limits, sizes beyond a few fields."""

import pytest

from resp_kv.commands.elements import DRAWS_MAX


def test_a_session(rig):
    assert rig.run("HSET", "session", "user", "7", "name", "Ada") == 2
    assert rig.run("HSET", "session", "user", "8", "seen", "1") == 1
    assert rig.run("HMSET", "session", "a", "1", "b", "2").decode() == "OK"
    assert rig.run("HMGET", "session", "user", "none", "name") == [b"8", None, b"Ada"]
    assert rig.run("HDEL", "session", "a", "b", "none") == 2
    assert (rig.run("HLEN", "session"), rig.run("HSTRLEN", "session", "name")) == (3, 3)
    assert (rig.run("HEXISTS", "session", "name"), rig.run("HSETNX", "session", "name", "x")) == (1, 0)
    assert rig.run("HINCRBY", "session", "seen", 4) == 5
    assert rig.run("HINCRBYFLOAT", "session", "seen", "0.1") == b"5.1"
    assert rig.run("HKEYS", "session") == [b"user", b"name", b"seen"]
    assert rig.run("HVALS", "session") == [b"8", b"Ada", b"5.1"]
    assert rig.run("HGETALL", "session") == [b"user", b"8", b"name", b"Ada", b"seen", b"5.1"]


def test_a_hash_without_fields_is_gone(rig):
    rig.run("HSET", "h", "a", "1")
    assert rig.run("HDEL", "h", "a") == 1
    assert (rig.run("EXISTS", "h"), rig.run("HGET", "h", "a"), rig.run("HGETALL", "h")) == (0, None, [])


def test_a_deadline_stays_while_fields_change(rig):
    rig.run("HSET", "h", "a", "1")
    assert rig.run("EXPIRE", "h", 100) == 1
    rig.run("HSET", "h", "b", "2")
    assert rig.run("TTL", "h") == 100
    rig.advance(100_000)
    assert rig.run("HGET", "h", "a") is None
    rig.run("HSET", "h", "c", "3")
    assert (rig.run("HLEN", "h"), rig.run("TTL", "h")) == (1, -1)


@pytest.mark.parametrize("count", [3, 3000])
def test_scans_and_draws_of_any_size(rig, count):
    rig.run("HSET", "h", *[word for number in range(count) for word in (f"f{number}", number)])
    cursor, shown = b"0", []
    while True:
        cursor, page = rig.run("HSCAN", "h", cursor, "COUNT", 100, "MATCH", "f*")
        shown += page[::2]
        if cursor == b"0":
            break
    assert len(shown) == len(set(shown)) == count
    assert len(set(rig.run("HRANDFIELD", "h", 2))) == 2
    assert len(rig.run("HRANDFIELD", "h", -7, "WITHVALUES")) == 14
    assert rig.run("HRANDFIELD", "h") in shown


def test_nobody_draws_more_than_fits_into_memory(rig):
    rig.run("HSET", "h", "a", "1")
    assert str(DRAWS_MAX) in str(rig.run("HRANDFIELD", "h", -DRAWS_MAX - 1))


def test_a_pair_over_the_limit_leaves_the_hash_as_it_was(rig):
    rig.run("HSET", "h", "a", "1")
    assert "max-pair-bytes" in str(rig.run("HSET", "h", "a", "2", "b", "x" * 20_000))
    assert rig.run("HGETALL", "h") == [b"a", b"1"]


def test_long_fields_come_in_pages(rig):
    """As soon as Redis would not keep them packed."""
    fields = {b"%80d" % number: b"1" for number in range(72)}
    rig.run("HSET", "h", *[word for pair in fields.items() for word in pair])
    found, cursor, pages = {}, b"0", 0
    while pages == 0 or cursor != b"0":
        cursor, words = rig.run("HSCAN", "h", cursor, "COUNT", 50)
        found |= dict(zip(words[::2], words[1::2], strict=True))
        pages += 1
    assert (found, pages) == (fields, 2)


@pytest.mark.parametrize(("size", "value"), [(2000, "v"), (100, "v" * 100)], ids=["tree", "few long ones"])
def test_a_cursor_survives_being_a_lua_number(rig, size, value):
    rig.run("HSET", "h", *[word for number in range(size) for word in (number, value)])
    assert rig.run("EVAL", """local at, seen = 0, 0
        repeat
          local step = redis.call('HSCAN', KEYS[1], tostring(at))
          at, seen = tonumber(step[1]), seen + #step[2] / 2
        until at == 0
        return seen""", 1, "h") == size
