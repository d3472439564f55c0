"""The table of a write's states, and the rules of its exposure."""

import re
from contextlib import suppress
from pathlib import Path

import pytest

from cluster.environment import Environment
from cluster.errors import BrokenInvariant
from cluster.requests import write as module
from cluster.requests.write import Exposure, Write, WriteState


def pictured():
    """Return the transitions that the header of write.pyx shows."""
    arrows, source = set(), None
    text = Path(module.__file__).with_name("write.pyx").read_text()
    for first, target in re.findall(r"(?m)^    (\w*)[ -]+\+--> (\w+)", text):
        source = first or source
        arrows.add((WriteState[source], WriteState[target]))
    return arrows


def write_after(*states):
    write = Write()
    for state in states:
        write.enter(state, Environment())
    return write


def test_the_picture_shows_the_table(broken_invariants):
    allowed, paths = set(), [[WriteState.STAMPED]]
    for path in paths:
        for state in set(WriteState) - {path[-1]}:
            with suppress(BrokenInvariant):
                allowed.add((path[-1], write_after(*path, state).state))
                if not any(state in known for known in paths):
                    paths.append([*path, state])
    broken_invariants.clear()
    assert allowed == pictured() and len(paths) == len(WriteState)


def test_a_forbidden_transition_halts_the_node(broken_invariants):
    write, env = write_after(WriteState.AT_DELEGATE), Environment()
    with pytest.raises(BrokenInvariant):
        write.enter(WriteState.IN_LOG, env)
    broken_invariants.clear()
    assert env.broken_invariant == "a write goes from AT_DELEGATE to IN_LOG"
    assert write.state == WriteState.AT_DELEGATE


def test_a_write_is_unsent_again_when_all_have_refused_it():
    write = Write()
    write.note_sent(0b101)
    for _ in range(2):
        write.note_refused(0b001)
        assert write.exposure == Exposure.PERHAPS_STORED
    write.note_refused(0b100)
    assert write.exposure == Exposure.UNSENT


def test_a_refusal_does_not_speak_for_an_earlier_round():
    write = Write()
    for _ in range(2):
        write.begin_attempt()
        write.note_sent(0b1)
    write.note_refused(0b1)
    assert write.exposure == Exposure.PERHAPS_STORED


@pytest.mark.parametrize("before", Exposure)
@pytest.mark.parametrize("may_be_stored, least", [(False, "TURNED_DOWN"), (True, "PERHAPS_STORED")])
def test_a_coordinator_speaks_only_for_its_own_attempt(before, may_be_stored, least):
    write = Write()
    write.expose(before)
    write.note_forwarded()
    assert write.exposure >= Exposure.PERHAPS_STORED
    write.note_outcome(may_be_stored)
    assert write.exposure == max(before, Exposure[least])


@pytest.mark.parametrize("before, after", [
    ("UNSENT", "UNSENT"), ("TURNED_DOWN", "TURNED_DOWN"), ("PERHAPS_STORED", "RESTAMPED"),
    ("FINAL", "RESTAMPED")])
def test_a_new_stamp_does_not_deny_the_old_one(before, after):
    write = Write()
    write.expose(Exposure[before])
    write.give_up_stamp()
    assert write.exposure == Exposure[after]
