"""Blocked clients of healthy nodes get each element once, and do not with a rule broken."""

import pytest

from resp_kv.routing.blocking import pending_pops
from resp_kv.routing.blocking.at_leader import held_pops
from resp_kv.routing.blocking.own_pops import OwnPops, Status
from tests.sim.run import digest_of, failure_of
from tests.sim.waiting.bystanders import bystanders


def no_witnesses(roster, key, origin):
    return [origin] if origin == roster.me or roster.is_alive(origin) else []


@pytest.mark.slow
@pytest.mark.parametrize("owner, name, broken, kind, whole, first", [
    (pending_pops, "whom_to_ask", no_witnesses, "link", False, 1),
    (held_pops, "whom_to_ask", no_witnesses, "link", True, 5),
    (OwnPops, "status_of", lambda *_: Status.RETURNED, "kill", False, 1)])
def test_a_run_passes_and_fails_with_a_canary(monkeypatch, owner, name, broken, kind, whole, first):
    def failure(seed):
        return failure_of(bystanders(seed, kind, whole_database=whole, modes=("queue",)))

    with monkeypatch.context() as patched:
        patched.setattr(owner, name, broken)
        seed = next(seed for seed in range(first, first + 20) if "delivered twice" in (failure(seed) or ""))
    assert failure(seed) is None


@pytest.mark.long
def test_a_seed_with_consumer_groups_is_one_history():
    assert digest_of(bystanders(5)) == digest_of(bystanders(5))
