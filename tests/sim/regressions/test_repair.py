"""Rare turns of hints, purges and moves, each of which has once broken a promise."""

from functools import partial

import pytest

from cluster.placement.assignment import FILLING
from cluster.repair.anti_entropy import Repairer
from cluster.repair.hints import Hints
from cluster.repair.moves import Moves
from tests.sim.changes import Change
from tests.sim.named import SCENARIOS, lonely
from tests.sim.scenario import Options
from tests.sim.search import calls, marks

pytestmark = pytest.mark.slow


def test_a_hint_is_kept_although_the_last_one_of_its_key_is_on_the_disk(search):
    search.reach(partial(lonely, nodes=5, cold_disks=True), calls(Hints, "keep_again", lambda *_: True), 4)


def test_a_node_without_a_partition_purges_no_hint_of_a_delete(search):
    search.reach(SCENARIOS["heir"], calls(
        Repairer, "garbage", lambda repairer: not repairer.parts and repairer.hold_back(None)))


def test_a_late_hint_is_no_sibling_of_what_was_written_after_a_purge(search):
    search.reach(SCENARIOS["keeper"], marks("a late version meets a causal one"), 3)


def test_a_member_that_was_declared_dead_and_still_runs_ends_its_move(search):
    def removing(seed):
        return Options(seed, nodes=4, weather="storm", gossip=True, operations=10, heal_ms=3000, burial=False,
                       changes=(Change("join", 3), Change("remove", 3)), delay_ms=10)

    search.reach(removing, calls(Moves, "unsettled_centres", lambda moves, partition, where: (
        moves.me in moves.document.dead and moves.changing_centres(where))))


def test_two_data_centres_do_not_compete_to_settle_a_move(search):
    """Their candidates for the log over all replicas once split the votes for ever."""
    def settles_for_another_centre(moves, partition, since):
        where = moves.document.assignments[partition]
        dcs = [moves.document.members[member].dc for member in (moves.me, where.written[0])]
        return (where.since == since and where.stage == FILLING and dcs[0] != dcs[1]
                and any(map(moves.leads, moves.changing_centres(where))))

    search.reach(SCENARIOS["transactions"], calls(Moves, "settles_centre", settles_for_another_centre), 1162)
