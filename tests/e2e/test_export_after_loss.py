"""An export that begins while a killed node is still in the map of slots."""

import pytest

from tests.e2e.cluster import Cluster
from tests.e2e.dumps.fetching import parsed
from tests.e2e.forking import run


@pytest.mark.slow
def test_it_has_all_keys(tmp_path):
    values = {b"key:%d" % number: b"%d" % number for number in range(300)}
    with Cluster(tmp_path, "--cluster-partitions", "16", "--cluster-node-timeout", "4000") as cluster:
        cluster[0].client().mset(values)
        cluster.catch_up()
        cluster.kill(2)
        done = run("export", tmp_path / "all.rdb", "--from", f"redis://127.0.0.1:{cluster[0].port}")
    assert done.returncode == 0, done.stderr
    assert parsed(tmp_path / "all.rdb")[0] == {(0, key): value for key, value in values.items()}
