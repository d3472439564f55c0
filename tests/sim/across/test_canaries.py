"""Each flaw of canaries.py fails a schedule that the server passes."""

from functools import cache, partial

import pytest

from resp_kv.routing.across.parts import Step
from tests.sim.across.canaries import CANARIES
from tests.sim.across.scripted import SENDER, ScriptedWorld
from tests.sim.checkers import Violation
from tests.sim.clock import EPOCH_MS
from tests.sim.faults import Fault

FIRST_STEPS = Step.HOLD, Step.HOLD_FIRST, Step.READ
APPENDS = "APPEND s0 v4; APPEND s1 v5"
NO_ORDER = "no order explains"


def sets_between_holds(world, early, late, transaction=APPENDS, attempts=1):
    """The transaction finds one key before its SET, and the other after a later SET."""
    world.stop(late, *FIRST_STEPS)
    world.send(transaction, node=SENDER)
    for attempt in range(1, attempts + 1):
        world.send(f"SET {early} v{10**attempt}", f"SET {late} v{10**attempt + 1}")
        world.wait_while(lambda: world.calls[-1].node, 20)         # until they have passed its pins
        world.let_pass()


def reads_before(world, steps):
    world.stop("s1", *steps)
    world.send(APPENDS, node=SENDER)
    world.send("GET s0", "GET s1")


def expiry_before(world, steps, transaction):
    deadline_ms = EPOCH_MS + world.loop.now_ms + 60
    world.send(f"PEXPIREAT s0 {deadline_ms}", f"PEXPIREAT s1 {deadline_ms}")
    world.stop("s1", *steps)
    world.send(transaction, node=SENDER)
    world.wait_ms(40)


def death_after_decision(world):
    world.stop("s1", Step.COMMIT)
    world.send(APPENDS, node=SENDER)
    world.victims.add(SENDER)
    world.machines[SENDER].crash(False)
    world.held.clear()


def unanswered_decision(world):
    world.stop("s0", Step.DECIDE)
    world.send(APPENDS, node=SENDER)
    world.victims.add(SENDER)
    for node in range(SENDER):
        world.faults.begin(Fault(0, "one way", (node, SENDER), 60_000))
    world.let_pass()
    world.await_replies()


def slow_decisions(world):
    world.stop("s0", Step.DECIDE, Step.COMMIT)
    world.send(APPENDS, node=SENDER)
    while world.calls[-1].node is not None:
        world.wait_ms(800)
        world.let_pass()


def crossing_holds(world):
    world.stop("s1", *FIRST_STEPS)
    world.send(APPENDS, node=SENDER)
    world.send("APPEND s1 v6; APPEND s0 v7")


def under_watch(world, others, transaction="APPEND s0 v4; GET s1"):
    world.stop("s1", *FIRST_STEPS)
    world.send("WATCH s1", transaction, node=SENDER)
    world.send(*others)


def come_and_gone(world):
    world.send("DEL s1", "WATCH s1", "APPEND s1 v6", "DEL s1", APPENDS, node=SENDER)
    world.await_replies()


sets_from_other = partial(sets_between_holds, early="s1", late="s0")
sets_from_home = partial(sets_between_holds, early="s0", late="s1")
CASES = {
    "split_by_slot": (partial(reads_before, steps=FIRST_STEPS), NO_ORDER),
    "get_ignores_mark": (partial(reads_before, steps=[Step.COMMIT]), NO_ORDER),
    "no_check": (sets_from_other, NO_ORDER),
    "check_follows_own_hold": (sets_from_other, NO_ORDER),
    "read_key_is_not_checked": (partial(sets_from_other, transaction="APPEND s0 v4; GET s1"), NO_ORDER),
    "read_key_of_home_is_not_checked": (
        partial(sets_from_home, transaction="GET s0; APPEND s1 v5"), NO_ORDER),
    "home_is_not_checked": (sets_from_home, NO_ORDER),
    "last_home_is_held_early": (partial(sets_from_home, attempts=3), NO_ORDER),
    "writer_trusts_pins": (partial(sets_from_home, attempts=2), NO_ORDER),
    "reader_trusts_pins": (partial(sets_from_home, transaction="GET s0; GET s1", attempts=2), NO_ORDER),
    "one_read_only": (partial(sets_from_home, transaction="GET s0; GET s1"), NO_ORDER),
    "finish_runs_at_own_time": (partial(expiry_before, steps=[Step.COMMIT], transaction=APPENDS), NO_ORDER),
    "deadline_before_time_is_ignored": (
        partial(expiry_before, steps=FIRST_STEPS, transaction="GET s0; GET s1"), NO_ORDER),
    "deadline_of_compared_key_is_ignored": (
        partial(expiry_before, steps=FIRST_STEPS, transaction="APPEND s1 v5; GET s0"), NO_ORDER),
    "abort_after_decide": (unanswered_decision, NO_ORDER),
    "time_out_releases": (death_after_decision, NO_ORDER),
    "no_resolver": (death_after_decision, "keeps .*the mark of s1"),
    "no_sweeper": (death_after_decision, "keeps .*part 1"),
    "node_is_not_asked": (slow_decisions, "gets an error"),
    "younger_waits": (crossing_holds, "gets an error"),
    "no_alias": (partial(under_watch, others=["SET s1 v6 NX; INCRBY n0 1"]), NO_ORDER),
    "alias_outlasts_write": (come_and_gone, NO_ORDER),
    "reader_ignores_watches": (
        partial(under_watch, others=["APPEND s1 v6"], transaction="GET s0; GET s1"), NO_ORDER),
}


@cache
def pass_honestly(script):
    ScriptedWorld(script).run()


@pytest.mark.slow
@pytest.mark.parametrize("canary", [name for name in CANARIES if name])
def test_a_canary_is_caught(canary):
    script, what = CASES[canary]
    pass_honestly(script)
    with pytest.raises(Violation, match=what):
        ScriptedWorld(script, canary).run()
