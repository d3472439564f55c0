"""A command that removes most of very many items writes what is left, and no tombstones."""

import pytest

from cluster.atomic import large
from tests.resp_kv.large import forget, items_there, purge, repair
from tests.resp_kv.replicated import nodes
from tests.resp_kv.rig import Rig

__all__ = ["nodes"]
NUMBERS = range(1, 601)
CASES = {
    "list": ([f"RPUSH k {n}" for n in NUMBERS], "LTRIM k 560 -11", "LPUSH k new", ["LRANGE k 0 -1"]),
    "sorted set": ([f"ZINCRBY k {n} m{n}" for n in NUMBERS], "ZREMRANGEBYSCORE k 11 580", "ZINCRBY k 1 m20",
                   ["ZRANGE k 0 -1 WITHSCORES"]),
    "stream": ([*[f"XADD k {n}-1 f v" for n in NUMBERS], "XGROUP CREATE k g 580",
                "XREADGROUP GROUP g c COUNT 2 STREAMS k >"], "XTRIM k MAXLEN 30", "XADD k 700-1 f v",
               ["XRANGE k - +", "XPENDING k g", "XREADGROUP GROUP g c COUNT 1 STREAMS k >"])}


@pytest.mark.parametrize("is_transaction", [False, True])
@pytest.mark.parametrize("kind", CASES)
def test_only_the_rest_is_written(nodes, tmp_path, monkeypatch, kind, is_transaction):
    monkeypatch.setattr(large, "REMOVED_ITEMS_MAX", 100)
    (fill, removal, addition, reads), client, single = CASES[kind], nodes.clients[1], Rig(tmp_path / "single")

    def compare(*lines):
        assert client.pipeline(*lines) == [single.run(*line.split()) for line in lines]

    compare(*fill, "EXPIRE k 1000")
    writes = nodes[2].coordinator.replica.writes
    compare(*(["MULTI", addition, removal, addition.replace("700", "701"), "EXEC"] if is_transaction
              else [removal, addition]))
    assert nodes[2].coordinator.replica.writes - writes < 60
    compare(*reads, "TTL k")
    repair(nodes, 3)
    purge(nodes)
    assert 30 <= items_there(nodes, 2, b"k") < 50
    forget(nodes, 1)
    nodes.lose(0)
    assert client.run_patiently("PERSIST", "k") == 1
    compare(*reads)
    single.close()
