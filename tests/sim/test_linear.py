"""The search of linear.py gives the same verdict as trying every order."""

import random
from itertools import permutations

from tests.sim.linear import ANY_VALUE, is_linearizable, is_read


def has_order(steps):
    """A step without an answer may come last, and so without any effect."""
    def fits(order):
        value = b""
        for at, (called, _, written, read) in enumerate(order):
            if any(later[1] is not None and later[1] < called for later in order[at:]) or (
                    read is not None and not is_read(read, value)):
                return False
            value = value if written is None else written
        return True

    return any(map(fits, permutations(steps)))


def draw_step(chance, number):
    called, own = chance.randrange(1, 12), b"%d" % number
    shown = chance.choice((b"", b"", b"0", b"1", b"2"))
    written, read = chance.choice(((own, None), (own, None), (own, shown), (None, shown), (b"", None),
                                   (b"", ANY_VALUE), (b"", b"")))
    if written is not None and chance.random() < 0.25:
        return called, None, written, None
    return called, called + chance.randrange(6), written, read


def test_small_histories():
    chance, verdicts = random.Random(1), []
    for _ in range(1500):
        steps = sorted([draw_step(chance, number) for number in range(5)], key=lambda step: step[0])
        verdicts.append(has_order(steps))
        assert is_linearizable(steps) == verdicts[-1], steps
    assert 300 < sum(verdicts) < 1200
