"""Transactions and locks on real nodes between which packets vanish, at the default settings.

tests/resp_kv/routing/test_split_brain.py has the same scenarios with a fixed order of frames.
"""

import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.e2e.cluster import texts
from tests.e2e.server import eventually
from tests.e2e.test_anti_entropy import has_ended
from tests.e2e.test_network_cuts import outcome, pytestmark, running, whole
from tests.resp_kv.faulty import TRANSFER

__all__ = ["pytestmark"]

# The long runs go on until the failure detectors have noticed the cut.
QUICK_OR_LONG = pytest.mark.parametrize(
    "races, seconds", [(10, 0), pytest.param(60, 15, marks=pytest.mark.long)])
TAGS = itertools.count()


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with running(tmp_path_factory.mktemp("nodes")) as cluster:
        yield cluster


@pytest.fixture
def cluster(nodes):
    yield nodes
    whole(nodes)


class Slot:
    """A new hash tag. `numbers` are its replicas in the order of preference, `clients` one of each."""

    def __init__(self, cluster, database=0):
        self.cluster, self.tag = cluster, f"{{t{next(TAGS)}}}"
        where = texts(cluster[0].client(db=database).execute_command("KV.WHERE", self.tag))
        addresses = [f"{node.host}:{node.port}" for node in cluster.nodes]
        self.numbers = [addresses.index(texts(replica)["address"]) for replica in where["replicas"]]
        self.clients = [cluster[number].client(db=database) for number in self.numbers]

    def cut(self, one, other):
        """Cut one link, and return when both ends serve the slot again."""
        self.cluster.network.cut([self.numbers[one]], [self.numbers[other]])
        eventually(lambda: all(isinstance(outcome(self.clients[end].incr, self.tag), int)
                               for end in (one, other)), 20)

    def open_accounts(self, name):
        keys = [f"{self.tag}{name}:{account}" for account in "abc"]
        eventually(lambda: outcome(self.clients[0].mset, dict.fromkeys(keys, 100)) is True)
        return keys

    def repair(self):
        whole(self.cluster)
        client = self.cluster[0].client()
        partition = texts(self.clients[0].execute_command("KV.WHERE", self.tag))["partition"]
        client.execute_command("KV.REPAIR", partition)
        eventually(lambda: has_ended(texts(client.execute_command("KV.REPAIR"))), 60)

    def balances(self, keys):
        return tuple(map(int, self.clients[2].mget(keys)))


def race(*calls):
    """Start each (function, *arguments) at the same moment, and return the replies or errors."""
    barrier = threading.Barrier(len(calls))

    def run(call):
        barrier.wait()
        return outcome(*call)

    with ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(run, calls))


def transfer(client, source, target, amount):
    return client.eval(TRANSFER, 2, source, target, amount)


def watch_and_set(clients, key):
    """Return what both EXECs answer, after both clients have read the same value under WATCH."""
    links = [client.client() for client in clients]
    for link in links:
        link.execute_command("WATCH", key)
        assert link.get(key) == b"100"
        link.execute_command("MULTI")
        link.execute_command("SET", key, 101)
    replies = race(*[(link.execute_command, "EXEC") for link in links])
    for link in links:
        link.close()
    return replies


def rounds(count, seconds):
    for number in range(count):
        yield number
        time.sleep(seconds / count)


@QUICK_OR_LONG
def test_clients_at_both_ends_of_a_cut_link_share_one_order(cluster, races, seconds):
    slot = Slot(cluster)
    first, second, _ = slot.clients
    accounts = [slot.open_accounts(number) for number in range(races)]
    watched = [slot.open_accounts(f"w{number}")[0] for number in range(races)]
    slot.cut(0, 1)
    transfers, execs, locks = [], [], []
    for number in rounds(races, seconds):
        a, b, c = accounts[number]
        transfers.append(race((transfer, first, a, b, 10), (transfer, second, b, c, 1)))
        execs.append(watch_and_set((first, second), watched[number]))
        locks.append(race(*[(client.execute_command, "SET", f"{a}:lock", token, "NX", "PX", 600_000)
                            for token, client in enumerate((first, second))]))
    slot.repair()
    balances = [slot.balances(keys) for keys in accounts]
    assert {"half transfers": sum(sum(one) != 300 for one in balances),
            "double EXECs": execs.count([[b"OK"], [b"OK"]]), "double locks": locks.count([True, True])} == {
        "half transfers": 0, "double EXECs": 0, "double locks": 0}
    assert (transfers, balances) == ([[b"OK", b"OK"]] * races, [(90, 109, 101)] * races)
    assert [pair for pair in execs if pair not in ([[b"OK"], None], [None, [b"OK"]])] == []
    assert [pair for pair in locks if set(pair) != {True, None}] == []


@pytest.mark.parametrize("database", [0, pytest.param(1, marks=pytest.mark.long)])
def test_a_transfer_of_a_coordinator_that_is_cut_off_is_whole_or_absent(cluster, database):
    """The coordinator is busy with the accounts up to the cut, so it has nothing to read from the others."""
    slot = Slot(cluster, database)
    first, second, _ = slot.clients
    a, b, c = keys = slot.open_accounts("")
    stop, sent = threading.Event(), []

    def keep_transferring():
        while not stop.is_set() and (not sent or sent[-1] == b"OK"):
            sent.append(outcome(transfer, first, a, b, 10))

    with ThreadPoolExecutor(1) as pool:
        pool.submit(keep_transferring)
        try:
            eventually(lambda: len(sent) > 200)
            cluster.network.isolate(slot.numbers[0], clients=False)
            eventually(lambda: sent[-1] != b"OK")
        finally:
            stop.set()
    eventually(lambda: isinstance(outcome(second.incr, slot.tag), int), 20)
    assert transfer(second, b, c, 1) == b"OK"
    slot.repair()
    moved = 10 * sent.count(b"OK")
    assert slot.balances(keys) in [(100 - amount, 99 + amount, 101) for amount in (moved, moved + 10)]
