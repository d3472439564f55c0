"""What scripts rely on: JSON and exit codes."""

import json

import pytest
from typer.main import get_command
from typer.testing import CliRunner

from engine import Engine
from resp_kv.__main__ import asks_for_help
from resp_kv.cli.app import app
from resp_kv.cli.failure import Failure, told
from resp_kv.cli.usage import hint_for_host


@pytest.mark.parametrize(("line", "field", "value"), [
    ("check ./data", "whole", True), ("check ./data --salvage ./new", "entries", 1),
    ("clock ./data", "from_the_future", 0), ("clock ./data --heal now", "healed", 0),
    ("config --from ./redis.conf", "as_in_redis", ["port"])])
def test_json_is_all_that_is_printed(line, field, value, tmp_path):
    (tmp_path / "redis.conf").write_text("port 6380\n")
    with Engine.open(tmp_path / "data") as engine:
        engine.put(b"a", b"1")
    done = CliRunner().invoke(app, [*line.replace("./", f"{tmp_path}/").split(), "--json"])
    assert (done.exit_code, json.loads(done.stdout)[field]) == (0, value)


def test_a_failure_as_json(capsys):
    with pytest.raises(SystemExit, match="1"), told(as_json=True):
        raise Failure("nobody answers")
    assert capsys.readouterr() == ("", '{"error": "nobody answers"}\n')


@pytest.mark.parametrize("line", ["--nope", "stauts", "status --nope", "cluster weight"])
def test_a_typo_is_not_taken_for_a_sick_cluster(line):
    assert CliRunner().invoke(app, line.split()).exit_code == 64


@pytest.mark.parametrize("line", ["stauts", "status --nope", "cluster weight", "bench --clients x"])
def test_a_typo_is_reported_in_json(line, monkeypatch):
    monkeypatch.setattr("sys.argv", ["resp-kv", *line.split(), "--json"])
    done = CliRunner().invoke(app, [*line.split(), "--json"])
    assert (done.exit_code, list(json.loads(done.stderr))) == (64, ["error"])


def test_every_command_takes_json():
    commands = [command for group in get_command(app).commands.values() if not group.hidden
                for command in getattr(group, "commands", {"": group}).values()]
    assert [command.name for command in commands
            if not any("--json" in option.opts for option in command.params)] == []


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_completion_for_a_shell_that_is_named(shell):
    assert f"_RESP_KV_COMPLETE=complete_{shell}" in CliRunner().invoke(app, ["completion", shell]).stdout


def test_every_command_shows_its_help_for_h():
    lines = [[]]
    for name, group in get_command(app).commands.items():
        lines += [[name], *([name, inner] for inner in getattr(group, "commands", ()))]
    for words in lines:
        done = CliRunner().invoke(app, [*words, "-h"])
        assert done.exit_code == 0 and " ".join(["Usage: resp-kv", *words]) in done.stdout, words


@pytest.mark.parametrize(("line", "hint"), [
    ("status -h kv-1", "--at kv-1:6379"), ("cluster status -p 7001 -h kv-1", "--at kv-1:7001"),
    ("-h kv-1:7001 doctor", "--at kv-1:7001"), ("export a.rdb -h kv-1", "redis://kv-1:6379"),
    ("serve -h 10.0.0.1", "--bind 10.0.0.1")])
def test_the_host_of_redis_cli_gets_a_hint(line, hint):
    done = CliRunner().invoke(app, line.split(), env={"COLUMNS": "200"})
    assert done.exit_code == 64 and hint in done.output


def test_h_may_still_be_a_value():
    for line in "where --password -h key", "where -- -h key", "-h status":
        assert hint_for_host(get_command(app), line.split()) is None
    assert not asks_for_help(["serve", "--requirepass", "-h"])
    assert asks_for_help(["serve", "-h"]) and asks_for_help(["serve", "--port", "6380", "-h"])
