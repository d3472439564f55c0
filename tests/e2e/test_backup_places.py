"""Backups in a bucket, behind a cache, and at paths that look like globs.

The bucket lies in memory. It has the two calls of S3 for multipart uploads, with pages of two.
"""

import errno
import json

import fsspec
import pytest
from fsspec.implementations.memory import MemoryFileSystem

from resp_kv.cli.backups import taking
from resp_kv.cli.backups.claim import Claim
from resp_kv.cli.backups.target import RUNNING, Target
from resp_kv.cli.backups.uploads import abort_abandoned
from resp_kv.cli.failure import Failure
from tests.e2e.test_backup import run

pytestmark = pytest.mark.slow
FOLDER = "shop[prod]*?"
URL = f"s3://bucket/{FOLDER}"
OURS = [f"{FOLDER}/files/table-{number}" for number in range(3)]
FOREIGN = [f"{FOLDER}/files/film", f"{FOLDER}/files/table-0/film", f"{FOLDER}2/files/table-0", "table-0"]


class Bucket(MemoryFileSystem):
    protocol, cachable = "s3", False

    def __init__(self):
        super().__init__()
        self.store, self.pseudo_dirs = {}, ["", "/bucket"]
        self.uploads, self.refused = sorted(OURS + FOREIGN), None

    def call_s3(self, method, **request):
        assert request["Bucket"] == "bucket"
        if method == self.refused:
            raise PermissionError(errno.EACCES, "Access Denied")
        if method == "abort_multipart_upload":
            assert request["UploadId"] == f"id of {request['Key']}"
            return self.uploads.remove(request["Key"])
        keys = [key for key in self.uploads
                if key.startswith(request["Prefix"]) and key > request.get("KeyMarker", "")]
        return {"Uploads": [{"Key": key, "UploadId": f"id of {key}"} for key in keys[:2]],
                "IsTruncated": len(keys) > 2, "NextKeyMarker": keys[:2][-1], "NextUploadIdMarker": "any"}


@pytest.fixture
def bucket(monkeypatch):
    """It has the record and the uploads of a killed backup."""
    files = Bucket()
    monkeypatch.setattr(fsspec, "url_to_fs", lambda url, **_: (files, url.removeprefix("s3:/")))
    with pytest.raises(KeyboardInterrupt), Target(URL).pending(key.rpartition("/")[2] for key in OURS):
        raise KeyboardInterrupt
    return files


def back_up(node, capsys, url=URL):
    taking.backup(url, f"127.0.0.1:{node.port}", "", keep=1, every="", as_json=True)
    return json.loads(capsys.readouterr().out)


@pytest.mark.parametrize("front", ["", "simplecache::"])
def test_a_backup_aborts_the_uploads_of_a_killed_one_and_no_others(bucket, node, capsys, front):
    done = back_up(node, capsys, front + URL)
    assert done["warning"] is None and Target(URL).names() == [done["name"]]
    assert bucket.uploads == sorted(FOREIGN)


@pytest.mark.parametrize("refused", ["list_multipart_uploads", "abort_multipart_upload"])
def test_uploads_that_cannot_be_aborted_are_left_to_a_later_backup(bucket, node, capsys, refused):
    bucket.refused = refused
    assert "Access Denied" in back_up(node, capsys)["warning"]
    bucket.refused = None
    assert back_up(node, capsys)["warning"] is None
    assert bucket.uploads == sorted(FOREIGN) and not Target(URL).read_pending()


def test_a_backup_that_has_stood_still_aborts_nothing_of_the_one_that_took_over(bucket):
    target = Target(URL)
    with Claim(target) as claim, pytest.raises(Failure, match="taken over"):
        target.remove(RUNNING, claim.mark)
        abort_abandoned(target, claim)
    assert bucket.uploads == sorted(OURS + FOREIGN)


def test_a_store_that_cannot_rename_takes_a_path_with_brackets(node, capsys, tmp_path):
    url = f"memory://{tmp_path}/{FOLDER}"
    back_up(node, capsys, url)
    name = back_up(node, capsys, url)["name"]
    assert Target(url).names() == [name]


def test_a_folder_with_brackets_behind_a_cache(node, tmp_path):
    url, at = f"simplecache::file://{tmp_path}/{FOLDER}", f"127.0.0.1:{node.port}"
    node.client().set("key", "value")
    run("backup", url, "--at", at, "--keep", "1")
    node.client().delete("key")
    run("restore", url, "--to", f"redis://{at}", "--scratch", tmp_path / FOLDER)
    assert node.client().get("key") == b"value"
