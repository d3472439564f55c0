"""A compiled command gives the same reply whether it works in the bytes of a head or on paged trees."""

from random import Random

import pytest

from cluster.collections.hash import Hash
from cluster.errors import NeedsDisk
from engine.files.disk_faulty import FaultyDisk
from tests.resp_kv.paged import PagedNode
from tests.resp_kv.rig import Rig, encode

SCORES = ["-inf", -2, "-0", 0, 0.5, 1, "1e1", "+inf"]


def list_command(draw):
    key, other, index = draw(["a", "b"]), draw(["a", "b"]), lambda: draw(range(-9, 9))
    return draw([
        ("LPUSH", key, index(), index()), ("RPUSH", key, index(), index(), index()), ("RPUSHX", key, 1),
        ("LPOP", key), ("RPOP", key, draw(range(3))), ("LINSERT", key, "AFTER", index(), "x"),
        ("LMOVE", key, other, draw(["LEFT", "RIGHT"]), draw(["LEFT", "RIGHT"])), ("LLEN", key),
        ("LTRIM", key, draw([0, 1, -12]), draw([-1, -2, 12, 0])), ("LINDEX", key, index()),
        ("LRANGE", key, index(), index()), ("LMPOP", 2, key, other, "LEFT", "COUNT", 2)])


def sorted_set_command(draw):
    member, index, bound = draw(range(20)), draw(range(-9, 9)), lambda: f"{draw(['', '('])}{draw(SCORES)}"
    return draw([
        *[("ZADD", "a", draw(["CH", "GT", "NX"]), draw(SCORES), member, draw(SCORES), draw(range(20)))] * 4,
        ("ZINCRBY", "a", draw(SCORES), member), ("ZREM", "a", member, member), ("ZMSCORE", "a", member, 3),
        (draw(["ZPOPMIN", "ZPOPMAX"]), "a", *draw([(), (2,)])), ("ZREVRANK", "a", member, "WITHSCORE"),
        ("ZCOUNT", "a", bound(), bound()), ("ZRANGE", "a", index, -1, "REV", "WITHSCORES"),
        (draw(["ZRANGEBYSCORE", "ZREVRANGEBYSCORE"]), "a", bound(), bound(), "LIMIT", draw([0, 1]), index),
        ("ZREMRANGEBYRANK", "a", index, index + 1), ("ZRANGEBYLEX", "a", f"[{member}", "+")])


def stream_command(draw):
    id = f"{1_700_000_000_000 + draw(range(300))}"
    trimming = draw([(), (), (), ("MAXLEN", draw([0, 5, 12])), ("MINID", id), ("MAXLEN", "~", 3)])
    return draw([
        *[("XADD", "a", *trimming, draw(["*", "*", f"{id}-*"]), "f", id)] * 4,
        ("XTRIM", "a", *trimming), ("XDEL", "a", id), ("XLEN", "a"), ("XINFO", "STREAM", "a"),
        ("XRANGE", "a", f"({id}", "+"), ("XREVRANGE", "a", "+", "-", "COUNT", 3),
        ("XGROUP", "CREATE", "a", "g", 0), ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "a", ">"),
        ("XACK", "a", "g", id)])


@pytest.mark.parametrize("command", [list_command, sorted_set_command, stream_command])
def test_every_size_limit_gives_the_same_replies(tmp_path, command):
    nodes = [PagedNode(tmp_path / str(limit), 1 << 20, limit) for limit in (1, 8, 64)]
    draw = Random(1).choice
    for step in range(1200):
        words = command(draw) if step % 150 else ("DEL", "a", "b")
        if step == 600:
            words = ("HELLO", 3)
        assert len({node.rig.raw(encode(*words)) for node in nodes}) == 1, (step, words)
        for node in nodes:
            node.rig.advance(step % 4 == 0)
    for node in nodes:
        node.rig.close()


def test_a_removal_that_waits_for_the_disk_has_hidden_nothing(tmp_path):
    disk = FaultyDisk()
    disk.never_cached = True
    rig = Rig(tmp_path, disk)
    keys = rig.node.keyspaces[0]
    keys.shared.packed_items_max = 1
    keys.shared.residents.cache.bytes_max = 8000       # the hash stays open, but its segment is evicted
    rig.run("HSET", "h", "a", "v" * 9000, "b", "v" * 9000)
    rig.flush_to_tables()
    assert rig.run("HLEN", "h") == 2
    fields = keys.collection(b"h", Hash)
    with pytest.raises(NeedsDisk):
        fields.remove(b"a")
    assert rig.run("HKEYS", "h") == [b"a", b"b"]
    rig.close()
