"""A frame's check of a record in place refuses just what decoding that record does."""

import random

import pytest

from cluster.atomic.command_state import version_of
from cluster.bus.wire import BadFrame, frame_of, split_versions
from cluster.placement.keys import stored_key
from cluster.versions.state import DamagedState, State, blind, from_record, put

KEY = stored_key(0, b"key")


def is_accepted(check, *arguments):
    try:
        check(*arguments)
    except (BadFrame, DamagedState):
        return False
    return True


@pytest.mark.parametrize("seed", range(10))
def test_the_check_agrees_with_decoding(seed):
    rng, verdicts = random.Random(seed), set()
    state = blind(1, 2, b"1") if seed % 2 else State()
    for hlc in range(2, 12):
        state = put(state, state.seen, hlc, rng.choice((3, 5, 7)), b"value", False, 0, 100, b"")
        sound = version_of(KEY, state)
        for _ in range(300):
            value = bytearray(sound.value)
            value[rng.randrange(len(value))] = rng.randrange(14)
            frame = frame_of("W", KEY, bytes(value), hlc=sound.hlc, actor=sound.actor)
            verdict = is_accepted(from_record, sound.hlc, sound.actor, 0, 0, False, bytes(value))
            assert is_accepted(split_versions, frame) == verdict
            verdicts.add(verdict)
    assert verdicts == {False, True}
