"""A causal write on the bytes of a record gives the record that the same write on its State does."""

import random

import pytest

from cluster.atomic.command_state import version_of
from cluster.versions.rewriting import annotated, is_only_annotated, rewritten
from cluster.versions.state import State, annotate, blind, count_on, merge, put, winner
from cluster.versions.version import Version

NOW_MS = 1000
MARK = 1 << 63 | 7


@pytest.mark.parametrize("seed", range(20))
def test_bytes_and_states_agree(seed):
    rng, states, on_bytes = random.Random(seed), [State()], 0
    for hlc in range(NOW_MS << 16, (NOW_MS << 16) + 200):
        state = states[-1] if rng.random() < 0.9 else rng.choice([State(), *states])
        actor, value = rng.choice((3, 3, 3, 3, 5)), b"%d" % rng.randrange(-50, 1000)
        tombstone, deadline_ms = rng.random() < 0.1, rng.choice((0, 0, NOW_MS - 1, NOW_MS + 1))
        value, adds = b"" if tombstone else value, not tombstone and rng.random() < 0.6
        kind = rng.random()
        if kind < 0.1:
            states.append(blind(hlc, actor - 1, value, tombstone, deadline_ms))
        elif kind < 0.2:
            states.append(merge(state, rng.choice(states)))
        elif kind < 0.3 and state.siblings:
            states.append(annotate(state, winner(state).hlc, winner(state).actor, deadline_ms, hlc))
        else:
            count = count_on(state, value, actor, NOW_MS) if adds else b""
            states.append(put(state, state.seen, hlc, actor, value, tombstone, deadline_ms, 100, count))
            made = rewritten(Version(b"key", hlc, actor, deadline_ms, 0, tombstone, value),
                             version_of(b"key", state) if state.siblings else None, adds, NOW_MS)
            assert made is None or made == version_of(b"key", states[-1])
            on_bytes += made is not None
    assert on_bytes > 40
    check_annotations([state for state in states if state.siblings], rng, hlc + 1)


def check_annotations(states, rng, hlc):
    """The same for an annotation, and for a replica that takes one without a merge."""
    on_bytes = unmerged = 0
    for at, state in enumerate(states):
        word = rng.choice((0, NOW_MS + 1, MARK))
        after = annotate(state, winner(state).hlc, winner(state).actor, word, hlc)
        made = annotated(version_of(b"key", state), word, hlc, NOW_MS)
        assert made is None or made == version_of(b"key", after)
        on_bytes += made is not None
        for other in states[max(0, at - 2):at + 3]:
            for there, new in ((other, after), (after, other)):
                if is_only_annotated(version_of(b"key", there), version_of(b"key", new)):
                    assert merge(there, new) == new
                    unmerged += 1
    assert min(on_bytes, unmerged) > 40
