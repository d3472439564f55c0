"""Members of release 0.6.0 and later note an emptied ACL file and a step of all clocks (mishaps.py)."""

import json
import time

import pytest

from tests.e2e.released import mishaps
from tests.e2e.released.release import ask
from tests.e2e.released.test_released_data import WITH_CACHES, stopped_cluster, unpack
from tests.e2e.released.users import ACL_FILE
from tests.e2e.shifted_clock import Clock


@pytest.mark.parametrize("release", WITH_CACHES)
def test_a_restart_right_after_them_keeps_the_users_and_the_keys_with_a_ttl(release, tmp_path):
    expected = unpack(release, "mishaps", tmp_path)
    with stopped_cluster(tmp_path, "mishaps") as cluster:
        emptied = cluster[mishaps.EMPTIED].data
        assert json.loads((emptied / "users.json").read_text())["emptied"]
        assert (emptied / ACL_FILE).read_text() == "" and len(expected["users"]) == 3
        leads_ms, stepped_ms = zip(*map(mishaps.clock_step_of, cluster.nodes), strict=True)
        assert leads_ms == pytest.approx([mishaps.STEP_MS] * 3, rel=0.01)

        clock = Clock(tmp_path)
        clock.shift(max(stepped_ms) + 2000 - time.time_ns() // 1_000_000)  # it shifts by whole seconds
        for node in cluster.nodes:
            node.start(wait=False, env=clock.environment)
        cluster.mend()
        for node in cluster.nodes:
            link = node.link()
            assert ask(link, "GET", "session") == "alive"
            assert ask(link, "ACL", "LIST") == expected["users"]
