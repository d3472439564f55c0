"""The two ways in which a held part treats keys that are only read."""

import pytest

from resp_kv.routing.across.attempt import Attempt


@pytest.fixture
def marked_reads(monkeypatch):
    """Every attempt marks them, as the parts in the folders of release 0.5.0 may. That is also the simplest
    way to a mark on a key that stays unchanged."""
    def mark_reads(attempt):
        for part in attempt.parts.values():
            part.compares_reads = False
        return run(attempt)

    run = Attempt.run
    monkeypatch.setattr(Attempt, "run", mark_reads)


@pytest.fixture(params=["compared", "marked"])
def both_reads(request):
    if request.param == "marked":
        request.getfixturevalue("marked_reads")
