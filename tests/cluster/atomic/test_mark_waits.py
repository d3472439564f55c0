"""Whom the reservation of a starving command holds up."""

from unittest.mock import Mock

import pytest

from cluster.atomic.mark_waits import PASSES_MAX, MarkWaits

KEYS = [b"k%d" % number for number in range(PASSES_MAX + 1)]
NO_ATTEMPT = 0


@pytest.mark.parametrize(("starving_hlc", "asking_hlc", "is_reserved"), [
    (NO_ATTEMPT, 5, True), (3, 5, True), (7, 5, False)], ids=["command", "older attempt", "younger attempt"])
def test_an_attempt_leaves_no_key_to_a_younger_one(starving_hlc, asking_hlc, is_reserved):
    waits, starving = MarkWaits(Mock(monotonic_ms=0)), Mock(keys=KEYS)
    starving.task.holder_age_hlc.return_value = starving_hlc
    for key in KEYS:
        waits.add(starving, key, 1)
    assert waits.is_reserved(KEYS[0], Mock(), asking_hlc) == is_reserved
