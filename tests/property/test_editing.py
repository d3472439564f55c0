"""A leaf that is changed in its bytes is the one that the rules for decoded heads give."""

from random import Random
from struct import pack

import pytest

from cluster.versions.editing import added_at, edit
from cluster.versions.head import EVERYBODY, decode_head, head_record, shown
from cluster.versions.joining import change, delete, join, under, without_ripe
from cluster.versions.successor import is_successor

ACTORS = [1 << 32, 1 << 32 | 2, 2 << 32]
NAMES = [b"", b"x" * 127, b"x" * 128, *[b"%d" % number for number in range(12)]]


def decoded(record):
    return decode_head(record[0], record[1], record[-1])


def told(head):
    """All of it but the order of its items."""
    items = {(tag, name): (item, item.value)
             for tag, part in head.parts.items() for name, item in part.items()}
    return head_record(head)[:4], head.adds, head.cover, head.birth_hlc, head.tag, items


def some_changes(random, tag):
    numbers = {name: random.randrange(100) for name in random.sample(NAMES, random.randint(1, 4))}
    changes = [(name, None if number < 30 else pack("d", number) if tag == ord("z") else b"%d" % number)
               for name, number in numbers.items()]
    return changes, {name for name, number in numbers.items() if number > 80 and tag in b"hz"}


@pytest.mark.parametrize("tag", b"hzlx")
def test_against_decoded_heads(tag):
    random, edited = Random(tag), 0
    for _ in range(30):
        hlc, line_hlc, cover = 1000, 0, {}
        record = head_record(change(None, tag, [(b"first", b"1" * 200)], 0, hlc, ACTORS[0]))
        for _ in range(40):
            hlc, actor = hlc + (2 << random.randrange(40)), random.choice(ACTORS)
            if random.random() < 0.2:
                line_hlc = random.randrange(line_hlc, hlc)
            if random.random() < 0.05:
                cover = {random.choice((1, 2, EVERYBODY)): random.randrange(1, hlc)}
            if random.random() < 0.03:
                record = head_record(disturbed(random, decoded(record), hlc - 1))
            head = under(change(None, tag, [(b"", b"")], 0, hlc, actor), cover)
            record, was_edited = check_write(record, head, *some_changes(random, tag), line_hlc)
            edited += was_edited
    assert edited > 200


def disturbed(random, leaf, hlc):
    """Deleted, or met by another type."""
    if random.random() < 0.7:
        return delete(leaf, 0, hlc, ACTORS[0])
    return join(leaf, change(None, ord("s"), [(b"1", b"")], 0, random.choice((999, hlc)), ACTORS[2]))


def check_write(record, head, changes, added, line_hlc):
    """(the next record, whether it was made in the bytes)"""
    leaf = under(decoded(record), head.cover)
    leaf.tag, own_tag = head.tag, leaf.tag
    dead = dict.fromkeys(leaf.parts.get(head.tag, ()), 1)
    living = {name: leaf.parts[head.tag][name].hlc for name in shown(leaf, 0)}
    for name in NAMES:
        assert added_at(record, head.tag, name, head.cover) == (dead | living).get(name, 0)
    leaf.tag = own_tag
    leaf = without_ripe(leaf, line_hlc) or leaf
    expected = change(leaf, head.tag, changes, 0, head.hlc, head.actor - 1, added)
    found = edit(record, head, changes, added, line_hlc)
    if found is None:
        return head_record(expected), False
    assert told(decoded(found)) == told(expected) and found[:4] == head_record(expected)[:4]
    if is_successor(record, found, line_hlc):
        assert told(without_ripe(join(decoded(record), expected), line_hlc)) == told(expected)
    return found, True
