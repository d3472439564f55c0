"""Batches of a whole database that end early, fail in part, or are damaged. Node 0 is the leader."""

import pytest

from cluster.bus.wire import frame_of
from cluster.placement.keys import stored_key
from tests.resp_kv.replicated import parsed
from tests.resp_kv.rig import ReplyError, encode
from tests.resp_kv.routing.test_fence import warm_up
from tests.resp_kv.routing.test_one_order import WHOLE, client_at, nodes
from tests.resp_kv.routing.test_router import body_of

__all__ = ["nodes"]
VALUE = b"x" * 9000
BATCH_FLAG = 64


@pytest.mark.parametrize("through", [0, 1])
def test_a_transaction_that_ends_with_a_long_read_runs_once(nodes, through):
    nodes.ask(0, WHOLE, ("SET", "long", VALUE))
    reply = nodes.ask(through, WHOLE, "INCR m", "MULTI", "INCR n", ("MGET", *["long"] * 130), "EXEC")
    assert reply[0] == 1
    assert nodes.ask(0, WHOLE, "GET n") == b"1"


@pytest.mark.parametrize("limit_mb, held_mb", [(1, 32), (40, 40)])
def test_replies_do_not_pile_up_at_the_leader(nodes, limit_mb, held_mb):
    nodes.ask(0, WHOLE, ("SET", "long", VALUE))
    nodes.repair()
    warm_up(nodes, "SET n 1", 1)
    nodes[0].rig.node.traffic.unsent_bytes_max = limit_mb << 20
    client = client_at(nodes, 0)
    first = client.raw(encode("INCR", "n") + encode("MGET", *["long"] * 60) * 90)
    assert held_mb << 20 < len(first) < held_mb + 2 << 20
    nodes.pass_ms(10)
    assert len(first) + len(client.output()) == len(b":2\r\n") + 90 * len(encode(*[VALUE] * 60))


@pytest.mark.parametrize("through", [0, 1])
def test_level_all_fails_only_the_commands_that_it_is_for(nodes, through):
    warm_up(nodes, "SET n 1", 1)
    nodes.split([0, 1, 3], [2])
    nodes.wait_ms(600)

    def outcomes(level, *commands):
        pending = nodes.begin(through, WHOLE, f"KV.CONSISTENCY {level} ALL", *commands)
        nodes.finish(pending)
        return [str(one).split()[0] if type(one) is ReplyError else one for one in parsed(pending.output)[2:]]

    assert outcomes("READ", "MSET n 2 m 2") == [b"OK"]
    assert outcomes("READ", "GET n", "SET n 3") == ["NOQUORUM", b"OK"]
    assert outcomes("WRITE", "SET n 4", "GET n") == ["NOQUORUM", b"3"]


@pytest.mark.parametrize("frame_db, commands", [
    (1, ["GET a"]), (0, ["SET b 1"]), (0, ["multi 2", "SET a 1", "EVAL return(1) 0"]),
    (0, ["multi 2", "SET a 1"]), (0, ["multi -1", "SET a 1"]), (0, ["multi 2", "multi 1", "SET a 1"]),
    (0, ["multi 2", "SET a 1", "CONFIG GET requirepass"]), (0, ["SET a 1", "PING"]), (0, ["SET a"]), (0, [])])
def test_a_damaged_batch_is_refused(nodes, frame_db, commands):
    key = stored_key(nodes[0].rig.node.keyspaces[frame_db].database, b"a")
    nodes[0].coordinator.receive_bytes(1, 1, frame_of(
        "X", key, body_of(*commands), deadline_ms=1 << 62, level=100, timeout_ms=2000, flags=BATCH_FLAG))
    assert b"ERR " in nodes.queue.pop()[-1] and not nodes.queue
    assert nodes.ask(0, "EXISTS a b") == 0
