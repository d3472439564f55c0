"""Every command gets exactly one reply, whichever step of it fails, and its connection goes on."""

from itertools import count

import pytest

from cluster.quorum import levels
from tests.resp_kv import faulty
from tests.resp_kv.replicated import WAIT_DISK, WAIT_SHARE, WAIT_TURN, parsed
from tests.resp_kv.rig import ReplyError, encode

STEPS_MS = [250] * 80 + [60_000] * 11          # a scan at another node is awaited for ten minutes
RECOVERY_MS = 10_000
SCRIPT = "return(redis.call('INCR',KEYS[1]))"
REQUESTS = [
    ["GET a"], ["SET a 1"], ["SETEX a 100 1"], ["TTL a"], ["HGET h f"], ["INCR n"], ["DEL a"], ["MGET a b c"],
    ["MSET a 1 b 2"], ["KV.SET a 1"], ["KV.GET a"], [f"EVAL {SCRIPT} 1 n"], ["MOVE a 2"], ["WATCH a"],
    ["MULTI", "INCR n", "GET n", "EXEC"], ["RPUSH l x", "BLPOP l 1"], ["BLPOP {1}l {2}l 0.1"],
    ["XREAD BLOCK 100 STREAMS s 0"], ["KEYS *"], ["SCAN 0"], ["DBSIZE"], ["FLUSHDB"],
    ["SET a 1", "GET a", "INCR n", "GET b", "HSET h f 1", "HGETALL h"]]


class Injected(Exception):
    pass


class Node(faulty.Node):
    """Raises in the middle of whatever sends a frame or sets a timer."""

    def send_frame(self, member, frame):
        self.nodes.count_step(self)
        return super().send_frame(member, frame)

    def answer_frame(self, link, frame):
        self.nodes.count_step(self)
        super().answer_frame(link, frame)

    def call_later(self, delay_ms, callback):
        if getattr(getattr(callback, "func", None), "__name__", "") != "fail_overdue":
            self.nodes.count_step(self)
        super().call_later(delay_ms, callback)


class Nodes(faulty.FaultyNodes):
    node_class = Node
    steps_left = 0                   # until the fault

    def count_step(self, node):
        self.steps_left -= 1
        if self.steps_left == 0:
            raise Injected(node)

    def arrive(self, source, target, frame):
        self.count_step(self.nodes[target])
        super().arrive(source, target, frame)

    def guarded(self, work, *arguments):
        """Catch a fault as the server's loop does."""
        try:
            work(*arguments)
        except Injected as fault:
            fault.args[0].rig.node.others.note_fault()

    def call_due(self):
        due = [timer for timer in self.timers if timer[0] <= self.nodes[0].monotonic_ms]
        self.timers = [timer for timer in self.timers if timer not in due]
        for _, callback in due:
            self.guarded(callback)
        return bool(due)

    def pass_ms(self, ms):
        for node in self.nodes:
            node.rig.node.now_ms = node.clock.now_ms = node.clock.now_ms + ms
            node.rig.node.monotonic_ms = node.monotonic_ms = node.monotonic_ms + ms
            self.guarded(node.coordinator.tick, node.monotonic_ms)
            self.guarded(node.blocked.tick)
        self.guarded(self.run)

    def replies_to(self, client, lines):
        """Send the commands and a PING behind them, and return the replies to the commands. Return None
        if the server closes the connection."""
        connection, output = client.connection, b""
        connection.feed(b"".join(encode(*line.split()) for line in [*lines, "PING"]))
        for step_ms in STEPS_MS:
            self.guarded(self.run)
            if connection.waiting in (WAIT_DISK, WAIT_TURN, WAIT_SHARE):
                connection.resume()
            output += connection.take_output()
            if connection.closing:
                return None
            if output.endswith(b"+PONG\r\n"):
                assert len(parsed(output)) == len(lines) + 1 and not connection.pipeline.unanswered(), output
                return parsed(output)[:-1]
            self.pass_ms(step_ms)
        pytest.fail(f"{lines} got only {output}")

    def patient_client(self, number):
        client = self.new_client(number)
        client.connection.pipeline.cuts = False
        return client


@pytest.mark.parametrize("through", [0, 1, pytest.param(3, marks=pytest.mark.long)],
                         ids=["the leader", "a follower", "no replica"])
@pytest.mark.parametrize("lines", REQUESTS, ids="; ".join)
def test_a_fault_at_any_step_leaves_no_reply_owed(tmp_path, lines, through):
    nodes = Nodes(tmp_path, 4, [0, 1, 2])
    for step in count(1):
        client = nodes.patient_client(through)
        nodes.replies_to(client, ["SET a 1"])
        nodes.steps_left = step
        if nodes.replies_to(client, lines) is None:
            client.close()
            client = nodes.patient_client(through)
        was_injected, nodes.steps_left = nodes.steps_left <= 0, 0
        assert nodes.replies_to(client, lines) is not None
        for _ in range(RECOVERY_MS // 500):
            nodes.pass_ms(500)
        replies = nodes.replies_to(client, lines)
        assert not any(isinstance(reply, ReplyError) for reply in replies), (step, replies)
        client.close()
        if not was_injected:
            break
    nodes.close()
    assert step > 1 or through == 0


@pytest.mark.parametrize("level", ["LOCAL_QUORUM", "LOCAL_ONE", "5"])
def test_a_level_that_cannot_be_met_is_refused_for_each_command(tmp_path, level, caplog):
    """The node is the first of a data centre that has no copies yet."""
    nodes = Nodes(tmp_path, 4, [0, 1, 2], dcs=["a", "a", "a", "b"])
    client = nodes.patient_client(3)
    pipeline = client.connection.pipeline
    pipeline.read_level = pipeline.write_level = levels.code_of(level, writing=True)
    for lines in REQUESTS:
        replies = nodes.replies_to(client, lines)
        assert "internal" not in str(replies), lines
        if lines[0].split()[0] in ("GET", "SET", "TTL", "HGET", "INCR", "MGET", "BLPOP"):
            assert all(isinstance(reply, ReplyError) for reply in replies), lines
    nodes.close()
    assert not [record for record in caplog.records if record.exc_info]
