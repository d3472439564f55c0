"""Today's public surface includes that of every release (surface.py). Additions need no new recording."""

import json

import pytest

from tests.e2e.released.release import RECORDED, RELEASES, Program
from tests.e2e.released.surface import missing, surface_of

# What a release had and the next one did not, and why it cannot come back. A change that would add a line
# here breaks users' programs.
EXCEPTIONS = {
    "aec4b5b": {
        # Not powers of two: a node started with them, but never formed a cluster.
        "directive cluster-partitions: =100", "directive cluster-partitions: =15000",
        # 4d75ed3 has this field in the middle, so no order fits both releases. The others keep their order.
        "fields of KV.NODES[] in a cluster: connected is not at the end",
        # Undocumented state, which only the engine's own recovery and compaction used.
        "names in engine.Engine: disk", "names in engine.Engine: range_deletes",
    },
}


@pytest.fixture(scope="module")
def today(tmp_path_factory):
    return surface_of(Program(), tmp_path_factory.mktemp("surface"))


@pytest.mark.parametrize("release", RELEASES)
def test_nothing_that_a_release_offered_is_missing(release, today):
    recorded = json.loads((RECORDED / release / "surface.json").read_text())
    assert set(missing(recorded, today)) == EXCEPTIONS.get(release, set())


@pytest.mark.parametrize(("today", "lines"), [
    ({"fields of X": ["a", "b", "c"], "flags": ["-z", "-y", "-x"], "new": []}, []),
    ({"fields of X": ["a", "b"]}, ["flags"]),
    ({"fields of X": ["a"], "flags": ["-x"]}, ["fields of X: b", "flags: -y"]),
    ({"fields of X": ["b", "a"], "flags": ["-x", "-y"]}, ["fields of X: the order was a, b"]),
    ({"fields of X": ["a", "c", "b"], "flags": ["-x", "-y"]}, ["fields of X: c is not at the end"]),
])
def test_additions_pass_and_other_changes_are_named(today, lines):
    assert missing({"fields of X": ["a", "b"], "flags": ["-x", "-y"]}, today) == lines
