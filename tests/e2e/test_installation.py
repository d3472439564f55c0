"""A new release is installed while the old one runs, so a node reads none of its files after its start."""

import random
import re

import pytest

from tests.e2e.server import ROOT, Node, eventually
from tests.e2e.test_console import Page
from tests.e2e.test_metrics import get
from tests.e2e.two_servers import free_port
from tests.e2e.watched_server import MARK

# What these import inside a function is loaded by the time that the node serves.
IMPORTING_LATE = {
    "engine/__init__.py", "engine/coding/libraries.py", "engine/rescue/salvage.py",
    "engine/tables/writer.pyx", "resp_kv/__main__.py",
    "resp_kv/commands/__init__.py", "resp_kv/commands/ordered.pxd", "resp_kv/shell/certificates.py",
    "resp_kv/shell/preflight.py", "resp_kv/shell/server.py", "resp_kv/shell/storage/field_purger.py"}


def use_everything(client, metrics_port, console_port):
    assert client.eval("return cjson.encode({string.match('ab', 'a(.)')})", 0) == b'["b"]'
    client.function_load("#!lua name=lib\nredis.register_function('one', function() return 1 end)")
    assert client.fcall("one", 0) == 1
    client.json().set("document", "$", ["a"])
    assert client.json().get("document", '$[?(@ =~ "a")]') == ["a"]
    client.set("text", "a")
    assert len(client.execute_command("DIGEST", "text")) == 16
    client.hset("hash", mapping={"a": 1, "b": 2})
    client.hpexpire("hash", 1, "a")
    eventually(lambda: client.info("stats")["expired_subkeys"])
    chance = random.Random(1)
    words = [chance.randbytes(12).hex() for _ in range(500)]
    for batch in range(40):                # enough for a table that trains a dictionary
        client.mset({f"{{a}}{batch}:{n}": " ".join(chance.choices(words, k=12)) for n in range(1000)})
    assert client.save() and client.info("everything") and client.execute_command("COMMAND DOCS")
    assert {get(metrics_port, path)[0] for path in ("/metrics", "/healthz", "/readyz")} == {200}
    page = Page(console_port)
    assert {page.send(path)[0] for path in ("", "console.css", "console.js", "load")} == {200}
    assert page.ask(["PING"])[0] == 200


@pytest.mark.parametrize("is_cluster", [pytest.param("no", marks=pytest.mark.long), "yes"])
def test_a_running_node_reads_nothing_of_its_installation(tmp_path, monkeypatch, is_cluster):
    monkeypatch.setattr(Node, "module", "tests.e2e.watched_server")
    metrics_port, console_port = free_port(), free_port()
    with Node(tmp_path, "--cluster-enabled", is_cluster, "--metrics-port", str(metrics_port),
              "--console-port", str(console_port)) as node:
        eventually(lambda: "/documents/jsonpath_dialect." in node.log.replace("__pycache__/", ""))
        node.client().ping()               # the libraries for JSON are loaded shortly after the start
        started = node.log
        use_everything(node.client(), metrics_port, console_port)
        assert node.stop() == 0 and MARK in started
        assert [line for line in node.log.removeprefix(started).splitlines() if MARK in line] == []


def executed(path):
    return re.sub(r"(?m)^if TYPE_CHECKING:\n(?: .*\n)+", "", path.read_text())


def test_no_other_module_of_a_node_imports_inside_a_function():
    paths = [path for package in ("engine", "cluster", "resp_kv") for path in (ROOT / package).rglob("*.p*")
             if path.suffix in (".py", ".pyx", ".pxd")]
    found = {path.relative_to(ROOT).as_posix() for path in paths
             if re.search(r"^ +(from [\w.]+ import |import [\w.]+( +#|$))", executed(path), re.MULTILINE)}
    tools = ("resp_kv/cli/", "resp_kv/autoscale/", "resp_kv/client/")
    assert {name for name in found - IMPORTING_LATE if not name.startswith(tools)} == set()
