"""Every command in the documentation, indented or inside a sentence, is understood by its program.

Nothing is started or installed here. What can be run, tests/e2e/test_guides.py and test_readme.py run.
"""

import argparse
import re
import runpy
import shlex
import subprocess
import sys
import tomllib
from pathlib import Path
from unittest.mock import patch

import pytest
from packaging.requirements import Requirement
from typer.main import get_command

from resp_kv.cli.app import app
from resp_kv.commands import load
from resp_kv.config import config

ROOT = Path(__file__).parents[2]
PAGES = [page for page in [*ROOT.glob("*.md"), ROOT / "benchmarks/README.md", *(ROOT / "docs").rglob("*.md")]
         if page.name != "CHANGELOG.md"]
CLI = get_command(app)
PLACEHOLDERS = {"COMMAND": "status", "SHELL": "bash", "SECRET": "0123456789abcdef" * 4}


def commands(program, *, indented=True, inline=True):
    """What follows the program's name, wherever a page has it."""
    text = "\n".join(page.read_text() for page in PAGES).replace("\\\n", "")
    name = rf"(?:time )?(?:\.venv/bin/)?{program} "
    found = re.findall(rf"^ {{4}}{name}(.*?)(?: +[#>] .*)?$", text, re.MULTILINE) if indented else []
    found += re.findall(rf"`(?:[^`\n]* && )?{name}([^`\n]+)`", text) if inline else []
    assert found
    return sorted(set(found))


def words_of(line):
    return [PLACEHOLDERS.get(word, word) for word in shlex.split(line)]


def subcommand(words):
    command = CLI
    while words and hasattr(command, "commands") and not words[0].startswith("-"):
        command = command.commands[words.pop(0)]
    return command


@pytest.mark.parametrize("line", commands("resp-kv", inline=False))
def test_resp_kv(line):
    words = words_of(line)
    subcommand(words).make_context(line, words)


@pytest.mark.parametrize("line", commands("resp-kv", indented=False))
def test_resp_kv_in_a_sentence(line):
    """A sentence may leave out arguments, so only the names count."""
    words = words_of(line)
    command = subcommand(words)
    if command.name == "serve":
        config.read([word for word in words if not word.endswith(".conf")])
    else:
        known = {"--help", *[name for option in command.params
                             for name in (*option.opts, *option.secondary_opts)]}
        assert {word for word in words if word.startswith("-")} <= known


@pytest.mark.parametrize("line", commands("redis-cli", indented=False))
def test_redis_cli_in_a_sentence(line):
    line = re.sub(r"--rdb( \S+)?|--cluster backup", "", line)
    words = [word.encode() for word in words_of(line) if word not in ("-c", "--scan", "--cluster", "check")]
    assert not words or load()[words[0].lower()].arity_fits(len(words))


@pytest.mark.parametrize("line", commands("make"))
def test_make(line):
    """The target exists, each variable is used, and the program that it would start takes its options."""
    built = [f"--assume-old=.venv/.{name}" for name in ("ready", "runnable", "installed")]
    planned = subprocess.check_output(["make", "-n", *built, "LEFT_OVER=", "SOURCES=", *words_of(line)],
                                      cwd=ROOT, text=True)
    for name in [word.partition("=")[0] for word in words_of(line) if "=" in word]:
        assert f"$({name})" in (ROOT / "Makefile").read_text() or any(
            f'environ.get("{name}"' in file.read_text() for file in (ROOT / "benchmarks").rglob("*.py"))
    for rest in re.findall(r"bin/resp-kv serve (.*)", planned):
        config.read(words_of(rest))
    for rest in re.findall(r"bin/python (-m (?:benchmarks|tests).*)", planned):
        test_python(rest)


@pytest.mark.parametrize("line", commands("pip"))
def test_pip(line):
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    verb, *wanted = words_of(line)
    assert verb == "install"
    for word in wanted:
        if word.startswith("./"):
            assert (ROOT / word / "pyproject.toml").exists()
        elif word.startswith("git+"):
            assert (ROOT / word.partition("#subdirectory=")[2] / "pyproject.toml").exists()
        elif word.startswith("."):
            assert Requirement("resp-kv" + word[1:]).extras <= set(extras)
        else:
            assert Requirement(word).name != "resp-kv", "it is not published"


@pytest.mark.parametrize("line", commands("python"))
def test_python(line):
    """The program exists. If it is given options, it runs until it has parsed them."""
    name, *words = [word.strip("[]") for word in words_of(line) if word != "-m"]
    module = name.removesuffix(".py").replace("/", ".")
    path = ROOT / module.replace(".", "/")
    source = (path / "__main__.py" if path.is_dir() else path.with_suffix(".py")).read_text()
    if words and (path.is_dir() or "parse_args" in source):
        with (patch.object(argparse.ArgumentParser, "parse_args", parse_and_exit),
              patch.object(sys, "argv", [name, *words]), pytest.raises(SystemExit, match=r"^0$")):
            runpy.run_module(module, run_name="__main__")


def parse_and_exit(parser, arguments=None):
    _, unknown = parser.parse_known_args(arguments)
    sys.exit(unknown or 0)


@pytest.mark.parametrize("line", commands("pytest"))
def test_pytest(line):
    assert all((ROOT / word.partition("::")[0]).exists() for word in words_of(line) if "/" in word)
