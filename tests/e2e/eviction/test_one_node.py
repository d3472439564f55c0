"""A single node as a cache."""

import re
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest
import redis
from typer.testing import CliRunner

from benchmarks.eviction.hits import value_of
from resp_kv.cli.app import app
from tests.e2e.eviction.cache import (
    BOUND,
    MIB,
    evicting,
    fill,
    folder_bytes,
    hashes,
    key_count,
    strings,
    watching,
)
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port
from tests.io_counts import read_bytes

ROOT = Path(__file__).parents[3]
LONG = [pytest.mark.long, pytest.mark.timeout(3600)]      # ten times the bound takes many minutes


@pytest.mark.parametrize(("make", "value_bytes", "times"), [
    pytest.param(strings(10_000), 10_000, 2, id="10 KB"),
    pytest.param(strings(100), 100, 1.2, id="100 bytes"),
    pytest.param(hashes(500, 100), 50_000, 1.2, id="large hashes"),
    pytest.param(strings(10_000), 10_000, 10, id="10 KB, ten times", marks=LONG),
    pytest.param(strings(100), 100, 10, id="100 bytes, ten times", marks=LONG),
    pytest.param(hashes(10, 100), 1000, 10, id="small hashes, ten times", marks=LONG),
    pytest.param(hashes(500, 100), 50_000, 10, id="large hashes, ten times", marks=LONG)])
