"""Blocking commands under faults: histories pass, and fail with a rule broken."""

from dataclasses import replace
from functools import partial
from unittest.mock import patch

import pytest

from resp_kv.routing.blocking import key_filter, receipts
from resp_kv.routing.blocking.at_leader.leader_queues import LeaderQueues
from resp_kv.routing.blocking.pending_pops import PendingPops
from resp_kv.routing.blocking.pop_log import PopLog
from resp_kv.routing.blocking.waiters import BlockedClients
from tests.sim.run import failure_of
from tests.sim.waiting.scenario import TURNS, waiting

HANG_UPS, KILLS = (("hang up", "taker", 0),) * 4, (("last kill", "all", 0),)


def staged(mode, ambushes, seed=1, whole=False):
    """Nothing goes wrong but the ambushes, and these strike whatever the seed is."""
    return waiting(seed, modes=(mode,), ambushes=ambushes, weather="calm", schedule=[], loss=0.0, doubles=0.0,
                   stragglers=0.0, nodes=3, clients=3, key_count=1, elements_max=3, think_ms=40, heal_ms=1500,
                   gossip=False, whole_database=whole, handovers=0)


@pytest.mark.parametrize("mode, ambushes", [*[(mode, HANG_UPS) for mode in dict.fromkeys(TURNS)],
                                            ("queue", KILLS), ("ranking", KILLS)])
@pytest.mark.parametrize("whole", [False, True])
def test_nothing_is_lost_in_an_ambush(mode, ambushes, whole):
    assert failure_of(staged(mode, ambushes, whole=whole)) is None


@pytest.mark.parametrize("mode", ["queue", "group"])
def test_nothing_is_lost_when_keys_are_filtered(mode):
    with patch.object(key_filter, "SLOTS_MIN", 1):
        assert failure_of(replace(staged(mode, HANG_UPS), key_count=3)) is None


CANARIES = [(PopLog, "write", KILLS, "is lost"),
            (PendingPops, "give_back", HANG_UPS, "held for ever"),
            (BlockedClients, "notify", (), "sleeps beside a filled key")]


@pytest.mark.slow
@pytest.mark.parametrize("owner, skipped, ambushes, what", CANARIES)
def test_a_canary_is_caught(search, owner, skipped, ambushes, what):
    search.catch(partial(staged, "queue", ambushes), patch.object(owner, skipped, lambda *_: 0), what)


def last_first(self, waiter, demand, rank, timeout_ms, enqueue=LeaderQueues.enqueue):
    enqueue(self, waiter, demand, (1 << 70) - self.env.monotonic_ms, timeout_ms)


@pytest.mark.parametrize("owner, name, broken, ambushes, what", [
    (LeaderQueues, "enqueue", last_first, (), "is overtaken"),
    (receipts, "undo_of", lambda _: [b"EXISTS", b"q"], HANG_UPS, "is lost"),
    (PopLog, "write", lambda *_: 0, (("kill", "all", 2),) * 3, "is lost")])
def test_a_canary_at_the_leader_is_caught(search, owner, name, broken, ambushes, what):
    changes = {"clients": 6, "think_ms": 200} if owner is LeaderQueues else {}
    search.catch(lambda seed: replace(staged("queue", ambushes, seed, whole=True), **changes),
                 patch.object(owner, name, broken), what)


@pytest.mark.slow
def test_a_distant_run_still_shows_a_missed_notification():
    options = replace(staged("queue", ()), dcs=tuple("abc"), distance_ms=150, write_ms=2000)
    assert failure_of(options) is None
    with patch.object(BlockedClients, "notify", lambda *_: 0):
        assert "sleeps beside a filled key" in failure_of(options)
