"""How a tool finds the TLS port of a member that has not told it."""

import pytest

from resp_kv.cli.connecting import tls_ports
from resp_kv.cli.connecting.causes import Rejected

ASKED = "tcp_port:7000\r\nlistener2:name=tls,bind=*,port=8000\r\nnode_id:a\r\n"


def found(monkeypatch, port, plain_reply, ids):
    """Member b announces `port`. `ids` says which node answers at each TLS port of its host."""
    monkeypatch.setattr(tls_ports, "plain_reply", lambda *_: plain_reply or pytest.fail("it was asked"))
    ports = tls_ports.TlsPorts()
    ports.learn([{"id": "a", "address": "a:7000"}, {"id": "b", "address": f"b:{port}"}], 8000, lambda: ASKED)
    return ports.find(("b", port), lambda port: f"node_id:{ids[port]}", 1)


def test_equal_nodes_need_no_plain_port(monkeypatch):
    assert found(monkeypatch, 7000, None, {8000: "b"}) == 8000


def test_an_open_plain_port_tells(monkeypatch):
    assert found(monkeypatch, 7001, "listener2:name=tls,bind=*,port=9\r\n", {}) == 9
    with pytest.raises(Rejected, match="b:7001 has no tls-port"):
        found(monkeypatch, 7001, "# Server\r\nlistener0:name=tcp,bind=*,port=7001\r\n", {})


def test_another_node_is_not_taken_for_the_member(monkeypatch):
    assert found(monkeypatch, 7001, "-NOAUTH", {8001: "b"}) == 8001
    with pytest.raises(Rejected, match="cannot find the tls-port of b:7001"):
        found(monkeypatch, 7001, "-NOAUTH", {8001: "c"})
