"""While clients move money between the keys of a whole database, each dump has the same sum."""

import contextlib
import random
from functools import partial

import pytest

from resp_kv.cli.transfer.exporting import export
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.dumps.fetching import dump, parsed
from tests.e2e.following.harness import three_nodes, writing
from tests.e2e.server import eventually

DATABASE, ACCOUNTS = 1, 600
# Half of the accounts are keys, and half are fields of one large hash. Their sum is 0.
TRANSFER = """
redis.call('DECRBY', KEYS[1], ARGV[2])
redis.call('HINCRBY', KEYS[2], ARGV[1], ARGV[2])
return redis.call('INCR', KEYS[3])
"""


@contextlib.contextmanager
def transferring(nodes):
    """Give a list with the highest value of the key `count` that each node's client has been told."""
    def step(number, client, chance, _):
        with client.pipeline(transaction=False) as pipe:
            for _ in range(10):
                key, field, amount = [1 + chance.randrange(ACCOUNTS) for _ in range(3)]
                pipe.eval(TRANSFER, 3, f"account:{key}", "accounts", "count", field, amount)
            counts[number] = pipe.execute()[-1]

    counts = [0] * len(nodes)
    with contextlib.ExitStack() as stack:
        for number, node in enumerate(nodes):
            client = node.client(db=DATABASE)
            stack.enter_context(writing(partial(step, number, client, random.Random(number)), pause_s=0))
        eventually(lambda: min(counts) > ACCOUNTS)
        yield counts


def sum_and_count(path):
    keys = {key: value for (database, key), value in parsed(path)[0].items() if database == DATABASE}
    count, fields = int(keys.pop(b"count")), keys.pop(b"accounts")
    return sum(map(int, keys.values())) + sum(int(value) for _, value, _ in fields), count


def check_dumps(nodes, path, rounds):
    with transferring(nodes) as counts:
        for node in nodes * rounds:
            acknowledged = max(counts)
            total, count = sum_and_count(dump(node, path))
            assert total == 0 and count >= acknowledged
        export(f"redis://127.0.0.1:{node.port}/{DATABASE}", str(path.with_name("export.rdb")))
        assert sum_and_count(path.with_name("export.rdb"))[0] == 0


def test_one_node(node, tmp_path):
    check_dumps([node, node], tmp_path / "dump.rdb", 2)


def test_the_check_fails_for_an_export_that_scans(node, tmp_path):
    def is_torn():
        export(f"redis://127.0.0.1:{node.port}/{DATABASE}", str(tmp_path / "export.rdb"), scans=True)
        return sum_and_count(tmp_path / "export.rdb")[0] != 0

    with transferring([node]):
        eventually(is_torn)


def test_three_nodes(tmp_path):
    with three_nodes(tmp_path, "standalone") as cluster:
        check_dumps(cluster.nodes, tmp_path / "dump.rdb", 1)


@pytest.mark.long
@pytest.mark.parametrize("options", [("--replication-factor", "5"), ("--appendfsync", "always"), ()])
def test_five_nodes(tmp_path, options):
    with Cluster(tmp_path, *PATIENT, *FEW_PARTITIONS, *options, nodes=5) as cluster:
        check_dumps(cluster.nodes, tmp_path / "dump.rdb", 4)
