import pytest


def test_a_queue(rig):
    assert rig.run("RPUSH", "queue", "a", "b", "c") == 3
    assert rig.run("LPUSH", "queue", "0") == 4
    assert (rig.run("LPUSHX", "none", "x"), rig.run("RPUSHX", "none", "x")) == (0, 0)
    assert rig.run("LRANGE", "queue", 0, -1) == [b"0", b"a", b"b", b"c"]
    assert (rig.run("LPOP", "queue"), rig.run("RPOP", "queue", 2)) == (b"0", [b"c", b"b"])
    assert (rig.run("LLEN", "queue"), rig.run("RPOP", "queue"), rig.run("EXISTS", "queue")) == (1, b"a", 0)


def test_a_range_beyond_both_ends_is_empty(rig):
    least, most = -(1 << 63), (1 << 63) - 1
    rig.run("RPUSH", "l", "a", "b")
    for key in ("l", "none"):
        assert rig.run("LRANGE", key, most, least) == []
        assert rig.run("LRANGE", key, most, most) == rig.run("LRANGE", key, least, least) == []
    assert rig.run("LRANGE", "l", least, most) == [b"a", b"b"]


def test_changes_in_the_middle(rig):
    rig.run("RPUSH", "l", *"abcabc")
    assert rig.run("LINSERT", "l", "BEFORE", "c", "x") == 7
    assert rig.run("LSET", "l", -1, "z").decode() == "OK"
    assert rig.run("LREM", "l", -1, "a") == 1
    assert rig.run("LTRIM", "l", 1, -2).decode() == "OK"
    assert rig.run("LRANGE", "l", 0, -1) == [b"b", b"x", b"c", b"b"]
    assert (rig.run("LINDEX", "l", 1), rig.run("LPOS", "l", "b", "RANK", -1)) == (b"x", 3)


def test_from_one_list_to_another(rig):
    rig.run("RPUSH", "todo", "a", "b", "c")
    assert rig.run("LMOVE", "todo", "doing", "LEFT", "RIGHT") == b"a"
    assert rig.run("RPOPLPUSH", "todo", "doing") == b"c"
    assert rig.run("RPOPLPUSH", "doing", "doing") == b"a"
    assert rig.run("LRANGE", "doing", 0, -1) == [b"a", b"c"]
    assert rig.run("LMPOP", 3, "none", "todo", "doing", "LEFT", "COUNT", 9) == [b"todo", [b"b"]]
    assert rig.run("LMPOP", 1, "todo", "LEFT") is None


def test_a_long_list(rig):
    for start in range(0, 5000, 500):
        rig.run("RPUSH", "l", *range(start, start + 500))
    assert rig.run("LRANGE", "l", 2498, 2501) == [b"2498", b"2499", b"2500", b"2501"]
    assert rig.run("LPOP", "l", 4000) == [b"%d" % number for number in range(4000)]
    assert (rig.run("LLEN", "l"), rig.run("LINDEX", "l", 0)) == (1000, b"4000")


@pytest.mark.parametrize("between, length", [
    ("PING", 1004), ("DEL l", 1), ("PEXPIRE l 1", 1), ("EXPIRE l 100", 1004), ("FLUSHALL", 1),
    ("SELECT 1", 1), ("SWAPDB 0 1", 1), ("RENAME l m", 1), ("COPY m l REPLACE", 901), ("LPOP l 1003", 1)])
def test_pushes_in_a_row_notice_what_happens_to_their_list(rig, between, length):
    rig.run("RPUSH", "m", *range(900))
    rig.run("RPUSH", "l", *range(1000))
    assert [rig.run("RPUSH", "l", value) for value in "abc"] == [1001, 1002, 1003]
    rig.run(*between.split())
    rig.advance(1)
    assert rig.run("LPUSH", "l", "z") == length
    rig.run("COPY", "l", "stored")             # made from the records, not from memory
    assert (rig.run("LLEN", "stored"), rig.run("LINDEX", "stored", 0)) == (length, b"z")


@pytest.mark.parametrize("between, popped, length", [
    ("PING", b"2", 996), ("DEL l", None, 0), ("PEXPIRE l 1", None, 0), ("FLUSHALL", None, 0),
    ("SELECT 1", None, 0), ("COPY m l REPLACE", b"0", 899), ("LTRIM l 0 0", b"2", 0),
    ("LSET l 0 x", b"x", 996)])
def test_pops_in_a_row_notice_what_happens_to_their_list(rig, between, popped, length):
    rig.run("RPUSH", "m", *range(900))
    rig.run("RPUSH", "l", *range(1000))
    assert [rig.run(pop, "l") for pop in ("LPOP", "RPOP", "LPOP")] == [b"0", b"999", b"1"]
    rig.run(*between.split())
    rig.advance(1)
    assert rig.run("LPOP", "l") == popped
    rig.run("COPY", "l", "stored")
    assert (rig.run("LLEN", "stored"), rig.run("EXISTS", "l")) == (length, length > 0)


def test_pops_in_a_row_take_inserted_values_and_are_watched(rig):
    watcher = rig.new_client()
    rig.run("RPUSH", "l", *range(1000))
    rig.run("LINSERT", "l", "AFTER", 1, "x")
    assert [rig.run("LPOP", "l") for _ in range(2)] == [b"0", b"1"]
    watcher.run("WATCH", "l")
    assert rig.run("LPOP", "l") == b"x"
    rig.run("COPY", "l", "stored")
    assert rig.run("LINDEX", "stored", 0) == b"2"
    watcher.run("MULTI")
    assert watcher.run("EXEC") is None


def test_pushes_in_a_row_are_limited_and_watched(rig):
    watcher = rig.new_client()
    for values in (range(1000), "a", "b"):
        rig.run("RPUSH", "l", *values)
    watcher.run("WATCH", "l")
    assert "max-pair-bytes" in str(rig.run("RPUSH", "l", "x" * 10_000))
    assert rig.run("RPUSH", "l", "c") == 1003
    watcher.run("MULTI")
    assert watcher.run("EXEC") is None
