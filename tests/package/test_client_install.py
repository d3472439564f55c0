"""What the wheels install. The client needs no compiler, and shares no file with the server.

Each test makes a new environment, and needs the package index that `make build` uses."""

import json
import os
import shutil
import subprocess
import sys
import venv
import zipfile
from pathlib import Path

import pytest

from resp_kv import __version__
from tests.e2e.server import Node

ROOT = Path(__file__).parents[2]
# Those of a container image, whose build would fail without one that the wheel needs.
SOURCES = [line[1:] for line in (ROOT / ".dockerignore").read_text().splitlines() if line.startswith("!")]
BUILT = shutil.ignore_patterns("*.c", "*.so", "*.pyc")
BUILD = "from setuptools import build_meta; build_meta.build_wheel('dist')"
WITHOUT_COMPILER = os.environ | {"CC": "/bin/false", "CXX": "/bin/false"}
PROGRAM = """
import sys
from {package} import EMPTY_CONTEXT, JSON_SET, Client, union
with Client(sys.argv[1], codec=JSON_SET, resolver=union) as client:
    client.put("cart", {{"milk"}})
    client.put("cart", {{"eggs"}}, EMPTY_CONTEXT)
    print(*sorted(client.get("cart")))
"""
# Strict mypy reports an `ignore` that is not needed, so each such line must be an error.
TYPED_PROGRAM = """
from typing import Any, assert_type
from {package} import JSON_SET, AsyncClient, Client, Codec, Conflict, Versions, last_write, union

with Client("a:1", read_level="ONE", write_level=2, resolver=last_write, password="word") as texts:
    assert_type(texts.get("k"), str | None)
    assert_type(texts.get_versions(b"k"), Versions[str])
    assert_type(texts.delete("k", texts.put("k", "v", ex=5)), bytes)
    texts.put("k", 1)  # type: ignore[arg-type]
    texts.update("k", lambda text: text.upper())  # type: ignore[union-attr]

carts = Client(["a:1", "b:1"], codec=JSON_SET, resolver=union)
try:
    assert_type(carts.update("k", lambda items: (items or set()) | {{"milk"}}), set[Any] | None)
except Conflict as conflict:
    assert_type(conflict.versions.in_conflict, bool)

async def increment(number: int | None) -> int:
    return (number or 0) + 1

async def main(codec: Codec[int]) -> None:
    async with AsyncClient("a:1", codec=codec, resolver=last_write) as numbers:
        assert_type(await numbers.update("k", increment), int | None)
        assert_type(await numbers.update("k", lambda number: (number or 0) + 1), int | None)
"""
LISTING = """
import importlib.metadata, json
print(json.dumps({each.name: [each.version, [str(file) for file in each.files]]
                  for each in importlib.metadata.distributions()}))
"""

pytestmark = pytest.mark.slow


class Environment:
    def __init__(self, folder):
        venv.create(folder, symlinks=True)
        self.folder, self.python = folder, folder / "bin/python"

    def pip(self, *words):
        pip("--python", self.python, *words)

    def run(self, program, *words):
        return subprocess.run([self.python, "-I", "-c", program, *words], cwd=self.folder, check=True,
                              stdout=subprocess.PIPE, text=True).stdout

    def check_types(self, program):
        (self.folder / "program.py").write_text(program)
        subprocess.run([sys.executable, "-m", "mypy", "--strict", "--config-file=", "--python-executable",
                        self.python, "program.py"], cwd=self.folder, check=True)

    def installed(self):
        """Return {name: [version, files]}. Before Python 3.11.3, redis-py needs async-timeout."""
        return {name: facts for name, facts in json.loads(self.run(LISTING)).items()
                if name != "async-timeout"}


def pip(*words):
    subprocess.run([sys.executable, "-m", "pip", "-q", "--disable-pip-version-check", *words],
                   env=WITHOUT_COMPILER, check=True)


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")) as node:
        yield f"redis://127.0.0.1:{node.port}/1"


