"""Each test follows the page in docs/ that it is named after, and must run all its indented command lines.

It must run the blocks marked `bash` too. Those marked `sh` need no scene, and are run by test_readme.py.
Pages that start many nodes are marked `long`.
"""

import contextlib
import os
import re
import shutil
import ssl
import sys
from pathlib import Path
from unittest.mock import patch

import pytest
import redis

from benchmarks.distance.layouts import LAYOUTS
from cluster.placement.cluster_version import NEWEST
from resp_kv import __version__
from resp_kv.cli.backups.points import written
from resp_kv.client import Client
from tests.e2e import test_developer_guides
from tests.e2e.cluster import Cluster, accepted
from tests.e2e.following.harness import real
from tests.e2e.guide import Guide, lines_of
from tests.e2e.local_cluster import END_S, UP
from tests.e2e.production import Production, complaints
from tests.e2e.server import ROOT, eventually
from tests.e2e.test_backup import pass_time, run
from tests.e2e.two_servers import free_port
from tests.upgrade.releases import BEFORE, checkout_of

pytestmark = pytest.mark.slow
READY = "ready to accept"
FEW_PARTITIONS = ("--cluster-partitions", "16")
CLUSTER_CLIENTS = "cluster-client-port 7379"               # has no effect in the standalone mode


