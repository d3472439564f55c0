"""What the console's tables count and leave out, and that a refresh keeps a selection."""

import pytest

from tests.e2e import forking
from tests.e2e.server import eventually
from tests.e2e.test_console import make_page
from tests.e2e.test_console_health import open_tab

__all__ = ["make_page", "open_tab"]

SELECTED = "() => `${getSelection()}`"


@pytest.fixture
def served(make_page, open_tab):
    node, console = make_page("--eviction-databases", "0", "--eviction-disk-bytes", "64mb")
    return node, open_tab(console)


def test_clients_are_counted_and_a_selection_outlasts_changes(served):
    node, tab = served
    clients = [node.client(client_name=f"worker-{number}.") for number in range(60)]
    assert all(client.ping() for client in clients)
    tab.get_by_text("The first 50 of 6").wait_for()
    tab.get_by_label("Show all").check()
    tab.locator("#clients").get_by_text("worker-59.").wait_for()
    tab.get_by_label("Filter").fill("worker-5")
    tab.get_by_text("All 11 clients that match").wait_for()

    tab.locator("#clients").get_by_text("worker-58.").select_text()
    clients[58].echo("a cell beside the selection changes")
    tab.locator("#clients").get_by_text("echo").wait_for()
    assert tab.evaluate(SELECTED) == "worker-58."
    clients[5].connection_pool.disconnect()                # all rows move up
    tab.locator("[aria-labelledby=h-clients]").get_by_text("Paused while text is selected").wait_for()
    assert tab.evaluate(SELECTED) == "worker-58."
    tab.evaluate("() => getSelection().empty()")
    tab.locator("#clients").get_by_text("worker-5.").wait_for(state="detached")


def test_the_hit_ratio_and_the_slow_commands_are_those_of_applications(served, tmp_path):
    def shows_ratio():
        cache.mget("key", "key", "key", "missing")
        node.client(db=1).mget("a", "b", "c")
        return "75.0 %" in tab.locator("#eviction").inner_text()

    node, tab = served
    cache, at = node.client(), f"127.0.0.1:{node.port}"
    cache.set("key", "value")
    cache.config_set("slowlog-max-len", 1000)
    cache.config_set("slowlog-log-slower-than", 0)
    tab.locator("#key").fill("key")
    tab.keyboard.press("Enter")
    tab.locator("#versions").get_by_text("value").wait_for()
    for words in ("where", "key", "--at", at), ("export", tmp_path / "all.rdb", "--from", f"redis://{at}/0"):
        assert forking.run(*words).returncode == 0
    assert [cache.info("resp_kv")[name] for name in ("eviction_hits", "eviction_misses")] == [0, 0]

    cache.slowlog_reset()
    tab.locator("#slow").get_by_text("SLOWLOG RESET").wait_for()
    said = forking.run("doctor", "--at", at).stdout
    assert "slow: 1 command waited" in said and "was SLOWLOG" in said, said
    assert cache.slowlog_len() > 10 and tab.locator("#slow tr").count() <= 3

    eventually(shows_ratio)
    for _ in range(40):
        cache.get("key")
    tab.locator("#slow-missing").get_by_text("slow commands: the newest").wait_for()


def test_a_hot_key_that_is_cut_can_be_inspected(served):
    def is_listed():
        client.set(b"\xff" * 200, "its value")
        return link.count()

    node, tab = served
    client, link = node.client(db=2), tab.locator("#hot-keys").get_by_role("link", name="inspect")
    eventually(is_listed)
    link.click()
    tab.locator("#versions").get_by_text("its value").wait_for()
