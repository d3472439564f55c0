"""Expired strings leave the disks while a replica is down, and its return changes nothing."""

import os

import pytest

from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted
from tests.e2e.server import eventually

SESSIONS, SESSION_BYTES = 100, 20_000
DATABASES = 0, 1               # a spread and a whole one


def table_bytes(node):
    with node.client() as client:
        return client.info("engine")["table_bytes"]


def write_sessions(client):
    """They get their deadlines in each way, and some replace a value that the absent node has."""
    for number in range(SESSIONS):
        key, value = f"session:{number}", os.urandom(SESSION_BYTES)
        commands = ([("SET", key, value, "PX", 2000)], [("SET", key, value, "NX", "PX", 2000)],
                    [("SET", key, value), ("PEXPIRE", key, 2000)])[number % 3]
        for command in commands:
            eventually(lambda command=command: accepted(lambda: [client.execute_command(*command)]))


@pytest.mark.long
def test_expired_values_leave_tables_and_hints_unasked(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS, "--read-request-timeout", "60000") as cluster:
        clients = [cluster[0].client(db=database) for database in DATABASES]
        for client in clients:
            eventually(lambda client=client: accepted(lambda: client.set("session:0", "old")))
            eventually(lambda client=client: accepted(lambda: client.set("lasts", "value", ex=3600)))
        cluster.catch_up()
        cluster.kill(2)
        cluster.wait_for_loss(2)
        for client in clients:
            write_sessions(client)
        for client in cluster.clients():
            client.save()
        eventually(lambda: max(map(table_bytes, cluster.running())) < SESSIONS * SESSION_BYTES // 4,
                   seconds=120)

        cluster.start(2)
        for database in DATABASES:
            returned = cluster[2].client(db=database)
            returned.execute_command("KV.CONSISTENCY", "READ", "ONE")
            eventually(lambda returned=returned: accepted(lambda: is_up_to_date(returned)))


def is_up_to_date(client):
    return (client.get("session:0"), client.get("lasts"), client.dbsize()) == (None, b"value", 1)
