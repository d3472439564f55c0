"""The pages for application developers, followed on the cluster that `make cluster` starts.

Each test runs all command lines of the page that it is named after. The programs on these pages are run by
applications/test_page.py, test_chosen_levels.py and test_client_helper.py, except those that fail over,
which run here.
"""

import contextlib
import os
import re
import runpy
import shlex
import signal
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch

import pytest
import redis
import rq

from resp_kv.config import config
from tests.e2e.certificates import needs_openssl
from tests.e2e.cluster import accepted, texts
from tests.e2e.guide import Guide
from tests.e2e.local_cluster import END_S, until
from tests.e2e.make_cluster import MakeCluster, console_in
from tests.e2e.production import Production
from tests.e2e.server import ROOT, eventually
from tests.e2e.test_console import Page
from tests.e2e.tools.site import run

pytestmark = pytest.mark.slow
# For each line of its input, it prints whether each of Django's caches works.
USE_CACHES = """
import sys, redis
from django.core.cache import caches
for line in sys.stdin:
    try:
        for cache in caches.all():
            cache.set("line", line)
            print(cache.get("line") == line, end=" ")
        print()
    except (redis.ConnectionError, redis.TimeoutError) as error:
        print(repr(error))
"""


@pytest.fixture(scope="module")
def local(tmp_path_factory):
    with MakeCluster(tmp_path_factory.mktemp("guides") / "local") as cluster:
        yield cluster


