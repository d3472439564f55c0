"""`resp-kv cluster`: what it asks a node, and what it makes of the answers."""

import json
import socket
import socketserver
import threading
from itertools import count
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from cluster.placement.document import found, from_json
from cluster.placement.steps import check_follows
from engine import Engine
from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure
from resp_kv.cli.running import topology
from resp_kv.cli.running.topology import app
from tests.cluster.topology import member_of

MEMBERS = [{"id": "ab" * 20, "address": "10.0.0.1:7000", "dc": "dc1", "standing": "leaving", "state": "up",
            "weight": 1.0, "votes": "no", "partitions": 3, "target": 0, "receives": 0}]


def encoded(value):
    """A reply in RESP3."""
    if isinstance(value, dict):
        pairs = [encoded(key) + encoded(one) for key, one in value.items()]
        return b"%%%d\r\n" % len(value) + b"".join(pairs)
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(encoded, value))
    if isinstance(value, float):
        return b",%r\r\n" % value
    if isinstance(value, int):
        return b":%d\r\n" % value
    if value is None:
        return b"_\r\n"
    return b"$%d\r\n%s\r\n" % (len(value), value.encode())


class Client(socketserver.StreamRequestHandler):
    def handle(self):
        while line := self.rfile.readline():
            words = []
            for _ in range(int(line[1:])):
                length = int(self.rfile.readline()[1:])
                words.append(self.rfile.read(length + 2)[:-2].decode())
            self.server.asked.append(" ".join(words))
            self.wfile.write(self.server.answers.get(words[0], b"+OK\r\n"))


@pytest.fixture
def node():
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Client) as server:
        server.daemon_threads, server.asked, server.answers = True, [], {"HELLO": encoded({})}
        server.address = f"127.0.0.1:{server.server_address[1]}"
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def run(node, *words):
    result = CliRunner().invoke(app, [*words, "--at", node.address])
    assert result.exit_code == 0, result
    return result.output


def shown(**fields):
    return encoded({"epoch": 7, "replication": 3, "moving": 2, "waiting": 3, "members": MEMBERS,
                    "in-the-way": ["10.0.0.2 is down"], "moves": [], "copies": 3, "copies-wanted": 3,
                    "copies-available": 3, **fields})


def test_status(node):
    node.answers["KV.TOPOLOGY"] = shown()
    text = run(node, "status")
    assert "10.0.0.1:7000" in text and "leaving" in text
    assert text.endswith("epoch 7: 2 partitions are moving, 3 queued\n10.0.0.2 is down\n")
    assert json.loads(run(node, "status", "--json"))["members"] == MEMBERS
    node.answers["KV.TOPOLOGY"] = shown(moving=0, waiting=0)
    assert "all partitions are in place" in run(node, "status", "--watch")


def test_status_asks_the_receivers_how_far_they_are(node, monkeypatch):
    receiver = MEMBERS[0] | {"address": node.address, "partitions": 0, "target": 3}
    node.answers["KV.TOPOLOGY"] = shown(members=[receiver], **{"copies-available": 2})
    node.answers["INFO"] = encoded(
        "transfers:1\r\ntransfer0:ip=::1,port=7004,reason=move,partitions_left=2,done_bytes=120000000,"
        "total_bytes=300000000,bytes_per_second=8000000,seconds_left=23\r\n")
    text = run(node, "status")
    assert "::1:7004 is receiving partitions: 120.0 MB of about 300.0 MB, 8.0 MB/s, 23 seconds left\n" in text
    assert "some keys have only 2 available" in text
    assert json.loads(run(node, "status", "--json"))["transfers"][0]["seconds_left"] == 23
    later = [shown(moving=0, waiting=0), node.answers["KV.TOPOLOGY"]]
    monkeypatch.setattr(topology, "time", SimpleNamespace(
        sleep=lambda _: node.answers.update({"KV.TOPOLOGY": later.pop()}), monotonic=count().__next__))
    watched = run(node, "status", "--watch")
    assert watched.index("8.0 MB/s, 23 seconds left\n") < watched.index("5 of 5 partitions")


