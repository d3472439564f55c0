"""What is read and written in the bytes of a small head equals what its objects give."""

import random
import struct
from collections import Counter

import pytest

from cluster.versions.editing import edited_record
from cluster.versions.head import (
    DamagedHead,
    change_alone,
    create_alone,
    decode_head,
    head_record,
    packed_bytes,
    shown,
    summarize_alone,
)
from cluster.versions.joining import change, delete, expire, join, over_text, spread, without_ripe
from cluster.versions.packed import read_packed
from cluster.versions.successor import is_successor

HASH, LIST = ord("h"), ord("l")
ONE = 1 << 32
ACTORS = [node << 32 | log for node in (1, 2, 3) for log in (0, 1 << 31)]
ITEMS_MAX, BYTES_MAX = 12, 20_000


def stored(head):
    hlc, actor, _, _, value = head_record(head)
    return decode_head(hlc, actor, value)


def random_changes(rng, tag, head, hlc):
    """Return ({subkey: value or None}, the subkeys that were added to)."""
    known = list(head.parts.get(tag, ())) if head is not None else []
    if known and rng.random() < 0.4:
        return dict.fromkeys(rng.sample(known, rng.choice((1, 1, len(known))))), None
    if tag in b"lx":
        return {b"%d-%d" % (hlc, i): b"v" for i in range(rng.randint(1, 3))}, None
    names = rng.sample([b"", b"n" * 200, *(b"f%d" % i for i in range(12))], rng.randint(1, 3))
    if tag != ord("s") and rng.random() < 0.3:
        number = rng.randint(-50, 50)
        return {names[0]: struct.pack("<d", number) if tag == ord("z") else b"%d" % number}, {names[0]}
    return {name: rng.choice((None, b"", b"7", b"v" * 130, b"v" * rng.choice((5, 17_000))))
            for name in names}, None


def histories(seed, count):
    """Yield (head or None, tag, changes, added, now_ms, hlc, actor) of the writes of three replicas."""
    rng = random.Random(seed)
    for _ in range(count):
        tag, hlc = rng.choice(b"hhszllx"), rng.randint(1, 1 << 56)
        first = None
        if rng.random() < 0.2:
            first = create_alone(bytes([tag]), hlc, ONE)
            change_alone(first, [(b"f1", b"12345678"), (b"f2", b"2")], hlc, ONE)
        heads = [first] * 3
        for _ in range(40):
            hlc += rng.randint(1, 1 << rng.choice((3, 17, 17, 18, 40)))
            at, actor, chance, now_ms = rng.randrange(3), rng.choice(ACTORS), rng.random(), hlc >> 16
            head, other = heads[at], rng.choice(heads)
            if head is None or chance < 0.65:
                changes, added = random_changes(rng, tag, head, hlc)
                yield head, tag, changes, added, now_ms, hlc, actor
                head = change(head, tag, changes, now_ms, hlc, actor, added)
            elif chance < 0.75:
                head = expire(head, rng.choice((0, now_ms + 2, now_ms + (1 << 26))), hlc, actor)
            elif chance < 0.8:
                head = delete(head, now_ms, hlc, actor)
            elif chance < 0.85:
                head = without_ripe(head, hlc - rng.randint(0, 1 << 18) % hlc)
            elif other is not None:
                head = join(head, other)
            heads[at] = head and stored(head)


def test_an_edit_gives_the_same_record_as_a_change_of_objects():
    outcomes = Counter()
    for head, tag, changes, added, now_ms, hlc, actor in histories(1, 250):
        changed = change(head, tag, changes, now_ms, hlc, actor, added)
        expected = head_record(changed)
        edited = edited_record(head and head_record(head), tag, changes, added, now_ms, hlc, actor,
                               ITEMS_MAX, BYTES_MAX)
        if not expected[3] and (len(changed.parts[tag]) > ITEMS_MAX or packed_bytes(changed) > BYTES_MAX):
            assert edited is None
            outcomes["too large"] += 1
        elif edited is None:
            assert 0 < head.deadline_ms <= now_ms          # items have outlived their deadline
            outcomes["left to objects"] += 1
        else:
            assert edited == expected, (head, changes)
            outcomes["deleted" if edited[3] else "born" if changed.birth_hlc == hlc else "changed"] += 1
    assert min(outcomes[name] for name in ("too large", "deleted", "born", "changed")) > 100, outcomes
    assert outcomes["left to objects"] < outcomes.total() / 50, outcomes


