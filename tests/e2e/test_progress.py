"""A real refill, as INFO, `status`, `cluster status` and the metrics show it."""

import random
import re
import shutil
import urllib.request

import pytest
from typer.testing import CliRunner

from resp_kv.cli.running import status, topology
from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port

KEYS, VALUE_BYTES = 1500, 2000
FIGURES = r" is copying its data from the others: [\d.]+ .B of about [\d.]+ MB, [\d.]+ \w+/s, "


@pytest.mark.slow
def test_a_refill_shows_its_bytes_rate_and_time_left(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS) as cluster:
        pipe = cluster[0].client().pipeline(transaction=False)
        for number in range(KEYS):
            pipe.set(number, random.randbytes(VALUE_BYTES))
        pipe.execute()
        cluster.kill(2)
        shutil.rmtree(cluster[2].data)
        port, at = free_port(), f"127.0.0.1:{cluster[0].port}"
        cluster[2].start("--repair-rate-limit", "100kb", "--metrics-port", str(port))
        client = cluster[2].client()

        def line_with_time_left():
            line = client.info("cluster").get("transfer0")
            return line if line and line["seconds_left"] > 0 and line["partitions_left"] < 29 else None

        line = eventually(line_with_time_left, 120)
        client.config_set("repair-rate-limit", "1kb")
        assert "repair-rate-limit is 102400 bytes a second" in cluster[2].log
        advice = f"recommended: on 127.0.0.1:{cluster[2].port}, repair-rate-limit is 1024"
        assert advice in forking.run("doctor", "--at", f"127.0.0.1:{cluster[2].port}").stdout
        assert (line["port"], line["reason"]) == (cluster[2].port, "refill")
        assert line["total_bytes"] == pytest.approx(KEYS * VALUE_BYTES, rel=0.5)
        said = re.compile(f"127.0.0.1:{cluster[2].port}{FIGURES}")
        assert any(map(said.match, status.complaints(status.look(at, ""))))
        assert said.search(CliRunner().invoke(topology.app, ["status", "--at", at]).output)
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=60) as answer:
            metrics = answer.read().decode()
        assert f'transfer_expected_bytes{{reason="refill",to="127.0.0.1:{cluster[2].port}"}}' in metrics
        assert "resp_kv_copies_available 2.0" in metrics
        client.config_set("repair-rate-limit", 0)
        eventually(lambda: client.info("cluster")["transfers"] == 0, 120)
