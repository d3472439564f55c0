"""A place for backups that is no folder, and writers that meet there."""

import pytest

from resp_kv.cli.backups.claim import FOLDER, Claim
from resp_kv.cli.backups.target import Stored, Target, same_source
from resp_kv.cli.failure import Failure


@pytest.fixture
def target(tmp_path):
    return Target(f"memory://{tmp_path}")


def write(target, name, node_ids, place="a"):
    file = Stored("CURRENT", 1, place, target.keep("files", place, [b"x"]))
    target.write(name, {"nodes": [{"node_id": node_id, "files": [file]} for node_id in node_ids]})


def test_one_writer_at_a_time(target, monkeypatch):
    monkeypatch.setattr("resp_kv.cli.backups.claim.FIRST_PAUSE_S_MAX", 0)
    with Claim(target) as first:
        with pytest.raises(Failure, match="another backup is writing"), Claim(target):
            pass
        first.renew()
    assert target.listed(FOLDER) == {}


def test_a_writer_that_stood_still_loses_its_claim(target, monkeypatch):
    monkeypatch.setattr("resp_kv.cli.backups.claim.STALE_S", float("-inf"))
    with Claim(target) as first, Claim(target), pytest.raises(Failure, match="taken over"):
        first.renew()


def test_files_go_with_the_last_backup_that_has_them(target):
    for name, place in ("1Z", "a"), ("2Z", "b"), ("3Z", "b"):
        write(target, name, "n", place)
    target.forget(["1Z", "2Z"])
    assert (target.names(), target.listed("files")) == (["3Z"], {"b": 1})


def test_backups_of_another_cluster_are_told_apart(target):
    for name, node_ids in ("1Z", "ab"), ("2Z", "xy"), ("3Z", "bc"):
        write(target, name, node_ids)
    assert [backup["name"] for backup in same_source(target.backups(), "cd")] == ["1Z", "3Z"]
    assert same_source(target.backups(), "cd", "a restored copy") == []


def test_a_backup_cannot_write_outside_its_folder(target):
    target.write("1Z", {"nodes": [{"files": [Stored("../.profile", 1, "a", "")]}]})
    with pytest.raises(Failure, match="another folder"):
        target.read("1Z")
