"""redigo as a cluster client, while a master is killed and returns. sentinel/ has it as a Sentinel client."""

import pytest

from tests.e2e.against_redis_cluster.deployments import OurCluster
from tests.e2e.sentinel.rig import Client, has_go


@pytest.mark.skipif(not has_go(), reason="needs Go and redigo, which .ci/install installs")
def test_it_reaches_all_slots_again_and_each_write_counts_once(tmp_path):
    def reaches_all_slots():
        for _ in range(50):
            client.wait_for_more(30)
            last = sorted(client.acknowledged.copy())[-30:]
            if last[-1] - last[0] == 29:
                return True
        return False

    with OurCluster(tmp_path) as ours:
        ours.settle()
        with Client("redisc", [("127.0.0.1", ours.seeds[0])], tmp_path) as client:
            assert reaches_all_slots()
            ours.kill()
            assert reaches_all_slots()
            ours.come_back()
            assert reaches_all_slots()
        assert set(ours.cluster[0].client().mget([f"done:{n}" for n in client.acknowledged])) == {b"1"}
