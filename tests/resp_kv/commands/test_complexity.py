"""A command that needs little of a large value does little work, as Redis documents it.

Work is counted as the peak of allocated memory, which grows with whatever a command lists.
"""

import tracemalloc

import pytest

from cluster.collections.set import Set
from resp_kv.commands.sets.algebra import in_none_of
from tests.resp_kv.rig import ReplyError, Rig, encode

SIZE = 5000
WORK_BYTES_MAX = 4 * SIZE          # a list with a pointer to each item takes twice as much


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    rig = Rig(tmp_path_factory.mktemp("complexity") / "node")
    numbers = range(SIZE)
    rig.run("SADD", "set", *numbers)
    rig.run("SADD", "few", 1, 2, "other")
    rig.run("RPUSH", "list", *numbers)
    rig.run("HSET", "hash", *[word for number in numbers for word in (number, number)])
    rig.run("ZADD", "zset", *[word for number in numbers for word in (number, number)])
    rig.run("GEOADD", "geo", *[word for n in numbers for word in (10 + n % 70 / 100, 50 + n // 70 / 100, n)])
    rig.raw(b"".join(encode("XADD", "stream", f"{number + 1}-1", "a", "b") for number in numbers))
    rig.run("XGROUP", "CREATE", "stream", "group", 0)
    rig.run("XREADGROUP", "GROUP", "group", "me", "STREAMS", "stream", ">")
    rig.advance(5)
    yield rig
    rig.close()


@pytest.mark.parametrize("command", [
    "SINTER set few", "SDIFF few set", "SDIFF set few set", "SINTERCARD 2 set set LIMIT 5",
    "SRANDMEMBER set 5", "SRANDMEMBER set -5", "HRANDFIELD hash 5", "ZRANDMEMBER zset 5",
    "ZINTER 2 zset few", "ZDIFF 2 few zset", "ZDIFF 2 zset zset", "ZINTERCARD 2 zset set LIMIT 5",
    "ZRANGE zset 0 +inf BYSCORE LIMIT 4000 5", "ZREVRANGEBYSCORE zset +inf 0 LIMIT 0 5", "ZCOUNT zset 5 9999",
    "LPOS list 3", "LRANGE list -5 -1", "LREM list 1 x", "LTRIM list 0 -1",
    "SORT list BY nosort LIMIT 7 5", "SORT zset BY nosort DESC LIMIT 7 5",
    "XPENDING stream group", "XPENDING stream group IDLE 1 - + 5", "XRANGE stream - + COUNT 5",
    "XAUTOCLAIM stream group me 1000 0 COUNT 2", "XREAD COUNT 2 STREAMS stream stream stream 0 5 9",
    "XREADGROUP GROUP group me COUNT 2 STREAMS stream stream stream 4000 4500 >",
    "GEOSEARCH geo FROMLONLAT 10 50 BYRADIUS 900 km COUNT 3 ANY",
])
def test_a_short_reply_takes_little_work(filled, command):
    assert not isinstance(filled.run(*command.split()), ReplyError)        # and its pages are loaded
    tracemalloc.start()
    try:
        filled.send(*command.split())
        assert tracemalloc.get_traced_memory()[1] < WORK_BYTES_MAX
    finally:
        tracemalloc.stop()


def test_unsorted_pages_of_sort(filled):
    assert filled.run(*"SORT list BY nosort LIMIT 7 2".split()) == [b"7", b"8"]
    assert filled.run(*"SORT zset BY nosort DESC LIMIT 1 2".split()) == [b"4998", b"4997"]
    assert filled.run(*"SORT list BY nosort DESC LIMIT 4998 9".split()) == [b"1", b"0"]
    assert filled.run(*"SORT zset BY nosort DESC LIMIT 5000 9".split()) == []


def test_idle_entries_are_found_behind_many_others(filled):
    filled.run(*"XCLAIM stream group me 0 3000-1 4999-1 IDLE 90000".split())
    found = filled.run(*"XPENDING stream group IDLE 80000 - + 3".split())
    assert [entry[0] for entry in found] == [b"3000-1", b"4999-1"]


def test_a_difference_costs_the_total_size_of_its_sets():
    class CountingSet(Set):
        lookups = 0

        def __contains__(self, member):
            CountingSet.lookups += 1
            return super().__contains__(member)

    members = [b"%d" % number for number in range(1000)]
    others = [CountingSet.load([(member, b"")]) for member in members[:500]]
    assert in_none_of(members, others) == members[500:] and CountingSet.lookups <= 1500
