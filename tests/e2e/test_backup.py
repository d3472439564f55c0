"""The drill: load, back up, lose everything, restore, compare."""

import contextlib
import json

import pytest
import redis
from typer.testing import CliRunner

from resp_kv.cli.app import app
from resp_kv.cli.backups.node_copy import NodeCopy
from resp_kv.cli.backups.points import written
from resp_kv.cli.failure import Failure
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.local_cluster import LocalCluster
from tests.e2e.server import Node, eventually
from tests.e2e.test_import import LIFE_S, fill


def run(*words, code=0):
    """In this process, which spares a second each time."""
    done = CliRunner().invoke(app, list(map(str, words)))
    assert done.exit_code == code, (done.output, done.exception)
    assert not code or isinstance(done.exception, Failure), done.exception
    return str(done.exception) if code else done.stdout


def folders(path):
    made = path / "one", path / "two"
    for folder in made:
        folder.mkdir()
    return made


def pass_time(client):
    """A millisecond that lies after all writes so far, and before all that follow."""
    def now_ms():
        return client.execute_command("KV.CLOCK")[b"time-ms"]

    between_ms = now_ms()
    eventually(lambda: now_ms() > between_ms)
    return between_ms


def collections(client):
    return (client.hgetall("hash"), client.lrange("list", 0, -1), client.xrange("stream"),
            client.smembers("set"), client.zrange("zset", 0, -1, withscores=True))


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path / "first", *FEW_PARTITIONS, "--cluster-whole-databases", "3") as cluster:
        yield cluster


def test_a_cluster_is_lost_and_comes_back(cluster, node, tmp_path):
    backups, at = tmp_path / "backups", f"127.0.0.1:{cluster[0].port}"
    client, other = cluster[0].client(), cluster[0].client(db=3)
    fill(client)
    other.set("elsewhere", "3")
    cluster[0].client(db=1).mset({f"spread:{number}": number for number in range(30)})
    client.set("gone", "1")
    client.delete("gone")
    first = json.loads(run("backup", backups, "--at", at, "--json"))
    assert first["nodes"] == 3 and first["copied_bytes"] == first["bytes"]
    client.set("later", "1")
    held = collections(client)
    second = json.loads(run("backup", backups, "--at", at, "--json", "--keep", "5"))
    assert second["copied_bytes"] < second["bytes"]
    assert len(run("backup", backups, "--list").splitlines()) == 2

    client.flushall()
    restored = tmp_path / "restored"
    with contextlib.ExitStack() as afterwards:
        again = afterwards.push(LocalCluster(restored))
        assert "resp-kv local --dir" in run("restore", backups, restored, "--port", again.port)
        assert "not empty" in run("restore", backups, restored, code=1)
        again.run()
        client, other = again.client(2), again.client(3, db=3)
        assert held == collections(client)
        assert client.get("later") == b"1" and client.get("gone") is None and other.get("elsewhere") == b"3"
        assert 0 < client.ttl("string:0") <= LIFE_S

    run("restore", backups, "--name", first["name"], "--to", f"redis://127.0.0.1:{node.port}")
    assert collections(node.client()) == held
    assert [node.client(db=database).dbsize() for database in (0, 1, 3)] == [1009, 30, 1]


def test_keys_as_they_were_between_two_backups(node, configure, tmp_path):
    backups, at, client = f"memory://{tmp_path}", f"127.0.0.1:{node.port}", node.client(db=2)
    configure("log-keep-bytes", "1gb")
    run("backup", backups, "--at", at)
    pass_time(client)
    client.mset({"wanted": "right", "other": "1"})
    then = written(pass_time(client))
    client.set("wanted", "wrong")
    client.flushall()
    run("backup", backups, "--at", at)
    said = run("restore", backups, "--time", then, "--to", f"redis://{at}/5", "--db", 2,
               "--key", "wanted", "--key", "never", code=1)
    assert "never: not in database 2" in said
    assert node.client(db=5).mget("wanted", "other") == [b"right", None]


def test_one_node(tmp_path, monkeypatch):
    backups, (one, two) = tmp_path / "backups", folders(tmp_path)
    (backups / "files").mkdir(parents=True)
    (backups / "files" / "contract.pdf").write_text("mine")
    with Node(one) as server:
        client = server.client()
        fill(client)
        cut = NodeCopy.cut
        monkeypatch.setattr(NodeCopy, "cut", lambda copy, hlc: (
            pass_time(client), client.set("after the cut", 1), cut(copy, hlc)))
        for number in range(3):
            client.set("a", number)
            client.delete("after the cut")
            run("backup", backups, "--at", f"127.0.0.1:{server.port}", "--keep", "2")
    names = run("backup", backups, "--list").split("\n")[:-1]
    assert len(names) == 2 and (backups / "files" / "contract.pdf").exists()
    assert list((backups / "running").iterdir()) == []
    assert "resp-kv serve --dir" in run("restore", backups, two / "data")
    with Node(two) as server:
        client = server.client()
        assert client.get("a") == b"2" and client.hlen("hash") == 700 and client.dbsize() == 1010
        damaged = max((backups / "files").iterdir(), key=lambda path: path.stat().st_size)
        run("backup", backups, "--at", f"127.0.0.1:{server.port}", "--keep", "1")
    assert run("backup", backups, "--list").splitlines()[:-1] == names

    damaged.write_bytes(damaged.read_bytes()[:-1] + b"?")
    assert "is damaged" in run("restore", backups, tmp_path / "three", "--name", names[-1].split()[0], code=1)
    assert not (tmp_path / "three").exists()


def test_a_copy_that_is_no_more(node):
    client = node.client()
    client.set("a", "1")
    moment_ms = client.execute_command("KV.BACKUP", "START", 0)[b"moment-ms"]
    for words, complaint in (
            (("START", 0), "is being read"), (("READ", moment_ms, "../LOCK", 0, 10), "No such file"),
            (("READ", 1, "node.json", 0, 10), "begin again"),
            (("READ", moment_ms, "CURRENT", 0, 0), "a piece has")):
        with pytest.raises(redis.ResponseError, match=complaint):
            client.execute_command("KV.BACKUP", *words)
    assert client.execute_command("KV.BACKUP", "READ", moment_ms, "node.json", 0, 10) == b'{"format":'
    assert client.execute_command("KV.BACKUP", "END", moment_ms) == b"OK"
    assert not (node.data / "kv-backup.tmp").exists()
