"""The console shows the start of any value in a real browser, and never receives or draws all of it."""

import json
import random
import re

import pytest

from tests.e2e.conftest import PATIENT, long_cases
from tests.e2e.server import Node, eventually
from tests.e2e.test_console import Page
from tests.e2e.two_servers import free_port
from tests.resp_kv.cli.test_key_text import TEXTS

MARKUP = "<img src=x>"
BINARY = b"\xff\0start" + random.Random(1).randbytes(2_000_000)
RECEIVED_MAX = """() => Math.max(...performance.getEntriesByType("resource")
  .filter(({ name }) => name.endsWith("/ask")).map((entry) => entry.decodedBodySize))"""
KEY_TEXTS = """async (keys) => JSON.parse(keys).map((await import("./key_text.js")).keyText)"""


@pytest.fixture(scope="module", params=[*long_cases("no"), "yes"], ids=["single", "member"])
def served(request, tmp_path_factory, forking):
    """A client of database 1, and the node's console."""
    port = free_port()
    with Node(tmp_path_factory.mktemp("node"), "--console-port", str(port), *PATIENT,
              "--cluster-enabled", request.param) as node:
        eventually(lambda: "console: http://127.0.0.1" in node.log)
        client = node.client(db=1)
        if request.param == "yes":
            eventually(lambda: client.cluster("INFO")["cluster_state"] == "ok")
        yield client, Page(port)


@pytest.fixture(scope="module")
def tab(browser, served):
    page, errors = browser.new_page(viewport={"width": 390, "height": 800}), []
    page.on("pageerror", errors.append)
    page.goto(served[1].url)
    yield page
    page.close()
    assert errors == []


def look_up(tab, key):
    """Return the text that the page shows of a key."""
    tab.evaluate("() => performance.clearResourceTimings()")
    tab.locator("#database").fill("1")
    tab.locator("#key").fill(key)
    tab.keyboard.press("Enter")
    tab.locator("#where:not(:empty)").wait_for()
    text = tab.locator("[aria-labelledby=h-key]").inner_text()
    assert len(text) < 20_000 and tab.evaluate(RECEIVED_MAX) < 500_000
    assert tab.evaluate("() => !document.images.length && document.documentElement.scrollWidth <= innerWidth")
    return text


def numbered(*patterns):
    return [pattern % number for number in range(1000) for pattern in patterns]


VALUES = {
    "binary": (["SET", BINARY], [r"\xff\x00start", "The start of 2 MB."]),
    "text": (["SET", "€" * 2500], ["€" * 2000 + "…", "The start of 8 KB."]),
    "document": (["JSON.SET", "$", json.dumps({MARKUP: [2**63 - 1, "x" * 1_000_000]})],
                 [f'{{"{MARKUP}":[{2**63 - 1},"xxx', "The start of 1 MB."]),
    "small hash": (["HSET", MARKUP, "", "photo", BINARY], ["Fields: 2.", MARKUP, "… (2 MB)"]),
    "hash": (["HSET", *numbered("name%d", "value%d")], ["Fields: the first 20 of 1,000.", "\tvalue"]),
    "set": (["SADD", *numbered(MARKUP + "%d")], ["Members: the first 20 of 1,000.", MARKUP]),
    "sorted set": (["ZADD", "-inf", "low", *numbered("%d.5", "m%d")], ["of 1,001.", "low\t-inf\nm0\t0.5"]),
    "list": (["RPUSH", BINARY, *numbered("e%d")], ["Elements: the first 20 of 1,001.", "(2 MB)\n1\te0"]),
    "stream": (["XADD", "7-1", *numbered("f%d", "v%d")], ["Entries: 1.", "7-1\tf0: v0", "and 980 more"]),
}


@pytest.mark.parametrize("key", VALUES)
def test_the_start_of_a_value_is_shown(served, tab, key):
    (command, *words), wanted = VALUES[key]
    served[0].execute_command(command, key, *words)
    text = look_up(tab, key)
    assert [part for part in wanted if part not in text] == [], text


