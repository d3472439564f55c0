"""A summary that is read and written in the bytes of a single node's head equals that of its objects."""

import random
import struct

import pytest

from cluster.storage.residents import point_to
from cluster.versions.head import (
    change_alone,
    create_alone,
    expire_alone,
    head_record,
    summarize_alone,
)
from cluster.versions.joining import change, with_summary
from cluster.versions.summarized import split_record, summarized_record

ACTOR = 1 << 32
NOW_MS = 1_700_000_000_000
HLC = NOW_MS << 16


def drawn_head(rng):
    head = create_alone(b"h", HLC, ACTOR)
    values = [b"", b"7", b"v" * 8, b"v" * 130, b"v" * 17_000]
    change_alone(head, [(b"f%d" % n, rng.choice(values)) for n in range(rng.choice((1, 2, 40, 200)))],
                 HLC + 1, ACTOR)
    if rng.random() < 0.3:
        point_to(head, rng.randbytes(30))
    return expire_alone(head, rng.choice((0, 0, NOW_MS, NOW_MS + 500, NOW_MS + 5000)), HLC + 2, ACTOR)


def drawn_summary(rng):
    return struct.pack("<2Q", NOW_MS + 100, rng.choice((0, NOW_MS + 1000))) + rng.randbytes(40)


@pytest.mark.parametrize("seed", range(4))
def test_bytes_and_objects_agree(seed):
    rng = random.Random(seed)
    for _ in range(100):
        head, summary = drawn_head(rng), drawn_summary(rng)
        _, _, plain_expiry, _, plain = head_record(head)
        record = head_record(summarize_alone(head, summary, HLC + 3, ACTOR))
        assert summarized_record(plain, None) == (plain_expiry, plain)
        assert summarized_record(plain, summary) == (record[2], record[4])
        assert split_record(record) == (plain, summary)


def test_other_heads_are_left_to_the_objects():
    summary = drawn_summary(random.Random(0))
    replicated = change(None, ord("h"), {b"f": b"v"}, NOW_MS, HLC, ACTOR)
    assert summarized_record(head_record(replicated)[4], summary) is None
    assert split_record(head_record(with_summary(replicated, summary, HLC + 1, ACTOR))) is None

    alone = create_alone(b"h", HLC, ACTOR)
    change_alone(alone, [(b"f", b"v")], HLC, ACTOR)
    assert split_record(head_record(alone)) is None
    assert summarized_record(head_record(alone)[4], b"") is None
    assert split_record(head_record(summarize_alone(alone, b"", HLC + 1, ACTOR))) is None

    summarize_alone(alone, summary, HLC + 2, ACTOR)
    change_alone(alone, [(b"g", b"v")], HLC + 3, ACTOR)        # which voids the summary
    assert split_record(head_record(alone)) is None


def test_a_head_that_is_cut_short_does_not_open():
    rng = random.Random(1)
    head = create_alone(b"h", HLC, ACTOR)
    change_alone(head, [(b"f", b"v"), (b"g", b"w" * 20)], HLC, ACTOR)
    *fields, value = head_record(summarize_alone(head, drawn_summary(rng), HLC + 1, ACTOR))
    assert [size for size in range(len(value) + 1) if split_record((*fields, value[:size]))] == [len(value)]
