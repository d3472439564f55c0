"""`resp-kv bench` against a node that ends meanwhile and comes back."""

import json
import subprocess
import sys

from tests.e2e.server import Node, eventually


def bench(node, *options, **popen):
    return subprocess.Popen(
        [sys.executable, "-m", "resp_kv", "bench", "--at", f"127.0.0.1:{node.port}", "--json", *options],
        stdout=subprocess.PIPE, text=True, **popen)


def test_it_tells_what_clients_see(tmp_path):
    with Node(tmp_path) as node:
        running = bench(node, "--seconds", "0.3", "--pipeline", "4", "--keys", "10")
        told = json.loads(running.communicate(timeout=60)[0])
        assert told["commands"] > 0 and told["errors"] == {} and told["unanswered"] == 0
        assert 0 < told["p50_ms"] <= told["p99_ms"] <= told["max_ms"]
        assert 0 < node.client().dbsize() <= 10
        running, client = bench(node, "--seconds", "6", "--clients", "1"), node.client()
        eventually(lambda: client.dbsize() > 10)
        node.kill()
        node.start()
        told = json.loads(running.communicate(timeout=60)[0])
        assert told["commands"] > 0 and told["longest_silence_ms"] > 50