@pytest.mark.parametrize("words", [("SET", "v"), ("HSET", "f", "v")], ids=["string", "hash"])
def test_a_key_shows_its_ttl(served, tab, words):
    client, key = served[0], f"expiring by {words[0]}"
    assert "TTL" not in look_up(tab, key)
    client.execute_command(words[0], key, *words[1:])
    assert "TTL: none" in look_up(tab, key)
    client.expire(key, 9999)
    assert re.search(r"TTL: 9,\d\d\d s \(2 h\)", look_up(tab, key))


def test_a_key_is_found_by_the_text_that_the_page_and_the_tools_print(served, tab):
    texts = tab.evaluate(KEY_TEXTS, json.dumps([key.decode(errors="surrogateescape") for key in TEXTS]))
    assert texts == list(TEXTS.values())
    for number, key in enumerate(TEXTS):
        served[0].set(key, f"value {number}.")
    for number, text in enumerate(texts):
        assert f"value {number}." in look_up(tab, text)
    assert look_up(tab, r"App\notes").count("value") == 1


def test_a_key_without_a_value_is_not_shown_like_one(served, tab):
    client = served[0]
    client.flushdb()
    client.mset({"gone": 1, "text": "(deleted)"})
    client.delete("gone")
    for key, has_card in ("never", False), ("gone", True):
        text = look_up(tab, key)
        assert "There is no such key in database 1" in text and ("Deleted" in text) == has_card
        assert not tab.locator("pre").count()
    assert "no such key" not in look_up(tab, "text") and tab.locator("pre").inner_text() == "(deleted)"


def test_a_large_version_is_kept_whole(served, tab):
    ask = served[0].execute_command
    for value in BINARY, "later":
        ask("KV.SET", "conflict", value, "CONTEXT", "")
    look_up(tab, "conflict")
    tab.locator("article", has_text="The start of 2 MB.").get_by_role("button").click()
    eventually(lambda: ask("KV.GET", "conflict")[1] == [BINARY])


def test_a_version_that_was_replaced_does_not_come_back(served, tab):
    ask = served[0].execute_command
    for value in "one", "two":
        ask("KV.SET", "replaced", value, "CONTEXT", "")
    look_up(tab, "replaced")
    ask("SET", "replaced", "three")
    tab.get_by_role("button", name="Keep this one").first.click()
    tab.get_by_text("has been replaced meanwhile").wait_for()
    assert ask("KV.GET", "replaced")[1] == [b"three"]


def test_a_user_sees_only_what_its_rules_allow(browser, served):
    client, console = served
    client.execute_command("ACL SETUSER viewer on >word ~open:* +@connection +type +get +hlen")
    client.set("open:text", "visible")
    client.hset("open:hash", "field", "hidden")
    client.set("closed", "hidden")
    login = Page(0, "viewer:word").headers["Authorization"]
    tab = browser.new_page(extra_http_headers={"Authorization": login})
    tab.goto(console.url)
    assert "visible" in look_up(tab, "open:text")
    for key, refused in ("open:hash", "'hscan' command"), ("closed", "access a key"):
        text = look_up(tab, key)
        assert refused in text and "hidden" not in text
    tab.close()


def test_bad_requests_are_refused(served):
    _, console = served
    choice = {"database": 99, "key": "k", "dot": ["1", "a"], "context": ""}
    assert "out of range" in console.send("keep", json.dumps(choice).encode())[1]["error"]
    stranger = Page(0, "nobody:wrong").headers
    for path, question in ("keep", choice), ("ask-all", {"commands": [["PING"]]}):
        body = json.dumps(question).encode()
        assert console.send(path, body, stranger)[0] == 401
        assert console.send(path, body, {"Content-Type": "text/plain"})[0] == 415
        assert console.send(path, b"[]")[0] == console.send(path, b"{}")[0] == 400
    eventually(lambda: [told.get("answers")
                        for told in console.send("ask-all", b'{"commands": [["PING"]]}')[1]]
               == [[{"value": "PONG"}]])
