"""No test here opens a connection. 192.0.2.0/24 is reserved for documentation."""

import socket

from resp_kv.shell.cluster.names import Names

SEED = ("seed.example", 16379)


def test_the_addresses_of_a_name_are_tried_in_turn_whatever_their_order():
    names, hosts = Names(), ["::1", "127.0.0.2", "127.0.0.1"]
    tried = [names.choose(SEED, hosts[turn:] + hosts[:turn], []) for turn in range(4)]
    assert tried == ["127.0.0.1", "127.0.0.2", "::1", "127.0.0.1"]
    assert not names.shared


def test_a_name_of_this_machine_and_of_another_is_shared_while_it_has_both(monkeypatch):
    monkeypatch.setattr("resp_kv.shell.cluster.names.is_vacant", lambda host, port: False)
    names = Names()
    names.choose(SEED, ["127.0.0.1", "192.0.2.1"], [])
    assert names.shared == {SEED}
    names.choose(SEED, ["192.0.2.1", "192.0.2.2"], [])
    assert not names.shared


def test_only_the_machines_own_name_also_stands_for_where_the_bus_listens():
    names, own, listening = Names(), (socket.gethostname(), 16379), ["0.0.0.0", "192.0.2.1"]
    assert {names.choose(own, ["127.0.1.1"], listening) for _ in range(3)} == {"127.0.1.1", "192.0.2.1"}
    assert {names.choose(SEED, ["127.0.1.1"], listening) for _ in range(3)} == {"127.0.1.1"}
