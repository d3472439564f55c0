"""A blocking command over many slots works only on the keys that have changed, and misses none of them."""

import random
from itertools import chain

import pytest

from resp_kv.routing.blocking import waiter
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated

NAMES = [f"answer:{number}" for number in range(40)]
SHARING = ["{a}1", "{a}2"]


@pytest.fixture
def tried(monkeypatch):
    """The keys that commands are run for, in a peek or at their coordinators."""
    def divided(command, args, groups):
        keys.extend(key for group in groups for key in group)
        return usual(command, args, groups)

    def peek(self, **options):
        keys.extend(self.keys if self.tried is self.keys else ())
        usual_peek(self, **options)

    keys, usual, usual_peek = [], waiter.divided, waiter.BlockedClient.peek
    monkeypatch.setattr(waiter, "divided", divided)
    monkeypatch.setattr(waiter.BlockedClient, "peek", peek)
    return keys


def xread(positions):
    return "XREAD", "BLOCK", 3000, "STREAMS", *positions, *positions.values()


def await_write(cluster, reader, command, writer, *writes):
    """Return the reply to a command that has to wait for these writes."""
    replies = []
    reader.ask([command], replies.append)
    cluster.wait_ms(10)
    assert not replies
    writer.pipeline(*writes)
    cluster.wait_until(lambda: replies)
    return replies[0]


@pytest.mark.parametrize(("kind", "length", "nodes"), [
    ("id", 0, 3), ("id", 70, 3), ("id", 1, 5), ("$", 1, 3), ("+", 0, 3), (">", 1, 3), ("BLPOP", 0, 5)])
def test_an_entry_costs_no_work_for_the_other_keys(kind, length, nodes, tried):
    with simulated("a" * nodes, replication=3, partitions=8) as cluster:
        writer, reader = cluster.connect(0), cluster.connect(nodes - 1)
        positions = dict.fromkeys(NAMES, f"0-{length}" if kind == "id" else kind)
        for name in NAMES if length else ():
            writer.pipeline(*[("XADD", name, "0-*", "f", "v")] * length, ("XGROUP", "CREATE", name, "g", "$"))
        costs = []
        for name in NAMES[:9]:
            command = {">": ("XREADGROUP", "GROUP", "g", "c", *xread(positions)[1:]),
                       "BLPOP": ("BLPOP", *NAMES, 3)}.get(kind, xread(positions))
            write = ("RPUSH", name, "x") if kind == "BLPOP" else ("XADD", name, "1-1", "f", "v")
            tried.clear()
            with cluster.counting() as traffic:
                reply = await_write(cluster, reader, command, writer, write)
            costs.append(max(len(tried), traffic.frame_count(kinds="QSRX")))
            assert reply == ([name.encode(), b"x"] if kind == "BLPOP" else [
                [name.encode(), [[b"1-1", [b"f", b"v"]]]]])
            if kind in ("id", "+"):
                positions[name] = "1-1"
        assert sorted(costs)[len(costs) // 2] <= 10, costs


@pytest.mark.parametrize(("nodes", "protocol"), [(3, 2), (5, 3)])
def test_readers_get_what_a_whole_database_gives(nodes, protocol):
    draw, names = random.Random(nodes), NAMES[:12] + SHARING
    with simulated("a" * nodes, replication=3, partitions=8) as cluster:
        pairs = [[cluster.connect(node, database) for database in (0, 1)] for node in range(nodes)]
        for client in chain(*pairs):
            client.call("HELLO", protocol)

        def both(*words):
            replies = []
            for client in draw.choice(pairs):
                try:
                    replies.append(client.call(*words))
                except ReplyError as error:
                    replies.append(str(error))
            assert repr(replies[0]) == repr(replies[1]), words
            return replies[0]

        positions = dict.fromkeys(names, "0")
        for step in range(1, 150):
            name = draw.choice(names)
            others = [("DEL", name), ("PEXPIRE", name, 1), ("XTRIM", name, "MAXLEN", 0), ("SET", name, 1)]
            both(*draw.choice([("XADD", name, step, "f", "v")] * 5 + others))
            cluster.wait_ms(5)
            if both("TYPE", name) == b"string":
                assert both(*xread(positions)).startswith("WRONGTYPE")
                both("DEL", name)
            asked = {key: positions[key] for key in draw.sample(names, 12)}
            asked[draw.choice(names)] = draw.choice(("0", "$", "+", "bad", positions[name]))
            reply = both("XREAD", "COUNT", 2, "BLOCK", 5, *xread(asked)[3:])
            for key, entries in dict(reply).items() if isinstance(reply, list | dict) else ():
                positions[key.decode()] = entries[-1][0]


def test_a_transaction_is_seen_in_all_of_its_streams():
    with simulated("aaa", partitions=8) as cluster:
        writer, reader, positions = cluster.connect(0), cluster.connect(2), dict.fromkeys(NAMES, "0")
        for step, names in enumerate(zip(NAMES[:10], NAMES[5:], strict=False), 1):
            writes = [("XADD", name, step, "f", "v") for name in names]
            reply = await_write(cluster, reader, xread(positions), writer, ("MULTI",), *writes, ("EXEC",))
            assert tuple(key.decode() for key, _ in reply) == names
            positions |= dict.fromkeys(names, step)


def test_a_worker_that_loses_one_key_twice_takes_from_another(monkeypatch):
    def precede(name, *command):
        def step(self, *args):
            if self.is_new:
                rival.ask([command], lambda _: usual(self, *args))
            else:
                usual(self, *args)

        usual = getattr(waiter.BlockedClient, name)
        monkeypatch.setattr(waiter.BlockedClient, name, step)

    precede("peek", "RPUSH", NAMES[0], "taken")
    precede("pop", "DEL", NAMES[0])
    with simulated("aaa", partitions=8) as cluster:
        rival, worker = cluster.connect(0), cluster.connect(2)
        rival.pipeline(("RPUSH", NAMES[0], "taken"), ("RPUSH", NAMES[5], "left"))
        assert worker.call("BLPOP", *NAMES, 1) == [NAMES[5].encode(), b"left"]
