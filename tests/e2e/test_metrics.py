"""metrics-port: what Prometheus reads, whether the node is well, and what strangers send there."""

import contextlib
import http.client
import re
import shutil
import socket
import subprocess
from pathlib import Path

import pytest
from prometheus_client.parser import text_string_to_metric_families

from resp_kv.metrics.catalogue import METRICS
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually, read_to_end
from tests.e2e.two_servers import free_port

DEPLOY = Path(__file__).parents[2] / "deploy" / "prometheus"


def get(port, path, method="GET", **headers):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request(method, path, headers=headers)
        reply = connection.getresponse()
        return reply.status, reply.read().decode()
    finally:
        connection.close()


def metrics(port):
    status, text = get(port, "/metrics")
    assert status == 200
    return {" ".join((sample.name, *sample.labels.values())): sample.value
            for family in text_string_to_metric_families(text) for sample in family.samples}


def test_one_node(make_node):
    port = free_port()
    node = make_node("--metrics-port", str(port))
    node.client().set("a", 1)
    seen = metrics(port)
    assert seen["resp_kv_command_seconds_count set"] == 1 and seen["process_resident_memory_bytes"] > 0
    assert seen["resp_kv_request_seconds_count set none"] == 1
    assert get(port, "/metrics", accept="application/openmetrics-text; version=1.0.0")[1].endswith("# EOF\n")
    assert "# EOF" not in get(port, "/metrics")[1]
    assert get(port, "/healthz") == get(port, "/readyz") == (200, "ok\n")
    assert get(port, "/healthz", "HEAD") == (200, "")
    assert get(port, "/")[0] == 404 and get(port, "/metrics", "POST")[0] == 405


@pytest.mark.parametrize("words", [
    b"\0" * 20_000, b"GET /metrics HTTP/1.1\r\n" + b"x: y\r\n" * 5000, b"\r\n\r\n", b"GET\r\n\r\n",
    b"*1\r\n$4\r\nPING\r\n\r\n"])
def test_strangers(make_node, words):
    port = free_port()
    node = make_node("--metrics-port", str(port))
    for _ in range(3):
        with socket.create_connection(("127.0.0.1", port), 30) as sock:
            with contextlib.suppress(OSError):             # the node may have reset the connection already
                sock.sendall(words)
                sock.shutdown(socket.SHUT_WR)
            reply = read_to_end(sock)
            assert reply == b"" or reply.startswith(b"HTTP/1.1 4")
    silent = [socket.create_connection(("127.0.0.1", port), 30) for _ in range(40)]
    assert node.client().ping()
    for sock in silent:
        sock.close()
    eventually(lambda: is_served(port))
    assert "Traceback" not in node.log


def names_in(text):
    return set(re.findall(r"\bresp_kv_\w+", text))


def is_served(port):
    try:
        return get(port, "/healthz")[0] == 200
    except (OSError, http.client.HTTPException):
        return False


def test_a_cluster_sees_who_is_gone(tmp_path):
    """A node that waits for others is not ready; one that has lost some is."""
    ports = [free_port() for _ in range(3)]
    with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as cluster:
        for number, port in enumerate(ports):
            cluster[number].options += ("--metrics-port", str(port))
        cluster[0].start()
        status, text = get(ports[0], "/readyz")
        assert status == 503 and "other nodes" in text
        cluster.mend()
        asked_for = "\n".join((DEPLOY / name).read_text() for name in ("alerts.yml", "dashboard.json"))
        assert names_in(asked_for) <= names_in(get(ports[0], "/metrics")[1])
        documented = {metric.exported_name for metric in METRICS.values()}
        eventually(lambda: documented <= names_in(get(ports[0], "/metrics")[1]))
        lost = f"127.0.0.1:{cluster[2].port}"
        assert get(ports[0], "/readyz")[0] == 200
        assert metrics(ports[0])[f"resp_kv_member_state {lost} dc1 up"] == 1
        eventually(lambda: f"resp_kv_peer_round_trip_seconds {lost}" in metrics(ports[0]))
        sent = metrics(ports[0])[f"resp_kv_peer_sent_bytes_total {lost}"]
        cluster.kill(2)
        eventually(lambda: metrics(ports[0])[f"resp_kv_member_reachable {lost} dc1"] == 0)
        assert get(ports[0], "/readyz")[0] == 200 and metrics(ports[0])["resp_kv_slots_unserved"] == 0
        assert metrics(ports[0])[f"resp_kv_peer_sent_bytes_total {lost}"] >= sent > 0
        cluster[0].client().set("a", 1)
        if promtool := shutil.which("promtool"):
            subprocess.run([promtool, "check", "metrics"], input=get(ports[0], "/metrics")[1], text=True,
                           check=True, timeout=60)
