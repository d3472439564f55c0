"""A transaction on real nodes between which packets vanish, at the default settings.

tests/resp_kv/routing/test_split_brain.py has this scenario and others with a fixed order of frames.
"""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.e2e.cluster import texts
from tests.e2e.server import eventually
from tests.e2e.test_anti_entropy import has_ended
from tests.e2e.test_network_cuts import outcome, pytestmark, running, whole
from tests.resp_kv.faulty import TRANSFER

__all__ = ["pytestmark"]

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

    def open_accounts(self):
        keys = [f"{self.tag}{account}" for account in "abc"]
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


def transfer(client, source, target, amount):
    return client.eval(TRANSFER, 2, source, target, amount)


@pytest.mark.parametrize("database", [0, pytest.param(1, marks=pytest.mark.long)])
def test_a_transfer_of_a_coordinator_that_is_cut_off_is_whole_or_absent(cluster, database):
    """The coordinator is busy with the accounts up to the cut, so it has nothing to read from the others."""
    slot = Slot(cluster, database)
    first, second, _ = slot.clients
    a, b, c = keys = slot.open_accounts()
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
