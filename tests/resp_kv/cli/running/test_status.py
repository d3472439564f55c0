"""What `resp-kv status` makes of the answers of two nodes."""

from resp_kv.cli.running import status

NODES = ("10.0.0.1:6379", "10.0.0.2:6379")
HINTS = {NODES[0]: 5, NODES[1]: 2}
INFO = ("cluster_enabled:1\r\nrefused:\r\nstep_error:\r\ndisk_total_bytes:100\r\ndisk_free_bytes:90\r\n")


class Answering:
    def __init__(self, address, *_):
        self.address = address

    def __enter__(self):
        return self

    def __exit__(self, *_):
        pass

    def ask(self, *words):
        return {
            "INFO": INFO, "CLUSTER": "cluster_state:ok", "KV.HINTS": [{"count": HINTS[self.address]}],
            "KV.TOPOLOGY": {"members": [{"address": node} for node in NODES], "moving": 0, "waiting": 0},
        }[words[0]]


def test_each_node_is_asked_once_what_it_keeps(monkeypatch):
    monkeypatch.setattr(status, "Connection", Answering)
    sight = status.look(NODES[0], "")
    assert list(status.complaints(sight)) == ["hints waiting for delivery: 7 (see resp-kv hints)"]


def test_a_narrow_terminal_shows_whole_addresses(monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", "60")
    status.show(status.Sight({"192.168.100.101:6379": {"dc": "frankfurt"}}, {}), [], clear=False)
    assert "192.168.100.101:6379" in capsys.readouterr().out


def test_copies_that_a_shared_machine_prevents_are_named(capsys):
    def note(replication, *targets):
        return status.missing_copies({"replication": replication, "partitions": 256,
                                      "members": [{"dc": "a", "target": target} for target in targets]})

    assert note(3, 256, 256, 256) == note(3, 256, 256) == note(1, 128, 128) == ""
    assert note({"a": 2, "b": 2}, 171, 171, 170) == ""
    assert note({"a": 3}, 86, 85, 85) == note(3, 86, 85, 85)
    status.show(status.Sight({NODES[0]: {}}, {}, note=note(3, 86, 85, 85)), [], clear=False)
    assert "keys have 1 of 3 copies" in capsys.readouterr().out
