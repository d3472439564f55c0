"""A broken invariant fails a run of the simulator, even where the node hides the exception."""

from dataclasses import replace

import pytest

from tests.sim.whole.scenario import whole
from tests.sim.whole.test_whole import struck


@pytest.mark.parametrize("canary, invariant", [
    ("unpromised-term", "and its leader begins term"),
    ("left-staged", "has no entry in flight, but"),
    ("false-refusal", "a write that a replica may hold ends with"),
    ("answered-twice", "a command is answered twice"),
])
def test_a_canary_breaks_its_invariant(search, canary, invariant):
    changes = struck("isolate", 600, break_ms=(100, 200))
    search.catch_alone(lambda seed: replace(whole(seed, "clean"), **changes), canary,
                       f"^BrokenInvariant.*{invariant}")
