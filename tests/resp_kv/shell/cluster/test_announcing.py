"""The address that a node announces. Names and routes are made up, so nothing here uses the network."""

import json
import socket

import pytest

from cluster.placement.document import found
from resp_kv.config.config import read
from resp_kv.shell.cluster import announcing
from tests.cluster.topology import member_of


@pytest.fixture
def config(monkeypatch, tmp_path):
    names = {"localhost": "127.0.0.1", "kv-1": "10.0.0.1", "unknown": ""}
    monkeypatch.setattr(announcing, "resolved", lambda host: names.get(host, host))
    monkeypatch.setattr(announcing, "source_address", lambda host, _: "10.0.0.4" * (host != "unknown"))
    monkeypatch.setattr(announcing, "is_vacant", lambda ip, _: ip in ("10.0.0.4", "127.0.0.1"))
    return lambda line: read(
        ["--cluster-enabled=yes", f"--cluster-secret={'s' * 32}", f"--dir={tmp_path}", *line.split()])


@pytest.mark.parametrize(("line", "ip"), [
    ("", "127.0.0.1"), ("--cluster-seeds localhost:1 --bind 127.0.0.1 10.0.0.4", "127.0.0.1"),
    ("--bind 127.0.0.1 10.0.0.4", "10.0.0.4"), ("--cluster-seeds kv-1:1 --bind *", "10.0.0.4"),
    ("--cluster-seeds 10.0.0.1:1 --bind 127.0.0.1 192.168.0.4 10.0.0.4", "10.0.0.4"),
    ("--cluster-seeds unknown:1 --bind 127.0.0.1 10.0.0.4", "10.0.0.4"),
    ("--cluster-seeds kv-1:1 --bind * --cluster-announce-ip 10.1.1.1", "10.1.1.1")])
def test_the_seeds_can_reach_what_is_announced(config, line, ip):
    assert announcing.announced_ip(config(line)) == ip
    assert not [*announcing.mistakes(config(line)), *announcing.doubts(config(line))]


TLS = "--port 0 --tls-port 6380 --tls-cert-file x --tls-auth-clients no --cluster-announce-port 6379"


@pytest.mark.parametrize(("line", "advice"), [
    ("--cluster-seeds 10.0.0.1:16379", "set bind"), ("--cluster-seeds kv-1:16379", "set bind"),
    ("--cluster-seeds unknown:16379 --bind *", "set cluster-announce-ip"),
    ("--cluster-announce-ip 0.0.0.0", "no address"),
    (f"{TLS} --bind 10.0.0.4", "on 10.0.0.4 port 6379: remove the directive, or set it to 6380")])
def test_what_cannot_work_is_refused(config, line, advice):
    [mistake] = announcing.mistakes(config(line))
    assert advice in mistake


def test_ports_may_differ_behind_a_nat(config):
    assert not list(announcing.mistakes(config(f"{TLS} --bind * --cluster-announce-ip 10.1.1.1")))


@pytest.mark.parametrize("line", ["--bind *", "--cluster-announce-ip 10.0.0.4", "--cluster-announce-port 1",
                                  "--cluster-announce-bus-port 1",
                                  "--cluster-client-port 2 --cluster-announce-port 6379",
                                  "--cluster-client-port 2 "
                                  "--cluster-announce-client-port 1"])
def test_what_needs_a_proxy_gets_a_warning(config, line):
    assert len(list(announcing.doubts(config(line)))) == 1 and not list(announcing.mistakes(config(line)))


def test_a_member_does_not_start_in_another_data_centre(config, tmp_path):
    (tmp_path / "cluster.json").write_bytes(found(list(map(member_of, range(3))), 4, 3).json)
    (tmp_path / "node.json").write_text(json.dumps({"node_id": member_of(1).node_id}))
    [mistake] = announcing.mistakes(config("--node-dc b"))
    assert "--node-dc dc1" in mistake and "resp-kv cluster leave 10.0.0.1:7000" in mistake
    assert not list(announcing.mistakes(config("--node-dc dc1")))


def test_the_probes_on_this_machine():
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        assert not announcing.is_vacant("127.0.0.1", port)
        assert announcing.source_address("127.0.0.1", port) == announcing.resolved("127.0.0.1") == "127.0.0.1"
    assert announcing.is_vacant("127.0.0.1", port)
