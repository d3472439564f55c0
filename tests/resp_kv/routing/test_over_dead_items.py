"""Commands that write a whole key, where dead items lie: three nodes against one that is alone.

Meanwhile time passes, items are dropped, heads are purged, and the coordinator forgets what it knew.
DEAD_ITEMS_SEEDS sets how many histories are run.
"""

import os
import random

import pytest

from cluster.atomic import view
from tests.resp_kv.large import forget, purge, repair
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]
SEEDS = int(os.environ.get("DEAD_ITEMS_SEEDS", "2"))
KEYS = ("{k}a", "{k}b")
READS = {b"set": "SORT_RO A ALPHA", b"zset": "ZRANGE A 0 -1 WITHSCORES", b"list": "LRANGE A 0 -1",
         b"hash": "HGETALL A", b"stream": "XRANGE A - +", b"string": "GET A", b"none": "DUMP A"}
ENDINGS = ("DEL A", "DEL A", "PEXPIRE A 50", "PEXPIRE A 50", "EXPIRE A 100000", "PERSIST A", "SET A text")
WHOLE = ("RENAME A B", "RENAMENX A B", "COPY A B", "COPY A B REPLACE", "COPY A B DB 1 REPLACE", "MOVE A 1",
         "MOVE A 0", "SUNIONSTORE A A B", "SDIFFSTORE A B", "SINTERSTORE A B B", "ZUNIONSTORE A 2 A B",
         "ZDIFFSTORE A 1 B", "ZRANGESTORE A B 0 -1", "ZRANGESTORE A A 0 1", "SORT B ALPHA STORE A")


class Twins:
    def __init__(self, nodes, rig, seed):
        self.nodes, self.rig, self.random = nodes, rig, random.Random(seed)
        self.drops_items = seed % 2 == 0           # else heads are purged, and their items stay
        self.client, self.payloads, self.last_id = nodes.clients[seed % 3], [], 0

    def both(self, words):
        expected, reply = self.rig.run(*words), self.client.run(*words)
        if words[0] == "HGETALL":
            expected, reply = [sorted(zip(one[::2], one[1::2], strict=True)) for one in (expected, reply)]
        assert repr(reply) == repr(expected), words
        return reply

    def commands(self):
        one, other = self.random.sample(KEYS, 2)
        chance = self.random.random()
        if chance < 0.35:
            return self.filling(one)
        if chance < 0.45 and self.payloads:
            life_ms = self.random.choice((0, 50))
            return [["RESTORE", one, life_ms, self.random.choice(self.payloads), "REPLACE"]]
        return [words_of(self.random.choice(ENDINGS if chance < 0.7 else WHOLE), one, other)]

    def filling(self, key):
        name = self.random.choice(("SADD", "SADD", "ZADD", "HSET", "RPUSH", "XADD"))
        numbers = self.random.sample(range(100), self.random.choice((2, 12, 40)))
        if name != "XADD":
            return [[name, key, *numbers]]
        self.last_id += 100
        return [[name, key, self.last_id + number, "f", "v"] for number in sorted(numbers[:20])]

    def write(self):
        self.both(["SELECT", self.random.choice((0, 0, 0, 1))])
        commands = self.commands()
        if self.random.random() < 0.3:
            commands = [["MULTI"], *commands, *self.commands(), *self.commands(), ["EXEC"]]
        for words in commands:
            print(*words)
            self.both(words)

    def disturb(self):
        chance = self.random.random()
        if chance < 0.1:
            print("repair and purge")
            repair(self.nodes, 2)
            purge(self.nodes, items=self.drops_items)
        elif chance < 0.6:
            print("forget")
            forget(self.nodes, 0)
        self.nodes.pass_ms(self.random.choice((0, 1, 60)))
        self.rig.advance(self.nodes[0].clock.now_ms - self.rig.clock.now_ms)

    def compare(self):
        """With all that an export asks for."""
        assert sorted(self.client.run("KEYS", "*")) == sorted(self.rig.run("KEYS", "*"))
        for key in KEYS:
            self.both(words_of(READS[self.both(["TYPE", key])], key))
            self.both(["PTTL", key])
            self.payloads += filter(None, [self.client.run("DUMP", key)])


def words_of(line, one, other=None):
    return [{"A": one, "B": other}.get(word, word) for word in line.split()]


@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_history(nodes, rig, monkeypatch, seed):
    monkeypatch.setattr(view, "PACKED_ITEMS_MAX", 4)
    twins = Twins(nodes, rig, seed)
    for _ in range(40):
        twins.write()
        twins.disturb()
        if twins.random.random() < 0.6:
            twins.compare()