def test_a_change_can_be_watched(node):
    staying = MEMBERS[0] | {"address": node.address, "target": 3}
    node.answers["KV.TOPOLOGY"] = shown(members=[staying], moving=0, waiting=0, copies=3, bytes=1000)
    assert "all partitions are in place" in run(node, "leave", "abab", "--watch")


def test_a_change_and_its_plan(node):
    node.answers["KV.TOPOLOGY"] = encoded({"copies": 3, "bytes": 4_200_000, "members": MEMBERS})
    assert "3 copies of partitions, about 4.2 MB, would move" in run(node, "leave", "10.0.0.1:7000", "--plan")
    assert node.asked == ["HELLO 3 SETNAME resp-kv-tool", "KV.TOPOLOGY PLAN LEAVE 10.0.0.1:7000"]
    assert "move now" in run(node, "remove", "abab", "--force")
    assert node.asked[-2:] == ["KV.TOPOLOGY PLAN REMOVE abab FORCE", "KV.REMOVE abab FORCE"]


@pytest.mark.parametrize(("answer", "told"), [
    (b"-ERR not this one\r\n", "not this one"), (b"", "does not answer"), (b"$5\r\nab", "does not answer"),
    (b"?\r\n", "does not answer"),
])
def test_what_is_wrong_is_told_in_a_sentence(node, answer, told):
    node.answers["PING"] = answer
    with Connection(node.address) as connection, pytest.raises(Failure, match=told):
        if answer[:1] != b"-":
            connection.sock.settimeout(0.2)
        connection.ask("PING")
    node.shutdown()
    node.server_close()
    with pytest.raises(Failure, match="cannot connect to"):
        Connection(node.address)

# -- most of those who decide are gone ------------------------------------------------------------

def recovered(folder, *words):
    return CliRunner().invoke(app, ["recover", str(folder), *words])


@pytest.fixture
def silent():
    """Three members at ports of this machine where nothing listens: a recovery asks the dead."""
    with socket.socket() as first, socket.socket() as second, socket.socket() as third:
        for sock in first, second, third:
            sock.bind(("127.0.0.1", 0))
        yield [member_of(number, ip="127.0.0.1", port=sock.getsockname()[1], bus_port=17000 + number)
               for number, sock in enumerate([first, second, third])]


def as_dead(members):
    return [word for member in members for word in ("--dead", f"127.0.0.1:{member.port}")]


def test_the_living_decide_after_a_recovery(tmp_path, silent):
    document = found(silent, 16, 3)
    (tmp_path / "cluster.json").write_bytes(document.json)
    Engine.open(str(tmp_path)).close()
    result = recovered(tmp_path, *as_dead(silent[:2]))
    assert f"127.0.0.1:{silent[2].port} decide now. Start this node" in result.output, result
    newer = from_json((tmp_path / "cluster.json").read_bytes())
    check_follows(newer, document)
    assert newer.voters == ((2, ""),) and newer.epoch > document.epoch + 100
    assert [standing.state for standing in newer.standings] == ["dead", "dead", "in"]


@pytest.mark.parametrize("words", [(), ("--json",), ("--help",)])
def test_a_recovery_says_what_it_may_cost(tmp_path, silent, words):
    (tmp_path / "cluster.json").write_bytes(found(silent, 16, 3).json)
    result = recovered(tmp_path, *as_dead(silent[:2]), *words)
    said = " ".join(result.output.split())
    assert "Acknowledged writes may be lost, and half a transaction may remain" in said, result


def test_what_cannot_be_recovered(tmp_path):
    assert "cluster.json" in str(recovered(tmp_path, "--dead", "x:1").exception)
    document = found([member_of(0)], 16, 1)
    (tmp_path / "cluster.json").write_bytes(document.json)
    assert "the members are 10.0.0.0:7000" in str(recovered(tmp_path, "--dead", "x:1").exception)
    assert "last member" in str(recovered(tmp_path, "--dead", "10.0.0.0:7000").exception)
    with Engine.open(str(tmp_path)):
        assert "in use" in str(recovered(tmp_path, "--dead", "10.0.0.0:7000").exception)
