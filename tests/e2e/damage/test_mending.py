"""A bit flips in a table of a running member. No client sees that, and the node mends itself."""

from functools import partial

import pytest

from tests.e2e.conftest import in_databases
from tests.e2e.damage.rig import Contents, await_mending, run, scrub_now, settle

pytestmark = pytest.mark.slow
long = partial(pytest.param, marks=pytest.mark.long)

READ_ALL = "local all = {} for at, key in ipairs(KEYS) do all[at] = redis.call('GET', key) end return all"


@pytest.mark.parametrize("placement, part", [
    ("spread", "data"), long("whole", "data"), long("spread", "index"), ("whole", "filter")],
    indirect=["placement"])
def test_strings_are_read_through_the_damaged_leader(cluster, victim, part):
    contents = Contents().write(cluster.nodes)
    block = contents.block(victim)
    block.spoil(part)
    for node in victim, *cluster.nodes:
        contents.check(node)
    contents.check(victim, "ONE")
    await_mending(victim, block)
    contents.check(victim, "ONE")


@in_databases("whole")
@pytest.mark.parametrize("way", [long("script"), "transaction", long("mget")])
def test_commands_of_many_keys(cluster, victim, way):
    contents = Contents().write(cluster.nodes)
    block = contents.block(victim)
    block.spoil()
    client = victim.client()
    if way == "script":
        found = client.eval(READ_ALL, len(contents.names), *contents.names)
    elif way == "mget":
        found = client.mget(contents.names)
    else:
        pipe = client.pipeline().incr("runs")
        for name in contents.names:
            pipe.get(name)
        runs, *found = pipe.execute()
        assert runs == 1
    assert found == list(contents.values.values())
    await_mending(victim, block)


@pytest.mark.parametrize("placement, way", [
    ("spread", "scan"), long("spread", "keys"), long("spread", "dbsize"),
    long("whole", "scan"), long("whole", "keys"), long("whole", "dbsize")], indirect=["placement"])
def test_commands_of_the_whole_database(cluster, victim, way):
    contents = Contents().write(cluster.nodes)
    block = contents.block(victim)
    block.spoil()
    for node in victim, *cluster.nodes:
        client = node.client()
        if way == "dbsize":
            assert client.dbsize() == len(contents.living)
        else:
            assert set(client.keys() if way == "keys" else client.scan_iter(count=100)) == contents.living
    scrub_now(victim)
    await_mending(victim, block)
    assert victim.client().dbsize() == len(contents.living)


@in_databases("spread", long("whole"))
@pytest.mark.parametrize("kind, where", [
    ("hash", 0.5), long("hash", 0), long("hash", 1), long("zset", 0), long("zset", 1), long("list", 0.5)])
def test_large_collections(cluster, victim, kind, where):
    """The restart makes the node forget the items that it has in memory."""
    contents = Contents().write(cluster.nodes, collections=True)
    victim.restart()
    cluster.wait_for("ok")
    settle(cluster.nodes)
    blocks = contents.item_blocks(victim, getattr(contents, kind))
    block = blocks[int(where * (len(blocks) - 1))]
    block.spoil()
    for node in victim, *cluster.nodes:
        contents.check_collections(node.client())
    scrub_now(victim)
    await_mending(victim, block)
    client = victim.client(single_connection_client=True)
    client.execute_command("KV.CONSISTENCY", "READ", "ONE")
    contents.check_collections(client)


@pytest.mark.parametrize("placement, rank, level", [
    ("whole", 0, "QUORUM"), ("whole", -1, "ONE"), long("spread", 0, "QUORUM"), long("spread", -1, "ONE")],
    indirect=["placement"])
def test_a_large_collection_whose_index_is_open(cluster, rank, level):
    """Such reads run at once, under the node's lease."""
    contents = Contents().write(cluster.nodes, collections=True)
    where = cluster[0].client(protocol=3).execute_command("KV.WHERE", contents.hash)
    address = where[b"replicas"][rank][b"address"]
    [node] = [node for node in cluster.nodes if address.endswith(b":%d" % node.port)]
    block = contents.item_blocks(node, contents.hash)[3]
    block.spoil()
    client = node.client(single_connection_client=True)
    client.execute_command("KV.CONSISTENCY", "READ", level)
    pipe = client.pipeline(transaction=False).execute_command("KV.CONSISTENCY", "READ", level)
    for name in contents.items:
        pipe.hget(contents.hash, name)
    assert pipe.execute()[1:] == list(contents.items.values())
    contents.check_collections(client)
    scrub_now(node)
    await_mending(node, block)


def test_the_scrub_on_request_finds_what_nobody_reads(cluster, victim):
    contents = Contents().write(cluster.nodes)
    block = contents.block(victim)
    block.spoil()
    code, said = run(cluster[0], "scrub")
    assert code == 0 and "on 3 nodes: damage in 1 place, all of it mended" in said, said
    await_mending(victim, block)
    contents.check(victim, "ONE")
    assert "no new damage" in run(cluster[0], "scrub")[1]
    assert f"check the disk and the memory of {victim.host}:{victim.port}" in run(cluster[0], "doctor")[1]
