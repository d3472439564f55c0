"""Heads of collections as bytes."""

import pytest

from cluster.versions.head import (
    DamagedHead,
    change_alone,
    create_alone,
    decode_head,
    expire_alone,
    head_record,
    shown,
)
from cluster.versions.joining import change, spread
from cluster.versions.state import state_of_head


def some_head():
    head = create_alone(b"h", 1000, 4)
    change_alone(head, [(b"a", b"1"), (b"b" * 200, b"")], 1001, 4)
    return expire_alone(head, 5, 1002, 4)


def test_bytes_tell_everything():
    hlc, actor, deadline_ms, tombstone, value = head_record(some_head())
    assert (hlc, actor, deadline_ms, tombstone) == (1002, 5, 5, False)
    assert repr(decode_head(hlc, actor, value)) == repr(some_head())
    assert shown(decode_head(hlc, actor, value), 4) == {b"a": b"1", b"b" * 200: b""}
    assert shown(decode_head(hlc, actor, value), 5) == {}


@pytest.mark.parametrize("level", [1, 2, 3])
def test_bytes_tell_level_generation_and_checksum_beside_a_number(level):
    above = spread(some_head())
    above.spread, above.generation, above.witness, above.checksum = level, 1 << 60, 7, (1 << 64) - 1
    counted = change(above, ord("h"), [(b"hits", b"3")], 1, 1003, 4, {b"hits"})
    assert counted.spread == level
    hlc, actor, _, _, value = head_record(counted)
    decoded = decode_head(hlc, actor, value)
    assert decoded.spread == level and state_of_head(decoded) == state_of_head(counted)
    assert (decoded.generation, decoded.witness, decoded.checksum) == (1 << 60, 7, (1 << 64) - 1)


def test_a_small_hash_costs_little_beside_its_text():
    head = create_alone(b"h", 1000, 4)
    change_alone(head, [(b"field%d" % i, b"value%d" % i) for i in range(10)], 1001, 4)
    assert len(head_record(head)[4]) <= 10 * (6 + 6) + 10 * 4 + 24


def test_cut_or_broken_bytes_are_refused():
    hlc, actor, _, _, value = head_record(some_head())
    for size in range(len(value)):
        try:
            decode_head(hlc, actor, value[:size])
        except DamagedHead:
            continue
        assert size == value.index(b"h\x02", 2)       # before the first part
    with pytest.raises(DamagedHead):
        decode_head(hlc, actor, b"\x02\xff" + value[2:])
