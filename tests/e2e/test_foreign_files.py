"""A node's data folder may be a folder that holds other things, as with Redis's `dir ./`."""


import pytest
import redis

from resp_kv.cli import departure
from tests.e2e import forking
from tests.e2e.two_servers import free_port

FOREIGN = ("backup/contract.pdf", "backup/CURRENT", "backup.new/notes", "checkpoint/model.pt",
           "MANIFEST-notes.txt", "20261226.log")


def test_a_node_deletes_only_its_own_files(make_node):
    node = make_node(start=False)
    for name in FOREIGN:
        (node.data / name).parent.mkdir(parents=True, exist_ok=True)
        (node.data / name).write_text("mine")
    node.start()
    client = node.client()
    client.set("a", "1")
    moment_ms = client.execute_command("KV.BACKUP", "START", 0)[b"moment-ms"]
    assert not list(node.data.glob("*/**/20261226.log"))
    client.execute_command("KV.BACKUP", "END", moment_ms)
    with pytest.raises(redis.ResponseError, match="model.pt"):
        client.save()
    assert node.stop() == 0
    departure.empty(node.data)
    left = {str(path.relative_to(node.data)) for path in node.data.rglob("*") if path.is_file()}
    assert left == set(FOREIGN)


def test_a_file_is_not_replaced_by_the_unix_socket(tmp_path):
    file = tmp_path / "notes"
    file.write_text("mine")
    done = forking.run("serve", "--port", free_port(), "--dir", tmp_path / "data", "--unixsocket", file)
    assert done.returncode == 1 and "is not a socket" in done.stdout + done.stderr
    assert file.read_text() == "mine"
