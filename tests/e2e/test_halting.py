"""A real node that finds a broken invariant halts and says why, and the other two go on."""

import json
import signal
from contextlib import suppress

import pytest
import redis

from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted
from tests.e2e.server import eventually
from tests.e2e.test_metrics import get, metrics
from tests.e2e.two_servers import free_port
from tests.invariants import LOGGED

WHY = "has no entry in flight"


def verdict(command, node):
    done = forking.run(command, "--json", "--at", f"127.0.0.1:{node.port}")
    assert done.returncode == 2, done
    told = json.loads(done.stdout)
    return told.get("attention") or told["findings"]


def halts(node):
    """The signal reaches only the logs that the node leads at that moment."""
    node.process.send_signal(signal.SIGWINCH)
    with suppress(redis.RedisError), node.client() as client:
        client.incr("tries")
    return LOGGED in node.log


def test_a_leader_halts_until_it_is_restarted(tmp_path):
    with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as cluster:
        victim, other, port = cluster[0], cluster[1], free_port()
        victim.module, victim.may_halt = "tests.e2e.halting_server", True
        victim.options += ("--metrics-port", str(port))
        cluster.mend()
        cluster.use_database(cluster.whole_database_of(0))
        idle = victim.client(single_connection_client=True)
        eventually(lambda: accepted(lambda: idle.set("n", 41)))
        assert metrics(port)["resp_kv_halted"] == 0 and idle.info("cluster")["broken_invariant"] == ""

        eventually(lambda: halts(victim))
        assert other.client().incr("n") == 42
        with pytest.raises(redis.ConnectionError):
            idle.ping()
        for level in b"ONE", b"QUORUM":
            link = victim.link()
            assert link.ask(b"KV.CONSISTENCY", b"READ", level, b"WRITE", level) == b"+OK\r\n"
            for command in b"GET n", b"SET n 0", b"INCR n", b"BLPOP jobs 1":
                assert link.ask(*command.split()).startswith(b"-CLUSTERDOWN this node has halted")

        assert WHY in victim.log and WHY.encode() in victim.link().ask(b"INFO", b"cluster")
        assert metrics(port)["resp_kv_halted"] == 1
        assert get(port, "/readyz")[0] == 503 and get(port, "/healthz")[0] == 200
        for command, node in ("status", other), ("status", victim), ("doctor", other):
            [sentence] = [one for one in verdict(command, node) if f":{victim.port} has halted" in one]
            assert WHY in sentence
        cluster.wait_for_loss(0)

        assert victim.stop() == 0
        cluster.start(0)
        assert victim.client().incr("n") == 43 and metrics(port)["resp_kv_halted"] == 0
