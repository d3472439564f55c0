"""Values that expire do not fill a small disk, even while a node is down."""

import os
import time

import pytest
import redis

from tests.e2e.cluster import accepted
from tests.e2e.server import eventually
from tests.e2e.test_advice import at, run
from tests.e2e.test_bad_disk import leads
from tests.e2e.test_dead_data import fill as add_strings
from tests.e2e.test_full_disk import (
    VALUE_BYTES,
    add_item,
    assert_writes_resume,
    fill,
    keep_full,
    nodes_on_small_disks,
)

pytestmark = pytest.mark.slow
BATCH = 25
BATCH_MB = BATCH * VALUE_BYTES / 1e6


def lose_one(cluster, database):
    """Return a client of the other nodes."""
    cluster.kill(2)
    cluster.wait_for_loss(2)
    client = cluster[0].client(db=database)
    eventually(lambda: accepted(lambda: client.set("lasting", "value")))
    return client


def is_rewriting(client):
    """The test asks whether the work begins in time, and not how fast a loaded machine does it."""
    info = client.info("engine")
    return info["sealed_bytes"] or info["compactions_running"]


@pytest.mark.timeout(600)
@pytest.mark.parametrize("database, disk_mb, lasting_mb, written_mb, mb_per_s", [
    (0, 56, 0, 32, 2),
    *[pytest.param(database, 128, 56, 384, 5, marks=pytest.mark.long) for database in (0, 1)]])
def test_no_write_is_refused_while_sessions_expire(tmp_path, database, disk_mb, lasting_mb, written_mb,
                                                   mb_per_s):
    """Each session is also stored as a hint. The lasting data leaves no room for a merge of levels."""
    with nodes_on_small_disks(tmp_path, 3, disk_mb) as (nodes, cluster):
        for megabyte in range(lasting_mb):
            add_strings(cluster[0].client(db=database), megabyte, 1)
            cluster.catch_up()
            eventually(lambda: not any(map(is_rewriting, cluster.clients())))
        client = lose_one(cluster, database)
        watchers = cluster.clients()
        for batch in range(int(written_mb / BATCH_MB)):
            pipeline = client.pipeline(transaction=False)
            for number in range(BATCH):
                pipeline.set(f"session:{batch}:{number}", os.urandom(VALUE_BYTES), px=200)
            pipeline.execute()
            time.sleep(BATCH_MB / mb_per_s)
            eventually(lambda: not any(map(is_rewriting, watchers)))
        assert client.get("lasting") == b"value"
        assert not any("the disk is full" in node.log for node in nodes)


@pytest.mark.long
@pytest.mark.parametrize("database, restarts", [(1, False), (0, True)])
def test_a_disk_that_is_full_of_expired_values_recovers_by_itself(tmp_path, database, restarts):
    """The sessions must outlast the filling, or the ballast would take the room that they free."""
    def add_session(pipeline, number):
        pipeline.set(f"session:{number}", os.urandom(VALUE_BYTES), ex=30)
        return number

    with nodes_on_small_disks(tmp_path, 3) as (nodes, cluster):
        client = lose_one(cluster, database)
        fill(nodes, add_session, database)
        keep_full(nodes[:2])
        if restarts:
            cluster.kill(0)
            cluster.start(0)
        assert_writes_resume(nodes[:2], database)
        eventually(lambda: all(node.client().info("engine")["table_bytes"] < 1 << 20 for node in nodes[:2]))
        assert client.get("lasting") == b"value"


@pytest.mark.long
def test_the_error_of_a_full_disk_names_the_absent_node(tmp_path):
    with nodes_on_small_disks(tmp_path, 3) as (nodes, cluster):
        lose_one(cluster, 1)
        fill(nodes, add_item, 1)
        keep_full(nodes[:2])
        held = f"held for the absent node {at(nodes[2])}"
        code, said = run("reclaim", "--at", at(nodes[0]))
        assert code == 2 and "on 2 nodes" in said and held in said, said

        def refusals():
            keep_full(nodes[:2])
            return [link.ask(b"RPUSH", b"more", b"value").decode() for link in links]

        cluster.use_database(1)
        links = [node.link() for node in nodes[:2]]
        eventually(lambda: any("Dead data takes about" in text and held in text for text in refusals()))


@pytest.mark.long
def test_a_leader_with_room_gives_its_estimate_for_full_replicas(tmp_path):
    def is_explained():
        keep_full([follower])
        text = link.ask(b"RPUSH", b"more", b"value").decode()
        return f"On the replica {at(leader)}: Dead data takes" in text and f"node {at(nodes[2])}" in text

    with nodes_on_small_disks(tmp_path, 3) as (nodes, cluster):
        client = lose_one(cluster, 1)
        eventually(lambda: accepted(lambda: client.rpush("more", "value")))
        follower, leader = sorted(nodes[:2], key=leads)
        add_strings(leader.client(), "missed", 1)
        cluster.use_database(1)
        link = leader.link()
        eventually(is_explained)


@pytest.mark.long
@pytest.mark.parametrize("size", [25, 200, 500])
def test_transactions_across_slots_fill_the_disks_and_leave_no_key_held(tmp_path, size):
    def store(count):
        batch = {f"key:{len(keys) + number}": os.urandom(VALUE_BYTES) for number in range(count)}
        client.pipeline().incrby("count", count).mset(batch).execute()
        keys.extend(batch)

    def refusal_of(transaction):
        """A compaction may make room at any time."""
        keep_full(nodes)
        try:
            transaction()
        except redis.ResponseError as error:
            return str(error)
        return ""

    with nodes_on_small_disks(tmp_path, 3) as (nodes, _):
        client, keys = nodes[0].client(), []
        store(100)
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            while True:
                store(size)
        eventually(lambda: "MISCONF" in refusal_of(lambda: store(2)))
        reading = client.pipeline()
        reading.watch("count", *keys[-2:])
        reading.multi()
        reading.get("count").exists(*[f"key:{number}" for number in range(len(keys) + size)])
        assert reading.execute() == [b"%d" % len(keys), len(keys)]
        many = ["other", *[f"{{tag}}{number}" for number in range(10_000)]]
        eventually(lambda: "Delete fewer keys at once" in refusal_of(client.pipeline().delete(*many).execute))
        assert eventually(lambda: accepted(client.pipeline().delete(*keys[:5]).execute)) == [5]
        assert client.delete(*keys) == len(keys) - 5
        assert_writes_resume(nodes)
