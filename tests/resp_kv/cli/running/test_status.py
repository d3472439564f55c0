"""What `resp-kv status` makes of the answers of two nodes."""

import json

import pytest

from resp_kv.cli.running import restart, status
from resp_kv.cli.running.advice import Adviser

NODES = ("10.0.0.1:6379", "10.0.0.2:6379")
HINTS = {NODES[0]: 5, NODES[1]: 2}
INFO = ("cluster_enabled:1\r\nrefused:\r\nstep_error:\r\ndisk_total_bytes:100\r\ndisk_free_bytes:90\r\n"
        "uptime_in_seconds:1\r\ninstantaneous_ops_per_sec:0\r\nconnected_clients:1\r\nused_memory_rss:1\r\n"
        "table_bytes:0\r\nlog_bytes:0\r\nresp_kv_version:0.2.0\r\ncoordinated_reads:0\r\n"
        "import_databases:\r\n")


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
    assert list(status.complaints(sight)) == [
        "hints waiting for delivery: 7, see resp-kv hints --at 10.0.0.1:6379"]


REFILLING = {"repair_partitions_refilling": "1"}


def said_about(*fields):
    """Return the complaints about nodes with these further fields of INFO."""
    info = dict(line.split(":") for line in INFO.splitlines())
    told = {node: info | more for node, more in zip(NODES, fields)}
    return list(status.complaints(status.Sight({node: {} for node in told}, told)))


def transfer(reason, done, total, rate, seconds):
    return {"transfers": "1", "transfer0": (
        f"ip=10.0.0.2,port=6379,reason={reason},partitions_left=1,done_bytes={done},total_bytes={total},"
        f"bytes_per_second={rate},seconds_left={seconds},of_a_later_release=1")}


@pytest.mark.parametrize(("fields", "said"), [
    ([{}, transfer("refill", 1234 * 10**6, 4 * 10**9, 8 * 10**6, 346) | REFILLING],
     "is copying its data from the others: 1.2 GB of about 4.0 GB, 8.0 MB/s, 6 minutes left"),
    ([{}, transfer("move", 1_049_999, -1, 0, -1)],
     "is receiving partitions: 1.0 MB so far, 0 bytes/s, time left not known yet"),
    ([{}, transfer("move", 0, -1, 0, -1)], "is receiving partitions: no data yet"),
    ([transfer("catch-up", 100, 1000, 10, 90), transfer("catch-up", 200, 8000, 1, 7800)],
     "is catching up: 300 bytes of about 9.0 kB, 11 bytes/s, 2 hours left"),
])
def test_transfers_show_their_progress(fields, said):
    assert said_about(*fields) == [f"10.0.0.2:6379 {said}"]


TOO_FEW = "keys have 1 of 3 copies, because there are too few nodes"


@pytest.mark.parametrize(("facts", "said"), [
    ({"shortage": TOO_FEW}, f"{TOO_FEW}. Add machines, or settle for fewer: resp-kv cluster replication 1"),
    ({"shortage": TOO_FEW, "replication": {"a": 1, "b": 2}}, f"{TOO_FEW}. Add machines"),
    ({"shortage": "on one machine", "shared-machines": ["m"]}, "on one machine"),
    ({"shortage": ""}, "some keys have 1 of 3 copies"),
    ({"copies": 3, "members": [{"address": NODES[0], "state": "unreachable"}]}, "cannot reach it"),
])
def test_a_cluster_with_too_few_copies_is_not_healthy(monkeypatch, capsys, facts, said):
    class Short(Answering):
        def ask(self, *words):
            if words[0] == "KV.TOPOLOGY":
                return super().ask(*words) | {"copies": 1, "copies-wanted": 3, "replication": 3} | facts
            return [] if words[0] == "KV.HINTS" else super().ask(*words)

    monkeypatch.setattr(status, "Connection", Short)
    assert status.status(NODES[0], "", as_json=True, watch=False) == 2
    shown = json.loads(capsys.readouterr().out)
    assert not shown["healthy"] and said in shown["attention"][0]


def test_a_member_that_is_up_but_has_not_joined_yet_is_waited_for():
    info = dict(line.split(":") for line in INFO.splitlines())
    sight = status.Sight({node: {"state": "up"} for node in NODES}, {node: dict(info) for node in NODES})
    assert not list(status.complaints(sight)) and not restart.hindrance(sight)
    del sight.told[NODES[1]]["coordinated_reads"]
    [said] = status.complaints(sight)
    assert said.startswith("10.0.0.2:6379 is still joining")
    assert restart.hindrance(sight) == "10.0.0.2:6379 is still joining"


def test_a_narrow_terminal_shows_whole_addresses(monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", "60")
    status.show(status.Sight({"192.168.100.101:6379": {"dc": "frankfurt"}}, {}), [], clear=False)
    assert "192.168.100.101:6379" in capsys.readouterr().out


def test_recovery_is_not_advised_while_the_silent_voters_answer_this_machine():
    """It would make two clusters of one."""
    members = {address: {"address": address, "state": state, "votes": "yes"}
               for address, state in zip((*NODES, "10.0.0.3:6379"), ("up", "down", "down"))}
    info = dict(line.split(":") for line in INFO.splitlines())
    sight = status.Sight(members, dict.fromkeys(members, info),
                         adviser=Adviser(NODES[0], "", {"members": list(members.values())}))
    said = list(status.complaints(sight))
    assert len(said) == 2 and all("answers clients, but is down for the other nodes" in line for line in said)
