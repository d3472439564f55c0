"""What the tests of damage share: contents with older values beneath them, and questions to a node."""

import os
import random
from functools import partial
from itertools import count

from typer.testing import CliRunner

from cluster.placement.keys import PREFIX_BYTES
from cluster.storage.zones import ITEMS, KEYS
from engine.files.disk import Disk
from engine.files.file_names import numbers_of
from engine.files.manifest import load_state
from resp_kv.cli.app import app
from tests.e2e.cluster import accepted, texts
from tests.e2e.server import eventually
from tests.rot import blocks_with

STRINGS, MEMBERS = 600, 1500
NUMBERS = count()


class Contents:
    """Strings and large collections under a prefix of their own. Each third string is deleted."""

    def __init__(self):
        self.prefix = b"%d:" % next(NUMBERS)
        self.names = [b"%bkey:%d" % (self.prefix, number) for number in range(STRINGS)]
        self.values = {name: random.Random(name).randbytes(200) if number % 3 else None
                       for number, name in enumerate(self.names)}
        self.items = {b"item:%d" % number: random.Random(number).randbytes(40) for number in range(MEMBERS)}
        self.hash, self.zset, self.list = (self.prefix + name for name in (b"hash", b"zset", b"list"))

    def write(self, nodes, collections=False):
        """Into two tables of each node, the older values into the lower one."""
        client = nodes[0].client()
        pipe = client.pipeline(transaction=False)
        for name in self.names:
            pipe.set(name, "older")
        if collections:
            pipe.hset(self.hash, mapping=dict.fromkeys([*self.items, *self.names], "older"))
        pipe.execute()
        settle(nodes)
        for name, value in self.values.items():
            pipe.execute_command(*(("DEL", name) if value is None else ("SET", name, value)))
        if collections:
            pipe.hset(self.hash, mapping=self.items).hdel(self.hash, *self.names)
            pipe.zadd(self.zset, {name: number for number, name in enumerate(self.items)})
            pipe.rpush(self.list, *self.items.values())
        pipe.execute()
        settle(nodes)
        return self

    @property
    def living(self):
        return {name for name, value in self.values.items() if value is not None}

    def blocks(self, node):
        """Return the blocks with the strings' newest versions, but for the first and the last."""
        return blocks_with(node.data, lambda key: key < KEYS[1] and key[PREFIX_BYTES:] in self.values)[1:-1]

    def block(self, node):
        blocks = self.blocks(node)
        return blocks[len(blocks) // 2]

    def item_blocks(self, node, name):
        blocks = blocks_with(node.data, lambda key: ITEMS[0] <= key < ITEMS[1] and name in key)
        return [block for block in blocks if block.is_replicated]

    def names_in(self, block):
        return [key[PREFIX_BYTES:] for key in block.keys if key[PREFIX_BYTES:] in self.values]

    def check(self, node, level=None):
        """At level ONE a whole node answers from its own replica."""
        pipe = node.client().pipeline(transaction=False)
        if level is not None:
            pipe.execute_command("KV.CONSISTENCY", "READ", level)
        for name in self.names:
            pipe.get(name)
        assert pipe.execute()[-STRINGS:] == list(self.values.values())

    def check_collections(self, client):
        assert client.hgetall(self.hash) == self.items and client.hlen(self.hash) == MEMBERS
        assert client.zrange(self.zset, 0, -1) == list(self.items)
        assert client.zrank(self.zset, b"item:1400") == 1400
        assert client.lrange(self.list, 0, -1) == list(self.items.values())


def settle(nodes):
    """Bring all writes into tables, which no compaction is about to replace."""
    for node in nodes if len(nodes) > 1 else ():
        with node.client() as client:
            eventually(partial(accepted, partial(client.execute_command, "KV.GET", "", "LEVEL", "ALL")))
    for node in nodes:
        with node.client() as client:
            client.save()
            eventually(lambda client=client: is_at_rest(client))
        eventually(lambda node=node: not flushed_segments(node.data))


def is_at_rest(client):
    """One compaction may follow another, in the next turn of the node's loop."""
    return not any(client.info("engine")["compactions_running"] for _ in range(3))


def flushed_segments(folder):
    """Return the numbers of the segments that a thread has yet to remove, which SAVE does not wait for."""
    state, _ = load_state(Disk(), str(folder))
    return [number for number in numbers_of(os.listdir(folder), ".log") if number < state.log]


def scrub_of(node, *words):
    with node.client() as client:
        return texts(client.execute_command("KV.SCRUB", *words))


def scrub_now(node):
    scrub_of(node, "START")
    eventually(lambda: not scrub_of(node)["running"])


def await_mending(node, block):
    """Wait until the node has found the damage, fetched what it had lost, and written the table anew."""
    eventually(lambda: not block.path.exists() and not scrub_of(node)["lost_ranges"])
    assert f"{block.path} is damaged" in node.log or f"{block.path} has a damaged index" in node.log


def await_refill(node):
    def is_whole():
        with node.client() as client:
            shown = texts(client.execute_command("KV.REPAIR"))
        return shown["partitions"] and not shown["partitions_refilling"]

    eventually(is_whole, 60)


def leader_of(cluster, database):
    """Return the node that leads a whole database. A write has one elected."""
    def leader():
        client.incr("elect")
        client.delete("elect")
        return next((node for node in cluster.running() if leads(node, database)), None)

    with cluster.running()[0].client(db=database) as client:
        return eventually(leader)


def leads(node, database):
    with node.client(protocol=3, decode_responses=True) as client:
        return any(log["leads"] == "yes" for log in client.execute_command("KV.LEADERS")[database]["logs"])


def run(node, *words):
    """Return the exit code and the output of a subcommand."""
    done = CliRunner().invoke(app, [*map(str, words), "--at", f"{node.host}:{node.port}"])
    return done.exit_code, " ".join((done.output + str(done.exception or "")).split())