@pytest.fixture(scope="module")
def server_wheel(tmp_path_factory):
    """It is built without the compiled modules, which take minutes."""
    folder = tmp_path_factory.mktemp("server")
    for name in SOURCES:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, folder / name, ignore=BUILT)
        else:
            shutil.copy(ROOT / name, folder)
    subprocess.run([sys.executable, "-c", BUILD],
                   cwd=folder, env=os.environ | {"RESP_KV_MODULES": "no"}, capture_output=True, check=True)
    [wheel] = (folder / "dist").iterdir()
    return wheel


def test_three_packages_and_the_sample_files(server_wheel):
    with zipfile.ZipFile(server_wheel) as archive:
        names = archive.namelist()
    assert {name.partition("/")[0] for name in names if not name.startswith("resp_kv-")} == {
        "cluster", "engine", "resp_kv"}
    for wanted in ("resp_kv/config/loader.py", "scripting/sandbox.lua", "page/console.js",
                   "share/resp-kv/resp-kv.conf", "share/resp-kv/sample-three-nodes/node-1.conf",
                   "share/resp-kv/resp-kv.service"):
        assert any(name.endswith(wanted) for name in names), wanted


def check_client_alone(environment, url):
    installed = environment.installed()
    assert installed.keys() == {"redis", "resp-kv-client"}
    version, files = installed["resp-kv-client"]
    assert version == __version__
    assert {file.partition("/")[0] for file in files} == {
        "resp_kv_client", f"resp_kv_client-{version}.dist-info"}
    assert any(file.endswith("/LICENSE") for file in files)
    assert environment.run(PROGRAM.format(package="resp_kv_client"), url) == "eggs milk\n"


def test_from_a_wheel_and_beside_the_server(tmp_path, url, server_wheel):
    pip("wheel", "--no-deps", "--wheel-dir", tmp_path / "wheels", ROOT / "resp_kv/client")
    [wheel] = (tmp_path / "wheels").iterdir()
    assert wheel.name.endswith("-py3-none-any.whl")
    environment = Environment(tmp_path / "environment")
    environment.pip("install", "--no-compile", wheel)
    check_client_alone(environment, url)
    environment.check_types(TYPED_PROGRAM.format(package="resp_kv_client"))

    environment.pip("install", "--no-compile", "--no-deps", server_wheel)
    installed = environment.installed()
    assert set(installed["resp-kv"][1]).isdisjoint(installed["resp-kv-client"][1])
    environment.pip("uninstall", "--yes", "resp-kv-client")
    assert environment.run(PROGRAM.format(package="resp_kv.client"), url) == "eggs milk\n"
    environment.check_types(TYPED_PROGRAM.format(package="resp_kv.client"))


@pytest.mark.long
def test_from_a_git_url(tmp_path, url):
    """The repository is made here, so that it has what is not committed yet."""
    repository = tmp_path / "repository"
    shutil.copytree(ROOT / "resp_kv/client", repository / "resp_kv/client", symlinks=True, ignore=BUILT)
    for name in "LICENSE", "pyproject.toml", "setup.py", "resp_kv/__init__.py":
        shutil.copy(ROOT / name, repository / name)
    author = "-c", "user.name=test", "-c", "user.email=test@example.org"
    for words in ["init"], ["add", "."], [*author, "commit", "--message", "all"]:
        subprocess.run(["git", *words], cwd=repository, check=True, capture_output=True)
    environment = Environment(tmp_path / "environment")
    environment.pip("install", "--no-compile", f"git+{repository.as_uri()}#subdirectory=resp_kv/client")
    check_client_alone(environment, url)


def test_the_licence_is_a_copy():
    """`python -m build` goes through a source archive, and refuses one with a link that leads out of it."""
    licence = ROOT / "resp_kv/client/LICENSE"
    assert not licence.is_symlink() and licence.read_bytes() == (ROOT / "LICENSE").read_bytes()
