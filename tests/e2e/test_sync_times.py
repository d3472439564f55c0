"""INFO, the metrics and `doctor` show how long the syncs of a real node take."""

import json
from urllib.request import urlopen

from tests.e2e import forking
from tests.e2e.bad_disk import BadDisk
from tests.e2e.two_servers import free_port

DELAY_MS, WRITES = 120, 8


def test_a_slow_disk_shows_everywhere(make_node):
    port = free_port()
    node = make_node("--metrics-port", str(port), "--appendfsync", "always", start=False)
    disk = BadDisk(node.data)
    node.start(env=disk.environment)
    client, at = node.client(), f"127.0.0.1:{node.port}"
    disk.delay("sync", ms=DELAY_MS)
    for number in range(WRITES):
        client.set("k", number)
    disk.mend()

    info = client.info("resp_kv")
    assert info["syncs"] >= WRITES and info["sync_total_usec"] >= WRITES * DELAY_MS * 1000
    assert info["sync_p99_usec"] >= info["sync_p50_usec"] > DELAY_MS * 1000
    with urlopen(f"http://127.0.0.1:{port}/metrics") as page:
        samples = dict(line.rsplit(" ", 1) for line in page.read().decode().splitlines())
    assert float(samples["resp_kv_sync_seconds_count"]) - float(
        samples['resp_kv_sync_seconds_bucket{le="0.065536"}']) >= WRITES
    said = forking.run("doctor", "--at", at).stdout
    assert f"syncs at {at} usually take" in said and f"check the disk of {at}, which is slow" in said
    assert "appendfsync" not in said

    client.config_set("appendfsync", "everysec")
    report = json.loads(forking.run("doctor", "--json", "--at", at).stdout)
    assert report["syncs"][at]["syncs"] >= WRITES and "appendfsync" not in str(report["findings"])
    assert f"appendfsync is everysec on {at}, so a power cut can lose" in str(report["recommendations"])
