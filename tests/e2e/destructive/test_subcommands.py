"""No subcommand destroys what it was not asked to: run twice, interrupted, or aimed at the wrong thing."""

import signal
from pathlib import Path

import pytest
import typer

from resp_kv.cli.app import app
from tests.e2e import forking
from tests.e2e.destructive.interrupting import run_interrupted
from tests.e2e.destructive.scenarios import Backup, ImportFile, ImportServer, RestoreIntoServer
from tests.e2e.destructive.site import content_of, files_in, succeed
from tests.e2e.destructive.table import DESTRUCTIVE, HARMLESS

SCENARIOS = [scenario for row in DESTRUCTIVE.values() for scenario in row.scenarios]
MISTAKES = [mistake for row in DESTRUCTIVE.values() for mistake in row.mistakes]
SHARED_MOMENTS = {ImportServer: "copying", ImportFile: "deleting", RestoreIntoServer: "staging"}


def subcommands(group, *path):
    for name, command in group.commands.items():
        if hasattr(command, "commands"):
            yield from subcommands(command, *path, name)
        else:
            yield " ".join([*path, name]), command


def test_every_subcommand_says_whether_it_deletes():
    commands = dict(subcommands(typer.main.get_command(app)))
    assert sorted(commands) == sorted([*HARMLESS, *DESTRUCTIVE])
    for name, row in DESTRUCTIVE.items():
        options = {parameter.opts[0] for parameter in commands[name].params if parameter.opts[0][0] == "-"}
        assert options - {"--json"} == set(row.options.split()), name
        assert row.scenarios or row.tests, name
        for file, _, test in [entry.partition("::") for entry in row.tests]:
            assert f"def {test}(" in (Path(__file__).parents[1] / file).read_text(), name


def interruptions():
    """CI has kill -9 at every moment, and SIGTERM where only a handler can make the repeat work. The
    tools that write into a server share their moments, and each is killed at another one."""
    for kind in SCENARIOS:
        for moment in kind.moments:
            for number in signal.SIGINT, signal.SIGTERM, signal.SIGKILL:
                is_in_ci = number == signal.SIGKILL or (number, kind) == (signal.SIGTERM, Backup)
                is_in_ci &= SHARED_MOMENTS.get(kind, moment) == moment
                yield pytest.param(kind, moment, number, id=f"{kind.__name__}-{moment}-{number.name}",
                                   marks=() if is_in_ci else pytest.mark.long)


@pytest.mark.parametrize(("kind", "moment", "number"), list(interruptions()))
def test_interrupted_repeated_and_run_again(site, kind, moment, number):
    scenario = kind(site)
    stopped = run_interrupted(number, scenario.moments[moment], scenario.words)
    assert stopped.returncode in (128 + number, -number) and "Traceback" not in stopped.stderr, stopped
    scenario.check_unharmed()
    if number == signal.SIGKILL:
        scenario.after_kill()
    succeed(*scenario.words)
    scenario.check_done()
    if moment == next(iter(kind.moments)) or kind in SHARED_MOMENTS:
        again = forking.run(*scenario.words)
        assert again.returncode == scenario.second_code, again
        scenario.check_done()


@pytest.mark.parametrize("mistake", MISTAKES)
def test_aimed_at_the_wrong_thing(site, mistake):
    def state():
        lock = (site.source.data / "LOCK").stat().st_ino
        names = {path.name for path in site.source.data.iterdir() if not path.name.startswith("kv-")}
        return content_of(site.source), content_of(site.target), files_in(site.work), names, lock

    words, refusal = mistake(site)
    before = state()
    done = forking.run(*words, timeout=30)
    assert done.returncode == 1 and refusal in " ".join((done.stdout + done.stderr).split()), done
    assert state() == before


def test_a_salvage_reports_a_damaged_identity(site):
    folder = site.copy_of("stopped")
    (folder / "node.json").write_text("{")
    done = forking.run("check", folder, "--salvage", site.work / "salvaged")
    assert done.returncode == 1 and "node.json: lost" in done.stdout, done
