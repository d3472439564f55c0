"""After a salvage, a large collection shows the items that are left, whatever its directory has listed."""

import shutil

import pytest

from cluster.items.places import ranges_of
from engine import Engine
from engine.rescue.salvage import Receiver
from resp_kv.cli.failure import Failure
from resp_kv.cli.inspection import salvage
from resp_kv.shell.identity import Identity
from resp_kv.shell.storage.roots import delete_roots
from tests.resp_kv.large import indexes
from tests.resp_kv.paged import PagedNode
from tests.resp_kv.replicated import nodes
from tests.resp_kv.rig import NODE_ID

__all__ = ["nodes"]
MEMBERS = [b"member-%04d" % number for number in range(1000)]


@pytest.mark.parametrize("name", ["k", "renamed"])
def test_a_lost_member_is_not_listed(tmp_path, monkeypatch, name):
    def put_or_lose(receiver, key, *fields):
        if key.endswith(MEMBERS[0]):
            receiver.result.lose("a table", 0, 1, "a wrong checksum")
        else:
            put(receiver, key, *fields)

    node, put = PagedNode(tmp_path / "old"), Receiver.put
    node.run("SADD", "k", *MEMBERS)
    node.run("RENAME", "k", name)
    node.run("SREM", name, *MEMBERS[20:])
    node.rig.close()
    Identity(tmp_path / "old").adopt(NODE_ID, 1)
    monkeypatch.setattr(Receiver, "put", put_or_lose)
    with pytest.raises(Failure, match="were lost"):
        salvage(tmp_path / "old", tmp_path / "new")
    node = PagedNode(tmp_path / "new")
    assert node.run("SISMEMBER", name, MEMBERS[0]) == 0
    assert sorted(node.run("SMEMBERS", name)) == MEMBERS[1:20]
    node.rig.close()


def test_a_member_loses_only_the_roots_of_its_indexes(nodes, tmp_path):
    for key in "a", "ab", "b":
        nodes.clients[0].run("SADD", key, *MEMBERS[:300])
    nodes[0].store.commit()
    roots = {ranges_of(index.items)[1][0] for index in indexes(nodes, 0).held.values()}
    before = {record.key for record in nodes[0].engine.scan()}
    assert len(roots & before) == 3
    copy = shutil.copytree(nodes[0].engine.path, tmp_path / "copy")
    delete_roots(copy)
    with Engine.open(str(copy)) as engine:
        assert {record.key for record in engine.scan()} == before - roots
