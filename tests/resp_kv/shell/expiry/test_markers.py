"""What shrinks to a marker, what the marker keeps, and that no command shows one."""

import pytest

from cluster.members.certain_time import Jump, Reading
from cluster.placement.keys import RECEIPTS, hint_key, stored_key
from cluster.versions.digest import record_digest
from cluster.versions.state import (
    EMPTY,
    State,
    annotate,
    count_on,
    from_record,
    merge,
    put,
    to_record,
)
from engine.entries.record import Record
from engine.garbage.filter import Filter
from engine.rescue.check import check_table
from resp_kv.shell.expiry.markers import MarkerFilter

KEY, VALUE, LIFE_MS = stored_key(0, b"k"), b"v" * 300, 60_000
BLIND, CAUSAL = ("SET", "k", VALUE, "PX", LIFE_MS), ("KV.SET", "k", VALUE, "CONTEXT", "", "PX", LIFE_MS)
EXPIRE = "PEXPIRE", "k", LIFE_MS
STRINGS = [[BLIND], [CAUSAL], [BLIND, CAUSAL, CAUSAL], [CAUSAL, EXPIRE], [("PFADD", "k", "a"), EXPIRE],
           [("SET", "k", b"\x02\x01 like a head"), EXPIRE]]


def stored(rig, key=KEY):
    return rig.store.fetch_version(key).fields


def shrink(rig, commands=(), reading=None, key=KEY):
    """Return a key's record before and after a flush and a rewrite. The rig's own clock stays behind."""
    for command in commands:
        rig.run(*command)
    engine, before = rig.engine, stored(rig, key)
    reading = reading or Reading(rig.clock.now_ms + LIFE_MS)
    engine.schedule.make_filter = lambda probe, now_ms: MarkerFilter(Filter(), probe, reading)
    engine.seal()
    rig.run_steps()
    engine.schedule.note_wasteful([table.number for table in engine.version.tables()])
    rig.run_steps()
    return before, stored(rig, key)


@pytest.mark.parametrize("commands", STRINGS)
def test_a_marker_stands_for_its_value_and_loses_to_it(rig, tmp_path, commands):
    before, after = shrink(rig, commands)
    full, marker, later_ms = from_record(*before), from_record(*after), rig.clock.now_ms + LIFE_MS
    assert all(one.is_marker and not one.value for one in marker.siblings)
    assert record_digest(KEY, *after) == record_digest(KEY, *before)
    assert to_record(marker) == (*after[:3], *after[4:])
    assert to_record(merge(marker, full)) == to_record(merge(full, marker)) == to_record(full)
    assert annotate(marker, *after[:2], 0, later_ms << 16) is marker
    assert count_on(marker, b"1", 3, later_ms) == count_on(full, b"1", 3, later_ms)
    assert [check_table(str(path)).expiring for path in tmp_path.rglob("*.sst")] == [1]


@pytest.mark.parametrize("commands", STRINGS[:3])
def test_no_command_shows_a_marker_before_its_deadline(rig, commands):
    questions = ["GET k", "MGET k", "STRLEN k", "GETRANGE k 0 -1", "TYPE k", "EXISTS k", "TTL k", "DUMP k",
                 "PERSIST k", "EXPIRE k 1000", "GETEX k PERSIST", "COPY k other", "OBJECT ENCODING k",
                 "MEMORY USAGE k", "KEYS *", "SCAN 0", "RANDOMKEY", "SET k v XX", "DEL k"]
    without_key = [rig.run(*question.split()) for question in questions]
    shrink(rig, commands)
    assert rig.run("DBSIZE") == 0
    assert [rig.run(*question.split()) for question in questions] == without_key
    assert (rig.run("INCR", "k"), rig.run("TTL", "k")) == (1, -1)


@pytest.mark.parametrize("commands", [
    [("HSET", "k", "f", VALUE), EXPIRE], [("JSON.SET", "k", "$", '"text"'), EXPIRE], [BLIND[:3]],
    [(*BLIND[:4], LIFE_MS + 1)], [CAUSAL, CAUSAL[:5]]])
def test_collections_and_live_strings_stay_whole(rig, commands):
    before, after = shrink(rig, commands)
    assert after == before


def test_numbers_that_add_up_and_receipts_stay_whole(rig):
    hlc, deadline_ms, receipt = rig.clock.stamp(), rig.clock.now_ms + 1, KEY[:3] + bytes([RECEIPTS]) + KEY[4:]
    number = put(State(), EMPTY, hlc, 3, b"5", False, deadline_ms, count=count_on(State(), b"5", 3, 0))
    for key, value, actor in (KEY, to_record(number)[-1], 3), (receipt, VALUE, 2):
        rig.engine.put_record(Record(key, value, hlc, actor, deadline_ms))
        before, after = shrink(rig, key=key)
        assert after == before


@pytest.mark.parametrize("last, shrinks", [(("PING",), True), (("PERSIST", "k"), False), (BLIND, False)])
def test_a_hint_follows_the_deadline_of_its_own_version(rig, last, shrinks):
    rig.run("SET", "k", VALUE)
    rig.engine.put_record(Record(hint_key(1, KEY), VALUE, *stored(rig)[:2]))
    before, after = shrink(rig, [EXPIRE, last], key=hint_key(1, KEY))
    assert after == (stored(rig) if shrinks else before)


@pytest.mark.parametrize("since_ms, shrinks", [(LIFE_MS - 1001, False), (LIFE_MS - 1000, True)])
def test_after_a_jump_the_rest_of_a_life_has_to_pass(rig, since_ms, shrinks):
    jump = Jump(rig.clock.now_ms + 1000, rig.clock.now_ms + 10 * LIFE_MS, 0)
    before, after = shrink(rig, [BLIND], Reading(jump.to_ms + since_ms, since_ms, (jump,)))
    assert (after != before) == shrinks
