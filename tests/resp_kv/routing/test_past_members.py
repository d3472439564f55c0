"""No command passes the records of a collection's past members, on any replica, warm or cold."""

import pytest

from engine.reading.merge import count_passed
from tests.resp_kv.large import forget, index_records, purge, repair
from tests.resp_kv.paged import paged
from tests.resp_kv.replicated import Node, nodes

__all__ = ["nodes", "paged"]
pytestmark = pytest.mark.slow
PAST, LIVE, STEP = 10_000, 200, 500
PASSED_MAX = PAST // 3             # by all replicas, which also count a few hundred records now and then
TYPES = {
    "set": ("SADD", lambda n: [n], "SREM", ["SRANDMEMBER k 5", "SSCAN k 0", "SMEMBERS k"]),
    "hash": ("HSET", lambda n: [n, "v" * (n % 2 * 300)], "HDEL", ["HRANDFIELD k", "HKEYS k"]),
    "zset": ("ZADD", lambda n: [n * 31 % 997, n], "ZREM", ["ZSCAN k 0", "ZRANGE k 0 -1"]),
    "equal scores": ("ZADD", lambda n: [0, n], "ZREM", ["ZRANGE k 0 -1"]),
}


@pytest.fixture(autouse=True)
def large_memtables(monkeypatch):
    """Nobody flushes them here."""
    monkeypatch.setitem(Node.settings, "memtable_bytes", "64mb")


class Members:
    """The key `k`, whose members are the numbers from `first` up to `end`."""

    def __init__(self, run, kind="set"):
        self.run, self.first, self.end = run, 0, 0
        self.adding, self.words_of, self.removing, self.reads = TYPES[kind]

    def add(self, count, key="k"):
        words = [word for n in range(self.end, self.end + count) for word in self.words_of(n)]
        assert self.run(self.adding, key, *words) == count
        self.end += count

    def remove(self, count):
        assert self.run(self.removing, "k", *range(self.first, self.first + count)) == count
        self.first += count

    def end_by(self, *lines):
        for line in lines:
            self.run(*line.split())
        self.first = self.end

    def use(self):
        self.add(LIVE)
        self.remove(LIVE)
        *_, members = [self.run(*line.split()) for line in self.reads]
        assert sorted(map(int, members)) == list(range(self.first, self.end))


def deleted(members):
    for _ in range(PAST // STEP):
        members.add(STEP)
        members.end_by("DEL k")
    members.add(LIVE)


def shrunk(members):
    members.add(PAST + LIVE)
    for _ in range(PAST // STEP):
        members.remove(STEP)


def churned(members):
    members.add(LIVE)
    for _ in range(PAST // 100):
        members.add(100)
        members.remove(100)


def passed_when_cold(nodes, work):
    for node in nodes:
        forget(nodes, node.number)
    return count_passed(work)


@pytest.mark.sampled
@pytest.mark.parametrize("history", [deleted, shrunk, churned])
@pytest.mark.parametrize("kind", TYPES)
def test_with_a_replica_down(nodes, kind, history):
    nodes.lose(2)
    members = Members(nodes.clients[0].run_patiently, kind)
    assert count_passed(lambda: history(members)) < 20 * PAST
    assert passed_when_cold(nodes, members.use) < PASSED_MAX


@pytest.mark.parametrize("history", [deleted, shrunk, churned])
def test_a_new_leader_that_has_missed_a_write(nodes, history):
    members = Members(nodes.clients[0].run)
    history(members)
    for node in nodes:
        node.rig.flush_to_tables()
    nodes.pass_ms(10)
    members.add(1)
    if history is deleted:
        members.end_by("DEL k")
    nodes.down(1)
    members.run = nodes.clients[0].run_patiently
    members.add(LIVE)
    nodes.up(1)
    nodes.lose(0)
    members.run = nodes.clients[1].run_patiently
    assert passed_when_cold(nodes, members.use) < PASSED_MAX


@pytest.mark.parametrize("lines", [["PEXPIRE k 5"], ["SET k text", "DEL k"], ["SPOP k 100000"],
                                   ["SADD {k}o x", "SUNIONSTORE k {k}o", "SREM k x"]], ids=str)
def test_other_endings(nodes, lines):
    def fill():
        for _ in range(10):
            members.add(30)
        members.use()

    members = Members(nodes.clients[0].run)
    members.add(PAST)
    members.end_by(*lines)
    nodes.pass_ms(10)
    assert passed_when_cold(nodes, fill) < PASSED_MAX
    assert passed_when_cold(nodes, members.use) < PASSED_MAX


@pytest.mark.parametrize("pop", ["LPOP", "RPOP"])
def test_a_list_that_is_pushed_across_what_was_popped(nodes, pop):
    def use():
        run = nodes.clients[1].run_patiently
        assert [run("LPUSH", "k", "a"), run("RPUSH", "k", "z")] == [81, 82]
        forget(nodes, 1)
        assert len(run("LRANGE", "k", 0, -1)) == 82

    nodes.clients[0].run("RPUSH", "k", *range(80))
    for _ in range(PAST // 40):
        nodes.clients[0].run("RPUSH", "k", *range(40))
        nodes.clients[0].run(pop, "k", 40)
    nodes.lose(0)
    assert passed_when_cold(nodes, use) < PASSED_MAX


def test_a_stream_whose_entries_are_acknowledged(nodes):
    def consume(client):
        client.run_patiently("XLEN", "k")
        ids = client.pipeline(*["XADD k MAXLEN 100 * f v"] * 100)
        client.run("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">")
        assert client.run("XACK", "k", "g", *ids) == 100
        nodes.pass_ms(1)

    nodes.clients[0].run("XGROUP", "CREATE", "k", "g", 0, "MKSTREAM")
    for _ in range(PAST // 200):
        consume(nodes.clients[0])
    nodes.lose(0)
    assert passed_when_cold(nodes, lambda: consume(nodes.clients[1])) < PASSED_MAX


def test_inventories_end_with_the_dead_records(nodes):
    members = Members(nodes.clients[0].run)
    deleted(members)
    assert index_records(nodes, 0, b"k") > 1
    repair(nodes, 3)
    purge(nodes)
    assert index_records(nodes, 0, b"k") == 1
    assert passed_when_cold(nodes, members.use) < PASSED_MAX
    assert index_records(nodes, 0, b"k") == 1


@pytest.mark.parametrize("lines", [["RPUSH k" + " v" * 100, "LPOP k 99"], ["XADD k MAXLEN 100 * f v"] * 50],
                         ids=["list", "stream"])
def test_a_queue_has_no_inventory(nodes, lines):
    for _ in range(40):
        for line in lines:
            nodes.clients[0].pipeline(line)
        nodes.pass_ms(1)
        assert [index_records(nodes, number, b"k") <= 1 for number in range(3)] == [True] * 3


@pytest.mark.parametrize("history", [shrunk, churned])
@pytest.mark.parametrize("kind", ["hash", "zset"])
def test_a_single_node_without_a_cache(paged, kind, history):
    members = Members(lambda *words: paged.run(*words), kind)
    history(members)
    members.use()
    paged.restart()
    assert count_passed(members.use) < PASSED_MAX
