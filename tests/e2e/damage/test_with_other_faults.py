"""Damage beside something else: replicas that are away or damaged too, backups, copies, and a bad disk."""


import pytest
import redis
from typer.testing import CliRunner

from engine.rescue.check import check_table
from resp_kv.cli.app import app
from resp_kv.shell.storage.scrub import UNREADABLE_TRIES
from tests.e2e.bad_disk import BadDisk
from tests.e2e.cluster import texts
from tests.e2e.conftest import in_databases
from tests.e2e.damage.rig import (
    Contents,
    await_mending,
    run,
    scrub_now,
    scrub_of,
)
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port
from tests.rot import blocks_with, tables_in

pytestmark = pytest.mark.slow


def answers(node, contents, names):
    """Return how many of these keys are served. None of them may have another value than its newest."""
    served = 0
    with node.client() as client:
        for name in names:
            try:
                assert client.get(name) == contents.values[name]
                served += 1
            except redis.ResponseError:
                pass
    return served


@in_databases("whole")
def test_a_lost_range_outlasts_a_restart_and_waits_for_the_other_replicas(cluster, victim, others):
    contents = Contents().write(cluster.nodes)
    block = contents.block(victim)
    for node in others:
        assert node.stop() == 0
    block.spoil()
    scrub_now(victim)
    eventually(lambda: not block.path.exists())
    victim.kill()
    victim.start()
    client = victim.client(single_connection_client=True)
    client.execute_command("KV.CONSISTENCY", "READ", "ONE")
    for name in contents.names_in(block):
        with pytest.raises(redis.RedisError):
            client.get(name)
    said = eventually(lambda: "cannot be reached" in (said := run(victim, "status")[1]) and said)
    assert "has damaged data: some keys in slot" in said and block.path.name in said
    cluster.mend()
    await_mending(victim, block)
    contents.check(victim, "ONE")


@pytest.mark.long
@in_databases("whole", pytest.param("spread", marks=pytest.mark.long))
def test_damage_in_the_same_keys_of_two_nodes_is_told(cluster, victim, others):
    contents = Contents().write(cluster.nodes)
    block = contents.block(victim)
    names = contents.names_in(block)
    blocks = {victim: block, others[0]: blocks_with(others[0].data, block.keys[3].__eq__)[0]}
    assert others[1].stop() == 0
    for node, own in blocks.items():
        own.spoil()
        scrub_now(node)
    assert answers(victim, contents, names[3:4]) == 0
    cluster.mend()
    answers(victim, contents, names)
    for node, own in blocks.items():
        await_mending(node, own)
        contents.check(node, "ONE")
    code, said = run(victim, "status")
    assert code and "where another replica had lost records, too" in said
    for node in blocks:
        node.restart()


def test_no_damage_goes_into_a_backup(cluster, victim, tmp_path):
    contents = Contents().write(cluster.nodes)
    block = contents.block(victim)
    block.spoil()
    code, said = run(victim, "backup", tmp_path / "backups")
    assert code == 0, said
    await_mending(victim, block)
    done = CliRunner().invoke(app, ["restore", str(tmp_path / "backups"), str(tmp_path / "restored"),
                                    "--port", str(free_port())])
    tables = list((tmp_path / "restored").rglob("*.sst"))
    assert len(tables) >= len(cluster), done.output
    for path in tables:
        check_table(str(path))
    cluster.flush()
    done = CliRunner().invoke(app, ["restore", str(tmp_path / "backups"), "--to",
                                    f"redis://{victim.host}:{victim.port}"])
    assert done.exit_code == 0, done.output
    contents.check(victim)


@pytest.mark.parametrize("placement", ["spread"], indirect=True)
@pytest.mark.long
def test_no_damage_goes_with_partitions_that_move(cluster):
    def is_at_rest(members):
        shown = texts(client.execute_command("KV.TOPOLOGY", "STATUS"))
        return len(shown["members"]) == members and shown["moving"] == shown["waiting"] == 0

    contents, client = Contents().write(cluster.nodes), cluster[0].client()
    for node, at in zip(cluster.nodes, (1, 5, -2), strict=True):
        contents.blocks(node)[at].spoil()
    with cluster.newcomer("newcomer") as newcomer:
        eventually(lambda: is_at_rest(4), 60)
        for node in *cluster.nodes, newcomer:
            contents.check(node)
        assert run(newcomer, "scrub")[0] == 0 and scrub_of(newcomer)["damage_found"] == 0
        for node in *cluster.nodes, newcomer:
            contents.check(node, "ONE")
        client.execute_command("KV.LEAVE", newcomer.client().cluster("MYID"))
        assert newcomer.process.wait(60) == 0
        eventually(lambda: is_at_rest(3), 60)


@pytest.fixture
def disk(cluster, victim):
    """The victim's. It is restarted afterwards, since it would take its disk for bad a while longer."""
    disk = BadDisk(victim.data)
    assert victim.stop() == 0
    victim.start(env=disk.environment)
    cluster.wait_for("ok")
    yield disk
    victim.kill()


@pytest.mark.long
@in_databases("whole")
def test_a_block_that_stays_unreadable_is_lost(cluster, victim, disk):
    contents = Contents().write(cluster.nodes)
    block = contents.block(victim)
    disk.fail("read", suffix=block.path.name, span=(block.offset + 1, block.offset + 2))
    contents.check(victim)
    scrub_now(victim)
    await_mending(victim, block)
    contents.check(victim, "ONE")


@pytest.mark.long
def test_no_block_is_given_up_while_the_whole_disk_fails(cluster, victim, disk):
    contents = Contents().write(cluster.nodes)
    tables = tables_in(victim.data)
    disk.fail("read")
    scrub_of(victim, "START")
    for _ in range(2 * UNREADABLE_TRIES):
        read_bytes = scrub_of(victim)["read_bytes"]
        eventually(lambda read_bytes=read_bytes: scrub_of(victim)["read_bytes"] > read_bytes)
    assert scrub_of(victim)["damage_found"] == 0 and tables_in(victim.data) == tables
    contents.check(victim)
