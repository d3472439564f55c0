"""Tracking clients and subscribers to `expired` are told what they are promised, and not with a flaw."""

from functools import partial

import pytest

from tests.sim.listeners.scenario import LAYOUTS, listeners
from tests.sim.search import shows

pytestmark = pytest.mark.slow

JUDGED = {"tracking": ("invalidated copies", "last copies"),
          "expiry": ("events", "owed events", "replaced deadlines"),
          "subscriptions": ("owed messages", "ended subscriptions")}
JUDGED_IF_CALM = {"tracking": ("counted keys",), "expiry": ("prompt events",), "subscriptions": ()}
CASES_MIN = 5


@pytest.mark.sampled
@pytest.mark.parametrize("name", JUDGED)
@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_history_passes_and_is_judged(search, layout, name):
    kinds = JUDGED[name] + JUDGED_IF_CALM[name] * (layout == "calm")
    search.reach(partial(listeners, name, layout=layout),
                 shows(lambda world: all(world.judged[kind] >= CASES_MIN for kind in kinds)),
                 first=LAYOUTS.index(layout))


# canary -> scenario, layout, the checker's words, and the seed at which the search begins
CAUGHT = {
    "no-notes": ("tracking", "calm", "not told in time", 0),
    "no-stand-in": ("tracking", "pauses", "not told in time", 39),
    "no-flush": ("tracking", "five", "not told in time", 2),
    "first-vote": ("tracking", "pauses", "not told in time", 18),
    "no-redirection": ("tracking", "calm", "redirects.* not told in time", 0),
    "no-weak-readers": ("tracking", "calm", "never told", 7),
    "no-cover": ("tracking", "calm", r"told \d+ times", 0),
    "no-writer": ("tracking", "calm", r"no_loop.* told \d+ times", 28),
    "no-need": ("tracking", "calm", "not told in time", 0),
    "no-memory": ("expiry", "calm", "hears twice", 0),
    "ahead": ("expiry", "calm", "hears early", 0),
    "one-vote": ("expiry", "five", "deadline that was replaced", 2),
    "only-verdicts": ("expiry", "calm", "does not hear in time", 0),
    "no-repetition": ("expiry", "five", "misses an event", 2),
    "early": ("subscriptions", "calm", "misses", 0),
    "nothing-kept": ("subscriptions", "five", "misses", 2),
}


@pytest.mark.parametrize("canary", CAUGHT)
def test_a_canary_is_caught(search, canary):
    name, layout, what, first = CAUGHT[canary]
    search.catch_alone(partial(listeners, name, layout=layout), canary, what, first)
