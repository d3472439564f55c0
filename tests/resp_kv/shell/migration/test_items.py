"""Large collections in the earlier format of a single node are converted, whenever a crash interrupts it."""

from hashlib import sha256
from itertools import count, islice
from struct import pack

from cluster.placement.keys import stored_key
from cluster.storage import residents
from cluster.storage.item_records import items_prefix
from cluster.versions.head import create_alone, expire_alone, head_record, spread_alone
from engine.entries.record import Record
from resp_kv.shell.migration.items import LONG_NAME, Migration, migrate_items
from tests.resp_kv.paged import PagedNode
from tests.resp_kv.rig import START_MS

NAMES = [b"%02d" % number for number in range(25)]
LONG = b"n" * 70_000


def write_earlier_format(node, key, tag, items, deadline_ms=0):
    engine, clock, stored = node.rig.engine, node.rig.clock, stored_key(0, key)
    prefix = items_prefix(stored, tag)
    engine.put_record(Record(prefix + b"of a deleted collection", bytes(8), clock.stamp(), 2))
    head = create_alone(tag, clock.stamp(), 2)
    spread_alone(expire_alone(head, deadline_ms, clock.stamp(), 2))
    hlc, actor, deadline_ms, _, value = head_record(head)
    engine.put_record(Record(stored, value, hlc, actor, deadline_ms))
    for subkey, value in items:
        engine.put_record(Record(prefix + subkey, value, clock.stamp(), 2))


def earlier_node(folder):
    node = PagedNode(folder)
    long_item = LONG_NAME + sha256(LONG).digest(), pack("<I", len(LONG)) + LONG + b"value"
    write_earlier_format(node, b"h", b"h", [*zip(NAMES, NAMES), long_item], START_MS + 5000)
    write_earlier_format(node, b"z", b"z", [(name, pack("d", -int(name))) for name in NAMES])
    write_earlier_format(node, b"l", b"l", [(name.ljust(16), name) for name in NAMES])
    return node


def test_a_crash_after_any_step_loses_nothing(tmp_path, monkeypatch):
    monkeypatch.setattr(residents, "ITEMS_PER_PORTION", 10)
    for steps in count():
        node = earlier_node(tmp_path / str(steps))
        done = len(list(islice(Migration(node.rig.engine, 2).steps(), steps)))
        node.restart()
        migrate_items(node.rig.engine, 4)
        node.make_cold()
        assert (node.run("HLEN", "h"), node.run("HMGET", "h", LONG, *NAMES)) == (26, [b"value", *NAMES])
        assert (node.run("PTTL", "h"), node.run("PTTL", "l")) == (5000, -1)
        assert (node.run("ZRANGE", "z", 0, -1), node.run("LRANGE", "l", 0, -1)) == (NAMES[::-1], NAMES)
        node.rig.close()
        if done < steps:
            break
    assert steps > 9


def test_progress_is_logged_and_a_second_start_does_nothing(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr("resp_kv.shell.migration.items.REPORT_EVERY_S", 0)
    caplog.set_level("INFO")
    node = earlier_node(tmp_path)
    migrate_items(node.rig.engine, 2)
    assert "converted so far" in caplog.text and "3 large collections with 76 items" in caplog.text
    written = node.rig.engine.written_position
    migrate_items(node.rig.engine, 2)
    assert node.rig.engine.written_position == written
    node.rig.close()


def test_deadlines_hold_where_timestamps_are_ahead_because_the_clock_was_once_wrong(tmp_path, monkeypatch):
    monkeypatch.setattr("time.time", lambda: START_MS / 1000)
    node = earlier_node(tmp_path)
    node.rig.advance(60_000)
    node.run("SET", "written with a wrong clock", 1)
    node.rig.advance(-60_000)
    migrate_items(node.rig.engine, 2)
    node.make_cold()
    assert (node.run("HLEN", "h"), node.run("PTTL", "h")) == (26, 5000)
    assert (node.run("PEXPIRE", "l", 1000), node.run("RENAME", "l", "m")) == (1, b"OK")
    node.rig.advance(5000)
    assert node.run("EXISTS", "h", "m") == 0
    node.rig.close()
