"""What INFO counts of commands. The expected numbers are those of Redis 7."""

import pytest

from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]

SETUP = ["SET {t}a 1", "HSET {t}h f 1", "LPUSH {t}l 1 2", "SADD {t}s 1", "ZADD {t}z 1 m", "XADD {t}x * f 1"]
COUNTED = {
    "GET {t}a": (1, 0), "GET {t}no": (0, 1), "MGET {t}a {t}no": (1, 1), "EXISTS {t}a {t}no": (1, 1),
    "EXISTS {t}a": (1, 0), "TTL {t}a": (1, 0), "PTTL {t}no": (0, 1), "TYPE {t}h": (1, 0),
    "HGET {t}h other": (1, 0), "HGET {t}no f": (0, 1), "HGETALL {t}h": (1, 0), "LRANGE {t}l 0 1": (1, 0),
    "LRANGE {t}no 0 1": (0, 1), "SISMEMBER {t}s 1": (1, 0), "SINTER {t}s {t}no": (1, 1),
    "ZSCORE {t}z m": (1, 0), "XLEN {t}x": (1, 0), "SET {t}a 1 GET": (1, 0), "GETSET {t}a 2": (1, 0),
    "SUNIONSTORE {t}d {t}s": (1, 0), "SET {t}a 1 NX": (0, 0), "INCR {t}a": (0, 0), "APPEND {t}a 1": (0, 0),
    "EXPIRE {t}a 100": (0, 0), "EXPIRE {t}no 1": (0, 0), "LPOP {t}l": (0, 0), "RENAME {t}a {t}b": (0, 0),
    "LLEN {t}h": (1, 0),
}


def counted(client, rigs, line):
    for rig in rigs:
        rig.node.stats.reset()
    client.run(*line.split())
    return (sum(rig.node.stats.keyspace_hits for rig in rigs),
            sum(rig.node.stats.keyspace_misses for rig in rigs))


@pytest.mark.parametrize("is_cold", [False, True])
def test_on_one_node(rig, is_cold):
    for line in SETUP:
        rig.run(*line.split())
    for line, expected in COUNTED.items():
        if is_cold:
            rig.flush_to_tables()
        assert counted(rig, [rig], line) == expected, line


def test_on_a_cluster_the_nodes_add_up(nodes):
    client = nodes.clients[1]
    client.pipeline(*SETUP)
    for line, expected in COUNTED.items():
        assert counted(client, [node.rig for node in nodes], line) == expected, line


def counted_in_caches(client, rigs, line):
    all_lookups = counted(client, rigs, line)
    return all_lookups, (sum(rig.node.stats.eviction_hits for rig in rigs),
                         sum(rig.node.stats.eviction_misses for rig in rigs))


def check_lookups_of_caches(client, rigs):
    for rig in rigs:
        caches = [keyspace.database for keyspace in rig.node.keyspaces[:2]]
        rig.node.keyspaces[0].shared.use_caches(bytes(number in caches for number in range(256)))
    for db, no_touch, is_counted in (0, "ON", 0), (0, "OFF", 1), (1, "ON", 0), (1, "OFF", 1), (2, "OFF", 0):
        client.run("SELECT", db)
        client.run("FLUSHDB")
        client.run("CLIENT", "NO-TOUCH", no_touch)
        for line in SETUP:
            client.run(*line.split())
        for line, expected in {"KV.GET {t}a": (1, 0), "MGET {t}a other": (1, 1), **COUNTED}.items():
            wanted = expected, expected if is_counted else (0, 0)
            assert counted_in_caches(client, rigs, line) == wanted, (db, no_touch, line)


def test_a_cache_counts_only_its_own_lookups_and_none_without_touch(rig):
    check_lookups_of_caches(rig, [rig])


@pytest.mark.parametrize("number", range(3))
def test_so_does_the_cache_of_a_cluster_wherever_a_read_runs(nodes, number):
    check_lookups_of_caches(nodes.use_whole_database().clients[number], [node.rig for node in nodes])


def test_a_cluster_counts_each_command_and_error_of_a_pipeline_once(nodes):
    """The rigs of one process share the rows, so a row has the sum over all nodes."""
    client, node = nodes.clients[1], nodes[1].rig.node
    client.run("CONFIG", "RESETSTAT")
    before = node.stats.total_commands_processed
    client.pipeline(*["SADD s 1", "LPUSH s 1"] * 5, "MULTI", "SADD s 2", "EXEC")
    client.run("LPUSH", "s", 1)
    assert [(row.calls, row.failed_calls) for row in map(node.commands.get, (b"sadd", b"lpush"))] == [
        (6, 0), (6, 6)]
    assert node.stats.errors == {"WRONGTYPE": 6}
    assert node.stats.total_commands_processed - before == 14
