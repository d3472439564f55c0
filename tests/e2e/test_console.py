"""The console: who may ask what, and the page in a real browser, also while a node dies."""

import base64
import json
import re
import socket
import urllib.error
import urllib.request

import pytest

from tests.e2e.bad_disk import BadDisk
from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.cluster import FEW_PARTITIONS, SECRET, Cluster
from tests.e2e.server import eventually
from tests.e2e.test_dead_data import fill, reclaim
from tests.e2e.two_servers import free_port

HOLD_REQUEST = """(text) => {
  const send = fetch;
  window.fetch = async (url, options) => {
    if (options?.body?.includes(text)) await new Promise((resolve) => { window.release = resolve; });
    return send(url, options);
  };
}"""


class Page:
    """The console of a node, as another program sees it."""

    def __init__(self, port, login=None):
        self.url = f"http://127.0.0.1:{port}/"
        self.headers = {"Content-Type": "application/json"}
        if login:
            self.headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()

    def ask(self, *commands, node="", **headers):
        """(status, the answers or a text)"""
        body = json.dumps({"node": node, "commands": commands}).encode()
        return self.send("ask", body, headers)

    def send(self, path, body=None, headers=None):
        request = urllib.request.Request(self.url + path, body, self.headers | (headers or {}))
        try:
            with urllib.request.urlopen(request, timeout=60) as answer:
                text = answer.read()
                return answer.status, json.loads(text) if body is not None else text
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()


@pytest.fixture
def make_page(make_node):
    def make(*options, login=None):
        port = free_port()
        node = make_node("--console-port", str(port), *options)
        eventually(lambda: "console: http://127.0.0.1" in node.log)
        return node, Page(port, login)
    return make


def test_answers_are_those_of_the_node(make_page):
    node, page = make_page()
    client = node.client()
    client.set(b"\xff\0", b"\xfe\r\n")
    client.hset("hash", "a", "1")
    status, answers = page.ask(["GET", "\udcff\0"], ["HGETALL", "hash"], ["GET", "hash"], ["GET", "nothing"])
    assert status == 200 and answers == [
        {"value": "\udcfe\r\n"}, {"value": {"a": "1"}},
        {"error": "WRONGTYPE Operation against a key holding the wrong kind of value"}, {"value": None}]
    assert page.ask(["ZINCRBY", "scores", "inf", "a"]) == (200, [{"value": "inf"}])
    assert page.ask(["SET", "new", "\udcff"])[0] == 200 and client.get("new") == b"\xff"
    assert b"<title>resp-kv</title>" in page.send("")[1]


def test_who_has_to_log_in(make_page):
    node, page = make_page("--requirepass", "secret")
    node.client(password="secret").execute_command("ACL SETUSER reader on >word ~public:* +get +ping")
    assert page.ask(["PING"])[0] == page.send("")[0] == 401
    assert Page(node_port(page), "default:wrong").ask(["PING"])[0] == 401
    known = Page(node_port(page), "default:secret")
    assert known.ask(["SET", "public:a", "1"]) == (200, [{"value": "OK"}])
    reader = Page(node_port(page), "reader:word")
    assert (page.send("load")[0], reader.send("load")[0], known.send("load")[0]) == (401, 403, 200)
    status, answers = reader.ask(["GET", "public:a"], ["GET", "b"], ["FLUSHALL"])
    assert answers[0] == {"value": "1"} and all("NOPERM" in answer["error"] for answer in answers[1:])


def test_nothing_runs_behind_a_refused_login(make_page):
    node, page = make_page(login="nobody:wrong")
    assert page.ask(["SET", "k", "v"])[0] == 401
    assert node.client().get("k") is None


def node_port(page):
    return int(page.url.split(":")[2].strip("/"))


def test_what_other_pages_and_strangers_try(make_page):
    node, page = make_page()
    for status, answer in (
            (421, page.ask(["PING"], Host="evil.example")),
            (415, page.ask(["PING"], **{"Content-Type": "text/plain"})),
            (403, page.ask(["PING"], node=f"127.0.0.1:{node.port}")),
            (400, page.send("ask", b"{")), (400, page.send("ask", b"[]")), (400, page.ask()),
            (400, page.ask("PING")), (413, page.ask(["SET", "k", "x" * 300_000])),
            (404, page.send("../conf"))):
        assert answer[0] == status, answer
    assert node.client().ping() and page.ask(["PING"]) == (200, [{"value": "PONG"}])
    eventually(lambda: node.client().info("clients")["connected_clients"] < 10)


