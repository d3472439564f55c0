"""SET with a comparison, DELEX, DIGEST and DELIFEQ, on one node and through a cluster.

The replies are those of Redis 8.8, and for DELIFEQ those of Valkey 9.1.
"""

import pytest

from tests.resp_kv.replicated import nodes
from tests.resp_kv.routing.test_router import five

__all__ = ["five", "nodes"]
DIGEST, WRONG_TYPE = "f7042be43fb80714", "WRONGTYPE Operation against a key holding the wrong kind of value"
SYNTAX, BAD_DIGEST = "ERR syntax error", "ERR must be exactly 16 hexadecimal characters"
# The command, its reply, and the value of its key afterwards. Before, `k` is "v" and `list` is a list.
CASES = [
    ("SET k w IFEQ v", b"OK", b"w"), ("SET k w ifeq x", None, b"v"), ("SET k w IFEQ x GET", b"v", b"v"),
    ("SET k w GET IFEQ v PX 9000", b"v", b"w"), ("SET k w IFNE v", None, b"v"),
    ("SET k w IFNE x", b"OK", b"w"),
    ("SET none w IFEQ v", None, None), ("SET none w IFNE v", b"OK", b"w"), ("SET none w IFDEQ x", None, None),
    ("SET none w IFDNE x", b"OK", b"w"), (f"SET k w IFDEQ {DIGEST.upper()}", b"OK", b"w"),
    (f"SET k w IFDNE {DIGEST}", None, b"v"), ("SET k w IFDNE x", BAD_DIGEST, b"v"),
    ("SET k w IFEQ x IFEQ v", b"OK", b"w"), ("SET k w IFEQ NX", None, b"v"), ("SET k w IFEQ", SYNTAX, b"v"),
    ("SET k w XX IFEQ v", SYNTAX, b"v"), ("SET k w IFEQ v IFNE x", SYNTAX, b"v"),
    ("GETEX k IFEQ v", SYNTAX, b"v"), ("SET list w IFNE v", WRONG_TYPE, WRONG_TYPE),
    ("DIGEST k", DIGEST.encode(), b"v"), ("DIGEST none", None, None), ("DIGEST list", WRONG_TYPE, WRONG_TYPE),
    ("DELEX k", 1, None), ("DELEX list", 1, None), ("DELEX k ifeq v", 1, None), ("DELEX k IFEQ x", 0, b"v"),
    ("DELEX k IFNE x", 1, None), ("DELEX none IFNE x", 0, None), (f"DELEX k IFDEQ {DIGEST}", 1, None),
    (f"DELEX k IFDNE {DIGEST}", 0, b"v"), ("DELEX k IFDEQ x", BAD_DIGEST, b"v"), ("DELEX none IF v", 0, None),
    ("DELEX k IF v", "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE", b"v"),
    ("DELEX k IFEQ", "ERR wrong number of arguments for 'delex' command", b"v"),
    ("DELEX list IFEQ v", "ERR Key should be of string type if conditions are specified", WRONG_TYPE),
    ("DELIFEQ k v", 1, None), ("DELIFEQ k x", 0, b"v"), ("DELIFEQ none v", 0, None),
    ("DELIFEQ list v", WRONG_TYPE, WRONG_TYPE),
]


def outcomes(run, cases):
    for line, _, _ in cases:
        for preparation in "DEL none", "DEL list", "RPUSH list v", "SET k v":
            run(*preparation.split())
        replies = run(*line.split()), run("GET", line.split()[1])
        yield line, *[str(reply) if isinstance(reply, Exception) else reply for reply in replies]


def test_on_one_node(rig):
    assert list(outcomes(rig.run, CASES)) == CASES


def test_on_a_cluster(nodes):
    assert list(outcomes(nodes.clients[1].run, CASES)) == CASES


@pytest.mark.parametrize("line", ["SET k w IFEQ v", "SET k w IFNE x", "DELEX k IFEQ v", "DELIFEQ k v"])
def test_fallbacks_do_not_decide_a_comparison(five, line):
    for node in five:
        node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
    client = five.new_client(1)
    client.run("SET", "k", "v")
    five.lose(3)
    five.lose(4)
    assert "fallbacks serve only commands whose effects merge" in str(client.run_patiently(*line.split()))
