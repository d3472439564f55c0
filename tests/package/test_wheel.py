"""What a wheel installs. It is built without the compiled modules, which take minutes."""

import os
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
# Those of a container image, whose build would fail without one that the wheel needs.
SOURCES = [line[1:] for line in (ROOT / ".dockerignore").read_text().splitlines() if line.startswith("!")]
BUILT = shutil.ignore_patterns("*.c", "*.so", "*.pyc")
BUILD = "from setuptools import build_meta; build_meta.build_wheel('dist')"


def wheel_without_modules(tmp_path):
    for name in SOURCES:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, tmp_path / name, ignore=BUILT)
        else:
            shutil.copy(ROOT / name, tmp_path)
    subprocess.run([sys.executable, "-c", BUILD],
                   cwd=tmp_path, env=os.environ | {"RESP_KV_MODULES": "no"}, capture_output=True, check=True)
    [wheel] = (tmp_path / "dist").iterdir()
    return wheel


@pytest.mark.slow
def test_three_packages_and_the_sample_files(tmp_path):
    with zipfile.ZipFile(wheel_without_modules(tmp_path)) as archive:
        names = archive.namelist()
    assert {name.partition("/")[0] for name in names if not name.startswith("resp_kv-")} == {
        "cluster", "engine", "resp_kv"}
    for wanted in ("resp_kv/config/loader.py", "scripting/sandbox.lua", "page/console.js",
                   "share/resp-kv/resp-kv.conf", "share/resp-kv/sample-three-nodes/node-1.conf",
                   "share/resp-kv/resp-kv.service"):
        assert any(name.endswith(wanted) for name in names), wanted
