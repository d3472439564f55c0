"""`resp-kv export` takes its keys from SYNC, and scans them only on request."""

import pytest

from tests.e2e.dumps.fetching import parsed
from tests.e2e.forking import run


@pytest.fixture
def export(node, tmp_path):
    """Return (the keys of the file, its first bytes, what was warned of)."""
    def export(*options, login="", database=""):
        path = tmp_path / "export.rdb"
        done = run("export", path, "--from", f"redis://{login}127.0.0.1:{node.port}/{database}", *options)
        assert done.returncode == 0, done.stderr
        return parsed(path)[0], path.read_bytes()[:9], done.stderr

    node.client().mset({b"user:1": b"a", b"user:\xff": b"b", b"other": b"c"})
    with node.client(db=3) as client:
        client.set("user:3", "d")
        client.hset("fields", "name", "value")
        client.execute_command("HEXPIRE", "fields", 1000, "FIELDS", 1, "name")
    return export


@pytest.mark.parametrize("options, database, count", [
    ((), "", 5), ((), "3", 2), (("--match", "user:*"), "", 3), (("--match", "user:[0-9]"), "0", 1)])
def test_both_ways_give_the_same_keys_in_the_same_version(node, export, options, database, count):
    def dumps():
        return node.client().info("commandstats").get("cmdstat_sync", {}).get("calls", 0)

    before = dumps()
    dumped = export(*options, database=database)
    assert dumped == export("--scan", *options, database=database)
    assert len(dumped[0]) == count and dumps() == before + 1 and not dumped[2]


def test_a_user_without_the_right_to_sync_must_ask_for_a_scan(node, export, tmp_path):
    node.client().execute_command("ACL", "SETUSER", "exporter", "on", ">secret", "+@all", "-sync", "~*")
    try:
        done = run("export", tmp_path / "all.rdb", "--from", f"redis://exporter:secret@127.0.0.1:{node.port}")
        assert done.returncode == 1 and "NOPERM" in done.stderr and "--scan" in done.stderr
        assert list(tmp_path.iterdir()) == []
        assert len(export("--scan", login="exporter:secret@")[0]) == 5
    finally:
        node.client().acl_deluser("exporter")
