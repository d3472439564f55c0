"""What the commands of a commit log cost between data centres, in bytes and in round trips."""

from itertools import count, product
from random import Random

import pytest

from tests.sim.costs.cluster import simulated
from tests.sizes import long

pytestmark = pytest.mark.slow

VALUE_BYTES = 10_000
JITTER = 0.1                   # three round trips with it still take less than three and a half
AT_LEADER = {"abc": 1, "aaabbb": 2}        # round trips; a client in another centre needs one more


def client_nodes(cluster, key, database):
    """Return the leader of a key, and the last replica of each data centre."""
    replicas = cluster.replicas_of(key, database)
    last_by_centre = {cluster.options.dcs[node]: node for node in replicas}
    return sorted({replicas[0], *last_by_centre.values()})


def bytes_by_centre(cluster, clients, commands_of):
    """Return all that crosses to each centre for one command of a steady load, background included."""
    dcs = cluster.options.dcs
    cluster.load(clients[:1], commands_of, 1)
    cluster.wait_ms(100)
    with cluster.counting() as traffic:
        replies = cluster.load(clients, commands_of, 500, pause_ms=70)
        cluster.wait_ms(50)
    assert set(replies) <= {0, 1}
    return [sum(traffic.byte_count(far=True, target=node) for node in range(len(dcs)) if dcs[node] == dc)
            / len(replies) for dc in sorted(set(dcs))]


@pytest.mark.parametrize("level", ["QUORUM", "LOCAL_QUORUM", "EACH_QUORUM"])
@pytest.mark.parametrize("dcs", ["aaabbb", "abc", long("aaabb")])
def test_a_value_crosses_once_and_a_small_change_as_a_patch(dcs, level):
    random, numbers = Random(1), count()

    def new_hash(_):
        return [("HSET", f"{{h}}{next(numbers)}", "long", random.randbytes(VALUE_BYTES))]

    def small_change(_):
        return [("HSET", "{h}", "short", random.randbytes(10))]

    with simulated(dcs, 70, jitter=0.2) as cluster:
        for database in 0, 1:
            cluster.connect(0, database).call("HSET", "{h}", "long", random.randbytes(VALUE_BYTES))
            for node in client_nodes(cluster, "{h}", database):
                clients = [cluster.connect(node, database) for _ in range(3)]
                for client in clients:
                    client.call("KV.CONSISTENCY", "READ", level, "WRITE", level)
                assert VALUE_BYTES < max(bytes_by_centre(cluster, clients, new_hash)) <= 1.5 * VALUE_BYTES
                assert max(bytes_by_centre(cluster, clients, small_change)) <= 3000, (database, node)


def assert_round_trips(cluster, client, node, key, database=0):
    dcs = "".join(cluster.options.dcs)
    wanted = AT_LEADER[dcs] + (dcs[cluster.replicas_of(key, database)[0]] != dcs[node])
    assert client.took_ms // (2 * cluster.options.distance_ms) == wanted, (key, node, client.took_ms)


def stepwise_transaction(client, key):
    for words in ("MULTI",), ("INCR", key), ("HSET", key + "h", "f", 1):
        client.call(*words)
        assert client.round_trips == 0
    client.call("EXEC")


WAYS = (lambda client, key: client.call("INCR", key),
        lambda client, key: client.call("HSET", key, "f", 1),
        lambda client, key: client.pipeline(("MULTI",), ("INCR", key), ("SADD", key + "s", 1), ("EXEC",)),
        lambda client, key: client.pipeline(*[("INCR", key + letter) for letter in "abcabc"]),
        stepwise_transaction)


@pytest.mark.parametrize("round_trip_ms", [long(70), long(200), 300])
@pytest.mark.parametrize("dcs", AT_LEADER)
def test_round_trips_of_a_thin_load_of_new_keys_beside_sets(dcs, round_trip_ms):
    """Hardly any command meets a partition that an earlier one has used."""
    keys = (f"{{{number}}}" for number in count())
    with simulated(dcs, round_trip_ms, jitter=JITTER, partitions=256) as cluster:
        cluster.load([cluster.connect(0) for _ in range(40)], lambda _: [("INCR", next(keys))], 1)
        cluster.connect(0, 1).call("INCR", "first")
        cluster.wait_ms(3000)
        for database, node in product((0, 1), (0, len(dcs) - 1)):
            client = cluster.connect(node, database)
            for way, key in zip(WAYS, keys):
                cluster.connect(1, database).ask([("SET", key + "plain", 1)], lambda _: None)
                way(client, key)
                assert_round_trips(cluster, client, node, key, database)
        client = cluster.connect(0)
        client.pipeline(*[("INCR", next(keys)) for _ in range(30)])
        assert client.took_ms // round_trip_ms == AT_LEADER[dcs] + 1


def flush_memtables(cluster):
    cluster.wait_ms(100)
    for machine in cluster.machines:
        machine.node.engine.flush()


@pytest.mark.parametrize("dcs", AT_LEADER)
def test_keys_and_receipts_on_the_disks_cost_no_round_trip(dcs):
    with simulated(dcs, 70, jitter=JITTER) as cluster:
        for node in client_nodes(cluster, "n", 0):
            client = cluster.connect(node)
            cluster.load([client], lambda _: [("INCR", "n")], 700)
            flush_memtables(cluster)
            with cluster.counting() as traffic:
                client.call("INCR", "n")
            assert traffic.frame_count(kinds="d") and not traffic.frame_count(kinds="R")
            assert_round_trips(cluster, client, node, "n")


@pytest.mark.parametrize("dcs, key_count, are_all_led", [("abc", 1, False), ("abc", 16, True),
                                                         ("aaa", 16, False)])
def test_only_a_wide_load_at_a_distance_elects_ahead(dcs, key_count, are_all_led):
    with simulated(dcs, 70, partitions=64) as cluster:
        cluster.connect(0).pipeline(*[("INCR", number) for number in range(key_count)])
        cluster.wait_ms(2000)
        elections = sum(machine.node.whole.logs.elections for machine in cluster.machines)
        assert elections == 64 if are_all_led else elections <= key_count


def test_neighbours_that_answer_late_elect_nothing_ahead():
    with simulated("aaa", partitions=64, delay_ms=8) as cluster:
        assert all(machine.node.timers.farthest_ms for machine in cluster.machines)
        client = cluster.connect(0)
        for key in range(8):
            client.call("INCR", key)
        cluster.wait_ms(1000)
        assert sum(machine.node.whole.logs.elections for machine in cluster.machines) <= 8
