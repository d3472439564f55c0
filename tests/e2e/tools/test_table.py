"""Each row of table.py over each kind of port, with the least rights, when rejected, and with a node down."""

import os
import re
import shutil
import tempfile
from contextlib import ExitStack, suppress
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest
import redis
import typer
from typer.testing import CliRunner

from resp_kv.cli import pod
from resp_kv.cli.app import app
from resp_kv.cli.failure import Failure
from resp_kv.cli.local import layout
from tests.e2e.certificates import needs_openssl
from tests.e2e.destructive.test_subcommands import subcommands
from tests.e2e.forking import PROGRAM, ForkedProcess
from tests.e2e.server import Node, eventually
from tests.e2e.tools.site import USER_OF, Site, run
from tests.e2e.tools.table import KEYS, ROWS, WITHOUT_CONNECTION
from tests.e2e.two_servers import free_port, redis_server

pytestmark = [needs_openssl, pytest.mark.timeout(900)]
LONG = pytest.mark.long


@pytest.fixture(autouse=True)
def no_system_authorities(monkeypatch):
    """Each TLS connection would parse all of them."""
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)


@pytest.fixture(scope="module")
def inputs(tmp_path_factory):
    """A folder with an export, a backup and a policy, and the URL of a Redis if one is installed."""
    folder = tmp_path_factory.mktemp("inputs")
    layout.write(folder, layout.settle(folder, layout.Wish(3, free_port(3))))
    with Node(tmp_path_factory.mktemp("origin")) as node:
        client = node.client()
        client.mset({f"key:{number}": number for number in range(KEYS - 2)})
        client.set("key:expiring", 1, ex=86_400)
        client.hset("key:hash", mapping=dict.fromkeys(range(300), "x"))
        client.function_load("#!lua name=shop\nredis.register_function('price', function() return 1 end)")
        assert run("export", folder / "dump.rdb", "--from", f"redis://127.0.0.1:{node.port}")[0] == 0
        assert run("backup", folder / "backups", "--at", f"127.0.0.1:{node.port}")[0] == 0
    (folder / "policy.toml").write_text("every-seconds = 0.2\n")
    with ExitStack() as stack:
        url = None
        if shutil.which("redis-server"):
            url = f"redis://127.0.0.1:{stack.enter_context(redis_server(tmp_path_factory.mktemp('redis')))}"
            with redis.Redis.from_url(url) as source:
                source.config_set("repl-diskless-sync-delay", 0)
                source.set("followed", 1)
        yield SimpleNamespace(folder=folder, redis=url)


@pytest.fixture(scope="module")
def both(tmp_path_factory):
    """Once a test has left tombstones, each `reclaim` waits until a write would have timed out. Users are
    separate, so that one member can refuse a login."""
    with Site(tmp_path_factory.mktemp("both"), "both", "--write-request-timeout", "15000",
              "--cluster-shared-users", "no") as site:
        yield site


def test_every_subcommand_has_a_row_and_a_user_in_the_manual():
    names = {name.partition(" --")[0] for name in ROWS}
    assert sorted(dict(subcommands(typer.main.get_command(app)))) == sorted([*names, *WITHOUT_CONNECTION])
    assert all(map(user_for, ROWS))


@pytest.mark.parametrize(("ports", "standalone"), [pytest.param("plain", "no", marks=LONG), ("tls", "yes")])
def test_only_one_port(tmp_path, inputs, ports, standalone):
    with Site(tmp_path, ports, "--cluster-standalone", standalone) as site:
        check_well(site, inputs, tls=ports == "tls")


@LONG
@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
def test_one_port_of_two(both, inputs, tls):
    """In CI, the rejections go to the plain port of two, and the node that is down has the TLS port."""
    check_well(both, inputs, tls=tls)


@pytest.mark.parametrize("login, cause", [
    ({"password": "mistyped"}, "wrong password for user default"),
    pytest.param({"user": "nobody"}, "no permissions to", marks=LONG)])
def test_a_rejection_names_its_cause(both, inputs, login, cause):
    with both.entered(tls=False, **login):
        report([mismatch(both, inputs, name, row.rejected, cause) for name, row in ROWS.items()])


