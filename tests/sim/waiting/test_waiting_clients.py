"""Blocking commands under faults: histories pass, and fail with a rule broken."""

import pytest

from resp_kv.routing.blocking import receipts
from resp_kv.routing.blocking.at_leader.leader_queues import LeaderQueues
from resp_kv.routing.blocking.pending_pops import PendingPops
from resp_kv.routing.blocking.pop_log import PopLog
from resp_kv.routing.blocking.waiters import BlockedClients
from tests.sim.run import digest_of, failure_of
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


@pytest.mark.slow
def test_a_pop_is_put_back_once_though_that_takes_seconds():
    assert failure_of(waiting(6052, whole_database=False)) is None


@pytest.mark.slow
def test_a_waiter_that_came_after_its_leader_had_resigned_is_not_served_in_a_later_term():
    assert failure_of(waiting(57100269)) is None


CANARIES = [(PopLog, "write", KILLS, "is lost"),
            (PendingPops, "give_back", HANG_UPS, "held for ever"),
            (BlockedClients, "notify", (), "sleeps beside a filled key")]


@pytest.mark.slow
@pytest.mark.parametrize("owner, skipped, ambushes, what", CANARIES)
def test_a_canary_is_caught(monkeypatch, owner, skipped, ambushes, what):
    monkeypatch.setattr(owner, skipped, lambda *_: 0)
    assert any(what in (failure_of(staged("queue", ambushes, seed)) or "") for seed in range(1, 9))


def last_first(self, waiter, demand, rank, timeout_ms, enqueue=LeaderQueues.enqueue):
    enqueue(self, waiter, demand, (1 << 70) - self.env.monotonic_ms, timeout_ms)


@pytest.mark.parametrize("owner, name, broken, ambushes, what", [
    (LeaderQueues, "enqueue", last_first, (), "is overtaken"),
    (receipts, "undo_of", lambda _: [b"EXISTS", b"q"], HANG_UPS, "is lost"),
    (PopLog, "write", lambda *_: 0, (("kill", "all", 2),) * 3, "is lost")])
def test_a_canary_at_the_leader_is_caught(monkeypatch, owner, name, broken, ambushes, what):
    monkeypatch.setattr(owner, name, broken)
    runs = (staged("queue", ambushes, seed, whole=True) for seed in range(1, 9))
    for options in runs:
        options.clients, options.think_ms = (6, 200) if owner is LeaderQueues else (3, 40)
        if what in (failure_of(options) or ""):
            return
    pytest.fail("no seed shows it")


@pytest.mark.slow
def test_a_seed_is_a_history():
    assert digest_of(staged("ranking", KILLS)) == digest_of(staged("ranking", KILLS))


@pytest.mark.slow
def test_a_pop_is_undone_although_its_node_has_lost_the_last_answers_of_the_others():
    assert failure_of(waiting(58000096)) is None


@pytest.mark.slow
def test_a_repeated_pop_does_not_wait_again_while_its_receipt_is_being_read():
    assert failure_of(waiting(59000199)) is None


@pytest.mark.slow
def test_a_pop_is_put_back_although_its_leader_has_lost_power_and_the_followers_are_killed_later():
    assert failure_of(waiting(91000026)) is None