def test_malformed_requests_leave_nothing_in_the_log(make_page):
    node, page = make_page()
    assert page.ask(["PING"], Host="a:b:c")[0] == 421
    with socket.create_connection(("127.0.0.1", node_port(page)), 60) as sock:
        sock.sendall(b"GET / HTTP/1.1\r\nAuthorization: Basic c2VjcmV0\x01\r\n\r\n")
        assert b" 400 " in sock.recv(100)
    assert "Traceback" not in node.log and "c2VjcmV0" not in node.log


@needs_openssl
@pytest.mark.parametrize("on_the_bus", [pytest.param("yes", marks=pytest.mark.long), "no"])
def test_members_that_speak_only_tls_are_asked_with_it(tmp_path, on_the_bus):
    port, folder = free_port(), make_certificates(tmp_path)
    with Cluster(tmp_path, "--tls-cluster", on_the_bus, *tls_options(folder), *FEW_PARTITIONS,
                 start=False) as cluster:
        cluster[0].options += ("--console-port", str(port))
        for node in cluster.nodes:
            node.options += ("--port", "0", "--tls-port", str(node.port))
            node.start(wait=False)
        eventually(lambda: "console: http://127.0.0.1" in cluster[0].log)
        other = f"127.0.0.1:{cluster[1].port}"
        eventually(lambda: Page(port).ask(["PING"], node=other) == (200, [{"value": "PONG"}]))
        eventually(lambda: json.loads(Page(port).send("health")[1])["attention"] == [])


@pytest.mark.parametrize("joins", [False, pytest.param(True, marks=pytest.mark.long)])
def test_the_page_while_a_node_dies_and_another_joins(browser, tmp_path, joins):
    port = free_port()
    with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as cluster:
        cluster[0].options += ("--console-port", str(port))
        for node in cluster.nodes:
            node.start(wait=False)
        cluster.wait_for("ok")
        ask = cluster[0].client(db=1).execute_command
        ask("KV.SET", "<b>key</b>", "one")
        ask("KV.SET", "<b>key</b>", "<img src=x>", "CONTEXT", "")
        page, errors = browser.new_page(viewport={"width": 390, "height": 800}), []
        page.on("pageerror", errors.append)
        page.goto(f"http://127.0.0.1:{port}/")
        page.get_by_text("healthy").wait_for()
        page.get_by_label("Database").fill("1")
        page.get_by_role("textbox").fill("<b>key</b>")
        page.keyboard.press("Enter")
        page.locator("#versions").get_by_text("<img src=x>").wait_for()    # a slow command may have it too
        assert page.get_by_role("button", name="Keep this one").count() == 2
        page.get_by_role("button", name="Keep this one").first.click()
        eventually(lambda: ask("KV.GET", "<b>key</b>")[1] == [b"<img src=x>"])
        ask("HSET", "cart", "book", 1)
        page.get_by_role("textbox").fill("cart")
        page.keyboard.press("Enter")
        page.get_by_text("a hash").first.wait_for()
        ask("JSON.SET", "order", "$", "{}")
        page.get_by_role("textbox").fill("order")
        page.keyboard.press("Enter")
        page.get_by_text("replicas keep the one that was written last").first.wait_for()
        assert page.locator("#copies").inner_text().endswith(": 3")
        assert "−5 min" in page.locator("#times").text_content()
        page.locator("#times path.second[d^=M]").wait_for(state="attached")
        [led] = [node for node in cluster.nodes if b"yes" in [
            log[b"leads"] for log in node.client(protocol=3).execute_command("KV.LEADERS")[1][b"logs"]]]
        page.locator("#databases tr", has_text="is up to date").get_by_text(
            f"127.0.0.1:{led.port}", exact=True).wait_for()
        cluster.kill(2)
        page.get_by_text(f"127.0.0.1:{cluster[2].port} is down").wait_for(timeout=60_000)
        page.locator("#copies").get_by_text("2 of 3 (1 is down or behind)").wait_for()
        rates = page.evaluate("() => ['rate', 'own-rate'].map((id) => document.getElementById(id).innerText)")
        assert rates[0] == f"{rates[1]} commands/s"
        for _ in range(3):
            ask("INCR", "missed")
        page.locator("#databases tr", has=page.get_by_text(re.compile("^1$"))).get_by_text(
            re.compile("does not answer, and is 3 writes behind")).wait_for()
        spread = cluster[0].client().pipeline(transaction=False)
        for number in range(1000):
            spread.set(f"spread:{number}", 1)
        spread.execute()
        page.locator("#databases tr", has=page.get_by_text(re.compile("^0$"))).get_by_text(
            re.compile("does not answer, and is [0-9,]+ writes behind")).wait_for()
        for node in cluster.running():
            rows = node.client(protocol=3).execute_command("KV.LEADERS")
            assert not any(row[b"hints"] for row in rows[2:])      # they share partitions with database 0
        if joins:
            with cluster.newcomer("fourth"):
                page.locator("#ring").get_by_text("4 nodes").wait_for(timeout=60_000)
                page.locator("#progress").wait_for(timeout=60_000)
                cluster.start(2)
                page.get_by_text("healthy").wait_for(timeout=120_000)
        assert page.evaluate("() => document.documentElement.scrollWidth <= innerWidth")
        assert errors == []
        page.close()


