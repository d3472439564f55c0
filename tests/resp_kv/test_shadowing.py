"""A module that hides `engine` or `cluster` is named in the error."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from resp_kv import shadowing

ROOT = Path(__file__).parents[2]
FOREIGN = "raise SystemExit('foreign code ran')\n"


def python(*words, cwd, path=(ROOT,)):
    return subprocess.run([sys.executable, *words], cwd=cwd, capture_output=True, text=True, check=False,
                          env=os.environ | {"PYTHONPATH": os.pathsep.join(map(str, path))})


@pytest.mark.parametrize("file", ["engine.py", "cluster/__init__.py"])
@pytest.mark.parametrize("by", ["working directory", "PYTHONPATH"])
def test_a_users_module(tmp_path, file, by):
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).write_text(FOREIGN)
    where = {"cwd": tmp_path} if by == "working directory" else {"cwd": "/", "path": (tmp_path, ROOT)}
    done = python("-m", "resp_kv", "serve", "--test-config", **where)
    assert done.returncode == 1 and "pipx" in done.stderr
    assert done.stderr.startswith(f"resp-kv: {tmp_path / file} shadows resp-kv's own package")


@pytest.mark.parametrize("left", [FOREIGN, None])
def test_another_distribution_in_the_same_environment(tmp_path, monkeypatch, left):
    monkeypatch.setattr(shadowing, "HOME", tmp_path)
    (tmp_path / "cluster").mkdir()
    if left is not None:
        (tmp_path / "cluster" / "__init__.py").write_text(left)
    assert "package 'cluster'" in shadowing.shadowing_error()
    assert "another distribution" in shadowing.shadowing_error()


def test_a_users_conf_and_plain_folders_do_no_harm(tmp_path):
    for name in ("conf", "cluster", "engine"):
        (tmp_path / name).mkdir()
    (tmp_path / "conf" / "settings.py").write_text("DEBUG = 7\n")
    assert python("-m", "resp_kv", "serve", "--test-config", cwd=tmp_path).returncode == 0
    assert python("-c", "from conf.settings import DEBUG; print(DEBUG)", cwd=tmp_path).stdout == "7\n"


def test_the_client_works_beside_a_users_engine(tmp_path):
    (tmp_path / "engine.py").write_text(FOREIGN)
    assert python("-c", "import resp_kv.client", cwd=tmp_path).returncode == 0
