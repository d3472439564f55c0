"""Unchanged libraries on database 0 of five nodes, without hash tags. All tests share one cluster."""

import subprocess
from pathlib import Path

import pytest

from tests.e2e.across.recorder import Recorder
from tests.e2e.applications.test_shared_state import configure_django
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT, long_cases
from tests.e2e.server import ROOT, eventually
from tests.e2e.test_node_clients import FOLDER, node_js, run
from tests.sim.history import OK, UNKNOWN
from tests.soak.across import AcrossBanks
from tests.soak.banks import BankClient

__all__ = ["node_js"]
pytestmark = pytest.mark.slow

ARQ_PYTHON = ROOT / "build/arq/bin/python"
ARQ_PROGRAM = Path(__file__).with_name("arq_program.py")
DJANGO, DJANGO_REDIS = "django.core.cache.backends.redis.RedisCache", "django_redis.cache.RedisCache"
PAGES = {f"page:{number}": {"text": "p" * number**2} for number in range(120)}
HOUR_S = 3600


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), *PATIENT, *FEW_PARTITIONS, nodes=5) as cluster:
        yield cluster


@pytest.fixture
def recorder(cluster):
    with Recorder(cluster[0]) as recorder:
        yield recorder
    assert recorder.errors() == []


@pytest.fixture
def cache(request, recorder, cluster):
    """Both backends write at the first location, and read at the others."""
    from django.core.cache import caches
    from django.test import override_settings

    configure_django()
    locations = [recorder.url, *map(url_of, cluster.nodes[1:])]
    with override_settings(CACHES={"default": {"BACKEND": request.param, "LOCATION": locations}}):
        yield caches["default"]


def url_of(node):
    return f"redis://{node.host}:{node.port}/0"


@pytest.mark.parametrize(("cache", "sent"), [(DJANGO, {"MSET", "EXPIRE MSET"}), (DJANGO_REDIS, {"SET"})],
                         indirect=["cache"], ids=["django", "django-redis"])
def test_the_cache_api_of_django(cache, sent, recorder, cluster):
    client = cluster[1].client()
    assert not cache.set_many(PAGES, HOUR_S)
    assert cache.get_many([*PAGES, "none"]) == PAGES
    assert all(0 < client.ttl(cache.make_key(key)) <= HOUR_S for key in PAGES)
    cache.set_many({"page:0": "new", "count": 1}, None)
    assert client.ttl(cache.make_key("page:0")) == -1
    assert (cache.incr("count", 5), cache.decr("count")) == (6, 5)
    assert not cache.add("count", 0) and cache.get_or_set("other", 7) == 7
    assert cache.touch("count", HOUR_S) and not cache.touch("none")
    assert cache.incr_version("page:0") == 2 and cache.get("page:0", version=2) == "new"

    cache.set_many({"page:1": 1, "page:2": 2}, 0)
    assert cache.get_many(["page:1", "page:2"]) == {}
    cache.set_many({"page:3": 3, "brief": 4}, 1)
    eventually(lambda: cache.get_many(["page:3", "brief"]) == {})
    cache.delete_many(PAGES)
    assert cache.delete("other") and cache.get_many([*PAGES, "other", "count"]) == {"count": 5}
    cache.clear()
    assert not cache.has_key("count") and client.keys() == []
    assert recorder.committed_across_slots() >= sent


@pytest.mark.parametrize("cache", [DJANGO_REDIS], indirect=True, ids=["django-redis"])
def test_what_django_redis_adds(cache, recorder):
    cache.set_many(PAGES | {"kept": 1}, HOUR_S)
    assert cache.persist("kept") and cache.ttl("kept") is None
    assert cache.expire("kept", HOUR_S) and 0 < cache.pttl("kept") <= 1000 * HOUR_S
    assert cache.sadd("page:tags", "a", "b") == 2 and cache.smembers("page:tags") == {"a", "b"}
    eventually(lambda: set(cache.iter_keys("page:*", itersize=1000)) == {*PAGES, "page:tags"})
    with cache.lock("lock", timeout=HOUR_S) as lock:
        assert not cache.lock("lock").acquire(blocking=False) and lock.extend(1)
        assert cache.delete_pattern("page:*") == len(PAGES) + 1
    assert cache.get_many([*PAGES, "kept"]) == {"kept": 1}
    eventually(lambda: cache.keys("*") == ["kept"])
    assert recorder.committed_across_slots() == {"SET", "DEL"}


@pytest.mark.skipif(not (FOLDER / "node_modules/keyv").is_dir(),
                    reason="Keyv is not installed (npm install --prefix tests/e2e/node)")
@pytest.mark.parametrize("scenario", ["keyv", "ioredis", *long_cases("node-redis"), "node-redis-resp3"])
def test_a_library_of_node_js(node_js, recorder, scenario):
    run(node_js, scenario, recorder.port, "across.mjs")
    sent = {"SET", "EXISTS", "UNLINK"} if scenario == "keyv" else {"HGETALL HSET INCR SET", "INCR"}
    assert recorder.committed_across_slots() == sent


@pytest.mark.skipif(not ARQ_PYTHON.with_name("arq").exists(),
                    reason="arq is not installed (tests/e2e/across/install_arq)")
def test_arq(recorder, cluster):
    with Recorder(cluster[1]) as other:
        done = subprocess.run([ARQ_PYTHON, ARQ_PROGRAM, recorder.url, other.url],
                              capture_output=True, text=True, timeout=240)
    assert done.returncode == 0, done.stderr
    assert other.errors() == []
    assert recorder.committed_across_slots() | other.committed_across_slots() >= {
        "PSETEX ZADD", "EXPIRE GET INCRBY ZREM", "DEL SET ZREM", "DEL ZINCRBY", "GET ZSCORE", "EXISTS ZSCORE"}


def test_ten_thousand_keys(cluster):
    values = {f"key:{number}": b"%0100d" % number for number in range(10_000)}
    writing, reading, deleting = [client.pipeline() for client in cluster.clients()[:3]]
    for key, value in values.items():
        writing.set(key, value, ex=HOUR_S)
        reading.get(key)
    assert writing.execute() == [True] * len(values)
    assert reading.execute() == list(values.values())
    assert deleting.delete(*values).execute() == [len(values)]
    assert cluster[3].client().exists(*values) == 0


def test_transfers_take_effect_once_when_their_node_is_killed(cluster):
    """The clients and the checker are those of `make soak`."""
    victim, *others = cluster.nodes
    survivors = [node.client() for node in others]
    banks = AcrossBanks()
    clients = [BankClient(number, [node], banks, seed=1, strict=False, pause_s=0.001)
               for number, node in enumerate([victim] * 12 + others)]

    def transfers(result):
        return [one for bank in banks.banks for one in bank.operations
                if one.result == result and len(one.postings) == 2]

    for client in clients:
        client.start()
    try:
        eventually(lambda: len(transfers(OK)) >= 50)
        victim.kill()
        for client in clients[:-len(others)]:
            client.stopping.set()
        before = len(transfers(OK))
        eventually(lambda: len(transfers(OK)) >= before + 50)
    finally:
        for client in clients:
            client.stopping.set()
        for client in clients:
            client.join()
    banks.judge(others[0])
    eventually(lambda: not any(client.info("cluster")["cross_slot_open_parts"] for client in survivors))
    cluster.mend()
    banks.judge(victim)
    assert banks.faults == [] and not any(client.crash for client in clients)
    assert any(f"via port {victim.port}" in one.text for one in transfers(UNKNOWN))

    victim.client().rpop(banks.banks[0].key("l"))
    banks.judge(victim)
    assert banks.faults, "the checker must notice half a transfer"
