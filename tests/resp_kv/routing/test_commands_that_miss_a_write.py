"""Commands that look at a key and then write it, beside a plain write that they have missed.

Their replies and the final keys must be those of a serial order, which is found by running each on other
keys.
"""

from contextlib import closing
from itertools import count

import pytest

from cluster.atomic import large
from cluster.placement.keys import DATABASE_AT, RECEIPTS
from tests.resp_kv.faulty import STEP_MS, FaultyNodes
from tests.resp_kv.routing.test_plain_writes_beside_the_log import (
    deliver_lost,
    is_for_leader,
    run_at_leader,
)

LARGE, LONG = " ".join(map(str, range(70))), " ".join(map(str, range(80)))
DUMPED_SET = bytes.fromhex("020101610b000b49540db94df3e4")
CONTENTS = {b"none": "EXISTS", b"string": "GET", b"set": "SMEMBERS", b"hash": "HGETALL"}
WRITE = "SET K 50"
TAGS = count()


def script(text):
    return "EVAL", text.replace("call(", "redis.call("), 2, "K", "O"


def transaction(*commands):
    return ["MULTI", *commands, "EXEC"]


# (what prepares the keys K and O, the steps that miss the write of K). A step is a command or a transaction.
CASES = [
    *[([source], [command]) for source in ("SET O 1", "SADD O a", f"SADD O {LARGE}", f"SADD O {LONG}")
      for command in ("COPY O K", "RENAMENX O K")],
    (["HSETEX O EX 900 FIELDS 1 f v"], ["COPY O K"]),
    (["SADD K a", "DEL K", "SADD O b"], ["RENAMENX O K"]),
    ([f"SADD K {LARGE}", "SPOP K 70", "SADD O b"], ["COPY O K"]),
    (["SELECT 1", "SADD K a"], [["SELECT 1", "MOVE K 0"]]),
    (["SELECT 1", "SET K 1"], [["SELECT 1", "MOVE K 0"]]),
    ([], [("RESTORE", "K", 0, DUMPED_SET)]),
    ([], ["MSETNX K 1 O 1"]),
    ([], ["SADD K a"]),
    ([], [f"SADD K {LARGE}"]),

    (["SADD K a", "SADD O b"], ["SUNIONSTORE K K O"]),
    ([f"SADD K {LARGE}", "SADD O b"], ["SUNIONSTORE K K O"]),
    (["SADD K a", "SADD O b"], ["SINTERSTORE K K O"]),
    (["SADD O b"], ["SUNIONSTORE K K O"]),
    (["ZADD K 1 a", "ZADD O 2 b"], ["ZUNIONSTORE K 2 K O"]),
    (["ZADD K 1 a 2 b"], ["ZRANGESTORE K K 0 0"]),
    (["RPUSH K 2 1"], ["SORT K STORE K"]),
    (["SET K a", "SET O b"], ["BITOP OR K K O"]),
    (["SET K 1"], ["RENAME K O"]),
    (["SADD K a"], ["RENAME K O"]),

    (["SET K 1"], ["EXPIRE K 900"]),
    (["SET K 1 EX 900"], ["PERSIST K"]),
    (["SET K 1"], ["GETEX K EX 900"]),
    (["SET K 1 EX 900"], ["EXPIRE K 0 XX"]),
    (["SADD K a"], ["EXPIRE K 900 NX"]),
    ([f"SADD K {LARGE}"], ["EXPIRE K 900 NX"]),
    (["SADD K a", f"PEXPIRE K {2 * STEP_MS}"], ["SADD K b"]),

    (["SET K 1"], [transaction("DEL K")]),
    (["SET K 1"], [transaction("DEL K", "SET K 2")]),
    (["SET K 1"], [transaction("DEL K", "RPUSH K a")]),
    (["SET K 1"], [transaction("GETDEL K", "SADD K a")]),
    (["SET K 1"], [transaction("KV.GET K", "DEL K")]),
    (["SET K 1"], [transaction("GET K", "KV.SET K 2")]),
    (["SET K 1"], [["WATCH K", *transaction("SADD O a", "RENAME O K")]]),
    (["SADD K a"], [transaction("DEL K", "INCR K")]),
    (["SADD K a"], [transaction("SCARD K", "SET K 1", "DEL K")]),
    ([], [transaction("EXISTS K", "SET K 1", "DEL K")]),
    ([], [transaction("SETNX K 1", "DEL K")]),
    (["SET K 1", "SADD O a"], [script("return call('EXISTS', KEYS[1]) + call('DEL', KEYS[1], KEYS[2])")]),
    *[(["SADD O a"], [script(f"if call('EXISTS', KEYS[1]) == 0 then return call({command}) end")])
      for command in ("'RENAME', KEYS[2], KEYS[1]", "'SUNIONSTORE', KEYS[1], KEYS[2]")],

    (["SET K 1"], ["GETDEL K", "SADD K a"]),
    (["SADD K a"], ["SPOP K", "SETNX K 1"]),
    (["SADD K a"], ["SPOP K", "SETNX K 1", "GETDEL K", "HSET K f v", "HDEL K f", "INCR K"]),
    (["SADD O a"], ["COPY O K", f"SADD K {LARGE}", "SUNIONSTORE K K O"]),
]
FEW_CASES = [(["SADD O a"], ["COPY O K"]), ([], ["SADD K a"]),
             (["SET K 1"], [transaction("DEL K", "SET K 2")])]


@pytest.fixture
def nodes(tmp_path, monkeypatch):
    monkeypatch.setattr(large, "COPIED_ITEMS_MAX", 75)     # LONG is copied in steps, and renamed in place
    with closing(FaultyNodes(tmp_path, 4, range(3))) as made:
        yield made


