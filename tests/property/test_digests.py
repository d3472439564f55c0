"""A record has the same digest whether it is read in its bytes or as objects, so hash trees agree."""

import random

import pytest

from cluster.versions.digest import causal_digests
from cluster.versions.head import Origin, head_record
from cluster.versions.joining import (
    change,
    delete,
    expire,
    join,
    relocated,
    spread,
    with_items,
    without_ripe,
)
from cluster.versions.state import EMPTY, State, annotate, blind, merge, put, to_record

STEPS = 60
TICKS = 1 << 16                # timestamps a millisecond


def actor_from(chance):
    return chance.randint(1, 3) << 32 | chance.choice((0, 1 << 31))


def states(chance):
    sides = [State(), State()]
    for hlc in range(1, STEPS):
        side, actor = chance.randrange(2), actor_from(chance)
        state, draw = sides[side], chance.random()
        if draw < 0.1:
            state = blind(hlc, actor, b"plain")
        elif draw < 0.2 and state.siblings:
            state = annotate(state, state.siblings[0].hlc, state.siblings[0].actor, 900, hlc)
        elif draw < 0.3:
            state = merge(*sides)
        else:
            state = put(state, state.seen if draw < 0.9 else EMPTY, hlc, actor | 1, b"value", draw < 0.4,
                        chance.choice((0, 500)))
        sides[side] = state
        if state.siblings and state.siblings[0].actor & 1:
            yield to_record(state)


def heads(chance):
    sides, tags = [None, None], chance.choice((b"h", b"h", b"l", b"x", b"hs"))
    for now in range(1, STEPS):
        side, actor, hlc = chance.randrange(2), actor_from(chance), now * TICKS
        head, draw, name = sides[side], chance.random(), b"%d" % chance.randrange(6)
        if head is None or draw < 0.65:
            value = b"%d" % now if head is None or draw < 0.45 else None
            head = change(head, tags[side % len(tags)], [(name, value)], now, hlc, actor,
                          [name] if draw < 0.2 and tags == b"h" else [])
        elif draw < 0.7:
            head = delete(head, now, hlc, actor)
        elif draw < 0.78:
            head = expire(head, chance.choice((0, now + 5, now + 500)), hlc, actor)
        elif draw < 0.8:
            head = spread(with_items(head, hlc, actor))
            origin = chance.choice((None, Origin(b"home", hlc, actor, {})))
            head = relocated(head, chance.choice((0, hlc)), origin)
        elif draw < 0.85:
            head = without_ripe(head, chance.randrange(hlc)) or head
        else:
            head = join(head, sides[1 - side] or head)
        sides[side] = head
        yield head_record(head)


@pytest.mark.parametrize("records", [states, heads])
def test_bytes_and_objects_agree(records):
    chance, compared, left_to_objects = random.Random(1), 0, 0
    for _ in range(100):
        for record in records(chance):
            line_hlc = chance.choice((0, chance.randrange(record[0] + 20 * TICKS)))
            of_objects, of_bytes = causal_digests(record, line_hlc)
            assert of_bytes in (None, of_objects)
            compared += of_bytes is not None
            left_to_objects += of_bytes is None
    assert compared > left_to_objects > 0
