"""Damage whose range is not known, or that no other node can make up for: the member is refilled."""

from contextlib import suppress

import pytest
import redis

from cluster.storage.zones import OWN_RECORDS
from tests.e2e.conftest import in_databases, long_cases
from tests.e2e.damage.rig import Contents, await_mending, await_refill, scrub_now, scrub_of, settle
from tests.e2e.server import eventually
from tests.rot import block_with, flip, tables_in

pytestmark = pytest.mark.slow


def spoil_manifest(node):
    flip(next(node.data.glob("MANIFEST-*")), 30)


def spoil_log(node):
    flip(max(node.data.glob("*.log"), key=lambda path: path.stat().st_size), 200)


def spoil_footer(node):
    table = tables_in(node.data)[0]
    flip(table, table.stat().st_size - 20)


def remove_table(node):
    tables_in(node.data)[0].unlink()


def folders_aside(node):
    return set(node.data.glob("damaged-*"))


def store_of(folder):
    return {path.name: path.read_bytes() for pattern in ("*.sst", "MANIFEST-*", "*.log")
            for path in folder.glob(pattern)}


def await_return(cluster, node, before):
    """Return the folder that the node has set aside."""
    [folder] = eventually(lambda: {path for path in folders_aside(node) - before if path.suffix != ".new"})
    node.wait_until_up()
    cluster.wait_for("ok")
    await_refill(node)
    return folder


@in_databases("whole")
@pytest.mark.parametrize("spoil", [spoil_log, *long_cases(remove_table, spoil_footer)])
def test_a_member_that_cannot_open_its_store_is_refilled(cluster, victim, spoil):
    contents, before = Contents().write(cluster.nodes), folders_aside(victim)
    victim.client().config_set("appendfsync", "always")
    for number in range(20):
        victim.client(db=0).set(f"logged:{number}", number)
    cluster.catch_up()
    node_id = victim.client(db=0).cluster("MYID")
    victim.kill()
    spoil(victim)
    store = store_of(victim.data)
    victim.start(wait=False)
    assert store_of(await_return(cluster, victim, before)) == store
    contents.check(victim, "ONE")
    assert victim.client(db=0).cluster("MYID") == node_id


def test_it_touches_nothing_until_the_other_replicas_have_answered(cluster, victim, others):
    contents, before = Contents().write(cluster.nodes), folders_aside(victim)
    assert victim.stop() == others[0].stop() == 0
    spoil_manifest(victim)
    store = store_of(victim.data)
    for _ in range(2):
        waits = victim.log.count(f"{others[0].port} does not answer")
        victim.start(wait=False)
        eventually(lambda waits=waits: victim.log.count(f"{others[0].port} does not answer") > waits)
        assert store_of(victim.data) == store and folders_aside(victim) == before
        victim.stop()
    victim.start(wait=False)
    others[0].start()
    assert store_of(await_return(cluster, victim, before)) == store
    contents.check(victim, "ONE")


@in_databases("whole")
def test_a_member_that_loses_records_of_its_own_is_refilled(cluster, victim, others):
    contents, before = Contents().write(cluster.nodes), folders_aside(victim)
    others[0].client().incr("counter")
    settle(cluster.nodes)
    start, end = OWN_RECORDS[0]
    block_with(victim.data, lambda key: start <= key < end).spoil()
    try:
        scrub_of(victim, "START")
    except redis.ConnectionError:          # it has found the damage by itself, and restarts already
        pass
    await_return(cluster, victim, before)
    contents.check(victim, "ONE")
    assert victim.client().incr("counter") == 2


@pytest.mark.long
@in_databases("whole")
def test_a_running_member_keeps_its_store_while_another_needs_it(cluster, victim, others):
    """The two may be the only ones that have a write."""
    contents, before, other = Contents().write(cluster.nodes), folders_aside(victim), others[0]
    block, doubtful = contents.block(other), scrub_of(other)["damage_doubtful"]
    block.spoil()
    start, end = OWN_RECORDS[0]
    own = block_with(victim.data, lambda key: start <= key < end)
    scrub_now(other)
    own.spoil()
    with suppress(redis.ConnectionError):
        scrub_of(victim, "START")
    await_return(cluster, victim, before)
    await_mending(other, block)
    assert scrub_of(other)["damage_doubtful"] == doubtful
    for node in victim, other:
        contents.check(node, "ONE")


@pytest.mark.long
@in_databases("whole", pytest.param("spread", marks=pytest.mark.long))
def test_a_member_that_cannot_start_does_not_wait_for_one_that_waits_for_it(cluster, victim, others):
    contents, before, other = Contents().write(cluster.nodes), folders_aside(victim), others[0]
    victim.kill()
    remove_table(victim)
    block = contents.block(other)
    block.spoil()
    scrub_now(other)
    victim.start(wait=False)
    await_return(cluster, victim, before)
    await_mending(other, block)
    for node in victim, other:
        contents.check(node, "ONE")
    other.restart()                        # it would go on reporting that it may lack a write
