"""The model of the scripts, and the checker on short histories with them."""

from random import Random

import pytest

from tests.resp_kv.rig import START_MS, Rig
from tests.sim.across.checker import check_history
from tests.sim.across.scenario import AcrossOptions
from tests.sim.across.steps import steps_of
from tests.sim.history import NO, OK, UNKNOWN
from tests.sim.recorded.request import ScriptRequest
from tests.sim.recorded.workload import Workload
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.model import Database
from tests.sim.whole.operation import Form

REQUESTS = 400
DAY_MS = 86_400_000


@pytest.mark.parametrize("families", ["snh", "elz"])
def test_the_model_agrees_with_one_node(families, tmp_path):
    rig, random, database = Rig(tmp_path), Random(families), Database()
    workload = Workload(random, AcrossOptions(0, families=families, item_counts=(3,)),
                        lambda: START_MS + DAY_MS)
    for _ in range(REQUESTS):
        request = random.choice((workload.writer, workload.reader, workload.mover, workload.queued))()
        request.finish([rig.client.run(*words) for words in request.requests()], 0)
        (step,) = steps_of(request)
        assert step.run_on(database) == step.reply, request
    rig.close()


def has_order(*scripts):
    """Each script is (lines, replies or result), and begins after the one before it has ended."""
    try:
        check_history([
            ScriptRequest(number, Form.SCRIPT, [tuple(line.split()) for line in lines.split(";")],
                          reply=reply, connection=number, start_us=2 * number, end_us=2 * number + 1,
                          result=reply if reply in (NO, UNKNOWN) else OK)
            for number, (lines, reply) in enumerate(scripts, 1)])
    except Anomaly as anomaly:
        assert anomaly.what.startswith("no order explains")
        return False
    return True


@pytest.mark.parametrize("outcome, possible", [
    ([["9", "OK", None, "OK"]], [["4", "5"]]), ([["8", "OK", None, "OK"]], []), (NO, [["9", None]]),
    (UNKNOWN, [["4", "5"], ["9", None]])])
def test_a_transfer_reads_the_present_balance_and_takes_effect_at_most_once(outcome, possible):
    for shown in ["4", "5"], ["9", None], ["4", None], ["9", "5"], ["3", "5"], ["-1", "10"]:
        history = ("SET n0 9", ["OK"]), ("TRANSFER n0 n1 5", outcome), ("GET n0; GET n1", shown)
        assert has_order(*history) == (shown in possible)


def test_a_script_with_an_unknown_outcome_follows_only_its_pointer():
    history = ("SET s0 v1", ["OK"]), ("FOLLOW GET s0 | APPEND s1 v2 | INCRBY n0 3", UNKNOWN)
    for shown in [None, None], [None, "3"], [None, "6"], ["v2", None], ["v2", "3"]:
        assert has_order(*history, ("GET s1; GET n0", shown)) == (shown in ([None, None], [None, "3"]))
