"""Canaries for the rules of leadership that random histories seldom reach: a scripted one fails without each.

The other canaries are in the canaries.py of their scenario, and those of the commit log are also scripted in
tests/cluster/commits/test_rules.py.

    rule                                  scenario   canaries
    who leads or scans has the data       scans      no-demotion, no-inquiry, and six for the proof
                                          here       no-term-proof, votes-for-demoted
    nobody goes around a leader           failover   no-fence, delegated, always-anew, seen-not-logged
                                          here       no-veto
    a busy leader is not replaced         failover   no-signal, empty-filter
                                          whole      busy-lease, endless-lease
    a slow one is, and none in turn       scans      no-slowness, one-accuser, no-comparison
                                          here       work-is-slowness, no-hold
    a forwarded command runs once         failover   no-tickets, no-cancelling, no-replies
    a whole database logs each SET        whole      low-stamps
"""

from contextlib import closing
from math import inf

import pytest

from cluster.commits import fence
from cluster.commits.voter import Voter
from cluster.standing import slowness
from cluster.standing.terms import CompleteTerms
from tests.cluster.standing import test_slowness as slow
from tests.resp_kv.routing import test_fence as fenced
from tests.resp_kv.routing import test_replicas_behind as behind


def scan_at_a_new_leader(folder):
    with closing(behind.JudgingNodes(folder)) as nodes:
        behind.test_a_new_leader_fetches_before_it_scans_in_a_script_or_transaction(
            nodes, ["MULTI", "KEYS old[0-3]", "EXEC"], [[b"old3"]])


def campaign_unaware(folder):
    with closing(behind.JudgingNodes(folder)) as nodes:
        behind.test_a_replica_that_has_not_been_told_yet_gets_no_votes(nodes)


def set_beside_a_restarted_leader(folder):
    with closing(fenced.made_of(folder, 4, 3)) as nodes:
        fenced.test_a_leader_that_restarts_with_an_entry_holds_the_set_back(nodes)


def observe_work(_):
    slow.test_a_member_that_works_or_signals_is_not_slow(slow.Observer())


def observe_stalls(_):
    slow.test_only_one_of_two_is_slow_at_a_time_and_for_longer_each_time(slow.Observer())


CANARIES = {
    "no-term-proof": (scan_at_a_new_leader, CompleteTerms, "work_for", lambda *_: None),
    "votes-for-demoted": (campaign_unaware, Voter, "better_than_candidate", lambda *_: -1),
    "no-veto": (set_beside_a_restarted_leader, fence, "VETO", fence.COUNTS),
    "work-is-slowness": (observe_work, slowness, "WORKING_SHARE", inf),
    "no-hold": (observe_stalls, slowness, "HOLD_MS_MIN", 1),
}


@pytest.mark.parametrize("canary", CANARIES)
def test_a_canary_is_caught(tmp_path_factory, monkeypatch, canary):
    history, *broken = CANARIES[canary]
    history(tmp_path_factory.mktemp("honest"))
    monkeypatch.setattr(*broken)
    with pytest.raises(AssertionError):
        history(tmp_path_factory.mktemp("broken"))
