"""A release run records each outcome, goes on where it was interrupted, and says what is missing."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.release import run
from tests.release.journal import Journal, Result
from tests.release.plan import BROAD, simulator_runs
from tests.sim.named import SCENARIOS

SUITE = '''
import os, pathlib, pytest

pytestmark = pytest.mark.xdist_group("test_some.py")

@pytest.fixture(autouse=True)
def counted(request):
    assert os.path.exists("built")
    with open("runs", "a") as file:
        print(request.node.originalname, file=file)

def test_passes(): pass
def test_skips(): pytest.skip("no browser")
@pytest.mark.xfail(reason="a known race")
def test_known(): assert False
def test_fails(): assert os.path.exists("mended"), "it is broken"
def test_crashes(): os.path.exists("mended") or os._exit(1)
def test_last(): pass
'''
IDLE_SUITE = '''
import os

def test_priority(): assert os.path.exists("lowered")
'''


@pytest.mark.long
def test_a_run_is_resumed_until_the_code_changes(tmp_path, monkeypatch, capsys):
    def release():
        """Return the exit status, the words of each printed line, and the tests that have run."""
        (tmp_path / "runs").write_text("")
        status = run.main()
        return status, capsys.readouterr().out.splitlines(), (tmp_path / "runs").read_text().split()

    (tmp_path / "test_some.py").write_text(SUITE)
    (tmp_path / "test_idle.py").write_text(IDLE_SUITE)
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTEST_PLUGINS", "xdist.plugin")
    # At idle priority, a pytest would wait for minutes beside the other tests.
    monkeypatch.setattr(run, "lower_priority", (tmp_path / "lowered").touch)
    monkeypatch.setattr(run, "ROOT", tmp_path)
    monkeypatch.setattr(run, "PREPARATION", ("-c", "open('built', 'w')"))
    monkeypatch.setattr(run, "STAGES", {"tests": ("test_some.py",)})
    monkeypatch.setattr(run, "SIMULATIONS", ("test_idle.py",))
    monkeypatch.setattr(run, "code_under_test", lambda: "first")
    monkeypatch.setattr(sys, "argv", ["release", "--workers", "1"])

    status, lines, _ = release()
    lines = [line for line in lines if not line.startswith("test_idle.py")]    # the crash may end it early
    assert status == 1 and lines[1].split()[:-1] == ["test_some.py", "1", "2", "1", "1", "1"]
    assert "failed: test_some.py::test_fails: AssertionError: it is broken" in lines
    assert "skipped 1: no browser" in lines

    (tmp_path / "mended").touch()
    status, lines, ran = release()
    assert status == 0 and lines[1].split()[:-1] == ["test_idle.py", "1", ".", ".", ".", "."]
    assert lines[2].split()[:-1] == ["test_some.py", "4", ".", "1", "1", "."]
    assert ran == ["test_skips", "test_fails", "test_crashes", "test_last"]

    monkeypatch.setattr(run, "code_under_test", lambda: "second")
    status, lines, ran = release()
    assert status == 0 and len(ran) == 6 and lines[-1].startswith("code second, 5000 new seeds")

    monkeypatch.setattr(run, "PREPARATION", ("-c", "raise SystemExit(1)"))
    status, _, ran = release()
    assert status == 1 and ran == []


def test_the_simulations_get_the_lowest_priority():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, preexec_fn=run.lower_priority) as process:
        assert (os.sched_getscheduler(process.pid) == os.SCHED_IDLE
                or os.getpriority(os.PRIO_PROCESS, process.pid) == 19)


def test_a_line_that_was_cut_costs_no_other_result(tmp_path):
    journal = Journal(tmp_path / "journal")
    journal.begin({})
    journal.add(Result("a", "waiting"), Result("a", "passed"))
    with (journal.folder / "results.jsonl").open("a") as file:
        file.write('\n["b", "pas')
    journal.add(Result("c", "failed"))
    assert list(journal.results().values()) == [Result("a", "passed"), Result("c", "failed")]


@pytest.mark.parametrize("count", [0, 1, 75, 5000])
def test_each_new_seed_runs_once_and_half_of_them_in_the_broad_scenarios(count):
    runs = simulator_runs(7, count)
    assert [seed for _, first, size in runs for seed in range(first, first + size)] == [*range(7, 7 + count)]
    assert 2 * sum(size for scenario, _, size in runs if scenario in BROAD) >= count
    assert count < 2 * len(SCENARIOS) or {scenario for scenario, _, _ in runs} == {"", *SCENARIOS}
