"""Blocked clients of healthy nodes get each element once, and do not with a rule broken."""

from unittest.mock import patch

import pytest

from resp_kv.routing.blocking import pending_pops
from resp_kv.routing.blocking.messages import Message
from resp_kv.routing.blocking.own_pops import OwnPops
from tests.sim.waiting.bystanders import bystanders, outages


def no_witnesses(roster, key, origin):
    return [origin] if origin == roster.me or roster.is_alive(origin) else []


@pytest.mark.slow
@pytest.mark.parametrize("owner, name, broken, kind, changes, first", [
    (pending_pops, "whom_to_ask", no_witnesses, "link", {}, 1),
    (pending_pops, "whom_to_ask", no_witnesses, "link", {"whole_database": True}, 5)])
def test_a_run_passes_and_fails_with_a_canary(search, owner, name, broken, kind, changes, first):
    changes = {"whole_database": False, "modes": ("queue",), **changes}
    search.catch_alone(lambda seed: bystanders(seed, kind, **changes), patch.object(owner, name, broken),
                       "delivered twice", first)


@pytest.mark.slow
@patch.object(pending_pops, "may_leave_receipt", lambda *_: False)
def test_an_origin_has_no_delivered_pop_without_a_receipt_put_back(search):
    search.catch_alone(lambda seed: bystanders(seed, "kill", whole_database=False, modes=("queue",)),
                       patch.object(OwnPops, "answer_about", lambda *_: Message.RETURNED), "delivered twice")


@pytest.mark.slow
def test_only_the_receipt_tells_whether_a_pop_has_outlasted_an_outage(search):
    canary = patch.object(pending_pops, "may_leave_receipt", lambda *_: False)
    search.catch_alone(outages, canary, "delivered twice", 0)
