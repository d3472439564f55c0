"""Cluster clients get the same results from us as from a real Redis Cluster, also when nodes come and go.

The right result of a program is what Redis gives at rest. We must give it at every moment (recording.py),
with two exceptions. While a node goes away, a program may fail with an error. And where a client with an
outdated map does not get it from Redis either, that case is printed and not judged.
"""

import shutil
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from tests.e2e.against_redis_cluster.deployments import REDIS_SERVER, OurCluster, RedisCluster
from tests.e2e.against_redis_cluster.libraries import LIBRARIES, NODE_FOLDER
from tests.e2e.against_redis_cluster.programs import KNOWN_RESULTS
from tests.e2e.against_redis_cluster.recording import LOSING_A_NODE, REST, Failed, record

pytestmark = [
    pytest.mark.skipif(not REDIS_SERVER.exists(), reason="needs tests/e2e/moving_in/install_servers"),
    pytest.mark.skipif(not shutil.which("node") or not (NODE_FOLDER / "node_modules").is_dir(),
                       reason="needs node, and npm install --prefix tests/e2e/node")]


def without_repeated_keys(result):
    """SCAN may return a key twice, by its contract. It does so here only after a change of the map."""
    return result | {"SCAN": sorted(set(result["SCAN"]))} if isinstance(result, dict) and (
        "SCAN" in result) else result


def compare(folder, changes, *, during):
    with ThreadPoolExecutor(2) as pool:
        theirs, ours = pool.map(partial(record, changes={REST: LIBRARIES} | changes, during=during),
                                [RedisCluster(folder / "redis"), OurCluster(folder / "ours")])
    right = {(library, program): results[0] for (change, _, library, program), results in theirs.items()
             if change == REST}
    known = {kind.__name__: result for kind, result in KNOWN_RESULTS.items()}
    for (library, program), result in right.items():
        assert not isinstance(result, Failed) and result == known.get(program, result), (library, program)
    assert ours.keys() == theirs.keys()

    def wrong(recorded, case):
        change, moment, library, program = case
        may_fail = moment == "during" and change in LOSING_A_NODE
        results = recorded[case] if change == REST else map(without_repeated_keys, recorded[case])
        return [result for result in results
                if result != right[library, program] and not (may_fail and isinstance(result, Failed))]

    only_ours = [case for case in ours
                 if wrong(ours, case) and (case[1] == "informed" or not wrong(theirs, case))]
    only_theirs = [case for case in ours if wrong(theirs, case) and not wrong(ours, case)]
    both = [case for case in ours if wrong(ours, case) and case not in only_ours]
    for case in both:
        print(*case, "\n  Redis:", str(wrong(theirs, case))[:300])
        print("  ours: ", str(wrong(ours, case))[:300])
    print(f"{len(ours)} cases. Wrong only here: {len(only_ours)}, only on Redis: {len(only_theirs)}, "
          f"on both: {len(both)}")
    assert not only_ours, "\n".join(
        f"{case}\n  right: {right[case[2:]]}\n  ours:  {wrong(ours, case)[0]}" for case in only_ours)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_at_rest_and_after_a_join(tmp_path):
    compare(tmp_path, {"join": ["redis-py", "ioredis"]}, during=False)


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_around_a_join_a_leave_a_kill_and_a_return(tmp_path):
    compare(tmp_path, dict.fromkeys(["join", "leave", "kill", "come_back"], LIBRARIES), during=True)