def test_one_member_that_rejects_the_login_is_no_success(both, inputs):
    client = both[2].client()
    client.execute_command("ACL SETUSER operator off")
    codes = dict.fromkeys(["status", "doctor", "hints", "repair", "repair --accept-loss", "scrub",
                           "reclaim"], 2)
    try:
        with both.entered(tls=True, user="operator"):
            report([mismatch(both, inputs, name, code, "{last} refuses the login")
                    for name, code in (codes | {"cluster restart": 1}).items()])
    finally:
        client.execute_command("ACL SETUSER operator on")


def test_status_works_for_a_user_who_may_not_see_hints(both):
    wait_until_healthy(both, tls=True)
    client = both[2].client()
    client.execute_command("ACL SETUSER monitor -kv.hints")
    try:
        with both.entered(tls=True, user="monitor"):
            for name, code, words in ("status", 0, "hints were not checked"), ("hints", 2, "was not asked"):
                ended, said = run(name, "--at", both.at())
                assert ended == code and words in said
    finally:
        client.execute_command("ACL SETUSER monitor +kv.hints")


@pytest.mark.long
def test_a_node_is_down_and_then_the_members_change(tmp_path, inputs):
    def change(*words):
        code, said = run("cluster", *words, "--at", site.at())
        assert code == 0, said
        return said

    with Site(tmp_path, "both", "--cluster-node-timeout", "4000") as site:
        wait_until_healthy(site, tls=True)
        site.kill_for_good(2)
        with site.entered(tls=True):
            report([mismatch(site, inputs, name, *(row.down or row.well)) for name, row in ROWS.items()])
        with site.entered(tls=True, user=user_for("cluster")):
            site.nodes.append(site.newcomer("new"))
            site.start(3)
            assert "in place" in change("replace", site[2].address, site.at(3), "--watch")
            site.kill_for_good(3)
            assert "in place" in change("remove", site[3].address, "--force", "--watch")
            assert f"cluster status --watch --at {site.at(1)}" in change("leave", "--force")


def check_well(site, inputs, *, tls):
    """With TLS, each tool logs in as the user with the least rights."""
    wait_until_healthy(site, tls)
    mismatches = []
    for name, row in ROWS.items():
        with site.entered(tls=tls, user=user_for(name) if tls else ""):
            mismatches.append(mismatch(site, inputs, name, *row.well))
    report(mismatches)


def wait_until_healthy(site, tls):
    with site.entered(tls=tls):
        eventually(lambda: run("status", "--at", site.at())[0] == 0)


def user_for(name):
    return USER_OF.get(name) or USER_OF[name.split()[0]]


def report(mismatches):
    if any(mismatches):
        pytest.fail("\n".join(filter(None, mismatches)), pytrace=False)


def mismatch(site, inputs, name, code, pattern):
    """Run a row, and return "" if it ends as expected."""
    if "{redis}" in ROWS[name].words and not inputs.redis:
        return ""
    folder = Path(tempfile.mkdtemp(dir=site.folder))
    (folder / "stopped").mkdir()
    shutil.copy(site[0].data / "cluster.json", folder / "stopped")
    places = {"at": site.at(), "url": f"redis{'s' * site.uses_tls}://{site.at()}", "first": site[0].address,
              "last": site[2].address, "new": folder / "new", "stopped": folder / "stopped",
              "inputs": inputs.folder, "redis": inputs.redis}
    words = [word.format(**places) for word in f"{name} {ROWS[name].words}".split()]
    wanted = re.compile(pattern.format(**places), re.DOTALL)
    if code is None:
        ended, said = run_until(wanted, words, folder / "output")
    else:
        ended, said = run_in_surplus_pod(words, code) if name == "pod stop" else run(*words)
    return "" if ended == code and wanted.search(said) else f"{name}: exit code {ended}\n{said}"


def run_until(wanted, words, output):
    output.touch()
    process = ForkedProcess([*PROGRAM, *words], output, output)
    try:
        with suppress(AssertionError):
            eventually(lambda: process.poll() is not None or wanted.search(output.read_text()))
        return process.poll(), output.read_text()
    finally:
        process.kill()


def run_in_surplus_pod(words, code):
    """A hook that is expected to fail gives up at once."""
    with patch("socket.gethostname", lambda: "kv-2"), patch.object(pod, "wanted", lambda _: 2):
        done = CliRunner().invoke(app, [*words, "--wait", "0" if code else "100"])
    assert isinstance(done.exception, Failure | None), done.exception
    return done.exit_code, f"{done.output}{done.exception or ''}"
