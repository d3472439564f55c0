"""Each test follows the page in docs/ that it is named after, and must run all its indented command lines.

Blocks marked `sh` need no scene, and are run by test_readme.py. Pages that need several clusters or nodes of
their own are marked `long`.
"""

import json
import re
import shutil
from pathlib import Path

import pytest
import redis

from resp_kv.cli.backups.points import written
from tests.e2e.certificates import make_certificates, needs_openssl
from tests.e2e.cluster import SECRET, Cluster
from tests.e2e.following.harness import real
from tests.e2e.guide import Guide, lines_of
from tests.e2e.local_cluster import UP, until
from tests.e2e.server import ROOT, eventually
from tests.e2e.test_backup import pass_time, run
from tests.e2e.two_servers import free_port

pytestmark = pytest.mark.slow
READY = "ready to accept"
FEW_PARTITIONS = ("--cluster-partitions", "16")


@pytest.fixture
def guide(request, redis_cli, node, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    name = request.node.originalname.removeprefix("test_").replace("_", "-")
    guide = Guide(ROOT / "docs" / f"{name}.md", node.port)
    yield guide
    guide.stop()
    assert guide.left == []


@pytest.fixture
def three(guide, tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS) as cluster:
        guide.port = cluster[0].port
        yield cluster


def at(node):
    return f"127.0.0.1:{node.port}"


def test_no_page_is_left_out():
    assert [page.name for page in (ROOT / "docs").glob("*.md")
            if lines_of(page) and f"test_{page.stem.replace('-', '_')}" not in globals()] == []


def test_scripts(guide):
    guide.run_the_rest()


def test_levels(guide, node):
    try:
        assert guide.run_the_rest().split()[:4] == ["READ", "ONE", "WRITE", "ALL"]
    finally:
        node.client().config_set("user-consistency", "")
        node.client().acl_deluser("reports")


def test_field_expiry(guide, node):
    guide.run_the_rest()
    assert node.client().hlen("session:7") == 2


def test_json(guide):
    assert f"prints `{guide.run_the_rest().strip()}`" in (ROOT / "docs/json.md").read_text()


def test_messages(guide, configure):
    configure("notify-keyspace-events", "")
    listener = guide.start("subscribe news", "news")
    guide.start("psubscribe", "__key*")
    guide.run_the_rest()
    until(listener, "hello")


def test_monitoring(guide):
    guide.names["--seconds 30"] = "--seconds 0.1"
    guide.start("top", "commands/s")
    guide.run_the_rest()


def test_backup(guide, node, configure):
    configure("log-keep-bytes", "1gb")
    client = node.client()
    client.set("a", "right")
    run("backup", "backups", "--at", at(node))
    pass_time(client)
    guide.names |= {"2026-12-24T18:29:00Z": written(pass_time(client)), "/backup/shop": "backups",
                    "/var/lib/resp-kv": "restored", "data/": f"{node.data}/", "/backup/": "./"}
    client.set("a", "wrong")
    guide.run_the_rest()
    assert client.get("a") == b"right"


def test_moving_from_redis(guide, node):
    Path("redis.conf").write_text("appendonly yes\n")
    node.client().set("a", "1")
    run("export", "dump.rdb", "--from", f"redis://{at(node)}")
    guide.names |= {"6380": free_port(), ":PASSWORD@old-host": "127.0.0.1", "/var/lib/redis/": ""}
    guide.start("serve", READY)
    guide.run_the_rest()


@pytest.mark.long
def test_following_redis(guide, node, tmp_path):
    with real(tmp_path / "old") as old:
        old.set("a", "1")
        guide.names |= {"6380": node.port, ":PASSWORD@old-host:6379": at(old)}
        guide.start("import", "safe to switch")
        assert "switched" in guide.run_the_rest() and node.client().get("a") == b"1"


def test_troubleshooting(guide, make_node):
    node = make_node("--cluster-enabled", "yes", *FEW_PARTITIONS)
    eventually(lambda: READY in node.log)
    node.client().set("session:42", "1")
    guide.port = node.port
    assert "written" in guide.run("where")
    node.stop()
    guide.names |= {"./data": node.data, "/var/lib/resp-kv": node.data,
                    "000012.sst": next(node.data.glob("*.sst")).name}
    guide.names["1734424342000"] = re.search(r"--heal (\d+)", guide.run("--heal now"))[1]
    guide.run_the_rest()


@needs_openssl
def test_security(guide, tmp_path):
    make_certificates(tmp_path)
    guide.names |= {"6380": free_port(), "/etc/resp-kv": tmp_path}
    guide.run("ACL SETUSER")
    guide.run("--user shop")
    guide.start("serve", READY)
    assert guide.run() == "PONG\n"


def test_quick_start(guide, three):
    guide.names |= {str(7001 + number): node.port for number, node in enumerate(three.nodes)}
    guide.names["$(cat data/local/node-3/pid)"] = three[2].process.pid
    guide.run("SET")
    assert guide.run("GET") == "hello\n"
    guide.run("where")
    guide.run("kill")
    three.wait_for_loss(2)
    assert f"! {at(three[2])} " in guide.run_the_rest()


@pytest.mark.long
def test_applications(guide):
    guide.start("local", UP, "--port", str(port := free_port(3)))
    with redis.Redis(port=port) as client:
        assert client.pipeline().incr("a").incr("b").execute() == [1, 1]


@pytest.mark.long
def test_operations(guide, three):
    guide.run_the_rest()


@pytest.mark.long
def test_deployment(guide, three):
    shutil.copy(ROOT / "conf" / "resp-kv.conf", ".")
    guide.names |= {"/etc/resp-kv/": "", "6380": free_port(), "--port 6379": f"--port {free_port(3)}",
                    "auto": 2, "-h 10.0.0.3": f"-p {three[2].port}"}
    guide.names["7301"] = free_port(5)
    guide.start("local --dc", UP)
    guide.stop()
    guide.start("resp-kv.conf", READY)
    guide.start("--processes", READY, "--dir", "processes")
    for client in three.clients():
        client.config_set("requirepass", "PASSWORD")
    assert guide.run_the_rest() == "hello\n"


@pytest.mark.long
def test_command_line(guide):
    guide.names |= {"7101": free_port(5), "7201": free_port(3)}
    while guide.left:
        guide.start("local", UP)
        guide.stop()


@pytest.mark.long
def test_autoscaling(guide):
    Path("policy.toml").write_text("every-seconds = 1\n")
    guide.start("resp-kv local", UP, "--port", str(free_port(3)))
    while guide.left:
        guide.start("autoscale", "stays at 3")


@pytest.mark.long
def test_resizing(guide, three):
    def settle():
        run("cluster", "status", "--watch", "--at", at(three[0]))

    def join(name):
        three.nodes.append(node := three.newcomer(name))
        node.start()
        three.wait_for("ok")
        settle()
        return at(node)

    def states():
        shown = json.loads(run("cluster", "status", "--json", "--at", at(three[0])))
        return {member["state"] for member in shown["members"]}

    def lose(number):
        three.kill(number)
        eventually(lambda: "down" in states())
        return at(three[number])

    port = free_port()
    guide.names |= {"10.0.0.1:16379": three[0].seed, "SECRET": f"'{SECRET}'", "/var/lib/resp-kv": "new",
                    "NODE": f"127.0.0.1:{port}", "10.0.0.4": "127.0.0.1"}
    newcomer = guide.start("serve", READY, "--port", str(port))
    eventually(lambda: guide.names["NODE"] in run("cluster", "status", "--at", at(three[0])))
    for words in "--watch", "status", "--plan", "leave":
        guide.run(words)
    assert newcomer.wait() == 0
    for number, words in (1, "remove"), (2, "replace"):
        guide.names |= {"NEW": join(words), "NODE": lose(number)}
        guide.run(words)
        eventually(lambda: "down" not in states())
        settle()
    for node in three.running():
        node.kill()
    guide.names |= {"/var/lib/resp-kv": three[0].data, "10.0.0.2:6379": at(three[3]),
                    "10.0.0.3:6379": at(three[4])}
    guide.run("recover")
