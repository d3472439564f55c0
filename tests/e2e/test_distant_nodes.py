"""Three data centres of one node each, 300 ms apart with jitter, at the default time-outs."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.e2e.cluster import Cluster, texts
from tests.e2e.distance import Distance
from tests.e2e.network import Network, why_not
from tests.e2e.server import eventually
from tests.sim.costs.test_timers import session

DCS, ROUND_TRIP_MS = "abc", 300
missing = why_not()
pytestmark = [pytest.mark.long, pytest.mark.skipif(missing is not None, reason=str(missing))]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with (Network(len(DCS)) as network, Distance(network, DCS, ROUND_TRIP_MS, 0.2),
          Cluster(tmp_path_factory.mktemp("distant"), network=network, dcs=DCS) as nodes):
        yield nodes


def run_session(node, database):
    with node.client(db=database, protocol=2) as client:
        client.response_callbacks.clear()
        for commands, expected in session(f"{node.port}-{database}"):
            reply = [client.execute_command(*words) for words in commands][-1]
            assert expected(reply) if callable(expected) else reply == expected, commands[-1]


def test_no_command_fails_for_distance(cluster):
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(run_session, cluster.nodes * 2, (0, 0, 0, 1, 1, 1)))


def test_each_node_shows_its_round_trips(cluster):
    def shows_them(client):
        own, *others = sorted(texts(row)["round-trip-ms"] for row in client.execute_command("KV.NODES"))
        return own == 0 and all(0.8 * ROUND_TRIP_MS < ms < 1.3 * ROUND_TRIP_MS for ms in others)

    eventually(lambda: all(map(shows_them, cluster.clients())))
