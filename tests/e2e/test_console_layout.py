"""The console of a cluster in a real browser: all its tables fit, and the manual's rights are enough."""

import pytest

from tests.e2e.cluster import Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.server import eventually
from tests.e2e.test_console import Page
from tests.e2e.test_console_values import VALUES, look_up
from tests.e2e.tools.site import USERS, USERS_PASSWORD
from tests.e2e.two_servers import free_port

pytestmark = pytest.mark.slow

[VIEWER] = [user for user in USERS if user.startswith("viewer ")]
LONG = "W" * 100
FILLED = "nodes", "hot-keys", "hot-partitions", "databases", "hints", "dead-data", "slow", "clients"
OVERFLOWING = """() => [...document.querySelectorAll("table")].filter((table) =>
  table.offsetWidth > table.parentElement.clientWidth + 1).map((table) => table.id || "contents")"""
# This machine has no long addresses, so the page is given some.
LENGTHEN_ADDRESSES = """async () => {
  const { fill } = await import("./showing.js");
  for (const table of document.querySelectorAll("table:has(th)")) {
    const [head, ...rows] = [...table.rows].map((row) => [...row.cells].map((cell) =>
      cell.textContent.replaceAll("127.0.0.1", "[2001:db8:85a3:8d3a:1319:8a2e:370a:7348]")));
    fill(table, head, rows);
  }
  return (""" + OVERFLOWING + ")(); }"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, forking):
    options = "--user", *VIEWER.split(), "--node-dc", LONG[:60], "--cluster-partitions", "8", *PATIENT
    with Cluster(tmp_path_factory.mktemp("cluster"), *options, start=False) as cluster:
        cluster.console_port = free_port()
        cluster[0].options += ("--console-port", str(cluster.console_port))
        for node in cluster.nodes:
            node.start(wait=False)
        cluster.wait_for("ok")
        yield cluster


@pytest.fixture
def tab(browser, cluster):
    """The page as the manual's user sees it. No node may refuse that user anything."""
    login = {"Authorization": Page(0, f"viewer:{USERS_PASSWORD}").headers["Authorization"]}
    page, errors = browser.new_page(viewport={"width": 1280, "height": 800}, extra_http_headers=login), []
    page.on("pageerror", errors.append)
    page.set_default_timeout(60_000)
    page.goto(f"http://127.0.0.1:{cluster.console_port}/")
    yield page
    page.close()
    assert errors == []
    assert [entry["object"] for node in cluster.running() for entry in node.client().acl_log()] == []


def test_the_user_of_the_manual_sees_every_type_of_value(cluster, tab):
    for key, ((command, *words), wanted) in VALUES.items():
        cluster[0].client(db=1).execute_command(command, key, *words)
        assert wanted[-1] in look_up(tab, key)
    tab.locator("#clients").get_by_text("viewer").first.wait_for()


def test_the_further_rights_of_the_manual_resolve_a_conflict(cluster, tab):
    ask = cluster[0].client(db=1).execute_command
    for value in "milk", "eggs":
        ask("KV.SET", "conflict", value, "CONTEXT", "", "EX", 9999)
    assert look_up(tab, "conflict").count("TTL: 9,") == 3          # of the key, and of each version
    ask("ACL SETUSER", "viewer", "+kv.set", "+kv.del", "%W~*")
    tab.locator("article", has_text="milk").get_by_role("button").click()
    eventually(lambda: ask("KV.GET", "conflict")[1] == [b"milk"])
    assert 0 < ask("TTL", "conflict") <= 9999
    ask("ACL SETUSER", "viewer", "reset", *VIEWER.split()[1:])


@pytest.mark.long
def test_no_table_overflows(cluster, tab):
    def is_filled():
        client.set(LONG, LONG)
        cluster[0].client().set(LONG * 10, LONG)
        return all(tab.locator(f"#{name} td").count() for name in FILLED) and all(
            LONG in tab.locator(name).inner_text() for name in ("#slow", "#hot-keys", "#clients"))

    client = cluster[0].client(db=1, client_name=LONG * 3)
    client.hset("hash", LONG * 3, LONG * 3)
    look_up(tab, "hash")
    cluster.kill(2)
    client.config_set("slowlog-log-slower-than", 0)
    client.config_set("slowlog-max-len", 10_000)
    eventually(is_filled, 120)
    assert tab.evaluate(OVERFLOWING) == tab.evaluate(LENGTHEN_ADDRESSES) == []
    assert tab.evaluate("() => document.documentElement.scrollWidth <= innerWidth")
