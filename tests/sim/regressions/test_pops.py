"""Rare turns of blocking pops, each of which has once lost or repeated an element."""

from dataclasses import replace
from functools import partial
from unittest.mock import patch

import pytest

from cluster.timing import timers
from resp_kv.routing.blocking import pending_pops
from resp_kv.routing.blocking.at_leader import jobs
from resp_kv.routing.blocking.at_leader.leader_queues import LeaderQueues
from resp_kv.routing.blocking.pending_pops import PendingPops, State
from tests.sim.search import calls, marks
from tests.sim.waiting.local_pushes import local_pushes
from tests.sim.waiting.scenario import waiting

pytestmark = pytest.mark.slow

without_receipts = patch.object(pending_pops, "may_leave_receipt", lambda *_: False)     # as at low levels


def ambushed(ambush, **changes):
    return partial(waiting, modes=("queue",), ambushes=(ambush,) * 3, weather="crashes", schedule=[], nodes=3,
                   whole_database=False, gossip=False, think_ms=60, **changes)


@without_receipts
def test_a_pop_is_put_back_once_though_that_takes_long(search):
    """The next replica once took the first one for dead, and did it again."""
    def is_slow_to_undo(pops):
        return any(pop.state is State.UNDOING and pop.undo is not None
                   and pop.due_ms + timers.UNDO_TURN.near_ms // 2 <= pops.env.monotonic_ms
                   and not pops.own.is_returning(pop.ticket) for pop in pops.pops.values())

    search.reach(ambushed(("kill", "taker", 0), delay_ms=40),
                 calls(PendingPops, "tick", is_slow_to_undo), 6052)


def test_a_waiter_that_came_after_its_leader_had_resigned_is_not_served_in_a_later_term(search):
    search.reach(partial(waiting, whole_database=True),
                 calls(LeaderQueues, "follow_term", lambda queues, leader: not leader.term), 57100269)


@without_receipts
def test_a_pop_is_undone_although_its_node_has_lost_the_last_answers_of_the_others(search):
    def finds_the_living_silent(pops, pop):
        roster = pops.roster
        return all(roster.is_alive(member) and roster.is_silent(member)
                   for member in roster.plan_for(pop.key).replicas if member != roster.me)

    search.reach(ambushed(("isolate", "coordinator", 0), resent=0, break_ms=(3000, 4000)),
                 calls(PendingPops, "is_away", finds_the_living_silent), 58000096)


def test_a_repeated_pop_does_not_wait_again_while_its_receipt_is_being_read(search):
    search.reach(partial(waiting, whole_database=True),
                 calls(jobs, "refuse_guesses", lambda view: view.reads.unread), 59000199)


def test_a_pop_is_put_back_although_its_leader_has_lost_power_and_the_followers_are_killed_later(search):
    """The followers store a pop whose end is overdue."""
    def has_lost_a_replica(pops, pop):
        return not all(map(pops.roster.is_alive, pops.roster.plan_for(pop.key).replicas))

    search.reach(waiting, calls(PendingPops, "store", has_lost_a_replica), 91000026)


def test_a_pop_of_two_busy_lists_is_not_overtaken_by_pops_of_one(search):
    search.reach(lambda seed: replace(local_pushes(seed), markers=True),
                 marks("a command waits behind a claim"), 460117018)
