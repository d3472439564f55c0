"""Large collections of other forms become a cluster's records, wherever the conversion is interrupted."""

import shutil
from itertools import islice

import pytest

from cluster.versions.head import EVERYBODY, head_record
from cluster.versions.state import from_record
from cluster.versions.version import Version
from resp_kv.shell.migration.leaves import MemberConversion
from resp_kv.shell.storage import conversion
from resp_kv.shell.storage.conversion import ITEMS_FORMAT_KEY, Conversion, needs_conversion
from tests.e2e.released.test_released_data import unpack
from tests.resp_kv.large import items_start, purge
from tests.resp_kv.replicated import nodes
from tests.resp_kv.rig import Rig

__all__ = ["nodes"]
READS = ("HMGET h 0 498 newest", "HLEN h", "ZRANGE z 0 -1 WITHSCORES", "PEXPIRETIME z", "LRANGE l 0 -1",
         "XRANGE x - +", "XPENDING x g", "SMEMBERS few", "GET text", "EXISTS gone")


def steps_of(rig, was_member):
    return (MemberConversion if was_member else Conversion)(rig.engine, rig.node.keyspaces).steps()


def converted(source, folder, was_member, stop_after=None):
    """Return the number of steps of the last start, and the records of keys and items after it."""
    shutil.copytree(source, folder)
    if stop_after is not None:
        rig = Rig(folder)
        assert len(list(islice(steps_of(rig, was_member), stop_after))) == stop_after
        rig.close()
    rig = Rig(folder)
    count = len(list(steps_of(rig, was_member)))
    assert not needs_conversion(rig.engine) and list(steps_of(rig, was_member)) == []
    records = [(record.key, record.value, record.hlc, record.actor, record.deadline_ms)
               for record in rig.engine.scan(b"", b"\xc0")]
    rig.close()
    return count, records


def assert_same_after_any_stop(source, tmp_path, was_member):
    count, expected = converted(source, tmp_path / "whole", was_member)
    assert count > 20 and sum(key >= b"\x80" for key, *_ in expected) > 1000
    for steps in {*range(1, count, count // 12), count - 1, count}:
        assert converted(source, tmp_path / str(steps), was_member, steps)[1] == expected, steps


@pytest.fixture
def single(tmp_path, monkeypatch):
    """The folder of a node that was alone, and its replies to READS."""
    monkeypatch.setattr(conversion, "ITEMS_PER_PORTION", 100)
    rig = Rig(tmp_path / "single")
    for words in (("HSET", "old", *range(1000)), ("ZADD", "z", *range(1000)), ("EXPIRE", "z", 1000),
                  ("RPUSH", "l", *range(500)), ("LPOP", "l", 7), ("SADD", "gone", *range(500)),
                  ("DEL", "gone"),
                  *[("XADD", "x", f"1-{number}", "f", number) for number in range(1, 300)],
                  ("XGROUP", "CREATE", "x", "g", 0), ("SET", "text", "x"), ("SADD", "few", "a"),
                  ("XREADGROUP", "GROUP", "g", "c", "COUNT", 3, "STREAMS", "x", ">")):
        rig.run(*words)
    rig.flush_to_tables()
    rig.run("RENAME", "old", "h")
    rig.run("HSET", "h", "newest", "v")
    replies = [rig.run(*line.split()) for line in READS]
    rig.close()
    return tmp_path / "single", replies


def test_a_cluster_shows_what_a_node_has_collected_alone(single, nodes):
    folder, replies = single
    rig = Rig(folder)
    Conversion(rig.engine, rig.node.keyspaces).run()
    for record in rig.engine.scan(b"", b"\xc0"):
        for node in nodes:
            node.engine.put_record(record)
    rig.close()
    nodes.pass_ms(1)
    assert nodes.clients[1].pipeline(*READS) == replies
    assert nodes.clients[1].pipeline("HDEL h 0 1", "LPOP l", "ZRANK z 21", "DEL x") == [1, b"7", 10, 1]


def test_the_conversion_of_a_single_node_may_stop_anywhere(single, tmp_path):
    assert_same_after_any_stop(single[0], tmp_path, False)


def test_the_conversion_of_a_released_member_may_stop_anywhere(tmp_path):
    unpack("4d75ed3", "three-nodes", tmp_path)
    assert_same_after_any_stop(tmp_path / "node0/data", tmp_path, True)


def test_equal_replicas_stay_equal(tmp_path):
    unpack("4d75ed3", "three-nodes", tmp_path)
    first, second = ([record for record in converted(tmp_path / f"node{number}/data", tmp_path / str(number),
                                                     True)[1] if record[0] >= b"\x80"] for number in range(2))
    assert first == second != []


def test_pops_that_a_replica_has_missed_count_although_it_compacts_after_its_upgrade(tmp_path, nodes):
    """A leaf that pops have emptied names no item, so the replica needs its own version of that leaf."""
    unpack("4d75ed3", "three-nodes", tmp_path / "released")
    rig = Rig(tmp_path / "released/node0/data")
    MemberConversion(rig.engine, rig.node.keyspaces).run()
    records = [*rig.engine.scan(b"", b"\xc0"), *rig.engine.scan(ITEMS_FORMAT_KEY, ITEMS_FORMAT_KEY + b"\0")]
    rig.close()
    converted_hlc, key = records[-1].hlc, items_start(b"large:list") + bytes(2)

    def compact(line_hlc):
        for node in nodes:
            node.whole.repairer.marks.verify(0, line_hlc, line_hlc)
        purge(nodes)

    nodes.pass_ms((converted_hlc >> 16) + 1000 - nodes[0].clock.now_ms)
    for node in nodes:
        for record in records:
            node.engine.put_record(record)
    leaf = from_record(*nodes[0].store.fetch_version(key).fields).head
    left = nodes.clients[0].run("LLEN", "large:list") - len(leaf.parts[leaf.tag])
    compact(converted_hlc)
    leaf.hlc = leaf.cover[EVERYBODY] = converted_hlc + 1
    leaf.parts[leaf.tag] = {}
    hlc, actor, deadline_ms, is_empty, value = head_record(leaf)
    for node in nodes:
        node.store.fetch_version(key)      # a replica stores nothing while its block is not in memory
        node.whole.replica.apply_all([Version(key, hlc, actor, deadline_ms, 0, is_empty, value)])
    assert len(nodes.clients[0].run("LRANGE", "large:list", 0, -1)) == left > 0
    compact(converted_hlc + 2)
    assert not any(True for _ in nodes[0].engine.scan(key, key[:-2] + b"\xff"))


def test_a_long_conversion_tells_its_progress(single, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(conversion, "REPORT_EVERY_S", 0)
    with caplog.at_level("INFO"):
        converted(single[0], tmp_path / "copy", False)
    assert "converted so far: 100 items of 1 large collections" in caplog.text
