"""Whatever bytes users put into keys, errors, labels and paths, every output stays intact."""

import os
import urllib.request

import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.two_servers import free_port

HOSTILE = b"\xff\x1b[2J\r\nrole:slave,a=b\x07[/x]\"\xc2\x9b\xe2\x80\xa8"
DC = "eu[/west]"


def resp_kv(*words, **environment):
    done = forking.run(*words, env=os.environ | environment)
    text = done.stdout + done.stderr
    assert "Traceback" not in text and text.replace("\n", "").isprintable(), text
    return text


def test_info_metrics_and_log(make_node, tmp_path):
    settings, port = tmp_path / os.fsdecode(HOSTILE.replace(b"/", b"")), free_port()
    settings.write_text("")
    node = make_node("--metrics-port", str(port), start=False)
    command = node.command()
    node.command = lambda: [*command[:4], settings, *command[4:]]
    node.start()
    link = node.link()
    for key in (HOSTILE[:17], b"\xff", b"user:1", b"x" * 5000):
        link.ask(b"EVAL", b"redis.log(redis.LOG_WARNING, KEYS[1]) "
                          b"return redis.error_reply(KEYS[1]..' is locked')", b"1", key)
    info = node.client().info("everything")
    assert info["role"] == "master" and isinstance(info["config_file"], str)
    assert info[r"errorstat_\xff"] == info["errorstat_user_1"] == {"count": 1}
    assert max(map(len, info)) < 100
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as page:
        families = {family.name: family for family in text_string_to_metric_families(page.read().decode())}
    assert {r"\xff", "user_1"} < {sample.labels["code"] for sample in families["resp_kv_errors"].samples}
    assert r"\xff\x1b[2J\r\nrole" in node.log and node.log.replace("\n", "").isprintable()


@pytest.mark.slow
def test_labels_of_a_cluster(tmp_path):
    with Cluster(tmp_path, "--node-dc", DC, "--cluster-announce-hostname", "a b,c=d",
                 *FEW_PARTITIONS) as cluster:
        at = "--at", f"127.0.0.1:{cluster[0].port}"
        for words in (("status",), ("where", HOSTILE), ("cluster", "status")):
            assert DC in resp_kv(*words, *at)
        assert r"\x1b[2" in resp_kv("cluster", "remove", HOSTILE, *at)
        assert "ERR" not in resp_kv("doctor", *at)
        members = cluster[0].client().execute_command("CLUSTER NODES").values()
        assert sorted(member["flags"] for member in members) == ["master", "master", "myself,master"]


@pytest.mark.slow
@pytest.mark.parametrize("words", [
    (HOSTILE,), ("dump", "x", HOSTILE), ("dump", b"--" + HOSTILE), ("check", HOSTILE),
    ("config", "--from", HOSTILE), ("serve", "--port", HOSTILE)])
def test_mistakes_on_the_command_line(words):
    assert r"\x1b[2" in resp_kv(*words).lower()


def test_a_terminal_that_cannot_show_a_letter(tmp_path):
    (tmp_path / "東京.conf").write_text("port 1\n")
    assert r"\u6771\u4eac" in resp_kv("config", "--from", tmp_path / "東京.conf", PYTHONIOENCODING="latin-1")
