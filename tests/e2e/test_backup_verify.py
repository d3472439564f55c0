"""`backup --verify` passes what can be restored, and finds what cannot."""

import hashlib
import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

import pytest
from typer.testing import CliRunner

from resp_kv.cli.app import app
from resp_kv.cli.backups.points import written
from tests.e2e import forking
from tests.e2e.cleanup import wait_for_cleanup
from tests.e2e.server import Node
from tests.e2e.test_backup import pass_time, run
from tests.rot import flip

VALUE = bytes(range(256)) * 8


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    """Two backups with a patch and a FLUSHALL between them, and a time before that."""
    folder = tmp_path_factory.mktemp("original")
    with Node(folder, "--log-keep-bytes", "1gb") as node:
        client, words = node.client(), ("backup", folder / "backups", "--at", f"127.0.0.1:{node.port}")
        client.set(b"\xff\n", "binary")
        node.client(db=3).rpush("large", *[VALUE] * 1000)
        run(*words)
        client.set("patched", VALUE)
        client.expire("patched", 9000)
        then = written(pass_time(client))
        wait_for_cleanup(node)
        assert [path.read_bytes()[8] for path in node.data.glob("*.log")] == [2]
        client.flushall()
        node.restart()
        node.client().set("later", 1)
        run(*words)
    return folder / "backups", then


@pytest.fixture
def backups(original, tmp_path):
    return shutil.copytree(original[0], tmp_path / "backups")


def test_a_period_with_the_first_patch_of_a_segment_is_restored(original, node):
    backups, then = original
    run("restore", backups, "--time", then, "--to", f"redis://127.0.0.1:{node.port}")
    assert node.client().get("patched") == VALUE and node.client().ttl("patched") > 0


@contextmanager
def writing(client):
    def write():
        while not done.is_set():
            client.incr("meanwhile")

    done = Event()
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            done.set()
        writer.result()


def test_backups_leave_out_the_zeros_that_later_writes_replace(tmp_path, node):
    (tmp_path / "source").mkdir()
    with Node(tmp_path / "source", "--log-keep-bytes", "1gb", "--appendfsync", "always") as source:
        client, backups = source.client(), tmp_path / "backups"
        for number in range(3):
            for _ in range(50):
                client.incr("count")
            if number == 1:
                then = written(pass_time(client))
                source.kill()
                source.start()
                client.incr("count")
            with writing(client):
                run("backup", backups, "--at", f"127.0.0.1:{source.port}")
    assert run("backup", backups, "--verify").endswith("3 backups and 2 periods\n")
    run("restore", backups, "--time", then, "--to", f"redis://127.0.0.1:{node.port}")
    assert node.client().get("count") == b"100"


def test_good_backups_pass_and_nothing_is_left_behind(backups, tmp_path):
    scratch, before = tmp_path / "scratch", sorted(backups.rglob("*"))
    scratch.mkdir()
    lines = run("backup", backups, "--verify", "--scratch", scratch).splitlines()
    assert [(line.split()[0], line.rpartition(": ")[2]) for line in lines] == [
        ("[1/3]", "restored, 2 keys read"), ("[2/3]", "replayed"), ("[3/3]", "restored, 1 keys read"),
        ("verified:", "2 backups and 1 periods")]
    assert list(scratch.iterdir()) == [] and sorted(backups.rglob("*")) == before


@pytest.mark.parametrize(("number", "suffix", "fault", "failing"), [
    (0, ".sst", "flipped", [True, True, False]), (0, ".sst", "flipped before the copy", [True, True, False]),
    (1, ".log", "flipped before the copy", [False, True, False]),
    pytest.param(1, ".log", "deleted", [False, True], marks=pytest.mark.long)])
def test_damage_is_found_and_the_rest_is_still_checked(backups, number, suffix, fault, failing):
    path = sorted(backups.glob("*.json"))[number]
    [node] = json.loads(path.read_text())["nodes"]
    files = [file for file in node["files"] if file["name"].endswith(suffix)]
    file = max(files, key=lambda each: each["bytes"])
    stored = backups / "files" / file["place"]
    flip(stored, 100)
    if fault == "deleted":
        stored.unlink()
    elif fault == "flipped before the copy":
        digest = hashlib.sha256(stored.read_bytes()).hexdigest()
        path.write_text(path.read_text().replace(file["sum"], digest))
    done = CliRunner().invoke(app, ["backup", str(backups), "--verify", "--json"])
    told = json.loads(done.stdout)
    assert done.exit_code == 1 and not told["verified"]
    assert [each["error"] is not None for each in told["checks"]] == failing


def test_wrong_requests_are_refused(backups, tmp_path):
    for words, said in (((tmp_path / "empty", "--verify"), "there is no backup"),
                        ((backups, "--verify", "--name", "1Z"), "there is no backup 1Z")):
        assert said in run("backup", *words, code=1)
    for words, said in (("--verify", "--keep", 1), "without --list"), (("--scratch", "."), "need --verify"):
        done = forking.run("backup", backups, *words)
        assert done.returncode == 64 and said in done.stderr