@pytest.fixture
def guide(request, redis_cli, local, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    guide = Guide(ROOT / "docs" / f"{request.node.originalname.removeprefix('test_')}.md", local.port)
    guide.names["data/local"] = local.folder
    for number in local.numbers:
        guide.names[str(7000 + number)] = local.port_of(number)
        guide.names[str(27000 + number)] = local.client(number).config_get("sentinel-port")["sentinel-port"]
    with patch.dict(os.environ):
        yield guide
    assert guide.left + guide.scripts_left == []


def found(guide, pattern):
    """Return the first group of a pattern in the page, with the addresses of this cluster."""
    return guide.localized(re.search(pattern, guide.page.read_text())[1])


@contextlib.contextmanager
def killed(guide, local, number):
    """Run the page's `kill` on this node, and start the node again afterwards."""
    guide.names[re.search(r"node-\d", guide.page.read_text())[0]] = f"node-{number}"
    guide.run("kill")
    try:
        yield
    finally:
        local.wait_for_loss(number)
        local.mend()


def test_versions(guide, local):
    guide.run("cart milk")
    guide.run("cart eggs")
    assert guide.run("KV.GET").split()[1:] == ["eggs", "milk"]
    guide.run("milk,eggs")
    assert local.client(2).execute_command("KV.GET", "cart")[1] == [b"milk,eggs"]


def test_compatibility(guide, local):
    assert guide.run("COMMAND INFO").startswith("hexpire\n")
    assert f"prints `{guide.run_the_rest().strip()}`" in guide.page.read_text()
    assert local.client(2).httl("session:7", "token")[0] > 0


def test_levels(guide, local):
    assert guide.run("KV.CONSISTENCY").split()[:4] == ["READ", "QUORUM", "WRITE", "QUORUM"]
    guide.run_script("SETUSER")
    assert guide.run("--user reports").split()[:4] == ["READ", "ONE", "WRITE", "ALL"]
    guide.run("KV.SET")
    assert guide.run("KV.GET").split()[1:] == ["42"]
    guide.run("read-consistency")

    Path("node.conf").write_text(found(guide, r"(?m)((?:^    user.*\n)+)"))
    assert str(config.read(["node.conf"]).get("user-consistency")["reports"]) == "READ ONE WRITE ALL"

    with redis.Redis.from_url(found(guide, r"`(redis://reports.*?)`")) as reports:
        assert reports.set("report", "1")
        with killed(guide, local, 3):
            local.wait_for_loss(3)
            assert reports.get("report") == b"1"
            with pytest.raises(redis.ResponseError, match=r"NOQUORUM .*write level ALL.*nothing was done"):
                reports.set("report", "2")
            assert local.client(1, db=1).set("report", "3")
    check_reports(local)
    assert Page(console_in(local.restart()), "reports:secret").ask(["PING"]) == (200, [{"value": "PONG"}])
    check_reports(local)


def check_reports(local):
    """Every node has the user and its levels, and `doctor` has nothing to say of users or directives."""
    for number in local.numbers:
        levels = local.client(number, username="reports", password="secret").execute_command("KV.CONSISTENCY")
        assert list(texts(levels).values())[:2] == ["ONE", "ALL"]
    said = run("doctor", "--at", local.address(1))[1]
    assert "3 nodes" in said and not re.search("users|user-consistency|no effect", said), said


def test_start(guide, local):
    guide.run("SET greeting hello")
    assert guide.run("GET") == "hello\n"
    assert local.address(2) in guide.run("where")
    with killed(guide, local, 3):
        assert guide.run("still here") == "OK\n"
        client = local.client(1)
        eventually(lambda: "down" in [texts(row)["state"] for row in client.execute_command("KV.NODES")])
        assert f"! {local.address(3)} is down" in guide.run("status")
    assert eventually(lambda: accepted(lambda: local.client(3).get("greeting"))) == b"still here"
    assert guide.run("-n 1") == guide.run("{user:1}") == "1\n"
    assert local.client(1).msetnx({"first name": "ann", "home town": "bern"})


def test_clients(guide, local):
    """Celery, RQ and Django work, and go on when the node that the Sentinels have named is dead."""
    assert guide.run("redis-cli -c") == "OK\n"
    Path("settings.py").write_text(found(guide, r"(?s)# settings.py\n(.*?)```"))
    queue = eval(found(guide, r"`(Queue\(.*?)`"), runpy.run_path("settings.py") | {"Queue": rq.Queue})
    with (celery_worker(guide, found(guide, r"(?s)# shop.py\n(.*?)```")), django_caches() as do_caches_work,
          worker(found(guide, r"    rq (.*)"), "rq.cli", "Listening on")):
        assert send_task(guide) == "3\n" and do_caches_work() and run_job(queue) == 1024
        _, port = guide.run("GET-MASTER-ADDR-BY-NAME").split()
        eventually(lambda: waits_for_a_job(queue))
        with killed(guide, local, int(port) - local.port + 1):
            assert send_task(guide) == "3\n"
            assert eventually(do_caches_work) and run_job(queue) == 1024


@needs_openssl
def test_celery_on_the_production_cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    guide = Guide(ROOT / "docs/clients.md", 0)
    with patch.dict(os.environ), Production(guide, "--cluster-partitions", "16") as cluster:
        cluster.start(1, 2, 3)
        cluster.wait_until_healthy()
        port = cluster.client().config_get("sentinel-port")["sentinel-port"]
        guide.names |= dict.fromkeys(("26379", "27001", "27002", "27003"), port)
        program = "".join(re.findall(r"(?s)(# shop.py.*?)```", guide.page.read_text()))
        with celery_worker(guide, guide.localized(program)):
            assert send_task(guide) == "3\n"


def celery_worker(guide, program):
    Path("shop.py").write_text(program)
    return worker(found(guide, r"    celery (.*)") + " --concurrency 1", "celery", " ready.")


@contextlib.contextmanager
def worker(arguments, module, ready):
    with subprocess.Popen([sys.executable, "-u", "-m", module, *shlex.split(arguments)], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          start_new_session=True) as process:
        try:
            until(process, ready)
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)
            print(process.stdout.read())


@contextlib.contextmanager
def django_caches():
    """Yield a function that uses both caches, always in the same process, and returns whether they work."""
    def do_caches_work():
        print(os.urandom(8).hex(), file=django.stdin, flush=True)
        return django.stdout.readline() == "True True \n"

    with subprocess.Popen([sys.executable, "-u", "-c", USE_CACHES], text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE,
                          env=os.environ | {"DJANGO_SETTINGS_MODULE": "settings"}) as django:
        yield do_caches_work


def run_job(queue):
    def enqueue():
        with contextlib.suppress(redis.ConnectionError, redis.TimeoutError):
            return queue.enqueue(pow, 2, 10)

    return eventually(eventually(enqueue).return_value)


def waits_for_a_job(queue):
    """Return whether RQ's worker is blocked. Only then does it connect again after an error."""
    return any(client["cmd"] in ("blmove", "blpop") and "b" in client["flags"]
               for client in queue.connection.client_list())


def send_task(guide):
    words = shlex.split(found(guide, r"    python3 (.*)"))
    return subprocess.check_output([sys.executable, *words], text=True, timeout=END_S)
