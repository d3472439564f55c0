"""Short ranges agree with a scan, however the keys of a large memtable bucket have arrived."""

import random

import pytest

from engine import Engine
from engine.entries.batch import Batch
from engine.short_ranges import RangeReader


@pytest.mark.parametrize("order", ["ascending", "descending", "random"])
def test_ranges_between_writes(tmp_path, order):
    draw, twin = random.Random(1), {}
    numbers = list(range(9000))[::-1 if order == "descending" else 1]
    if order == "random":
        draw.shuffle(numbers)
    with Engine.open(tmp_path) as engine:
        reader = RangeReader(engine)
        for turn, size in enumerate([3, 100, 6000, *[100] * 28]):
            batch, some, numbers = Batch(), numbers[:size], numbers[size:]
            for number in [*some, *some[-5:]]:     # the last ones grow, and so move to other nodes
                key = b"aa%05d" % number
                twin[key] = twin.get(key, b"") * 40 + b"v"
                batch.put(key, twin[key])
            batch.delete(gone := draw.choice(list(twin)))
            del twin[gone]
            engine.write(batch)
            if turn in (20, 25):
                engine.flush() if turn == 20 else engine.seal()
            first = draw.randrange(8000)
            start, end = b"aa%05d" % first, b"aa%05d" % (first + 1000)
            assert reader.read(start, end, 2, True) == [
                word for key in sorted(twin) if start <= key < end for word in (key[2:], twin[key])]
