"""`backup` and `restore` delete only what they wrote, and create no bucket."""

import fsspec
import pytest
from fsspec.implementations.memory import MemoryFileSystem

from resp_kv.cli.backups import restoring
from resp_kv.cli.backups.claim import Claim
from resp_kv.cli.backups.points import Point
from resp_kv.cli.backups.target import Stored, Target
from resp_kv.cli.failure import Failure

FOREIGN = {"files/contract.pdf", "files/0123456789ab-000007.sst-1f-1", "running/2024-marathon.gpx",
           "running/99999999999-plan", "running/pending-0123456789abcdef.json", "XYZ.json"}


@pytest.fixture(params=["", "memory://"])
def target(request, tmp_path):
    target = Target(f"{request.param}{tmp_path}")
    for folder in "files", "running":
        target.files.makedirs(target.path(folder))
    for name in FOREIGN:
        target.files.pipe_file(target.path(name), b"mine")
    return target


def write(target, name, place):
    file = Stored("CURRENT", 1, place, target.keep("files", place, [b"x"]))
    target.write(name, {"nodes": [{"node_id": "n", "files": [file]}]})


def added(target):
    """The files besides the foreign ones, which must all be there."""
    found = {path.removeprefix(f"{target.root}/") for path in target.files.find(target.root)}
    assert found >= FOREIGN
    return found - FOREIGN


def test_pruning_deletes_only_recorded_files(target):
    with Claim(target):
        write(target, "1Z", "a")
        write(target, "2Z", "b")
        target.forget(["1Z"])
    assert added(target) == {"2Z.json", "files/b"}


def test_files_of_an_aborted_backup_go_with_the_next_pruning(target):
    write(target, "1Z", "shared")
    with pytest.raises(KeyboardInterrupt), target.pending(["shared", "half", "never written"]):
        target.keep("files", "half", [b"x"])
        raise KeyboardInterrupt
    target.forget([])
    assert added(target) == {"1Z.json", "files/shared"}


def test_an_aborted_pruning_is_finished_by_the_next(target, monkeypatch):
    write(target, "1Z", "a")
    with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
        patch.setattr(target, "backups", lambda: 1 / 0)
        target.forget(["1Z"])
    assert "files/a" in added(target)
    target.forget([])
    assert added(target) == set()


class Buckets(MemoryFileSystem):
    """Like s3fs, it makes a missing bucket along with a folder."""

    protocol = "s3"

    @classmethod
    def _strip_protocol(cls, path):
        return super()._strip_protocol(path.removeprefix("s3://"))


def test_a_missing_bucket_is_refused(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    files = Buckets()
    monkeypatch.setattr(fsspec, "url_to_fs", lambda url, **_: (files, url.removeprefix("s3://")))
    files.mkdir("right")
    write(Target("s3://right/shop"), "1Z", "a")
    for url, said in (("s3://wrong/shop", "there is no bucket wrong"), ("s3://", "names no bucket"),
                      ("s3:/right/shop", "s3://BUCKET")):
        with pytest.raises(Failure, match=said):
            Target(url)
    assert not files.exists("wrong")
    files.rm("right", recursive=True)


@pytest.mark.parametrize("fails", [True, False])
def test_a_restore_leaves_alone_what_appears_in_its_folder(tmp_path, monkeypatch, fails):
    def fetch_node(target, point, node, folder):
        (folder / "CURRENT").write_text("restored")
        (tmp_path / "CURRENT").write_text("mine")
        if fails:
            raise Failure("damaged")

    monkeypatch.setattr(restoring, "fetch_node", fetch_node)
    point = Point("1Z", {"nodes": [{}], "cluster": False}, {}, 0)
    with pytest.raises(Failure, match="damaged" if fails else "not empty"):
        restoring.restore(None, point, tmp_path, "", 7001, False)
    assert [path.read_text() for path in tmp_path.iterdir()] == ["mine"]
