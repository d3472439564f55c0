"""Dead data can be seen, with what holds it, and `resp-kv reclaim` frees what can go."""

import json
import os
import re
import shutil
import time
import urllib.request

import pytest
import redis

from resp_kv.cli.running import reclaim as tool
from resp_kv.shell.dead_data.estimator import LOOK_S
from tests.e2e.cluster import Cluster, accepted, texts
from tests.e2e.server import eventually
from tests.e2e.test_advice import at, run
from tests.e2e.two_servers import free_port

MB = 1_000_000
VALUE_BYTES = 5000


def fill(client, prefix, megabytes, **options):
    keys = [f"{prefix}:{number}" for number in range(megabytes * MB // VALUE_BYTES)]
    pipeline = client.pipeline(transaction=False)
    for key in keys:
        pipeline.set(key, os.urandom(VALUE_BYTES), **options)
    pipeline.execute()
    return keys


def reclaim(node, code=0):
    got, said = run("reclaim", "--json", "--at", at(node))
    assert got == code, said
    return json.loads(said)


def stored_bytes(node):
    info = node.client().info("engine")
    return info["table_bytes"] + info["log_bytes"]


def progress_of(client, *words):
    return texts(client.execute_command("KV.RECLAIM", *words))


def test_one_node_frees_what_is_dead_and_keeps_the_rest(make_node):
    """So little is dead that the background work leaves it."""
    node = make_node()
    client = node.client()
    keys = fill(client, "key", 10)
    assert reclaim(node)["dead_data"]["bytes"] == 0
    client.delete(*keys[:160])
    eventually(lambda: client.info("engine")["dead_bytes"] == pytest.approx(0.8 * MB, rel=0.25))
    code, said = run("status", "--at", at(node))
    assert code == 0 and "dead data" not in said, said
    assert json.loads(run("status", "--json", "--at", at(node))[1])["dead_data"]["reclaimable_bytes"] > MB / 2

    kept = client.mget(keys)
    result = reclaim(node)
    assert result["freed_bytes"] == pytest.approx(0.8 * MB, rel=0.1) and result["dead_data"]["bytes"] == 0
    assert stored_bytes(node) < 9.4 * MB and client.mget(keys) == kept

    def takes_no_sample():
        before = client.info("engine")["dead_estimates"]
        time.sleep(2 * LOOK_S)
        return client.info("engine")["dead_estimates"] == before

    eventually(takes_no_sample)


def test_old_files_are_named_by_what_keeps_them(make_node):
    node = make_node()
    client = node.client()
    fill(client, "key", 2)
    assert client.save() and client.flushall()
    code, said = run("reclaim", "--at", at(node))
    assert code == 0 and re.search(r"2\.\d MB of old tables are held by the checkpoint", said), said
    shutil.rmtree(node.data / "checkpoint")
    eventually(lambda: client.info("engine")["dead_checkpoint_bytes"] == 0)

    client.config_set("log-keep-bytes", "100mb")
    fill(client, "key", 1)
    [holder] = eventually(lambda: reclaim(node)["dead_data"]["holders"])
    assert holder["cause"] == "kept_log" and holder["bytes"] >= MB


def test_requests_that_overlap_are_interrupted_or_are_wrong(make_node, monkeypatch):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    def ending_of(*actions):
        transaction = client.pipeline()
        for action in actions:
            transaction.execute_command("KV.RECLAIM", action)
        transaction.execute()
        eventually(lambda: not progress_of(client)["running"])
        return progress_of(client)["stage"]

    node = make_node()
    client = node.client()
    assert ending_of("STOP") == "idle" and ending_of("START", "STOP") == "stopped"
    assert ending_of("START", "STOP", "START", "START") == "done"
    assert run("reclaim", "--stop", "--at", at(node))[0] == 0

    client.delete(*fill(client, "key", 1))
    monkeypatch.setattr(tool, "watch", interrupt)
    code, said = run("reclaim", "--at", at(node))
    assert code == 130 and "the nodes go on" in said
    eventually(lambda: stored_bytes(node) < 10_000)

    with pytest.raises(redis.ResponseError, match="syntax"):
        progress_of(client, "START", "NOW")
    client.execute_command("ACL SETUSER default -@admin")
    code, said = run("reclaim", "--at", at(node))
    assert code == 1 and "kv.reclaim" in said


def test_an_absent_node_holds_collections_until_it_is_back(tmp_path):
    port = free_port()
    cluster = Cluster(tmp_path, "--cluster-partitions", "8", "--write-request-timeout", "5000",
                      "--read-request-timeout", "60000")
    cluster[0].options += ("--metrics-port", str(port))
    with cluster:
        spread, whole = cluster[0].client(), cluster[0].client(db=1)
        for client, key in (spread, "expired"), (whole, "deleted"), (whole, "live"):
            client.hset(key, mapping={field: os.urandom(VALUE_BYTES) for field in range(200)})
        cluster.catch_up()
        cluster.kill(2)
        cluster.wait_for_loss(2)
        eventually(lambda: accepted(lambda: spread.pexpire("expired", 100) + whole.delete("deleted") + 1))
        keys = fill(spread, "missed", 1)
        eventually(lambda: not spread.exists("expired"))

        result = reclaim(cluster[0], code=2)
        [holder] = result["dead_data"]["holders"]
        assert (holder["cause"], holder["nodes"]) == ("absent", [at(cluster[2])])
        assert holder["kinds"]["collections"] == pytest.approx(2 * 2 * MB, rel=0.1)
        assert holder["kinds"]["hints"] >= 0.9 * MB
        said = run("status", "--at", at(cluster[0]))[1]
        assert f"held for the absent node {at(cluster[2])}" in said, said
        assert re.search(r"(3\.[5-9]|4\.[0-4]) MB of expired or deleted collections", said), said
        told = json.loads(run("status", "--json", "--at", at(cluster[0]))[1])
        assert told["dead_data"]["held"]["collections"] == pytest.approx(4 * MB, rel=0.1)
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=60) as page:
            assert f'dead_held_by_bytes{{cause="absent",members="{at(cluster[2])}"}}' in page.read().decode()

        cluster.start(2)
        eventually(lambda: json.loads(run("hints", "--json", "--at", at(cluster[0]))[1]) == [])

        def frees_all():
            return reclaim(cluster[0])["dead_data"]["held_bytes"] < 10_000 and (
                [stored_bytes(node) for node in cluster.nodes] == [pytest.approx(2 * MB, rel=0.2)] * 3)

        assert frees_all() or frees_all()  # the returned node may learn of a delete only during the first run
        assert whole.hlen("live") == 200 and all(map(spread.exists, keys))
        assert not spread.exists("expired") and not whole.exists("deleted")
