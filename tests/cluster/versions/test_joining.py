"""Two versions of one collection: what a merge keeps, whatever the order."""

import random
import struct

import pytest

from cluster.versions.head import decode_head, head_record, shown
from cluster.versions.joining import (
    change,
    delete,
    expire,
    join,
    spread,
    with_items,
    with_summary,
    without_late,
    without_ripe,
)
from cluster.versions.successor import is_successor

HASH, SET, LIST = ord("h"), ord("s"), ord("l")
ONE, TWO = 1 << 32, 2 << 32


def bytes_of(head):
    """What replicas compare: the order of items is nobody's business."""
    return (head.hlc, head.actor, head.birth_hlc, head.birth_actor, head.tag, head.adds, head.cover,
            head.ttl_hlc, head.deadline_ms, head.spread,
            {tag: {subkey: repr(item) for subkey, item in items.items()}
             for tag, items in head.parts.items()})


def random_head(rng, clock):
    head = None
    for _ in range(rng.randint(1, 6)):
        clock[0] += rng.randint(1, 9)
        actor, chance, tag = rng.choice((ONE, TWO)), rng.random(), rng.choice((HASH, HASH, SET))
        if head is None or chance < 0.7:
            changes = [(b"%d" % rng.randint(0, 3), rng.choice((None, b"%d" % clock[0]))) for _ in range(2)]
            head = change(head, tag if head is None else head.tag, changes, 0, clock[0], actor)
        elif chance < 0.85:
            head = expire(head, rng.randint(0, 3), clock[0], actor)
        else:
            head = delete(head, 0, clock[0], actor)
    hlc, actor, _, _, value = head_record(head)
    return decode_head(hlc, actor, value)


@pytest.mark.slow
def test_the_laws_of_merging():
    rng, clock = random.Random(1), [1 << 16]
    for _ in range(2000):
        a, b, c = [random_head(rng, clock) for _ in range(3)]
        assert bytes_of(join(a, a)) == bytes_of(a)
        assert bytes_of(join(a, b)) == bytes_of(join(b, a))
        assert bytes_of(join(join(a, b), c)) == bytes_of(join(a, join(b, c)))


def test_a_deleted_hash_keeps_no_values_although_one_was_a_counter():
    counted = change(None, HASH, [(b"text", b"long"), (b"n", b"1")], 0, 10, ONE, {b"n"})
    deleted = delete(counted, 0, 20, ONE)
    for merged in (join(counted, deleted), join(deleted, counted)):
        assert [(item.value, item.count) for item in merged.parts[HASH].values()] == [(b"", b"")] * 2
    assert is_successor(head_record(counted), head_record(deleted), 0)
    assert not is_successor(head_record(deleted), head_record(counted), 0)


def test_a_list_forgets_what_is_gone_before_each_writers_oldest_value():
    head = None
    for hlc, actor in enumerate([ONE, TWO, ONE, TWO, ONE], 10):
        head = change(head, LIST, [(b"%d" % hlc, b"v")], 0, hlc, actor)
    head = change(head, LIST, [(b"10", None), (b"13", None)], 0, 20, ONE)
    assert head.cover == {1: 11, 2: 10} and list(head.parts[LIST]) == [b"11", b"12", b"13", b"14"]
    head = change(head, LIST, [(b"11", None)], 0, 21, ONE)
    assert head.cover == {1: 11, 2: 13} and list(head.parts[LIST]) == [b"12", b"14"]


def test_an_add_wins_over_a_remove_that_has_not_seen_it():
    first = change(None, HASH, [(b"a", b"1"), (b"b", b"1")], 0, 10, ONE)
    removed = change(first, HASH, [(b"a", None)], 0, 30, ONE)
    added = change(first, HASH, [(b"a", b"2")], 0, 20, TWO)
    assert shown(join(removed, added), 0) == {b"a": b"2", b"b": b"1"}
    assert shown(join(removed, first), 0) == {b"b": b"1"}


def test_a_delete_ends_what_it_has_seen():
    first = change(None, HASH, [(b"a", b"1")], 0, 10, ONE)
    gone, beside = delete(first, 0, 30, ONE), change(first, HASH, [(b"b", b"2")], 0, 20, TWO)
    assert (shown(gone, 0), head_record(gone)[3]) == ({}, True)
    assert shown(join(gone, beside), 0) == {b"b": b"2"}


