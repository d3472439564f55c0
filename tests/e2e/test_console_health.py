"""The console's verdict is that of `resp-kv status`, and the page says when it cannot know."""

import json
import signal

import pytest

from resp_kv.import_record import RECORD
from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually
from tests.e2e.test_console import Page, make_page
from tests.e2e.two_servers import free_port

__all__ = ["make_page"]

# The page asks more often, and loses patience sooner.
HURRY = """{
  const wait = setTimeout, timeout = AbortSignal.timeout;
  window.setTimeout = (work, ms, ...rest) => wait(work, ms / 10, ...rest);
  AbortSignal.timeout = (ms) => timeout(ms / 4);
}"""
ENDLESS_SCRIPT = b'EVAL "while true do end" 0\r\n'


@pytest.fixture
def open_tab(browser):
    with browser.new_context() as context:
        errors = []
        context.on("weberror", errors.append)
        context.set_default_timeout(60_000)
        context.add_init_script(HURRY)

        def open_tab(console):
            tab = context.new_page()
            tab.goto(console.url)
            tab.get_by_text("✓ healthy").wait_for()
            return tab

        yield open_tab
        assert errors == []


def verdicts(node, console):
    """Return the sentences of `status`, and those of the console."""
    at = f"127.0.0.1:{node.port}"
    of_status = json.loads(forking.run("status", "--json", "--at", at).stdout)["attention"]
    return of_status, [sentence.replace("this node", at)
                       for sentence in json.loads(console.send("health")[1])["attention"]]


def stop_an_import(client):
    state = json.dumps({"source": "redis://old", "phase": "following"})
    client.hset(RECORD, mapping={"owner": "a", "stopped": "a", "until": 0, "state": state})


@pytest.mark.parametrize("fault", ["freeze", "script"])
def test_a_node_that_does_not_answer_is_not_healthy(open_tab, make_page, fault):
    node, console = make_page("--busy-reply-threshold", "10")
    tab = open_tab(console)
    tab.locator("#nodes td").first.wait_for()
    tab.locator("#verdict").select_text()
    with node.socket() as sock:
        if fault == "freeze":
            node.process.send_signal(signal.SIGSTOP)
        else:
            sock.sendall(ENDLESS_SCRIPT)
        try:
            tab.locator("#key").fill("k")
            tab.keyboard.press("Enter")
            tab.locator("#where").get_by_text("this node does not answer").wait_for()
            assert "this node does not answer" in tab.locator("#verdict").inner_text()
            tab.locator("[aria-labelledby=h-nodes].stale").get_by_text("These figures are stale").wait_for()
        finally:
            node.process.send_signal(signal.SIGCONT)
        if fault == "script":
            with node.socket() as killer:
                killer.sendall(b"SCRIPT KILL\r\n")
                assert killer.recv(100) == b"+OK\r\n"
        tab.get_by_text("✓ healthy").wait_for()
        eventually(lambda: not tab.locator(".stale").count())


def test_both_know_of_a_stopped_import_and_read_no_key_without_one(make_page):
    node, console = make_page("--eviction-databases", "3", "--eviction-disk-bytes", "64mb")
    client = node.client(db=3)
    assert verdicts(node, console) == ([], [])
    assert client.info("stats")["keyspace_misses"] == 0
    stop_an_import(client)
    of_status, of_console = verdicts(node, console)
    assert of_status == of_console and "into database 3 has stopped" in of_status[0]
    assert client.info("resp_kv")["eviction_hits"] == 0


def test_the_login_is_the_browsers_and_never_that_of_the_nodes_environment(make_node):
    port = free_port()
    node = make_node("--console-port", str(port), start=False)
    node.start(env={"RESP_KV_USER": "admin", "REDISCLI_AUTH": "secret"})
    eventually(lambda: "console: http://127.0.0.1" in node.log)
    client = node.client()
    client.execute_command("ACL SETUSER admin on >secret +@all")
    client.execute_command("ACL SETUSER default -info")
    assert "no permissions" in json.loads(Page(port).send("health")[1])["attention"][0]
    assert Page(port, "admin:wrong").send("health")[0] == 401
    assert json.loads(Page(port, "admin:secret").send("health")[1])["attention"] == []


def test_a_cluster_with_a_long_script_and_then_with_one_node_of_three(open_tab, tmp_path):
    port = free_port()
    console = Page(port)
    with Cluster(tmp_path, *FEW_PARTITIONS, "--busy-reply-threshold", "10", start=False) as cluster:
        cluster[0].options += ("--console-port", str(port))
        for node in cluster.nodes:
            node.start(wait=False)
        cluster.wait_for("ok")
        tab = open_tab(console)
        client = cluster[1].client(db=1)
        stop_an_import(client)
        tab.locator("#verdict").get_by_text("into database 1 has stopped").wait_for()
        client.delete(RECORD)
        with cluster[1].socket() as sock:
            sock.sendall(ENDLESS_SCRIPT)
            tab.locator("#verdict").get_by_text(f"{cluster[1].port} is held up by a long script").wait_for()
            tab.locator("#nodes").get_by_text("no answer").wait_for()
            tab.locator("#hints-missing").get_by_text("BUSY").wait_for()
            cluster.kill(1)
        cluster.kill(2)
        tab.locator("#verdict").get_by_text("most voting nodes do not answer").wait_for()
        eventually(lambda: cluster[0].client().info("cluster")["partitions_behind"])
        eventually(lambda: len(set(map(tuple, verdicts(cluster[0], console)))) == 1)
        tab.locator("#copies", has_text="1 of 3 (2 are down").wait_for()
