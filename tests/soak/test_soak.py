"""A soak run of a few seconds, and runs of which it is known that something must be found."""

import random
from types import SimpleNamespace

import pytest

from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import forking
from tests.e2e.network import why_not
from tests.e2e.server import eventually
from tests.sim.history import OK
from tests.sim.transactions.workload import Workload
from tests.soak.banks import Banks, Call
from tests.soak.clients import Client
from tests.soak.faults import Faults, is_member, take_out
from tests.soak.history import History
from tests.soak.run import SPREAD, judge, soak

__all__ = ["forking"]
pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", [pytest.param(18, marks=pytest.mark.long), 7], ids=["strict", "sloppy"])
def test_nothing_is_wrong_after_a_few_faults(seed):
    assert soak(8, seed, directives=FEW_PARTITIONS) == []


@pytest.mark.long
@pytest.mark.skipif(bool(why_not()), reason=str(why_not()))
@pytest.mark.parametrize(("is_sloppy", "runs"), [("no", 1), ("yes", 4)], ids=["no", "yes"])
def test_five_nodes_are_one_redis_unless_fallbacks_count(is_sloppy, runs):
    """Real timing decides whether fallbacks take a write that is then missed, so that search may go on."""
    directives = (*FEW_PARTITIONS, "--sloppy-whole-databases", is_sloppy)
    fault = next((fault for _ in range(runs) for fault in soak(22, 3, nodes=5, directives=directives)), None)
    assert (fault is not None) == (is_sloppy == "yes"), fault


@pytest.mark.long
def test_what_one_replica_says_is_found_to_be_too_little():
    """W=1 and R=1 promise nothing, and the judge must notice. The seed decides the faults, but real timing
    decides whether a read meets a stale replica, so the search takes up to six runs."""
    faults = (fault for _ in range(6) for fault in soak(6, seed=18, level="ONE", directives=FEW_PARTITIONS))
    assert any("overwritten" in fault or "gone" in fault for fault in faults)


@pytest.mark.long
def test_a_guest_dies_only_after_its_admission(tmp_path, monkeypatch):
    """On a slow machine a run can be over as soon as its guest has started."""
    def thaw_and_ask(*words):
        for number in range(len(cluster)):
            cluster.thaw(number)
        return client.execute_command(*words)

    with (Cluster(tmp_path, "--cluster-partitions", "8", "--cluster-node-timeout", "1000") as cluster,
          Faults(cluster, random.Random(1), print) as faults):
        client = cluster[0].client()
        for number in range(len(cluster)):
            cluster.freeze(number)
        guest = faults.start_guest()
        name = guest.client().cluster("MYID").decode()
        faults.die(SimpleNamespace(execute_command=thaw_and_ask), guest, name)
        assert client.execute_command("KV.REMOVE", name) == b"OK"
        eventually(lambda: not is_member(client, name))

        monkeypatch.setattr("tests.soak.faults.SETTLE_S", 0)
        with pytest.raises(AssertionError, match=r"the last refusal: .* use KV\.LEAVE"):
            take_out(client, "KV.REMOVE", client.cluster("MYID").decode())


def test_what_only_a_dead_node_has_is_missed_by_clients_by_the_judge_and_in_a_bank(tmp_path):
    """Random faults leave the data at level ONE intact now and then, so these are scripted."""
    banks, workload, history = Banks(), Workload(random.Random(1), sloppy=False), History(SPREAD)

    def work_at(node):
        client = Client(node.port, [node], history, seed=1, strict=True, pause_s=0)
        for _ in range(200):
            client.step()

    def is_loss_found():
        return any("overwritten" in fault or "gone" in fault for fault in history.faults)

    def transfer_at(node):
        with Call(banks, banks.current(), node) as call:
            workload.transfer(call)
        return call.bank.operations[-1].result == OK

    with Cluster(tmp_path, "--read-consistency", "ONE", "--write-consistency", "ONE",
                 *FEW_PARTITIONS) as cluster:
        cluster.kill(1)
        cluster.kill(2)
        eventually(lambda: transfer_at(cluster[0]))
        work_at(cluster[0])
        banks.judge(cluster[0])
        assert banks.faults == history.faults == []
        cluster.kill(0)
        for number in (1, 2):
            cluster[number].start()
        banks.judge(cluster[1])
        judge(SimpleNamespace(nodes=cluster.nodes[1:]), history)
        assert is_loss_found()
        history.faults.clear()
        work_at(cluster[1])
        assert is_loss_found()
    assert len(banks.faults) == 1 and banks.faults[0].startswith("{bank0}")