class Keys:
    """A new pair of keys in one slot, which stand in for K and O."""

    def __init__(self, nodes, preparation):
        tag = next(TAGS)
        self.nodes, self.names = nodes, {"K": f"{{{tag}}}k", "O": f"{{{tag}}}o"}
        nodes.ask(0, "PING", *self.commands(preparation))
        nodes.wait_ms(STEP_MS)

    def commands(self, step):
        return [[self.names.get(word, word) for word in (words.split() if isinstance(words, str) else words)]
                for words in (step if isinstance(step, list) else [step])]

    def contents(self, through):
        found = []
        for key in self.names.values():
            kind = self.nodes.ask(through, ("TYPE", key))
            value = self.nodes.ask(through, (CONTENTS[kind], key) if kind in CONTENTS
                                   else ("ZRANGE" if kind == b"zset" else "LRANGE", key, 0, -1))
            found.append((sorted(value) if kind == b"set" else value,
                          self.nodes.ask(through, ("TTL", key)) > 0))
        return found


def comparable(reply):
    """Return a reply with its errors as text, and without the contexts of KV commands."""
    if isinstance(reply, list):
        return [comparable(element) for element in reply]
    if isinstance(reply, bytes) and len(reply) > 20:
        return "context"
    return str(reply) if isinstance(reply, Exception) else reply


def serial_outcome(nodes, preparation, steps, position):
    keys, replies = Keys(nodes, preparation), []
    nodes.wait_ms(STEP_MS)
    for step in [*steps[:position], WRITE, *steps[position:]]:
        reply = nodes.ask(0, *keys.commands(step))
        if step is not WRITE:
            replies.append(comparable(reply))
    return replies, keys.contents(0)


def reads_alone(nodes):
    """Keep node 0 busy, and return whether it holds the read lease for all keys."""
    nodes.ask(0, "INCR other", *["GET other"] * 3)
    return nodes[0].coordinator.leases.holder.covers_partitions((0,))


def begin_write(nodes, asked, keys):
    """Return the plain write once it has been sent to the replicas, and one of those frames is lost."""
    written, key = nodes.begin(asked, *keys.commands(WRITE)), keys.names["K"].encode()
    nodes.wait_ms(STEP_MS)
    nodes.wait_until(lambda: written.is_done() or any(
        frame[8:9] == b"W" and key in frame for *_, frame in nodes.lost))
    return written


def raced_outcome(nodes, preparation, steps, asked, then):
    """The other replicas store the write, and the leader runs the steps without it."""
    nodes.wait_until(lambda: reads_alone(nodes))
    keys, replies = Keys(nodes, preparation), []
    nodes.lose_frames(is_for_leader)
    written = begin_write(nodes, asked, keys)
    for step in steps:
        replies.append(comparable(nodes.finish(run_at_leader(nodes, *keys.commands(step)))))
    then(nodes)
    assert nodes.finish(written) == b"OK"
    return replies, keys.contents(asked)


def reach_leader(nodes):
    nodes.lose_frames()
    deliver_lost(nodes)


def lose_leader(nodes):
    nodes.lose_frames()
    nodes.split([1, 2, 3])


def is_explained(nodes, case, asked, then):
    outcome = raced_outcome(nodes, *case, asked, then)
    nodes.heal()
    last = len(case[1])
    write_last = serial_outcome(nodes, *case, last)
    assert outcome[0] == write_last[0], f"{case} did not miss the write"
    return outcome == write_last or any(
        outcome == serial_outcome(nodes, *case, position) for position in range(last))


@pytest.mark.slow
def test_a_serial_order_explains_the_outcome(nodes):
    assert [case for case in CASES if not is_explained(nodes, case, 1, reach_leader)] == []


@pytest.mark.parametrize("case", [
    pytest.param(case, marks=() if case in FEW_CASES else pytest.mark.long) for case in CASES])
def test_it_does_so_if_the_leader_fails_before_it_hears_of_the_write(nodes, case):
    assert is_explained(nodes, case, 3, lose_leader)


@pytest.mark.parametrize("steps", [
    ["RENAME K O"], ["GETDEL K", "SADD K a"], [transaction("DEL K", "SADD K a")]])
def test_a_set_that_was_seen_takes_effect_once_although_it_arrives_again(nodes, steps):
    """The leader has stored it, and gets it once more from the node that has taken it over."""
    nodes.wait_until(lambda: reads_alone(nodes))
    keys = Keys(nodes, ["SET K 1"])
    nodes.lose_frames(lambda frame: frame.kind == "O" or (frame.kind == "W" and frame.source == 3))
    written = begin_write(nodes, 3, keys)
    replies = [nodes.finish(run_at_leader(nodes, *keys.commands(step))) for step in steps]
    nodes.lose_frames()
    nodes.deliver_late([sent for sent in nodes.lost if sent[0] == 3])
    assert nodes.finish(written) == b"OK"
    assert (replies, keys.contents(0)) == serial_outcome(nodes, ["SET K 1"], steps, 0)


@pytest.mark.parametrize("step, count", [
    ("COPY O K", 1), ("COPY O K REPLACE", 0), ("SUNIONSTORE K O", 0), ("SADD K a", 0), ("INCR K", 0),
    (("RESTORE", "K", 0, DUMPED_SET, "REPLACE"), 0), (transaction("SET K 1", "EXPIRE K 900", "GET K"), 0),
    (transaction("DEL K", "DEL O", "SADD O b"), 0)])
def test_only_a_command_that_looks_and_then_covers_more_leaves_a_missed_range(nodes, step, count):
    keys = Keys(nodes, ["SADD O a"])
    assert not isinstance(nodes.ask(0, *keys.commands(step)), Exception)
    assert sum(key[DATABASE_AT] == RECEIPTS for key, *_ in nodes[1].store.scan(b"", b"\x40")) == count
