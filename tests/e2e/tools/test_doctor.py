"""`doctor` on real nodes: strangers, certificates, and the examples of the manual."""

import json
import re
import time
from collections import defaultdict
from contextlib import ExitStack

import pytest

from tests.e2e.certificates import date, needs_openssl, tls_options
from tests.e2e.cluster import SECRET
from tests.e2e.local_cluster import LocalCluster
from tests.e2e.server import ROOT, Node, eventually
from tests.e2e.test_metrics import metrics
from tests.e2e.test_processes import new_pair
from tests.e2e.test_shared_users import ConfiguredNode
from tests.e2e.tools.site import lasting_certificates, run, tls_variables
from tests.e2e.two_servers import free_port


def doctor(port):
    """Return the findings and the recommendations, each as one text, except those about this machine."""
    code, said = run("doctor", "--json", "--at", f"127.0.0.1:{port}")
    report = json.loads(said)
    assert code == (2 if report["findings"] else 0)
    return tuple("\n".join(line for line in report[kind] if not re.search(r"^vm\.|open file limit", line))
                 for kind in ("findings", "recommendations"))


def test_a_stranger_is_noticed_whoever_the_doctor_logs_in_as(tmp_path, monkeypatch):
    monkeypatch.setenv("RESP_KV_USER", "admin")
    monkeypatch.setenv("REDISCLI_AUTH", "word")
    with Node(tmp_path, "--bind", "*", "--user", "admin", "on", ">word", "+@all", "~*") as node:
        admin = node.client(username="admin", password="word")
        findings, advice = doctor(node.port)
        assert not findings and "accepts local clients without a password" in advice
        admin.execute_command("ACL SETUSER default -@all +get")
        admin.config_set("protected-mode", "no")
        assert "accepts remote clients without a password" in doctor(node.port)[0]
        for rules in "-@all +ping", "off +@all", "on >secret":
            admin.execute_command(f"ACL SETUSER default {rules}")
            assert doctor(node.port) == ("", ""), rules


@needs_openssl
def test_a_certificate_that_expires_soon(tmp_path, monkeypatch):
    folder, port, metrics_port = lasting_certificates(tmp_path), free_port(), free_port()

    def load(name, days):
        date(folder, name, -1, days)
        node.client().config_set("tls-cert-file", f"{folder}/node.crt")

    def days_left(directive):
        expiry_s = metrics(metrics_port)[f"resp_kv_tls_certificate_expiry_timestamp_seconds {directive}"]
        return round((expiry_s - time.time()) / 86_400)

    with Node(tmp_path, f"--tls-port={port}", f"--metrics-port={metrics_port}", *tls_options(folder)) as node:
        assert doctor(node.port) == ("", "")
        load("node", 20)
        findings, advice = doctor(node.port)
        assert not findings and f"tls-cert-file of 127.0.0.1:{node.port} expires on" in advice
        load("ca", 5)
        assert f"tls-ca-cert-file of 127.0.0.1:{node.port} expires on" in doctor(node.port)[0]
        assert (days_left("tls-cert-file"), days_left("tls-ca-cert-file")) == (20, 5)
        date(folder, "client", -1, 3)
        for name, value in tls_variables(folder).items():
            monkeypatch.setenv(name, value)
        assert "RESP_KV_CERT expires on" in doctor(port)[0]


@pytest.mark.parametrize("mode", ["--no-standalone", pytest.param("--standalone", marks=pytest.mark.long)])
def test_the_quick_start_with_users_and_levels_in_any_order(tmp_path, mode):
    sentinels = "--sentinel", "--set", f"sentinel-port {free_port(3)}"
    with LocalCluster(tmp_path, *sentinels, mode, "--set", "cluster-partitions 8") as cluster:
        eventually(lambda: run("status", "--at", f"127.0.0.1:{cluster.port}")[0] == 0)
        for number, step in (1, 1), (2, -1), (3, 1):
            client = cluster.client(number)
            client.execute_command("ACL SETUSER reports on", *">a >b ~a:* ~b:* +get +set".split()[::step])
            client.execute_command("ACL SETUSER audit")
            for levels in ["reports READ ONE WRITE ALL", "audit READ ALL"][::step]:
                client.config_set("user-consistency", levels)
        findings, advice = doctor(cluster.port)
        assert not findings and "read" not in advice.lower()
        client.config_set("user-consistency", "audit READ QUORUM")
        assert "user-consistency differs" not in doctor(cluster.port)[0]


def test_the_sample_files(tmp_path, monkeypatch):
    """They run at loopback addresses and free ports, with passwords of their own."""
    ports = defaultdict(free_port)
    monkeypatch.setenv("REDISCLI_AUTH", "word")
    with ExitStack() as running:
        for number in 1, 2, 3:
            text = (ROOT / f"conf/sample-three-nodes/node-{number}.conf").read_text()
            text = re.sub(r"\b\d+379\b", lambda found: str(ports[found[0]]), text)
            folder, host = tmp_path / str(number), f"127.0.0.{number}"
            folder.mkdir()
            (folder / "conf").write_text(text.replace("10.0.0.", "127.0.0."))
            node = ConfiguredNode(folder, "--bind", host, "--logfile", "", "--requirepass", "word",
                                "--cluster-secret", SECRET, "--cluster-partitions", "8",
                                "--cluster-port", str(ports["16379"]), host=host)
            node.port = ports["6379"]
            running.enter_context(node)
        eventually(lambda: run("status", "--at", f"127.0.0.1:{node.port}")[0] == 0)
        assert doctor(node.port) == ("", "")


def test_several_processes(tmp_path):
    with new_pair(tmp_path, "--cluster-partitions", "8") as node:
        eventually(lambda: not doctor(node.port)[0])
        assert "each key has one copy" in doctor(node.port)[1]


def test_a_node_with_a_secret_that_is_no_member_is_advised_and_stays_healthy(make_node):
    node = make_node("--cluster-secret", SECRET)
    code, said = run("status", "--at", f"127.0.0.1:{node.port}")
    findings, advice = doctor(node.port)
    assert code == 0 and not findings
    for text in said, advice, node.log:
        assert "cluster-secret has no effect" in text and SECRET not in text
    node.client().config_set("tls-ciphers", "HIGH")
    report = json.loads(run("status", "--json", "--at", f"127.0.0.1:{node.port}")[1])
    assert report["healthy"] and "tls-ciphers has no effect" in str(report["recommendations"])


def test_a_replication_factor_that_the_cluster_does_not_have(tmp_path):
    with LocalCluster(tmp_path, "--nodes", "2", "--set", "replication-factor 2",
                      "--set", "cluster-partitions 8") as cluster:
        at = f"127.0.0.1:{cluster.port}"
        assert "has no effect" not in doctor(cluster.port)[1]
        assert run("cluster", "replication", "1", "--watch", "--at", at)[0] == 0
        eventually(lambda: run("status", "--at", at)[0] == 0)
        assert "replication-factor has no effect" in doctor(cluster.port)[1]
