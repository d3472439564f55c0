"""Each way to copy a cluster's data passes the markers of expired strings by, or keeps them as they are."""

import random
import shutil

import pytest

from cluster.placement.keys import HINTS_FIRST
from engine import Engine
from engine.errors import NeedsDisk
from resp_kv.cli.backups.points import written
from tests.e2e.cluster import Cluster, accepted
from tests.e2e.dumps.fetching import dump, parsed
from tests.e2e.server import eventually
from tests.e2e.test_backup import pass_time, run
from tests.e2e.test_backup_periods import at
from tests.e2e.test_table_transfer import await_refill, ingested

DATABASES = 0, 1                           # a spread and a whole one
VALUE_BYTES, HOUR_S = 300_000, 3600        # one value is worth a table
MARGIN_MS = 2500                           # so long after the deadline, the first flush usually shrinks


def values_named(name):
    """Return {(database, key): value}. The hash tag puts values and markers into the same tables."""
    return {(database, key): random.Random(key + bytes([database])).randbytes(VALUE_BYTES)
            for database in DATABASES for key in (b"{a}blind:" + name, b"{a}causal:" + name)}


def send(node, database, *command):
    with node.client(db=database) as client:
        return eventually(lambda: accepted(lambda: [client.execute_command(*command)]))[0]


def contents(node):
    return {(database, key): send(node, database, "GET", key)
            for database in DATABASES for key in send(node, database, "KEYS", "*")}


def expired_records(folder):
    """Return the records of the expired keys, without their hints."""
    return [record for record in records_in(folder, 0, HINTS_FIRST) if record.key.endswith(b":expired")]


def records_in(folder, first, end):
    """Return the records, also tombstones, of the keys that begin with a byte in this range."""
    found, cursor = [], bytes([first])
    with Engine.open(folder) as engine:
        while cursor is not None:
            try:
                records, cursor = engine.page(cursor, bytes([end]), 100, tombstones=True)
                found += records
            except NeedsDisk:
                engine.load_now()
    return found


def are_markers(records):
    return all(record.deadline_ms and len(record.value) < 200 for record in records)


def has_shrunk(member):
    copy = member.folder / "copy"
    send(member, 0, "SAVE")
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(member.data / "checkpoint", copy)
    shutil.rmtree(member.data / "checkpoint")
    send(member, 0, "KV.RECLAIM", "START")
    return are_markers(expired_records(copy))


@pytest.mark.long
def test_dumps_backups_salvage_and_refills(node, tmp_path):
    persisted, expired, backups = values_named(b"kept"), values_named(b"expired"), tmp_path / "backups"
    unhinted = values_named(b"unhinted")       # hints may bring all other values before any table does
    kept = persisted | unhinted
    with Cluster(tmp_path, "--cluster-partitions", "4", "--log-keep-bytes", "1gb") as cluster:
        first, address = cluster[0], f"127.0.0.1:{cluster[0].port}"
        for (database, key), value in (persisted | expired).items():
            send(first, database, "SET", key, value, "EX", HOUR_S, *["NX"] * (b"causal" in key))
        for (database, key), value in unhinted.items():
            send(first, database, "SET", key, value)
        cluster.catch_up()
        run("backup", backups, *at(cluster))
        then = written(max(map(pass_time, cluster.clients())))
        cluster.kill(2)
        cluster.wait_for_loss(2)
        for database, key in persisted:
            send(first, database, "PERSIST", key)
        for database, key in expired:
            send(first, database, "PEXPIRE", key, 500)
        clock = first.client()
        expired_ms = pass_time(clock) + 500
        eventually(lambda: pass_time(clock) > expired_ms + MARGIN_MS)
        for member in cluster.running():
            eventually(lambda member=member: has_shrunk(member), seconds=120)

        run("export", tmp_path / "export.rdb", "--from", f"redis://{address}")
        assert parsed(tmp_path / "export.rdb")[0] == parsed(dump(first, tmp_path / "sync.rdb"))[0] == kept
        run("backup", backups, *at(cluster))

        shutil.rmtree(cluster[2].data)
        cluster.start(2)
        await_refill(cluster[2])
        assert ingested(cluster[2]) and contents(cluster[2]) == kept

    run("restore", backups, tmp_path / "restored", "--node", address)
    run("check", tmp_path / "restored")
    run("check", tmp_path / "restored", "--salvage", tmp_path / "salvaged")
    markers = expired_records(tmp_path / "restored")
    assert len(markers) == len(expired) and are_markers(markers)
    assert expired_records(tmp_path / "salvaged") == markers

    run("restore", backups, "--to", f"redis://127.0.0.1:{node.port}")
    assert contents(node) == kept and {send(node, database, "TTL", key) for database, key in kept} == {-1}
    run("restore", backups, "--time", then, "--to", f"redis://127.0.0.1:{node.port}")
    assert contents(node) == kept | expired
    assert all(send(node, database, "TTL", key) > 0 for database, key in persisted | expired)