def test_a_deadline_ends_the_collection_that_it_has_seen_and_no_other():
    first = change(None, HASH, [(b"a", b"1")], 0, 10, ONE)
    timed = expire(first, 5, 20, ONE)
    assert (shown(timed, 4), shown(timed, 5)) == ({b"a": b"1"}, {})
    again = change(delete(first, 0, 30, TWO), HASH, [(b"b", b"2")], 0, 40, TWO)
    assert shown(join(timed, again), 5) == {b"b": b"2"}


def test_a_list_keeps_its_deadline_when_its_first_values_go():
    """They take its birth along, which EXPIRE has seen."""
    first = change(None, LIST, [(b"a" * 16, b"1")], 0, 10, ONE)
    both = change(expire(first, 5, 20, ONE), LIST, [(b"b" * 16, b"2")], 0, 30, ONE)
    left = change(both, LIST, [(b"a" * 16, None)], 0, 40, ONE)
    assert head_record(left)[2] == 5 and (len(shown(left, 4)), shown(left, 5)) == (1, {})
    again = change(delete(left, 0, 50, ONE), LIST, [(b"c" * 16, b"3")], 0, 60, ONE)
    assert shown(join(left, again), 5) == {b"c" * 16: b"3"}


def test_the_younger_creation_shows():
    one, other = [change(None, tag, [(b"a", b"1")], 0, hlc, ONE) for tag, hlc in ((HASH, 10), (SET, 20))]
    both = join(one, other)
    assert (both.tag, shown(both, 0)) == (SET, {b"a": b"1"})
    assert shown(join(delete(both, 0, 30, ONE), one), 0) == {}


def test_what_was_purged_stays_away():
    first = change(None, HASH, [(b"a", b"1"), (b"b", b"1")], 0, 10, ONE)
    removed = change(first, HASH, [(b"a", None)], 0, 20, ONE)
    kept = without_ripe(removed, 30)
    assert list(kept.parts[HASH]) == [b"b"]
    late = change(first, HASH, [(b"c", b"3")], 0, 40, TWO)
    assert shown(join(kept, without_late(late, kept, 30)), 0) == {b"b": b"1", b"c": b"3"}
    assert without_ripe(delete(removed, 0, 25, ONE), 30) is None


def with_field_deadlines(rng, head, now_ms):
    """Return a hash after one more write, which mostly leaves a summary."""
    hlc, actor, chance = now_ms << 16, rng.choice((ONE, ONE, TWO)), rng.random()
    if head is not None and chance < 0.1:
        return delete(head, now_ms, hlc, actor)
    if head is not None and chance < 0.2:
        return expire(head, now_ms + rng.choice((2, 100)), hlc, actor)
    if head is not None and head.spread:
        head = with_items(head, hlc, actor)
    else:
        head = change(head, HASH, [(b"%d" % rng.randint(0, 3), b"%d" % hlc)], now_ms, hlc, actor)
        head = spread(head) if chance < 0.35 else head
    summary = struct.pack("<QQ", now_ms + 1, rng.choice((0, now_ms + 2, now_ms + 100)))
    return with_summary(head, summary if rng.random() < 0.9 else None, hlc + 1, actor)


def test_a_successor_with_field_deadlines_is_what_the_merge_gives():
    rng, found = random.Random(5), 0
    for _ in range(300):
        heads = [None]
        for now_ms in range(10, 20):
            heads.append(with_field_deadlines(rng, rng.choice(heads[-2:]), now_ms))
        for _ in range(100):
            old, new, line_hlc = rng.choice(heads), rng.choice(heads[1:]), rng.randrange(22) << 16
            if is_successor(old and head_record(old), head_record(new), line_hlc):
                believed = without_late(new, old, line_hlc)
                merged = without_ripe(believed if old is None else join(old, believed), line_hlc)
                assert bytes_of(merged) == bytes_of(new)
                found += old not in (None, new) and len(old.parts) > 1
    assert found > 1000
