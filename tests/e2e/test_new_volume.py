"""The root of a new ext4 volume counts as empty: a mount point with a lost+found that only root may read."""

import os
import subprocess
import sys

import pytest

from tests.e2e.server import ROOT, Node
from tests.e2e.small_disk import small_disk

pytestmark = pytest.mark.slow

# Root without its rights over other users' files. It can still read the interpreter, wherever that lies.
UNPRIVILEGED = ("setpriv", "--bounding-set=-dac_override,-dac_read_search,-fowner")
OTHER_USER = 65534


@pytest.fixture
def volume(tmp_path):
    with small_disk(tmp_path / "volume", 300, "ext4") as folder:
        (folder / "padding").unlink()
        found = folder / "lost+found"
        (found / "#12").write_text("recovered")
        os.chown(found, OTHER_USER, OTHER_USER)
        assert subprocess.run([*UNPRIVILEGED, "ls", found], capture_output=True, check=False).returncode
        yield folder
        assert (found / "#12").read_text() == "recovered"


@pytest.fixture
def source(tmp_path):
    with Node(tmp_path) as node:
        node.client().set("key", "value")
        yield node


def run(*words):
    return subprocess.run([*UNPRIVILEGED, sys.executable, "-m", "resp_kv", *map(str, words)], cwd=ROOT,
                          capture_output=True, text=True, check=False)


def succeed(*words):
    done = run(*words)
    assert done.returncode == 0, done.stderr


def assert_serves(folder):
    node = Node(folder.parent, inside=UNPRIVILEGED)
    node.data = folder
    with node:
        assert node.client().get("key") == b"value"


def test_restore_also_after_a_failure(source, volume, tmp_path):
    backups = tmp_path / "backups"
    succeed("backup", backups, "--at", f"127.0.0.1:{source.port}")
    (backups / "files").rename(backups / "away")
    assert run("restore", backups, volume).returncode == 1 and os.listdir(volume) == ["lost+found"]
    (backups / "away").rename(backups / "files")
    succeed("restore", backups, volume)
    assert_serves(volume)
    assert "is not empty" in run("restore", backups, volume).stderr


@pytest.mark.long
def test_salvage_into_it_and_out_of_it(source, volume, tmp_path):
    source.stop()
    succeed("check", source.data, "--salvage", volume)
    assert_serves(volume)
    succeed("check", volume)
    succeed("check", volume, "--salvage", tmp_path / "copy")
    assert "lost+found" not in os.listdir(tmp_path / "copy")


@pytest.mark.long
def test_backups_and_scratch_space(source, volume):
    for _ in range(2):
        succeed("backup", volume, "--at", f"127.0.0.1:{source.port}", "--keep", 1)
    succeed("backup", volume, "--verify", "--scratch", volume)