@pytest.mark.slow
def test_the_page_says_what_its_user_may_not_see(browser, make_page):
    node, console = make_page("--cluster-enabled", "yes", "--requirepass", "secret",
                              "--cluster-secret", SECRET)
    node.client(password="secret").execute_command("ACL SETUSER ops on >word ~* +@all -@admin")
    page = browser.new_page(http_credentials={"username": "ops", "password": "word"})
    page.goto(console.url)
    for place in ("#verdict", "#slow", "#clients"):
        page.locator(place).get_by_text("no permissions").wait_for()
    page.close()


@pytest.mark.slow
@pytest.mark.parametrize("held", ['"key":"first"', '["KV.GET","first"'])
def test_a_late_answer_does_not_replace_the_key_that_was_entered_since(browser, make_page, held):
    def enter(key):
        page.get_by_role("textbox").fill(key)
        page.keyboard.press("Enter")
        page.locator("#versions").get_by_text(f"value of {key}").first.wait_for()

    node, console = make_page("--cluster-enabled", "yes")
    for key in "first", "first", "second":
        node.client().execute_command("KV.SET", key, f"value of {key}", "CONTEXT", "")
    page = browser.new_page()
    page.goto(console.url)
    enter("first")
    page.evaluate(HOLD_REQUEST, held)
    page.get_by_role("button", name="Keep this one").first.click()
    eventually(lambda: page.evaluate("() => 'release' in window"))
    enter("second")
    page.evaluate("() => { document.activeElement.blur(); release(); }")
    page.locator("#key:focus").wait_for()          # the button's work has ended
    assert "value of second" in page.locator("#versions").inner_text()
    page.close()


@pytest.mark.long
def test_the_page_names_a_bad_disk(browser, make_node):
    port = free_port()
    node = make_node("--console-port", str(port), start=False)
    disk = BadDisk(node.data)
    node.start(env=disk.environment)
    node.client().set("key", 1)
    node.client().save()
    page = browser.new_page()
    page.goto(f"http://127.0.0.1:{port}/")
    page.get_by_text("healthy").wait_for()
    disk.fail("read")
    page.get_by_text("this node has a bad disk: a read of").wait_for()
    disk.mend()
    page.get_by_text("healthy").wait_for()
    page.close()


@pytest.mark.long
def test_the_page_shows_the_cache(browser, make_page):
    node, console = make_page("--eviction-databases", "0", "--eviction-disk-bytes", "64mb")
    client = node.client()
    client.set("key", "value")
    with browser.new_page() as page:
        page.goto(console.url)
        page.get_by_text("allkeys-lru").wait_for()
        client.mget("key", "key", "key", "missing")
        page.locator("#eviction").get_by_text("75.0 %").wait_for()
        assert page.locator("#eviction td").all_inner_texts()[3::4] == ["67 MB", "0"]


@pytest.mark.long
def test_the_page_shows_dead_data(browser, make_page):
    node, console = make_page()
    client = node.client()
    fill(client, "key", 2)
    assert client.save() and client.flushall()
    reclaim(node)
    with browser.new_page() as page:
        page.goto(console.url)
        page.get_by_text(re.compile(r"2\.\d MB of old tables are held by the checkpoint")).wait_for()
        assert page.locator("#dead-data td").nth(1).inner_text() == "2 MB"