def test_the_bytes_show_the_same_items_as_the_objects():
    compared = 0
    for head, _, _, _, now_ms, _, _ in histories(2, 200):
        if head is not None and (live := shown(head, now_ms)):
            subkeys = [*head.parts[head.tag], b"absent"]
            assert read_packed(head_record(head), now_ms, subkeys) == (
                list(live.items()), len(live), [live.get(subkey) for subkey in subkeys])
            compared += 1
    assert compared > 1000


def test_a_replica_takes_an_edit_without_a_merge_only_if_the_merge_would_give_the_same():
    accepted = 0
    for head, tag, changes, added, now_ms, hlc, actor in histories(3, 200):
        changed = stored(change(head, tag, changes, now_ms, hlc, actor, added))
        if head is not None and is_successor(head_record(head), head_record(changed), 0):
            assert without_ripe(join(head, changed), 1).parts == without_ripe(changed, 1).parts
            assert not is_successor(head_record(changed), head_record(head), 0)
            accepted += 1
    assert accepted > 3000


def test_a_replica_purges_what_its_line_has_passed():
    rng, refused = random.Random(4), 0
    for head, tag, changes, added, now_ms, hlc, actor in histories(4, 100):
        changed = stored(change(head, tag, changes, now_ms, hlc, actor, added))
        line_hlc = rng.randint(changed.birth_hlc - 1, hlc)
        if head is not None and is_successor(head_record(head), head_record(changed), line_hlc):
            assert without_ripe(join(head, changed), line_hlc).parts == changed.parts
        else:
            refused += 1
    assert 200 < refused < 2000


def test_a_field_that_is_set_again_after_its_removal_needs_no_merge():
    first = change(None, HASH, {b"a": b"1", b"b": b"2", b"c": b"3"}, 0, 10, ONE)
    removed = change(first, HASH, {b"a": None}, 0, 20, ONE)
    again = change(removed, HASH, {b"a": b"4"}, 0, 30, ONE)
    assert list(shown(again, 0)) == [b"b", b"c", b"a"]
    assert is_successor(head_record(removed), head_record(again), 0)
    removed_later = change(change(removed, HASH, {b"a": b"5"}, 0, 35, ONE), HASH, {b"a": None}, 0, 36, ONE)
    concurrent = change(again, HASH, {b"c": b"6"}, 0, 40, ONE)
    assert not is_successor(head_record(removed_later), head_record(concurrent), 0)


@pytest.mark.parametrize("string_hlc", [5, 9])
def test_a_collection_covers_the_string_that_it_replaces(string_hlc):
    expected = head_record(over_text(change(None, HASH, {b"f": b"v"}, 0, 10, ONE), string_hlc))
    tombstone = string_hlc, ONE, 0, True, b""
    assert edited_record(tombstone, HASH, {b"f": b"v"}, None, 0, 10, ONE, 64, 1000) == expected


def test_a_queue_leaves_no_marks():
    record = None
    for number in range(10, 1000):
        changes = {b"%d" % number: b"job", b"%d" % (number - 3): None}
        record = edited_record(record, LIST, changes, None, 0, number, ONE, 4, 1000)
    assert list(decode_head(record[0], record[1], record[4]).parts[LIST]) == [b"997", b"998", b"999"]


def test_rare_heads_are_left_to_the_objects():
    small = change(None, HASH, {b"f": b"v"}, 0, 10, ONE)
    crowded = small
    for node in range(2, 20):
        crowded = change(crowded, HASH, {b"%d" % node: b"v"}, 0, 10 + node, node << 32)
    other_type = change(delete(change(None, ord("s"), {b"m": b""}, 0, 5, ONE), 0, 6, ONE),
                        HASH, {b"f": b"v"}, 0, 10, ONE)
    summarized = summarize_alone(stored(small), bytes(56), 11, ONE)
    for head in (spread(small), crowded, other_type, summarized):
        assert edited_record(head_record(head), HASH, {b"g": b"v"}, None, 0, 50, ONE, 64, 1000) is None
        assert read_packed(head_record(head), 0) is None


def test_a_head_that_is_cut_short_is_reported_as_damaged():
    head = change(None, HASH, {b"f": b"v" * 200, b"g": b"v"}, 0, 10, ONE)
    *fields, value = head_record(change(head, HASH, {b"g": None, b"n": b"1"}, 0, 1 << 30, ONE, {b"n"}))
    for size in range(value.rindex(b"h\x03") + 1, len(value)):
        with pytest.raises(DamagedHead):
            edited_record((*fields, value[:size]), HASH, {b"f": b"v"}, None, 0, 1 << 31, ONE, 64, 1000)
        with pytest.raises(DamagedHead):
            read_packed((*fields, value[:size]), 0)
        assert not is_successor(None, (*fields, value[:size]), 0)
