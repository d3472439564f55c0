"""Each library is used once in the way that we depend on. `make test-lowest` runs this with the lowest
versions that we declare, together with the tests of the Kubernetes client."""

import os
import subprocess
import sys
import urllib.request
from importlib.metadata import version

import pytest
import typer.main
from packaging.requirements import Requirement
from typer.testing import CliRunner

from resp_kv.cli.app import app
from resp_kv.client import TEXT, Client
from tests.e2e.server import ROOT, Node
from tests.e2e.two_servers import free_port
from tests.package.lowest import PROJECT, lowest


def commands(group, before=()):
    yield before
    for name, command in getattr(group, "commands", {}).items():
        yield from commands(command, (*before, name))


def resp_kv(*words, status=0):
    done = subprocess.run([sys.executable, "-m", "resp_kv", *map(str, words)], capture_output=True, text=True,
                          check=False)
    assert done.returncode == status and "Traceback" not in done.stderr, done.stderr
    return done.stdout + done.stderr


def test_every_requirement_has_a_lower_bound_that_is_met():
    for text in lowest(PROJECT["optional-dependencies"]):
        assert [one.operator for one in Requirement(text).specifier] == ["=="], text
    for wanted in map(Requirement, lowest(["autoscale"]) if "LOWEST" in os.environ else ()):
        assert version(wanted.name) in wanted.specifier


def test_libraries_whose_internals_we_use_are_bounded_just_above_what_ci_installs():
    lines = (ROOT / ".ci/constraints.txt").read_text().splitlines()
    tested = dict(line.split("<=") for line in lines if not line.startswith("#"))
    declared = {wanted.name: wanted.specifier for wanted in map(Requirement, PROJECT["dependencies"])}
    for name in "lupa", "zstandard", "google-crc32c", "typer":
        major, minor = map(int, tested[name].split(".")[:2])
        assert tested[name] in declared[name] and f"{major}.{minor + 1}" not in declared[name], name
    assert tested["aiohttp"] in declared["aiohttp"] and "4.0" not in declared["aiohttp"]


@pytest.mark.slow
def test_help_of_every_command():
    for words in commands(typer.main.get_command(app)):
        result = CliRunner().invoke(app, [*words, "--help"])
        assert result.exit_code == 0 and "Usage" in result.output, (words, result.exception)


@pytest.mark.slow
def test_mistakes_and_completion():
    assert "Missing argument" in resp_kv("check", status=os.EX_USAGE)
    assert "Invalid value" in resp_kv("completion", "nosuch", status=os.EX_USAGE)
    assert "_RESP_KV_COMPLETE" in resp_kv("completion", "bash")


@pytest.mark.slow
def test_a_node_and_its_tools(tmp_path):
    metrics, console = free_port(), free_port()
    with Node(tmp_path, "--metrics-port", str(metrics), "--console-port", str(console)) as node:
        address, plain = f"127.0.0.1:{node.port}", node.client()
        with Client([address], codec=TEXT) as client:
            client.update("a", lambda _: "text " * 1000)
        assert plain.eval("return cjson.encode({#redis.call('GET', KEYS[1])})", 1, "a") == b"[5000]"
        plain.save()
        for port, path, wanted in ((metrics, "metrics", b"resp_kv_clients"), (console, "", b"console.js")):
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/{path}") as page:
                assert wanted in page.read()
        assert "commands/s" in subprocess.run(
            [sys.executable, "-m", "resp_kv", "status", "--at", address], capture_output=True, text=True,
            check=False).stdout
        resp_kv("export", tmp_path / "dump.rdb", "--from", f"redis://{address}/0")
        resp_kv("import", tmp_path / "dump.rdb", "--to", f"redis://{address}/1")
        resp_kv("import", f"redis://{address}/1", "--to", f"redis://{address}/2")
        resp_kv("backup", tmp_path / "backups", "--at", address)
        node.restart()
        assert node.client(db=2).get("a") == b"text " * 1000