@pytest.fixture
def guide(request, redis_cli, node, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    name = request.node.originalname.removeprefix("test_").replace("_", "-")
    guide = Guide(next((ROOT / "docs").rglob(f"{name}.md")), node.port)
    with patch.dict(os.environ):
        yield guide
    guide.stop()
    assert guide.left + guide.scripts_left == []


@pytest.fixture
def three(guide, tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS) as cluster:
        guide.port = cluster[0].port
        yield cluster


@pytest.fixture
def produce(guide):
    """`produce(*options)` starts the cluster of docs/production.md."""
    def start(*options, **how):
        cluster = stack.enter_context(Production(guide, *options, **how))
        cluster.start(1, 2, 3)
        cluster.wait_until_healthy()
        return cluster

    if not shutil.which("openssl"):
        pytest.skip("openssl is not installed")
    with contextlib.ExitStack() as stack:
        yield start


def at(node):
    return f"127.0.0.1:{node.port}"


def test_no_page_is_left_out():
    tests = {*globals(), *dir(test_developer_guides)}
    assert [page.name for page in (ROOT / "docs").glob("*.md")
            if lines_of(page) and f"test_{page.stem.replace('-', '_')}" not in tests] == []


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


@pytest.mark.long
def test_command_line(guide):
    guide.names |= {"7101": free_port(5), "7201": free_port(3)}
    while guide.left:
        guide.start("local", UP)
        guide.stop()


def test_production(guide, produce):
    cluster = produce()
    guide.run("SET")
    assert guide.run("GET") == "hello\n"
    assert complaints(guide.run("status")) == []
    printed = guide.run("doctor")
    assert complaints(printed) == [] and "and 3 nodes" in printed
    assert "nothing to fix" in printed or printed.startswith("!"), "only this machine may have a fault"
    # With `nopass`, protected mode would refuse the clients of other machines, which this test lacks.
    assert "nopass" not in " ".join(cluster.client().acl_list())

    application = {}
    exec(guide.localized(re.search(r"(?s)```python\n(.*?)```", guide.page.read_text())[1]), application)
    with application["client"] as client:
        with pytest.raises(redis.exceptions.NoPermissionError):
            client.flushall()
        urls = [f"rediss://127.0.0.{number}:{cluster.port}/1" for number in (1, 2, 3)]
        login = {"username": "app", "password": Path("app.secret").read_text().strip()}
        with Client(urls, **login, **application["options"]) as versions:
            assert versions.get("visits") == "1"
        host, _ = application["sentinel"].discover_master("mymaster")
        cluster.nodes[int(host[-1])].kill()

        def visits():
            with contextlib.suppress(redis.ConnectionError, redis.TimeoutError):
                return client.get("visits")

        eventually(visits)


@pytest.mark.parametrize("standalone", ["no", pytest.param("yes", marks=pytest.mark.long)])
def test_security(guide, produce, standalone):
    cluster = produce(*FEW_PARTITIONS, "--cluster-standalone", standalone,
                      without=[CLUSTER_CLIENTS] * (standalone == "yes"))
    guide.names["/etc/resp-kv"] = folder = cluster.nodes[1].folder
    guide.run_script("make-cert")
    guide.run_the_rest()
    shown = cluster.client().connection_pool.get_connection()._sock.getpeercert(binary_form=True)
    assert shown == ssl.PEM_cert_to_DER_cert((folder / "node.crt").read_text())
    assert "user shop" in (cluster.nodes[3].folder / "users.acl").read_text()
    client = cluster.client(3)
    assert client.auth("second-password", "shop") and client.get("shop:1") == "milk"
    with pytest.raises(redis.AuthenticationError):
        client.auth("first-password", "shop")


@pytest.mark.long
def test_operate(guide, produce):
    cluster = produce(*FEW_PARTITIONS)
    cluster.client().set("kept", "1")
    guide.run_script("export")
    for words in "status", "restart", "CONFIG SET", "CONFIG REWRITE":
        guide.run(words)
    cluster.nodes[3].kill()
    guide.run_script("make-cert")
    cluster.start(4)
    cluster.wait_for_state(4, "up")
    cluster.wait_for_state(3, "down")
    guide.run("cluster status")
    guide.run("replace")
    cluster.wait_until_healthy()
    assert "127.0.0.3" not in guide.run("status")

    cluster.nodes[2].kill()                                # only its disk is replaced
    shutil.rmtree("data-127.0.0.2")
    cluster.start(2)
    cluster.wait_until_healthy()
    guide.run_the_rest()
    cluster.nodes[1].kill()
    assert eventually(lambda: accepted(lambda: cluster.client(4).get("kept"))) == "1"


@pytest.mark.skipif(not shutil.which("redis-server"), reason="apt-get install redis-server")
def test_migrate(guide, produce, make_node, tmp_path):
    Path("redis.conf").write_text("appendonly yes\nrequirepass PASSWORD\n")
    port = free_port()
    with (real(tmp_path / "old", password="PASSWORD") as old,
          redis.Redis(port=port, password="PASSWORD") as new):
        guide.names |= {"6380": port, "old-host:6379": at(old), "/var/lib/redis": "old"}
        old.set("followed", "1", ex=3600)
        old.save()
        guide.run("config")
        guide.start("serve", READY)
        guide.run_script("export")
        guide.start("--follow", "safe to switch")
        assert "switched" in guide.run("--switch") and 0 < new.ttl("followed") <= 3600
        guide.started[-1].wait(END_S)
        new.flushall()
        import_twice(guide, old, new)
        new.flushall()
        os.environ["TARGET"] += "/1"
        guide.run("dump.rdb")
        old.move("late", 1)
        os.environ["SOURCE"] += "/0?socket_timeout=60"
        guide.run("import $TARGET")
        assert old.keys() == [b"followed"] and old.info("keyspace")["db1"]["keys"] == 1

    spread = make_node("--cluster-enabled", "yes", *FEW_PARTITIONS, "--user", "mover on >word ~* &* +@all")
    eventually(lambda: READY in spread.log)
    standalone = produce(*FEW_PARTITIONS, "--cluster-standalone", "yes", without=[CLUSTER_CLIENTS])
    os.environ.update(OLD=f"redis://mover:word@{at(spread)}", NEW=standalone.url())
    import_twice(guide, spread.client(), standalone.client())
    assert standalone.client().rename("late", "another slot")


def import_twice(guide, old, new):
    old.rpush("jobs", "one")
    old.copy("jobs", "jobs", destination_db=2)
    guide.run("import")
    assert new.llen("jobs") == 1
    old.lpop("jobs")
    old.set("late", "1")
    old.pipeline(transaction=False).select(2).lpop("jobs").select(0).execute()
    guide.run("--delete")
    assert (new.exists("jobs"), new.exists("late")) == (0, 1)
    assert new.pipeline(transaction=False).select(2).exists("jobs").select(0).execute()[1] == 0


def test_monitor(guide, three):
    client = three[0].client()
    client.set("large", "x" * 5000)
    assert "large" in guide.run("--bigkeys") and "large" in guide.run("--memkeys")
    guide.names |= {"--seconds 30": "--seconds 0.1"}
    guide.run("HOTKEYS START")
    client.incr("celebrity")
    assert "celebrity" in guide.run("HOTKEYS GET") and "partitions" in guide.run("HOTKEYS TOP")
    guide.start("top", "hot key")
    guide.run_the_rest()


def test_troubleshoot(guide, three):
    node = three[0]
    node.client().set("session:42", "1")
    three.catch_up()
    for words in "status", "doctor", "KV.CLOCK", "reclaim":
        guide.run(words)
    assert "written" in guide.run("where")
    three.kill(1)
    three.kill(2)
    node.stop()
    guide.names |= {"/var/lib/resp-kv": node.data, "000012.sst": next(node.data.glob("*.sst")).name,
                    "10.0.0.2:6379": at(three[1]), "10.0.0.3:6379": at(three[2])}
    for words in "recover", "check", "dump", "--salvage":
        guide.run(words)
    guide.names["1734424342000"] = re.search(r"--heal (\d+)", guide.run("--heal now"))[1]
    guide.run_the_rest()
    node.start()
    assert eventually(lambda: accepted(lambda: node.client().get("session:42"))) == b"1"


@pytest.mark.long
@pytest.mark.timeout(1800)                                 # it may have to compile the release before
def test_upgrading(guide, produce, tmp_path):
    installed = tmp_path / "installed"
    installed.symlink_to(checkout_of(BEFORE))
    cluster = produce(*FEW_PARTITIONS,
                      program=["env", f"PYTHONPATH={installed}", sys.executable, "-P", "-m", "resp_kv"])
    cluster.client().set("kept", "1")
    guide.names["/backup/"] = "./"
    assert BEFORE in guide.run("status")
    guide.run("backup")
    installed.unlink()
    installed.symlink_to(ROOT)
    guide.run("restart")
    assert __version__ in guide.run("status")
    assert f"is now {NEWEST}" in guide.run("upgrade")
    assert cluster.client(3).get("kept") == "1"


@pytest.mark.long
def test_layouts(guide):
    for layout in LAYOUTS.values():
        guide.names["7301"] = port = free_port(len(layout.dcs))
        guide.start("local --dc", UP)
        with redis.Redis("127.0.0.1", port, **layout.jobs) as client:
            assert "LOCAL" not in repr(client.execute_command("KV.CONSISTENCY"))
            assert client.incr("jobs") == 1
        guide.stop()


@pytest.mark.long
def test_scale(guide, produce):
    guide.names |= {"--port 6379": f"--port {free_port(3)}", "--processes auto": "--processes 2"}
    guide.start("--processes", READY, "--dir", "processes")
    guide.stop()
    guide.run_script("policy.toml")
    guide.start("resp-kv local", UP, "--port", str(free_port(3)))
    for words in "--dry-run", "autoscale":
        guide.start(words, "stays at 3")
    guide.stop()

    cluster = produce(*FEW_PARTITIONS)
    Guide(ROOT / "docs/operate.md", cluster.port).run_script("make-cert")
    guide.names["/etc/resp-kv"] = "127.0.0.4"
    newcomer = guide.start("serve", READY, *FEW_PARTITIONS)
    cluster.wait_for_state(4, "up")
    for words in "status", "--plan", "leave":
        guide.run(words)
    assert newcomer.wait(END_S) == 0
    shutil.rmtree("data-127.0.0.4")
    cluster.start(4)
    cluster.wait_for_state(4, "up")
    cluster.wait_until_healthy()
    cluster.nodes[3].kill()
    cluster.wait_for_state(3, "down")
    guide.run("remove")
    cluster.wait_until_healthy()
