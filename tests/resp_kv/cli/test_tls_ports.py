"""How a tool chooses the TLS port of a member."""

from resp_kv.cli.connecting.tls_ports import TlsPorts


def members(ports):
    return [{"address": address, "tls-port": port} for address, port in ports.items()]


def test_a_member_that_has_not_told_its_port_is_like_another_on_the_same_port():
    ports = TlsPorts()
    ports.learn(members({"a:7000": 8000, "a:7001": 9, "b:7000": 0, "b:7002": 0, "c:7000": 10}))
    assert [ports.of_member(address) for address in ports.ports] == [8000, 9, 8000, 7002, 10]


def test_a_port_is_kept_when_a_restarted_node_no_longer_knows_it():
    ports = TlsPorts()
    ports.learn(members({"a:7000": 8000}))
    ports.learn(members({"a:7000": 0}))
    assert ports.of_member(("a", 7000)) == 8000
