"""Every family of a node that has served, read back as Prometheus reads it."""

import math

import pytest
from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.parser import text_string_to_metric_families

from resp_kv.metrics.families import collect
from resp_kv.node.meter import Meter
from tests.resp_kv.replicated import Replicated


def read(node):
    registry = CollectorRegistry()
    registry.register(type("Collected", (), {"collect": lambda self: collect(node)})())
    return {" ".join((sample.name, *sample.labels.values())): sample.value
            for family in text_string_to_metric_families(generate_latest(registry).decode())
            for sample in family.samples}


def test_commands_clients_and_errors(rig):
    rig.run("CONFIG", "RESETSTAT")
    rig.run("SET", "a", "1")
    rig.run("GET", "a")
    rig.run("GET", "b")
    rig.run("LPUSH", "a", "1")
    seen = read(rig.node)
    assert seen["resp_kv_clients"] == 1
    assert seen["resp_kv_command_seconds_count get"] == seen["resp_kv_command_seconds_bucket get +Inf"] == 2
    assert 0 < seen["resp_kv_command_seconds_sum lpush"] < 10
    assert seen["resp_kv_key_hits_total"] == seen["resp_kv_key_misses_total"] == 1
    assert seen["resp_kv_commands_failed_total lpush"] == seen["resp_kv_errors_total WRONGTYPE"] == 1
    assert not any(math.isnan(value) for value in seen.values())


def test_buckets_only_grow(rig):
    rig.run("CONFIG", "RESETSTAT")
    rig.run("SET", "a", "1")
    counts = [value for name, value in read(rig.node).items()
              if name.startswith("resp_kv_command_seconds_bucket set ")]
    assert len(counts) == 20 and counts == sorted(counts) and counts[-1] == 1


def test_errors_have_a_series_before_the_first_one(rig):
    assert read(rig.node)["resp_kv_errors_total NOQUORUM"] == 0


@pytest.fixture
def client(tmp_path):
    """Of a node with metrics that does not coordinate its keys."""
    nodes = Replicated(tmp_path)
    nodes.nodes[1].rig.node.meter = Meter()
    yield nodes.new_client(1)
    nodes.close()


def counted(client, name="resp_kv_request_seconds_count "):
    return {labels.removeprefix(name): value for labels, value in read(client.node.rig.node).items()
            if labels.startswith(name) and value}


def test_each_request_counts_once_at_its_own_level(client):
    client.pipeline("SET a 1", "INCR a", "INCR a", "PING", "KV.GET a LEVEL ALL", "GET a", "KV.SET b 1 W 2",
                    "KV.CONSISTENCY READ ONE WRITE ALL", "GET a", "SET a 2", "MULTI", "INCR a", "EXEC")
    assert counted(client) == {
        "set QUORUM": 1, "incr QUORUM": 2, "ping none": 1, "kv.get ALL": 1, "get QUORUM": 1, "kv.set TWO": 1,
        "kv.consistency none": 1, "get ONE": 1, "set ALL": 1, "multi none": 1, "exec ALL": 1}
    client.run("CONFIG", "RESETSTAT")
    assert counted(client) == {"config|resetstat none": 1}


def test_a_request_counts_when_its_replicas_have_answered(client):
    client.send("SET", "a", "1", go=False)
    assert counted(client) == {}
    client.output()
    assert counted(client) == {"set QUORUM": 1}


def test_errors_count_wherever_they_arise(client):
    client.nodes.lose(2)
    client.pipeline("SET a 1", "LPUSH a 1", "SELECT 99", "PING", "KV.CONSISTENCY WRITE ALL", "SET a 2")
    assert counted(client, "resp_kv_request_errors_total ") == {
        "WRONGTYPE lpush QUORUM": 1, "ERR select none": 1, "NOQUORUM set ALL": 1}


def test_scripts_cannot_invent_series_without_end(client):
    for number in range(20):
        client.run("EVAL", "return {err = ARGV[1]}", "1", "a", f"CODE{number} text")
    assert counted(client, "resp_kv_request_errors_total ")["other eval QUORUM"] == 4
