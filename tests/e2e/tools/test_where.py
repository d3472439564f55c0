"""`resp-kv where` says where it has looked, and calls a key deleted only if there was one."""

import json

import pytest

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.server import Node, eventually


@pytest.fixture(scope="module", params=[1, 3], ids=["one node", "three nodes"])
def node(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("nodes")
    with Node(folder) if request.param == 1 else Cluster(folder, *FEW_PARTITIONS, *PATIENT) as started:
        yield started if request.param == 1 else started[0]


def where(node, *words):
    done = forking.run("where", *words, "--at", f"127.0.0.1:{node.port}")
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("db", [0, 1])
def test_only_a_key_that_was_there_is_deleted(node, db):
    def says(key, wanted):
        said = where(node, key, "--db", db)
        return f'"{key}" in database {db}' in said and wanted in said and (
            wanted == "deleted" or "deleted" not in said)

    client = node.client(db=db)
    client.flushall()
    client.pipeline().delete("in a transaction").set("gone", 1).hset("hash", "f", 1).execute()
    client.delete("gone", "missing")
    client.set("brief", 1, px=1)
    for key in "never", "missing", "in a transaction":
        eventually(lambda key=key: says(key, f"Database {db} has no such key"))
    eventually(lambda: says("gone", "deleted") and says("hash", "written"))
    eventually(lambda: says("brief", "now expired") or says("brief", "no such key"))


def test_a_key_is_found_as_it_is_printed_and_as_it_is(node):
    node.client(db=2).mset({b"bin\xff\0": 1, rb"bin\xff\x00": 1, rb"App\notes": 1})
    for typed, shown in {r"bin\xff\x00": r"bin\xff\x00", r"bin\\xff\\x00": r"bin\\xff\\x00",
                         r"App\notes": r"App\\notes"}.items():
        found = json.loads(where(node, typed, "--db", 2, "--json"))
        assert (found["key"], found["database"]) == (shown, 2)
        assert any(replica["siblings"] for replica in found["replicas"])
