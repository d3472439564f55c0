"""A command that is refused, for its size or by a full disk, leaves everything as it was."""

import errno

import pytest

from engine.files.disk_faulty import FaultyDisk
from tests.resp_kv.rig import Rig

LONG = "k" * 200
PAIRS = [word for number in range(300) for word in (f"new{number}", "v" * 1000)]


def no_space(operation, path, count):
    if operation == "reserve":
        raise OSError(errno.ENOSPC, "No space left on device", path)


def test_a_small_collection_that_is_over_the_limit_by_now_keeps_its_items_as_it_grows(rig):
    rig.run("HSET", "k", "old", "v" * 9900)
    rig.run("RENAME", "k", LONG)
    assert rig.run("HSET", LONG, "new", "v") == 1
    assert sorted(rig.run("HKEYS", LONG)) == [b"new", b"old"]


def test_a_refused_member_is_not_counted(rig):
    rig.run("ZADD", "k", *[word for number in range(200) for word in (number, number)])
    assert "max-pair-bytes" in str(rig.run("ZADD", "k", 1, "a", 2, "m" * 9995))
    assert rig.run("ZCARD", "k") == 200


def test_no_stream_is_read_by_a_group_if_one_of_them_is_refused(rig):
    for key in ("k", LONG):
        rig.run("XADD", key, "1-1", "f", "v")
        rig.run("XGROUP", "CREATE", key, "g", 0)
    reply = rig.run("XREADGROUP", "GROUP", "g", "c" * 9850, "STREAMS", "k", LONG, ">", ">")
    assert "max-pair-bytes" in str(reply)
    assert rig.run("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">") == [
        [b"k", [[b"1-1", [b"f", b"v"]]]]]


@pytest.mark.parametrize("commands", [
    [["HSET", "large", *PAIRS]], [["HSET", "small", *PAIRS]], [["COPY", "large", "small", "REPLACE"]],
    [["MSET", *PAIRS]], [["MSETNX", *PAIRS]],
    [["MULTI"], *[["SET", key, "v" * 1000] for key in PAIRS[::2]], ["EXEC"]],
], ids=lambda commands: commands[0][0])
def test_a_disk_that_has_room_for_a_part_takes_nothing(tmp_path, commands):
    disk = FaultyDisk()
    rig = Rig(tmp_path, disk)
    rig.run("HSET", "large", *[word for number in range(300) for word in (number, "v" * 1000)])
    rig.run("HSET", "small", "f", "v")
    assert rig.store.has_room()
    disk.fault = no_space
    assert "the disk is full" in str([rig.run(*words) for words in commands][-1])
    assert (rig.run("DBSIZE"), len(rig.run("HKEYS", "large")), rig.run("HKEYS", "small")) == (2, 300, [b"f"])
    disk.fault = None
    assert "the disk is full" not in str([rig.run(*words) for words in commands][-1])
    rig.close()


VALUE = object()
EXPIRE_FIELD = ["HPEXPIRE", "a", 100_000, "FIELDS", 1, "f"]


@pytest.mark.parametrize("commands", [
    [["SET", "a", VALUE], ["RENAME", "a", "b"]],
    [["HSET", "a", "f", VALUE, "g", 1], EXPIRE_FIELD, ["MOVE", "a", 1]],
    [["HSET", "a", "f", VALUE], EXPIRE_FIELD],
    [["RPUSH", "a", VALUE, 1], ["LMOVE", "a", "b", "LEFT", "LEFT"]],
    [["SADD", "a", VALUE, 1], ["SMOVE", "a", "b", VALUE]],
], ids=lambda commands: commands[-1][0])
def test_a_disk_that_has_room_for_all_but_the_last_record_takes_nothing(tmp_path, commands):
    """Bisection finds the smallest value that is refused."""
    def contents():
        return rig.run("DUMP", "a"), rig.run("DUMP", "b"), rig.node.keyspaces[1].exists(b"a")

    disk = FaultyDisk()
    rig = Rig(tmp_path, disk, max_pair_bytes=1 << 20)
    taken, refused = 1000, 160_000
    while refused - taken > 8:
        size, disk.fault = (taken + refused) // 2, None
        *first, last = [[b"v" * size if word is VALUE else word for word in words] for words in commands]
        for words in [["FLUSHALL"], *first]:
            rig.run(*words)
        rig.flush_to_tables()
        assert rig.store.has_room()
        before, disk.fault = contents(), no_space
        if "the disk is full" in str(rig.run(*last)):
            assert contents() == before
            refused = size
        else:
            taken = size
    assert 1000 < taken < refused < 160_000
    rig.close()
