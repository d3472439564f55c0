"""A job costs the same however many workers wait for it: commands that are run again are counted."""

import pytest

from resp_kv.node.wait_queues import Ranking
from resp_kv.node.waiting import Waiting

WORKERS = 100
READ = "XREADGROUP GROUP {} c{} COUNT 1 BLOCK 0 STREAMS q >"


@pytest.fixture
def attempts(monkeypatch):
    """The clients whose commands have found nothing, once for each time."""
    found, add = [], Waiting.add
    monkeypatch.setattr(Waiting, "add", lambda self, client, *rest: found.append(client) or add(
        self, client, *rest))
    return found


def waiting(rig, lines):
    clients = [rig.new_client() for _ in lines]
    assert [client.send(*line.split()) for client, line in zip(clients, lines)] == [b""] * len(lines)
    return clients


def served(clients):
    return [number for number, client in enumerate(clients) if client.connection.take_output()]


@pytest.mark.parametrize(("wait", "give"), [
    ("BRPOPLPUSH q active 0", "LPUSH q job"), ("BZPOPMIN q 0", "ZADD q 0 job"), (READ, "XADD q * f job")])
def test_a_job_wakes_one_worker_in_vain_at_most(rig, attempts, wait, give):
    if wait is READ:
        rig.run("XGROUP", "CREATE", "q", "g", "$", "MKSTREAM")
    workers = waiting(rig, [wait.format("g", number) for number in range(WORKERS)])
    for number in range(3):
        attempts.clear()
        rig.run(*give.split())
        assert served(workers) == [number]
        assert len(attempts) <= 2


def test_each_group_and_each_plain_reader_gets_an_entry(rig, attempts):
    for group in "gh":
        rig.run("XGROUP", "CREATE", "q", group, "$", "MKSTREAM")
    readers = ["XREAD BLOCK 0 STREAMS q 9-0", "XREAD BLOCK 0 STREAMS q $", "XREAD BLOCK 0 STREAMS q 0"]
    clients = waiting(rig, [READ.format("ggghhh"[number], number) for number in range(6)] + 2 * readers)
    rig.run("XADD", "q", "1-1", "f", "job")
    assert served(clients) == [0, 3, 7, 8, 10, 11]
    rig.run("DEL", "q")
    assert served(clients) == [1, 2, 4, 5]


def test_a_pop_of_another_type_does_not_hold_up_the_others(rig):
    clients = waiting(rig, ["BZPOPMIN q 0", "BLPOP q 0", "BRPOP q 0", "BLPOP q 0"])
    rig.run("RPUSH", "q", "a", "b")
    assert served(clients) == [1, 2]


def test_workers_with_keys_of_their_own_are_not_all_looked_at(rig, monkeypatch):
    workers = waiting(rig, [f"BLPOP own{number} q 0" for number in range(WORKERS)])
    looks, first = [], Ranking.first
    monkeypatch.setattr(Ranking, "first", lambda self: looks.append(self) or first(self))
    for number in range(3):
        rig.run("RPUSH", "q", "job")
        assert served(workers) == [number]
    assert len(looks) < 15
