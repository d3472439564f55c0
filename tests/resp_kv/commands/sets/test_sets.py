import tracemalloc
from collections import Counter

import pytest


def test_several_sets_as_one(rig):
    rig.run("SADD", "a", *"1234")
    rig.run("SADD", "b", *"345")
    assert sorted(rig.run("SINTER", "a", "b")) == [b"3", b"4"]
    assert sorted(rig.run("SUNION", "a", "b")) == [b"1", b"2", b"3", b"4", b"5"]
    assert sorted(rig.run("SDIFF", "a", "b", "none")) == [b"1", b"2"]
    assert rig.run("SINTERCARD", 2, "a", "b", "LIMIT", 1) == 1
    assert (rig.run("SINTERSTORE", "c", "a", "b"), rig.run("SUNIONSTORE", "a", "a", "b")) == (2, 5)
    assert (rig.run("SDIFFSTORE", "c", "b", "a"), rig.run("EXISTS", "c")) == (0, 0)


def test_a_result_replaces_what_was_there_with_its_deadline(rig):
    rig.run("SADD", "a", "1")
    rig.run("SET", "string", "x", "EX", 100)
    assert rig.run("SUNIONSTORE", "string", "a") == 1
    assert (rig.run("SMEMBERS", "string"), rig.run("TTL", "string")) == ([b"1"], -1)


def test_lots_are_fair(rig):
    """Each of 300 members is drawn about as often: of 30,000 draws 100, give or take 6 deviations."""
    rig.run("SADD", "s", *range(300))
    drawn = Counter(rig.run("SRANDMEMBER", "s", -30_000))
    assert len(drawn) == 300 and min(drawn.values()) > 40 and max(drawn.values()) < 160


def test_popping_takes_each_member_once(rig):
    rig.run("SADD", "s", *range(500))
    popped = [rig.run("SPOP", "s") for _ in range(100)]
    popped += rig.run("SPOP", "s", 300) + rig.run("SPOP", "s", 999)
    assert sorted(map(int, popped)) == list(range(500)) and rig.run("EXISTS", "s") == 0


def test_a_scan_of_a_large_set(rig):
    rig.run("SADD", "s", *range(1000))
    cursor, shown = rig.run("SSCAN", "s", 0)
    assert cursor != b"0" and len(shown) == 10
    while cursor != b"0":
        cursor, page = rig.run("SSCAN", "s", cursor, "COUNT", 50)
        shown += page
    assert sorted(map(int, shown)) == list(range(1000))


def test_a_few_numbers_stand_in_their_order(rig):
    rig.run("SADD", "s", 5, -2, 9, 100000, 1)
    assert rig.run("SMEMBERS", "s") == [b"-2", b"1", b"5", b"9", b"100000"]
    assert rig.run("SSCAN", "s", 0) == [b"0", [b"-2", b"1", b"5", b"9", b"100000"]]
    rig.run("SADD", "s", "01")
    assert rig.run("SMEMBERS", "s") == [b"5", b"-2", b"9", b"100000", b"1", b"01"]


@pytest.mark.parametrize("command", ["SINTERCARD", "ZINTERCARD"])
def test_a_low_limit_reads_little_of_large_collections(rig, command):
    members = range(10_000)
    rig.run("SADD", "all", *members, "one more")
    if command == "SINTERCARD":
        rig.run("SADD", "same", *members)
    else:
        rig.run("ZADD", "same", *[word for member in members for word in (0, member)])

    def bytes_allocated(limit, count):
        tracemalloc.start()
        try:
            assert rig.run(command, 2, "same", "all", "LIMIT", limit) == count
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    assert bytes_allocated(0, 10_000) > 10 * bytes_allocated(5, 5)
    assert rig.run(command, 2, "same", "all", "LIMIT", 20_000) == 10_000
    rig.run("SADD", "few", *range(9_990, 11_000))
    assert [rig.run(command, 2, "same", "few", "LIMIT", limit) for limit in (7, 11)] == [7, 10]
