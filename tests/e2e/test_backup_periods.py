"""`restore --time` into a period in which the cluster was upgraded, moved or otherwise changed."""

import json

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.placement.document import from_json
from resp_kv.cli.backups.points import written
from tests.e2e.cluster import Cluster
from tests.e2e.server import eventually
from tests.e2e.test_backup import pass_time, run
from tests.e2e.test_power_cuts import has_caught_up
from tests.e2e.two_servers import free_port

pytestmark = pytest.mark.slow
KEYS = [f"key:{number}" for number in range(40)]


@pytest.fixture
def cluster(tmp_path):
    with Cluster(tmp_path, "--cluster-partitions", "8", "--cluster-version", str(OLDEST),
                 "--log-keep-bytes", "1gb") as made:
        yield made


def at(cluster):
    return "--at", f"127.0.0.1:{cluster[0].port}"


def documents(cluster):
    return [from_json((node.data / "cluster.json").read_bytes()) for node in cluster.nodes]


def wait_for_documents(cluster, condition):
    eventually(lambda: all(condition(document) and document.is_at_rest and not document.unsettled
                           for document in documents(cluster)))


def upgrade(cluster):
    run("cluster", "upgrade", *at(cluster))
    wait_for_documents(cluster, lambda document: document.cluster_version == NEWEST)


def change_address(cluster):
    assert cluster[2].stop() == 0
    cluster[2].port = port = free_port()
    cluster.start(2)
    wait_for_documents(cluster, lambda document: port in [member.port for member in document.members])


def change_weight(cluster):
    """Three nodes hold everything, so only the order of the replicas changes."""
    before = documents(cluster)[0].placement
    run("cluster", "weight", f"127.0.0.1:{cluster[1].port}", 5, *at(cluster))
    wait_for_documents(cluster, lambda document: document.placement != before)


def damage_votes(cluster):
    before = [member.disk for member in documents(cluster)[0].members]
    assert cluster[1].stop() == 0
    (cluster[1].data / "votes").write_bytes(b"damaged")
    cluster.start(1)
    wait_for_documents(cluster, lambda document: [member.disk for member in document.members] != before)


def look_at_clock(cluster):
    cluster.kill(1)
    run("clock", cluster[1].data)
    cluster.start(1)


def write_all(cluster, value):
    """Return a time at which all keys have this value, in a spread and in a whole database."""
    for database in 0, 1:
        client = cluster[0].client(db=database)
        for key in KEYS:
            client.set(key, value)
        client.incr("rounds")
    return written(max([pass_time(client) for client in cluster.clients()]))


HARMLESS = (upgrade, change_address, change_weight, damage_votes, look_at_clock)


@pytest.mark.parametrize("changes", [
    pytest.param(HARMLESS, id="all"),
    *(pytest.param([change], id=change.__name__, marks=pytest.mark.long) for change in HARMLESS)])
def test_a_change_that_moves_no_data_is_no_obstacle(cluster, node, tmp_path, changes):
    backups, old_address = tmp_path / "backups", f"127.0.0.1:{cluster[2].port}"
    write_all(cluster, "first")
    run("backup", backups, *at(cluster))
    before = write_all(cluster, "before")
    for change in changes:
        change(cluster)
    after = write_all(cluster, "after")
    write_all(cluster, "last")
    run("backup", backups, *at(cluster))
    assert json.loads(run("backup", backups, "--list", "--json"))[1]["any_time_since"]

    run("restore", backups, "--time", before, "--to", f"redis://127.0.0.1:{node.port}")
    for database in 0, 1:
        assert node.client(db=database).mget(*KEYS, "rounds") == [b"before"] * len(KEYS) + [b"2"]

    run("restore", backups, tmp_path / "by-old-address", "--time", after, "--node", old_address)

    def restore(member):
        member.kill()
        member.data.rename(member.folder / "lost")
        run("restore", backups, member.data, "--time", after, "--node", f"127.0.0.1:{member.port}")

    forgotten, *others = cluster.nodes
    for member in others:
        restore(member)
    for member in others:
        member.start()
    eventually(lambda: "belongs to cluster" in forgotten.log)      # or it would bring the later writes back
    restore(forgotten)
    cluster.mend()
    eventually(lambda: all(map(has_caught_up, cluster.nodes)))
    for database in 0, 1:
        client = cluster[2].client(db=database)
        assert client.mget(KEYS) == [b"after"] * len(KEYS)
        assert client.incr("rounds") == 4
