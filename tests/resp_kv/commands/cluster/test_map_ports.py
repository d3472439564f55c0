"""The map of slots leads to ports for cluster clients, or is refused."""

from contextlib import closing

import pytest

from resp_kv.config.addresses import TOOL_NAME, announced_cluster_client_port, cluster_client_port
from resp_kv.config.config import Config
from tests.resp_kv.mapped import Mapped

CERTIFICATE = "tls-cert-file x; tls-auth-clients no"


def ports_in(slots):
    return [row[2][1] for row in slots]


@pytest.mark.parametrize(("text", "opened", "at_5", "at_6"), [
    ("port 6379", 7379, 0, 7379), ("cluster-client-port 0", 7379, 0, 7379),
    ("cluster-client-port 9000", 9000, 9000, 9000), ("cluster-standalone yes", 0, 0, 0),
    ("port 64535; cluster-port 1", 65535, 0, 65535), ("port 64536; cluster-port 1", 0, 0, 0),
    ("cluster-port 7379", 0, 0, 0), ("metrics-port 7379", 0, 0, 0), ("sentinel-read-port 7379", 0, 0, 0),
    ("cluster-announce-port 30000", 7379, 0, 0),
    ("cluster-announce-port 30000; cluster-announce-client-port 30001", 7379, 30001, 30001),
    ("cluster-announce-port 30000; cluster-client-port 9000", 9000, 9000, 9000),
    (f"{CERTIFICATE}; tls-port 6380; port 0", 7380, 0, 7380), (f"{CERTIFICATE}; tls-port 6380", 0, 0, 0),
    (f"{CERTIFICATE}; tls-port 6380; cluster-client-port 9000", 9000, 9000, 9000)])
def test_which_port_a_node_opens_and_announces(text, opened, at_5, at_6):
    get = Config({"cluster-enabled": "yes"} | dict(line.split() for line in text.split(";"))).get
    assert cluster_client_port(get) == opened
    assert [announced_cluster_client_port(get, version) for version in (5, 6)] == [at_5, at_6]


@pytest.fixture
def lacking(tmp_path):
    """Node 1 announces no port for cluster clients."""
    with closing(Mapped(tmp_path, with_port=(0, 2, 3))) as made:
        yield made


def test_it_is_refused_while_a_node_that_runs_has_no_port(lacking):
    for client in lacking.clients[0], lacking.cluster_client(2):
        for subcommand in "SLOTS", "SHARDS", "NODES":
            assert "10.0.0.1:7001 names no port for cluster clients" in str(client.run("CLUSTER", subcommand))
    assert not lacking[0].router.scans.readers.origins
    lacking.take_for_down(1)
    assert ports_in(lacking.clients[0].run("CLUSTER", "SLOTS")) == [12000, 12002, 12003]


@pytest.mark.parametrize("line", [f"CLIENT SETNAME {TOOL_NAME}", "CONFIG SET cluster-redirect yes"])
def test_an_ordinary_port_is_named_to_whoever_gets_a_share_there(lacking, line):
    assert ports_in(lacking.clients[0].pipeline(line, "CLUSTER SLOTS")[1]) == [12000, 7001, 12002, 12003]


def test_a_tool_stays_on_ordinary_ports_unless_another_was_named(lacking):
    _, slots = lacking.clients[1].pipeline(f"CLIENT SETNAME {TOOL_NAME}", "CLUSTER SLOTS")
    assert ports_in(slots) == [7000, 7001, 7002, 7003]