def test_the_folder_stays_within_the_bound(make_node, make, value_bytes, times):
    node = make_node(*evicting())
    kept, _ = fill([node], strings(100), MIB // 8, database=1)
    with watching([node]) as peaks:
        written, error = fill([node], make, times * BOUND)
    assert error is None and peaks[0] <= BOUND
    assert key_count(node, 1) == len(kept)
    client = node.client()
    eventually(lambda: key_count(node) + client.info("stats")["evicted_keys"] == len(written))
    assert BOUND / 2 <= key_count(node) * value_bytes < BOUND
    if value_bytes == 50_000:
        assert {client.hlen(b"key:%d" % number) for number in written} == {0, 500}


def metrics_at(port):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as page:
        found = re.findall(r"^resp_kv_(\w+) (.*)$", page.read().decode(), re.MULTILINE)
    return {name: float(value) for name, value in found}


def test_what_clients_see(make_node):
    port = free_port()
    node = make_node("--notify-keyspace-events", "Eeg", "--metrics-port", str(port))
    client, watcher, tracker = node.client(), node.link(), node.link()
    written, _ = fill([node], strings(10_000), 1.3 * BOUND)
    oldest, hot = [b"key:%d" % number for number in written[:50]], written[50:100]
    events = node.client().pubsub()
    events.psubscribe("__keyevent@0__:*")
    assert events.get_message(timeout=60)["type"] == "psubscribe"
    assert watcher.ask(b"WATCH", *oldest) == b"+OK\r\n"
    tracker.ask(b"HELLO", b"3")
    tracker.ask(b"CLIENT", b"TRACKING", b"ON", b"BCAST", b"PREFIX", oldest[0])
    assert client.info("stats")["evicted_keys"] == 0

    client.config_set("eviction-databases", "0", "eviction-disk-bytes", "1gb")
    assert all(client.get(b"key:%d" % number) == value_of(number, 10_000) for number in hot)
    client.config_set("eviction-disk-bytes", BOUND)
    eventually(lambda: folder_bytes(node.data) <= BOUND and not client.exists(*oldest))
    assert client.exists(*[b"key:%d" % number for number in hot]) == len(hot)
    assert metrics_at(port)["eviction_bound_bytes"] == BOUND
    policies = [node.client(db=db).info("memory")["maxmemory_policy"] for db in (0, 1)]
    assert policies == ["allkeys-lru", "noeviction"]

    client.config_set("eviction-disk-bytes", "1gb")        # eviction goes on for a while below the bound
    heard = []

    def all_counts_agree():
        heard.extend(iter(lambda: events.get_message(timeout=1), None))
        return len(heard) == client.info("stats")["evicted_keys"] == len(written) - key_count(node) == (
            metrics_at(port)["keys_evicted_total"])

    eventually(all_counts_agree)
    assert {message["channel"] for message in heard} == {b"__keyevent@0__:evicted"}
    assert [watcher.ask(b"MULTI"), watcher.ask(b"EXEC")][1] == b"*-1\r\n"
    assert b"invalidate" in tracker.ask(b"PING")
    with pytest.raises(redis.ResponseError, match="eviction-databases"):
        client.swapdb(0, 1)
    assert client.swapdb(1, 2)

    count = key_count(node)
    node.kill()
    node.start()
    assert key_count(node) == count and not node.client().exists(*oldest)


def test_the_volatile_policies_take_only_keys_with_a_ttl(make_node):
    node = make_node(*evicting(policy="volatile-ttl"))
    client = node.client()
    lasting, _ = fill([node], strings(10_000), 0.2 * BOUND)
    late, _ = fill([node], strings(10_000, b"EX", b"90000"), 0.1 * BOUND)
    _, error = fill([node], strings(10_000, b"EX", b"900"), 0.8 * BOUND)
    assert error is None and client.info("stats")["evicted_keys"]
    assert client.exists(*[b"key:%d" % number for number in late]) == len(late)

    client.config_set("eviction-policy", "volatile-lru")
    with watching([node]) as peaks:
        more, error = fill([node], strings(10_000), BOUND)
    assert error.startswith("-OOM") and "no key has a TTL" in error and peaks[0] <= BOUND
    assert client.info("keyspace")["db0"]["expires"] == 0
    assert node.client(db=1).set("other", "database")
    assert client.delete(*[b"key:%d" % number for number in lasting]) == len(lasting)
    eventually(lambda: fill([node], strings(10_000), 1)[1] is None)


def test_commands_that_store_values_again_keep_a_full_cache_within_the_bound(make_node):
    node = make_node(*evicting(policy="volatile-lru"))
    written, error = fill([node], strings(10_000), BOUND)
    assert error.startswith("-OOM")
    pipeline = node.client().pipeline(transaction=False)
    for number in written[:1000]:
        pipeline.rename(f"key:{number}", f"old:{number}")
    with watching([node]) as peaks:
        assert all(pipeline.execute())
    assert peaks[0] <= BOUND


def test_other_databases_may_pass_the_bound(make_node):
    node = make_node(*evicting())
    cached, _ = fill([node], strings(10_000), 0.3 * BOUND)
    kept, error = fill([node], strings(10_000), 1.2 * BOUND, database=1)
    assert error is None
    eventually(lambda: key_count(node) < len(cached) / 10)
    assert fill([node], strings(10_000), 0.3 * BOUND)[1] is None
    assert key_count(node, 1) == len(kept)
    told = CliRunner().invoke(app, ["doctor", "--at", f"127.0.0.1:{node.port}"]).output
    assert "databases that do not evict take" in " ".join(told.split())


def test_writers_go_on_after_a_flush_of_the_other_databases(make_node):
    node = make_node(*evicting())
    fill([node], strings(10_000), 0.9 * BOUND, database=1)
    eventually(lambda: "do not evict" in node.client().info("resp_kv")["eviction_warning"])
    node.client().flushall()
    assert CliRunner().invoke(app, ["reclaim", "--at", f"127.0.0.1:{node.port}"]).exit_code == 0
    written, error = fill([node], strings(10_000), 0.5 * BOUND)
    assert error is None and key_count(node) == len(written)


def test_the_reads_of_eviction_follow_the_bytes_written(make_node):
    node = make_node(*evicting())
    fill([node], strings(MIB), BOUND)
    pid = node.client().info("server")["process_id"]
    before = read_bytes(pid)
    with watching([node]) as peaks:
        _, error = fill([node], strings(MIB), BOUND)
    assert error is None and peaks[0] <= BOUND
    assert read_bytes(pid) - before < 15 * BOUND


def test_a_checkpoint_and_the_kept_log_do_not_empty_the_cache(make_node):
    node = make_node(*evicting(), "--log-keep-bytes", "1gb")
    fill([node], strings(10_000), 0.6 * BOUND)
    assert node.client().save()
    saved = {path: path.stat().st_size for path in node.data.glob("*/*.sst")}
    with watching([node]) as peaks:
        assert fill([node], strings(10_000), BOUND)[1] is None
    assert peaks[0] <= BOUND <= 2 * key_count(node) * 10_000
    assert saved and saved == {path: path.stat().st_size for path in saved}


def test_writers_go_on_while_the_folder_shrinks_to_a_new_bound(make_node):
    node = make_node()
    fill([node], strings(10_000), 4 * BOUND)
    client = node.client()
    client.config_set("eviction-databases", "0", "eviction-disk-bytes", BOUND)
    assert client.set("first", "write") and client.info("resp_kv")["eviction_used_bytes"] > BOUND
    assert fill([node], strings(10_000), BOUND)[1] is None
    eventually(lambda: folder_bytes(node.data) <= BOUND)
    assert key_count(node) * 10_000 >= BOUND / 2


def test_old_and_wrong_directives_delete_nothing(make_node):
    node = make_node("--maxmemory", "200mb", "--maxmemory-policy", "allkeys-lru",
                     "--eviction-disk-bytes", "64mb")
    written, error = fill([node], strings(10_000), 1.1 * BOUND)
    assert error is None and key_count(node) == len(written)
    assert "set eviction-databases, eviction-disk-bytes and eviction-policy" in node.log
    with pytest.raises(redis.ResponseError, match="at least 64mb"):
        node.client().config_set("eviction-databases", "0", "eviction-disk-bytes", "10mb")
    assert node.client().config_get("eviction-databases") == {"eviction-databases": ""}


def test_the_manual_with_django(make_node):
    node = make_node("--eviction-disk-bytes", "64mb", start=False)
    words = node.command()
    words.insert(words.index("serve") + 1, ROOT / "conf/cache.conf")
    node.command = lambda: words
    node.start()
    [example] = re.findall(r"```python\n(.*?)```", (ROOT / "docs/cache.md").read_text(), re.DOTALL)
    program = example.replace("6379", str(node.port)) + """
import os
for batch in range(90):
    cache.set_many({f"page:{batch}:{number}": os.urandom(10_000) for number in range(100)})
    assert cache.get("page")
assert cache.get("page:0:0") is None and cache.get("page:89:0") and caches["sessions"].get("visitor") == "Ada"
"""
    with watching([node]) as peaks:
        subprocess.run([sys.executable, "-c", program], check=True, timeout=120)
    assert peaks[0] <= BOUND
