"""The search for a run that has a test's case."""

import json

import pytest

from tests.sim.run import command_of, digest_of
from tests.sim.scenario import Options
from tests.sim.search import FIRST_SEEDS, RUNS_MAX, Search, marks, reaching


@pytest.fixture
def path(tmp_path):
    (tmp_path / "seeds.json").write_text('{"test": [5, 2]}')
    return tmp_path / "seeds.json"


def test_it_begins_at_the_recorded_run_and_fails_when_none_has_the_case(path):
    runs = []
    with pytest.raises(pytest.fail.Exception, match="has the case of test"):
        Search("test", path=path).reach(Options, lambda options: runs.append((options.seed, options.timing)))
    assert runs[:4] == [(5, 2), (6, 0), (5, 3), (7, 0)] and len(runs) == RUNS_MAX


def test_only_a_refresh_records_what_was_found(path):
    with pytest.warns(UserWarning, match=r"4 runs .* s of CPU, to find \[7, 0\] .* --refresh-seeds"):
        Search("test", path=path).reach(Options, lambda options: options.seed == 7)
    Search("other", True, path).reach(Options, lambda options: options.seed == 7)
    assert json.loads(path.read_text()) == {"test": [5, 2], "other": [7, 0]}


@pytest.mark.slow
def test_a_run_that_passes_without_its_branch_does_not_count():
    assert not marks("no such branch")(Options(1, operations=1, heal_ms=500, burial=False))
    with pytest.raises(AssertionError, match="lost its case"), reaching("no such branch"):
        pass


@pytest.mark.slow
def test_another_timing_is_another_history():
    one, other = (Options(1, operations=1, heal_ms=500, burial=False, timing=timing) for timing in (0, 1))
    assert digest_of(one) != digest_of(other) and "--timing 1" in command_of(other)


def test_each_recorded_run_belongs_to_a_test():
    for test in json.loads(FIRST_SEEDS.read_text()):
        file, _, name = test.partition("[")[0].partition("::")
        assert f"def {name}(" in (FIRST_SEEDS.parent / file).read_text(), test
