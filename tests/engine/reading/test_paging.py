"""A page of names does little work, whatever lies between the keys that it wants."""

from itertools import chain
from random import Random

import pytest

from engine import Engine
from engine.errors import NeedsDisk


@pytest.fixture
def engine(tmp_path):
    with Engine.open(str(tmp_path / "db")) as opened:
        yield opened


def pages(engine, byte):
    """Of the keys with this second byte, grouped by their first."""
    found, start = [], b""
    while start is not None:
        try:
            page, start = engine.page_names(start, b"", 10_000, 1, byte, whole=1)
            found.append(page)
        except NeedsDisk:
            engine.load_now()
    return found


def test_a_long_run_of_other_keys_is_not_read(engine):
    for key in (b"a2x", b"b2x", *[b"a%d%d" % (kind, i) for kind in (1, 3) for i in range(5000)]):
        engine.put(key, b"v" * 100)
    engine.flush()
    pages(engine, ord("2"))                # a wait for the disk would end a page, too
    assert pages(engine, ord("2")) == [[b"a2x", b"b2x"]]


def test_large_values_make_short_pages(engine):
    for first in range(250):
        engine.put(bytes([first, 0]), b"v" * 10_000)
    assert 50 < max(map(len, pages(engine, 0))) < 150


def test_no_wanted_key_is_jumped_over(engine):
    random, keys, kinds = Random(1), set(), (0, 1, 7, 254, 255)
    for _ in range(3):
        engine.flush()
        for _ in range(1000):
            key = bytes(random.choices(kinds, k=2)) + random.randbytes(2)
            keys.add(key := key[:random.choice((1, 2, 3, 4, 4))])
            engine.put(key, b"v" * 100)
    for byte in (*kinds, 3):
        assert [*chain(*pages(engine, byte))] == sorted(key for key in keys if key[1:2] == bytes([byte]))
