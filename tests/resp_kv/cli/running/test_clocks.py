"""The remedy that `status` names for each state of the clocks."""

import pytest

from resp_kv.cli.running.clocks import complaints_about_clocks

HOUR_MS = 3_600_000


def info(lead_ms=0, steady_ms=20_000, **fields):
    fields["clock_correction_ms"] = -lead_ms
    fields["clock_steady_ms"] = steady_ms
    return {name: str(value) for name, value in fields.items()}


def complaints(*infos):
    """None stands for a member that does not answer."""
    members = dict(zip("abcde", infos, strict=False))
    return list(complaints_about_clocks({name: {} for name in members},
                                        {name: one for name, one in members.items() if one is not None}))


@pytest.mark.parametrize(("infos", "parts"), [
    ([info(HOUR_MS), info(), info()], ["a has a system clock that is 3600000 ms off", "chrony", "ahead of"]),
    ([info(-2000), None, info()], ["-2000 ms off", "2000 ms behind"]),
    ([info(HOUR_MS), info(HOUR_MS + 90, 5000), None], ["a, b are 3600000 ms (an hour) ahead", "about 55 s"]),
    ([info(HOUR_MS)], ["clock of a is", "in about 40 s", "set the time back"]),
    ([info(-HOUR_MS)] * 3, ["(an hour) behind", "cluster version 6", "cluster upgrade"]),
    ([info(clock_agreed=0, clock_apart_ms=-9000), None], ["no majority agrees", "9000 ms ahead of"]),
    ([info(clock_stamped_ahead_ms=HOUR_MS), info()], ["timestamps that are 3600000 ms", "restart it"])])
def test_one_sentence_has_the_offset_and_the_remedy(infos, parts):
    [sentence] = complaints(*infos)
    assert [part for part in parts if part not in sentence] == []


@pytest.mark.parametrize("infos", [
    [info(HOUR_MS), info(HOUR_MS), info(), info(), info()], [info(HOUR_MS), info(2 * HOUR_MS), info()]])
def test_clocks_that_are_no_majority_are_each_wrong(infos):
    assert ["check chrony" in sentence for sentence in complaints(*infos)] == [True, True]


@pytest.mark.parametrize("infos", [[{}], [info()] * 3, [info(clock_stamped_ahead_ms=HOUR_MS)]])
def test_nothing_is_wrong(infos):
    assert complaints(*infos) == []
